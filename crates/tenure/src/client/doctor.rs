//! Examines the setup of a client.

use super::Client;
use crate::{
    doctor::{KEY, Report},
    error::InspectError,
};

impl Client {
    /// Reports what this setup guarantees, and what threatens that. See [`doctor`](crate::doctor).
    ///
    /// It acquires the lock `tenure:{doctor}`, without the client's prefix, for a moment at each
    /// primary. Over connections of its own it reads `INFO`, `TIME` and a few settings there and at
    /// each replica, about 4 000 key names at each primary, and the view of each sentinel.
    /// It assumes the TTL of [`Client::options`], 10 s unless set;
    /// [`Lock::doctor`](crate::Lock::doctor) takes another key and TTL.
    ///
    /// # Errors
    ///
    /// [`InspectError::Config`] for bad options, and [`InspectError::EngineStopped`]. A server's
    /// failure is in the report.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: a trial that has begun still ends with its release.
    ///
    /// # Examples
    ///
    /// ```
    /// # smol::block_on(async {
    /// # let client = tenure::Client::connect("memory://")?;
    /// println!("{}", client.doctor().await?);
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    pub async fn doctor(&self) -> Result<Report, InspectError> {
        self.lock_with_prefix(&[], KEY).doctor().await
    }
}
