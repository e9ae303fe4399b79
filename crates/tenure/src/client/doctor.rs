//! Examines the setup of a client.

use super::Client;
use crate::{
    doctor::{KEY, Report},
    error::InspectError,
    lock::Lock,
};

impl Client {
    /// Reports what this setup guarantees, and what threatens that. See [`doctor`](crate::doctor).
    ///
    /// It acquires the lock `tenure:{doctor}`, without the client's prefix, for a moment at each
    /// server. Over a connection of its own it reads `INFO`, `TIME`, a few settings, and about
    /// 4 000 key names. It assumes the default TTL of 10 s; [`Lock::doctor`] takes another key and
    /// TTL.
    ///
    /// # Errors
    ///
    /// [`InspectError::EngineStopped`]. A server's failure is in the report.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: a trial that has begun still ends with its release.
    pub async fn doctor(&self) -> Result<Report, InspectError> {
        Lock::new(self.engine.clone(), self.label.clone(), &[], KEY).doctor().await
    }
}
