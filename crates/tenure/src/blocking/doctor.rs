//! Examines the setup, for threads.

use super::{Client, Lock, block_on};
use crate::{doctor::Report, error::InspectError};

impl Client {
    /// See [`crate::Client::doctor`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn doctor(&self) -> Result<Report, InspectError> {
        block_on(self.0.doctor())
    }
}

impl Lock {
    /// See [`crate::Lock::doctor`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn doctor(&self) -> Result<Report, InspectError> {
        block_on(self.0.doctor())
    }
}
