//! Examines the setup of a client.

use super::Client;
use crate::{
    doctor::{KEY, Report},
    error::InspectError,
    lock::Prefix,
};

impl Client {
    /// Reports what this setup guarantees, and what threatens that. See [`doctor`](crate::doctor).
    ///
    /// It briefly acquires the lock `tenure:{doctor}` at each primary, without the client's prefix.
    /// Over separate connections, it reads `INFO`, `TIME` and a few settings from each primary and
    /// replica. It also reads about 4 000 key names from each primary, and the view of each
    /// sentinel. It assumes the TTL of [`Client::options`], 10 s unless set;
    /// [`Lock::doctor`](crate::Lock::doctor) takes another key and TTL.
    ///
    /// # Errors
    ///
    /// [`InspectError::Config`] for bad options, and [`InspectError::EngineStopped`]. A server's
    /// failure is in the report.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: a trial lock that was acquired is still released.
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
        self.lock_with_prefix(&Prefix::default(), KEY).doctor().await
    }
}
