//! The blocking versions of the methods that diagnose a setup.

use super::{Client, Lock, block_on};
use crate::{doctor::Report, error::InspectError, report::NodeReport};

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

    /// See [`crate::Lock::doctor_for_monitoring`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn doctor_for_monitoring(&self) -> Result<Report, InspectError> {
        block_on(self.0.doctor_for_monitoring())
    }

    /// See [`crate::Lock::try_primaries`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn try_primaries(&self) -> Result<Vec<NodeReport>, InspectError> {
        block_on(self.0.try_primaries())
    }
}
