//! The library as a case sees it: the same operations, async or blocking.
//!
//! The async half runs on an executor other than tokio's, since the futures do not need tokio.

use std::time::Duration;

use smol::block_on;
use tenure::{
    FencingToken, Holder, Inspection, KeyError, Lease, LockKey, LockOptions, LossReason, Token,
    blocking,
    error::{
        AcquireError, CloseError, ExtendError, InspectError, Loss, ReleaseError, RevalidateError,
        RunError, WorkError,
    },
    inspect::NodeReport,
    job::{Once, PastRun, Period},
};

use crate::{LIMIT, LONG, secs};

/// The settings of all clients here, under which a pause of the host costs no lease and no vote.
pub(crate) fn patient() -> LockOptions {
    // A lease that is handed over would begin with a TTL of one second. Any minimum validity makes
    // the waiter confirm its grant first, which gives the key its whole TTL.
    LockOptions::new().ttl(LONG).node_limit(LIMIT).min_validity(secs(1))
}

/// How a case calls the library.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Way {
    Async,
    Blocking,
}

#[derive(Clone, Debug)]
pub(crate) enum Client {
    Async(tenure::Client),
    Blocking(blocking::Client),
}

impl Client {
    pub(crate) fn connect(way: Way, address: &str) -> Self {
        match way {
            Way::Async => {
                Self::Async(tenure::Client::connect(address).unwrap().with_options(patient()))
            }
            Way::Blocking => {
                Self::Blocking(blocking::Client::connect(address).unwrap().with_options(patient()))
            }
        }
    }

    pub(crate) fn lock(&self, key: impl AsRef<[u8]>) -> Lock {
        match self {
            Self::Async(client) => Lock::Async(client.lock(key)),
            Self::Blocking(client) => Lock::Blocking(client.lock(key)),
        }
    }

    pub(crate) fn nodes(&self) -> Result<Vec<NodeReport>, InspectError> {
        match self {
            Self::Async(client) => block_on(client.nodes()),
            Self::Blocking(client) => client.nodes(),
        }
    }

    pub(crate) fn close(self) -> Result<(), CloseError> {
        match self {
            Self::Async(client) => block_on(client.close()),
            Self::Blocking(client) => client.close(),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Lock {
    Async(tenure::Lock),
    Blocking(blocking::Lock),
}

impl Lock {
    pub(crate) fn with_options(&self, options: LockOptions) -> Self {
        match self {
            Self::Async(lock) => Self::Async(lock.with_options(options)),
            Self::Blocking(lock) => Self::Blocking(lock.with_options(options)),
        }
    }

    pub(crate) fn key(&self) -> Result<&LockKey, KeyError> {
        match self {
            Self::Async(lock) => lock.key(),
            Self::Blocking(lock) => lock.key(),
        }
    }

    pub(crate) fn options(&self) -> &LockOptions {
        match self {
            Self::Async(lock) => lock.options(),
            Self::Blocking(lock) => lock.options(),
        }
    }
}

/// Operations are futures on one side, and block on the other.
macro_rules! operations {
    ($($name:ident($($arg:ident: $type:ty)?) -> $output:ty, $wrap:expr;)+) => {
        impl Lock {
            $(pub(crate) fn $name(&self $(, $arg: $type)?) -> $output {
                match self {
                    Self::Async(lock) => {
                        block_on(lock.$name($($arg)?)).map(|got| $wrap(got, Guard::Async))
                    }
                    Self::Blocking(lock) => {
                        lock.$name($($arg)?).map(|got| $wrap(got, Guard::Blocking))
                    }
                }
            })+
        }
    };
}

operations! {
    acquire() -> Result<Guard, AcquireError>, one;
    acquire_within(longest: Duration) -> Result<Guard, AcquireError>, one;
    try_acquire() -> Result<Option<Guard>, AcquireError>, perhaps;
    resume(token: Token) -> Result<Option<Guard>, AcquireError>, perhaps;
    steal() -> Result<Guard, AcquireError>, one;
    release(token: &Token) -> Result<(), ReleaseError>, none;
    force_release() -> Result<Option<Holder>, InspectError>, none;
    inspect() -> Result<Inspection, InspectError>, none;
    nodes() -> Result<Vec<NodeReport>, InspectError>, none;
    try_nodes() -> Result<Vec<NodeReport>, InspectError>, none;
    doctor() -> Result<tenure::doctor::Report, InspectError>, none;
    last_run() -> Result<Option<PastRun>, InspectError>, none;
}

fn one<G>(guard: G, wrap: impl FnOnce(G) -> Guard) -> Guard {
    wrap(guard)
}

fn perhaps<G>(guard: Option<G>, wrap: impl FnOnce(G) -> Guard) -> Option<Guard> {
    guard.map(wrap)
}

fn none<T, G>(value: T, _wrap: impl FnOnce(G) -> Guard) -> T {
    value
}

fn with_run<R>(once: Once<R>, wrap: impl FnOnce(R) -> Run) -> Once<Run> {
    match once {
        Once::Due(run) => Once::Due(wrap(run)),
        Once::Done(record) => Once::Done(record),
        Once::Running(holder) => Once::Running(holder),
        Once::Failed(record) => Once::Failed(record),
    }
}

impl Lock {
    pub(crate) fn once(&self, period: &Period) -> Result<Once<Run>, AcquireError> {
        Ok(match self {
            Self::Async(lock) => with_run(block_on(lock.once(period))?, Run::Async),
            Self::Blocking(lock) => with_run(lock.once(period)?, Run::Blocking),
        })
    }

    pub(crate) fn once_within(
        &self,
        period: &Period,
        longest: Duration,
    ) -> Result<Once<Run>, AcquireError> {
        Ok(match self {
            Self::Async(lock) => with_run(block_on(lock.once_within(period, longest))?, Run::Async),
            Self::Blocking(lock) => with_run(lock.once_within(period, longest)?, Run::Blocking),
        })
    }

    #[cfg(feature = "cron")]
    pub(crate) fn schedule(&self) -> Result<Option<tenure::job::Schedule>, InspectError> {
        match self {
            Self::Async(lock) => block_on(lock.schedule()),
            Self::Blocking(lock) => lock.schedule(),
        }
    }

    /// The work blocks on both sides, so that one case serves both.
    pub(crate) fn run<T>(&self, work: impl FnOnce(Lease) -> T) -> Result<T, RunError<T>> {
        match self {
            Self::Async(lock) => block_on(lock.run(async |lease| work(lease))),
            Self::Blocking(lock) => lock.run(work),
        }
    }

    /// Like [`Lock::run`], for work that can fail.
    pub(crate) fn run_typed<T, E: From<WorkError>>(
        &self,
        work: impl FnOnce(Lease) -> Result<T, E>,
    ) -> Result<T, E> {
        match self {
            Self::Async(lock) => block_on(lock.run_typed(async |lease| work(lease))),
            Self::Blocking(lock) => lock.run_typed(work),
        }
    }

    pub(crate) fn run_fallible<T>(
        &self,
        work: impl FnOnce(Lease) -> Result<T, Box<dyn std::error::Error + Send + Sync>>,
    ) -> Result<T, WorkError> {
        match self {
            Self::Async(lock) => block_on(lock.run_fallible(async |lease| work(lease))),
            Self::Blocking(lock) => lock.run_fallible(work),
        }
    }
}

/// The run of a job in its period.
#[derive(Debug)]
#[must_use = "if unused, the job counts as failed"]
pub(crate) enum Run {
    Async(tenure::job::PeriodRun),
    Blocking(blocking::job::PeriodRun),
}

impl Run {
    pub(crate) fn fencing_token(&self) -> FencingToken {
        match self {
            Self::Async(run) => run.guard().fencing_token(),
            Self::Blocking(run) => run.lease().fencing_token(),
        }
    }

    #[cfg(feature = "cron")]
    pub(crate) fn scheduled(&self) -> Option<std::time::SystemTime> {
        match self {
            Self::Async(run) => run.scheduled(),
            Self::Blocking(run) => run.scheduled(),
        }
    }

    #[cfg(feature = "cron")]
    pub(crate) fn previous_calendar(&self) -> Option<&str> {
        match self {
            Self::Async(run) => run.previous_calendar(),
            Self::Blocking(run) => run.previous_calendar(),
        }
    }

    #[cfg(feature = "cron")]
    pub(crate) fn kept_calendar(&self) -> Option<&str> {
        match self {
            Self::Async(run) => run.kept_calendar(),
            Self::Blocking(run) => run.kept_calendar(),
        }
    }

    pub(crate) fn succeed(self) -> Result<(), ReleaseError> {
        match self {
            Self::Async(run) => block_on(run.succeed()),
            Self::Blocking(run) => run.succeed(),
        }
    }

    pub(crate) fn fail(self, code: i32) -> Result<(), ReleaseError> {
        match self {
            Self::Async(run) => block_on(run.fail(Some(code))),
            Self::Blocking(run) => run.fail(Some(code)),
        }
    }

    pub(crate) fn withdraw(self) -> Result<(), ReleaseError> {
        match self {
            Self::Async(run) => block_on(run.withdraw()),
            Self::Blocking(run) => run.withdraw(),
        }
    }
}

#[derive(Debug)]
#[must_use = "if unused, the lock is released at once"]
pub(crate) enum Guard {
    Async(tenure::LockGuard),
    Blocking(blocking::LockGuard),
}

/// The getters of a guard have the same names on both sides, and send nothing.
macro_rules! getters {
    ($($name:ident -> $output:ty),+) => {
        impl Guard {
            $(pub(crate) fn $name(&self) -> $output {
                match self {
                    Self::Async(guard) => guard.$name(),
                    Self::Blocking(guard) => guard.$name(),
                }
            })+
        }
    };
}

getters!(
    key -> &LockKey, token -> &Token, fencing_token -> FencingToken,
    valid_for -> Option<Duration>, ensure_held -> Result<(), Loss>, lease -> Lease
);

impl Guard {
    pub(crate) fn lost(&self) -> LossReason {
        match self {
            Self::Async(guard) => block_on(guard.lost()),
            Self::Blocking(guard) => guard.lost(),
        }
    }

    pub(crate) fn extend(&self, ttl: Duration) -> Result<(), ExtendError> {
        match self {
            Self::Async(guard) => block_on(guard.extend(ttl)),
            Self::Blocking(guard) => guard.extend(ttl),
        }
    }

    pub(crate) fn revalidate(&self) -> Result<(), RevalidateError> {
        match self {
            Self::Async(guard) => block_on(guard.revalidate()),
            Self::Blocking(guard) => guard.revalidate(),
        }
    }

    pub(crate) fn release(self) -> Result<(), ReleaseError> {
        match self {
            Self::Async(guard) => block_on(guard.release()),
            Self::Blocking(guard) => guard.release(),
        }
    }

    pub(crate) fn detach(self) -> Token {
        match self {
            Self::Async(guard) => guard.detach(),
            Self::Blocking(guard) => guard.detach(),
        }
    }
}
