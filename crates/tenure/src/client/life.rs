//! Ending a client, and starting it again.

use std::{
    sync::Arc,
    thread::{self, ThreadId},
};

use super::{Client, ClientBuilder};
use crate::{
    engine::{CloseRequest, Command, HeldLeases},
    error::{CloseError, ConfigError},
};

impl Client {
    /// Ends all waits and leases. Then waits at most 2 s until running work has ended, and the
    /// servers have answered all releases and all writes of job records.
    ///
    /// *Running work* is that inside a `run` method, or under a [`PeriodRun`](crate::job::PeriodRun).
    /// Its lease is lost at once, and is no longer renewed. But it keeps its key until it ends, and
    /// releases that key itself, even after this call has returned.
    ///
    /// Afterwards, all handles on this client return `EngineStopped`. The other leases are lost too:
    /// their `lost()` resolves, and their keys end with their TTL. [`Client::shutdown`] releases
    /// them instead.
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
        self.close_with(HeldLeases::Abandon, Some(thread::current().id())).await
    }

    /// Closes the client as [`Client::close`] does, but also releases the guards that have no
    /// running work. It is for a program that is about to exit, and cannot reach all its guards.
    ///
    /// Other clients may acquire those locks at once, so their holders must have stopped. The
    /// guards report [`LossReason::Released`](crate::LossReason::Released) before the locks are
    /// freed. A lock with `min_hold` still stays held for that time.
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
        self.close_with(HeldLeases::Release, Some(thread::current().id())).await
    }

    /// Like [`Client::shutdown`], for a caller whose thread runs other work meanwhile, as a greenlet
    /// does. For the bindings of this workspace.
    ///
    /// # Errors
    ///
    /// As [`Client::shutdown`].
    ///
    /// # Cancel safety
    ///
    /// As [`Client::shutdown`].
    #[doc(hidden)]
    pub async fn shutdown_on_shared_thread(&self) -> Result<(), CloseError> {
        self.close_with(HeldLeases::Release, None).await
    }

    /// Like [`Client::shutdown`], but also releases the leases of running work, even after an
    /// earlier close. For the bindings of this workspace, once their program can run no more code.
    ///
    /// # Errors
    ///
    /// As [`Client::shutdown`].
    ///
    /// # Cancel safety
    ///
    /// As [`Client::shutdown`].
    #[doc(hidden)]
    pub async fn shutdown_at_exit(&self) -> Result<(), CloseError> {
        self.close_with(HeldLeases::ReleaseAll, None).await
    }

    async fn close_with(
        &self,
        held: HeldLeases,
        caller: Option<ThreadId>,
    ) -> Result<(), CloseError> {
        let request = CloseRequest { held, caller };
        match self.engine.ask(|reply| Command::Close { request, reply }).await {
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

    /// Whether the client can still release leases. It can after its close, while work that was
    /// running then has not ended. For the bindings of this workspace.
    #[doc(hidden)]
    #[must_use]
    pub fn can_release(&self) -> bool {
        self.engine.is_alive()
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
