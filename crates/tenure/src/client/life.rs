//! Ending a client, and starting it again.

use std::sync::Arc;

use super::{Client, ClientBuilder};
use crate::{
    engine::{Command, HeldLeases},
    error::{CloseError, ConfigError},
};

impl Client {
    /// Waits at most 2 s until the servers have answered all releases and all writes of job
    /// records, and then stops the engine.
    ///
    /// Afterwards, all handles on this client return `EngineStopped`. Leases that are still held
    /// are lost: their `lost()` resolves, and their keys end with their TTL.
    /// [`Client::shutdown`] releases them instead.
    ///
    /// # Errors
    ///
    /// [`CloseError`] if releases stay unanswered or refused; their keys end with their TTL. On a
    /// quorum, the answers of a majority are enough.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future does not undo the request: the engine still stops.
    ///
    /// # Examples
    ///
    /// ```
    /// # smol::block_on(async {
    /// # let client = tenure::Client::connect("memory://")?;
    /// drop(client.lock("stock").acquire().await?);
    /// // Waits for the answer to that release.
    /// client.close().await?;
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    pub async fn close(self) -> Result<(), CloseError> {
        self.close_with(HeldLeases::Abandon).await
    }

    /// Ends all waits, releases all leases that are still held, and then closes the client as
    /// [`Client::close`] does. It is for a program that is about to exit, and cannot reach all its
    /// guards.
    ///
    /// Other clients may acquire the locks at once, so the work under them must have stopped. The
    /// guards report [`LossReason::Released`](crate::LossReason::Released) before the locks are
    /// freed. A lock with `min_hold` still stays held for that time.
    ///
    /// Afterwards no release is left to write, so dropping the last handle does not wait for one.
    ///
    /// # Errors
    ///
    /// [`CloseError`] if releases stay unanswered for 2 s; their keys end with their TTL.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future does not undo the request: the engine still releases, and stops.
    ///
    /// # Examples
    ///
    /// ```
    /// # smol::block_on(async {
    /// # let client = tenure::Client::connect("memory://")?;
    /// let guard = client.lock("stock").acquire().await?;
    /// client.shutdown().await?;
    /// assert!(guard.ensure_held().is_err());
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    pub async fn shutdown(&self) -> Result<(), CloseError> {
        self.close_with(HeldLeases::Release).await
    }

    async fn close_with(&self, held: HeldLeases) -> Result<(), CloseError> {
        match self.engine.ask(|reply| Command::Close { held, reply }).await {
            Some(0) | None => Ok(()),
            Some(unanswered) => Err(CloseError { unanswered }),
        }
    }

    /// Whether the client can be used. It cannot in a forked child, once it is closed, or after its
    /// engine has failed. Sends nothing.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.engine.is_running()
    }

    /// A new client with the addresses, credentials, options and prefix of this one, and with a
    /// thread and connections of its own. A forked child calls this to get a client that works.
    ///
    /// This client, its handles and its guards stay as they are. The files that the addresses name
    /// are read again, and `memory://` is a new, empty table.
    ///
    /// # Errors
    ///
    /// As [`Client::connect`].
    ///
    /// # Examples
    ///
    /// ```
    /// # fn example(mut client: tenure::Client) -> Result<(), tenure::error::ConfigError> {
    /// if !client.is_running() {
    ///     client = client.restart()?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("fork", "reconnect"))]
    pub fn restart(&self) -> Result<Self, ConfigError> {
        let mut client = ClientBuilder::clone(&self.builder).connect()?;
        client.options = self.options.clone();
        client.prefix = Arc::clone(&self.prefix);
        Ok(client)
    }
}
