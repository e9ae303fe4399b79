//! The election of a leader.

use std::{future::poll_fn, pin::Pin};

use futures_core::Stream as _;

use super::{Client, Lock, LockGuard, park::block_on};
use crate::{
    KeyError, Leader, Lease, LockKey, LockOptions,
    error::{AcquireError, BoxError, InspectError, RunError, WorkError},
    event,
    lock::{self, flatten_boxed, flatten_typed, resign},
};

/// Leader election.
impl Client {
    /// See [`crate::Client::election`].
    #[must_use]
    pub fn election(&self, key: impl AsRef<[u8]>) -> Election {
        Election(self.0.election(key))
    }
}

/// See [`crate::Election`].
///
/// ```
/// let election = tenure::blocking::Client::connect("memory://")?.election("scheduler");
/// election.run_fallible("10.0.0.5:8080", |lease| {
///     for job in ["backup", "report"] {
///         lease.ensure_held()?;
///         println!("starting {job}");
///     }
///     Ok(())
/// })?;
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone)]
pub struct Election(pub(super) lock::Election);

impl Election {
    /// See [`crate::Election::with_options`].
    #[must_use = "this election keeps its own settings; use the returned one"]
    pub fn with_options(&self, options: LockOptions) -> Self {
        Self(self.0.with_options(options))
    }

    /// See [`crate::Election::key`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn key(&self) -> Result<&LockKey, KeyError> {
        self.0.key()
    }

    /// See [`crate::Election::candidate`].
    #[must_use]
    pub fn candidate(&self, value: &str) -> Lock {
        Lock(self.0.candidate(value))
    }

    /// See [`crate::Election::campaign`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn campaign(&self, value: &str) -> Result<LockGuard, AcquireError> {
        block_on(self.0.campaign(value)).map(LockGuard)
    }

    /// Runs the work each time that this candidate is elected. Unlike [`crate::Election::run`],
    /// this method cannot stop the work, which must return once [`Lease::ensure_held`] fails. After
    /// such a loss, the work's output is dropped, and the candidate campaigns again.
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn run<T>(&self, value: &str, mut work: impl FnMut(Lease) -> T) -> Result<T, RunError<T>> {
        loop {
            let term = block_on(self.0.campaign_through_outages(value));
            let term = term.map_err(RunError::Acquire)?;
            let _running = term.begin_work().on_this_thread();
            let span = event::work(term.key(), term.fencing_token());
            let output = span.in_scope(|| work(term.lease()));
            if let Some(result) = block_on(resign(term, output)) {
                return result;
            }
        }
    }

    /// See [`crate::Election::run_fallible`]. As with [`Election::run`], the work must return
    /// once [`Lease::ensure_held`] fails.
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn run_fallible<T>(
        &self,
        value: &str,
        work: impl FnMut(Lease) -> Result<T, BoxError>,
    ) -> Result<T, WorkError> {
        flatten_boxed(self.run(value, work))
    }

    /// See [`crate::Election::run_typed`]. As with [`Election::run`], the work must return once
    /// [`Lease::ensure_held`] fails.
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn run_typed<T, E: From<WorkError>>(
        &self,
        value: &str,
        work: impl FnMut(Lease) -> Result<T, E>,
    ) -> Result<T, E> {
        flatten_typed(self.run(value, work))
    }

    /// The same as [`Election::run`]. The two differ only in the async API.
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn lead<T>(&self, value: &str, work: impl FnMut(Lease) -> T) -> Result<T, RunError<T>> {
        self.run(value, work)
    }

    /// The same as [`Election::run_fallible`]. The two differ only in the async API.
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn lead_fallible<T>(
        &self,
        value: &str,
        work: impl FnMut(Lease) -> Result<T, BoxError>,
    ) -> Result<T, WorkError> {
        self.run_fallible(value, work)
    }

    /// The same as [`Election::run_typed`]. The two differ only in the async API.
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn lead_typed<T, E: From<WorkError>>(
        &self,
        value: &str,
        work: impl FnMut(Lease) -> Result<T, E>,
    ) -> Result<T, E> {
        self.run_typed(value, work)
    }

    /// See [`crate::Election::leader`].
    ///
    /// # Errors
    ///
    /// As the async method.
    pub fn leader(&self) -> Result<Option<Leader>, InspectError> {
        block_on(self.0.leader())
    }

    /// See [`crate::Election::observe`].
    #[must_use]
    pub fn observe(&self) -> Observer {
        Observer(self.0.observe())
    }
}

/// Settings. Each setter changes one, and keeps the others.
impl Election {
    /// See [`crate::Election::options`].
    #[must_use]
    pub const fn options(&self) -> &LockOptions {
        self.0.options()
    }

    lock::setters!();
}

/// See [`crate::Observer`].
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// let election = client.election("scheduler");
/// let _term = election.campaign("10.0.0.5:8080")?;
/// let leader = election.observe().next()?.ok_or("nobody leads")?;
/// assert_eq!(leader.value, "10.0.0.5:8080");
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone)]
pub struct Observer(pub(super) lock::Observer);

impl Observer {
    /// Blocks until the leader changes. See [`crate::Observer::next`].
    ///
    /// # Errors
    ///
    /// As the async method.
    #[expect(clippy::should_implement_trait, reason = "it returns no end, and has the async name")]
    pub fn next(&mut self) -> Result<Option<Leader>, InspectError> {
        block_on(self.0.next())
    }
}

/// Each item is a result of [`Observer::next`]. The iterator ends when the stream of
/// [`crate::Observer`] would.
impl Iterator for Observer {
    type Item = Result<Option<Leader>, InspectError>;

    fn next(&mut self) -> Option<Self::Item> {
        block_on(poll_fn(|cx| Pin::new(&mut self.0).poll_next(cx)))
    }
}
