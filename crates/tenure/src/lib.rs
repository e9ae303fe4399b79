//! A distributed lock for Redis and Valkey: fencing tokens, a loss signal in time, nothing left
//! behind.
//!
//! ```no_run
//! # async fn deduct(_: tenure::FencingToken) -> std::io::Result<u32> { Ok(99) }
//! # async fn example() -> anyhow::Result<()> {
//! let client = tenure::Client::connect("redis://127.0.0.1:6379")?;
//! let lock = client.lock("order:deduct:sku_1001");
//!
//! // Acquires the lock, renews it, stops the work if the lease is lost, and releases it.
//! let left = lock.run_fallible(async |lease| Ok(deduct(lease.fencing_token()).await?)).await?;
//! # Ok(())
//! # }
//! ```
//!
//! Start with [`Client::connect`] and [`Lock::run_fallible`]. [`Lock::run_typed`] keeps your own
//! error type, and [`Lock::run`] is for work that cannot fail. To hold a lock by hand, use the
//! [`LockGuard`] of [`Lock::acquire`] or [`Lock::try_acquire`]. [`LockOptions`] has the TTL, the
//! wait and all other settings, for one lock or [for a client](Client::with_options).
//!
//! [`blocking`] has the same names for threads. The async API runs on any executor: a [`Client`]
//! owns one thread with its connections, renewals and releases.
//!
//! A lock is `SET key token PX ttl` if absent, at the key exactly as given. Libraries that do the
//! same (go-zero, redsync, redis-py, hand-written code) exclude `tenure` and are excluded by it.
//!
//! # Other kinds of locks
//!
//! All of them are leases, with fencing tokens and the loss signal.
//!
//! | need | use |
//! |---|---|
//! | at most N holders | [`Semaphore`] |
//! | many readers or one writer | [`RwLock`] |
//! | several keys, without deadlock | [`LockSet`] |
//! | work on one of many replicas | [`Election`] |
//! | acquiring a lock again while it is held | [`Owner`] |
//! | separate keys for each tenant | [`Client::with_prefix`] |
//!
//! Several servers that vote have no permits and no readers, and offer the rest.
//!
//! [`Client::list`] shows which locks there are, who holds them and who waits.
//!
//! # What a lock cannot do
//!
//! A process can be paused between its check and its write, for longer than its lease, and then
//! write. Only the resource can refuse that write, by the [fencing token](Lease::fencing_token):
//! each acquisition gets a larger one. [`FenceGate`] checks it in memory, [`FENCED_SET`] in Redis.
//! `SAFETY.md` in the repository lists each promise with the tests that prove it.
//!
//! # Features
//!
//! None is on by default.
//!
//! * `sqlite`: the embedded store for the processes of one host, `local:` and `file:///path`
//!   (Linux). It links `rusqlite` 0.40 with its bundled SQLite (`libsqlite3-sys` 0.38). A program
//!   can link only one version of that library, so your own `rusqlite` must be 0.40 too. The
//!   SQLite drivers of `sqlx` 0.8 and 0.9 need an older one and cannot be in the same program.
//! * `file`: the earlier name of `sqlite`.
//! * `tls`: encrypted connections, `rediss://` and `valkeys://`. An authority that the system
//!   trusts, or one in the file that `?ca=/path/to/ca.pem` names, must have signed the server's
//!   certificate.
//! * `cron`: jobs that run once for each scheduled time of a cron expression in a time zone:
//!   `Calendar`, `Period::cron` and `Lock::schedule`.
//! * `metrics`: counters and histograms, through the [`metrics`](https://docs.rs/metrics/0.24)
//!   facade 0.24.
//! * `serde`: `Serialize` and `Deserialize` of [`serde`](https://docs.rs/serde/1) 1. A
//!   [`FencingToken`] is a number; a [`Token`] is its text, which is a secret.
//! * `redis-1`: [`ClientBuilder`] from the `ConnectionInfo` of the crate
//!   [`redis`](https://docs.rs/redis/1) 1.x.
//! * `testing`: the module `testing`, which takes locks away and lets servers fail, to test what a
//!   program does then.
//!
//! # Errors
//!
//! "Held by another", "unknown", "lost" and "bad input" are different variants; a missing reply
//! never becomes a yes or a no. Each error is one line that says what failed, for which lock, what
//! each server answered and what to try. `Debug` shows the same line, so `main` may return it.
//!
//! * [`AcquireError`]: `TimedOut` says that another client holds the lock, `NoQuorum` that the
//!   state is unknown. [`Lock::try_acquire`] returns `None` if another client holds it.
//! * [`WorkError`]: of [`Lock::run_fallible`]; either the work failed, or the lock did.
//! * [`RunError`]: of [`Lock::run`] and [`Lock::try_run`]. It contains the work's output if there
//!   is one.
//! * [`ExtendError`], [`ReleaseError`], [`RevalidateError`]: `NotHeld` contains a [`Loss`], which
//!   says why the lease was lost; `Unconfirmed` says that too few servers confirmed the call.
//! * [`InspectError`], [`ListError`], [`CloseError`], and [`ConfigError`] for bad addresses and
//!   settings.
//! * [`NodeError`]: the failure of one server, with its [`NodeErrorKind`] and a hint.
//!
//! # Several servers
//!
//! Several addresses, with commas between them, make a quorum: a client holds a lock once a
//! majority of all servers has granted it, so it survives the loss of a minority. Use independent
//! servers, not replicas of each other.
//!
//! ```
//! # fn example() -> Result<(), tenure::ConfigError> {
//! let client = tenure::Client::connect("redis://a:6379,redis://b:6379,redis://c:6379")?;
//! # Ok(())
//! # }
//! ```
//!
//! A server that is new or may have lost locks does not vote at first. [`Client::nodes`] shows
//! which servers vote, [`LockOptions::max_ttl`] says for how long a server does not, and
//! [`Client::open_new`] lets new servers vote at once.
//!
//! # Testing
//!
//! `memory://` is a private table in the client and needs no server; with `memory://NAME`, all
//! clients of the process share the table of that name.
//!
//! ```
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let client = tenure::blocking::Client::connect("memory://")?;
//! let lock = client.lock("stock");
//! let guard = lock.acquire()?;
//! assert!(lock.try_acquire()?.is_none());
//! guard.release()?;
//! assert!(lock.try_acquire()?.is_some());
//! # Ok(())
//! # }
//! ```
//!
//! Leases run on a real clock, which `tokio::time::pause` does not stop. In tests that pause
//! tokio's clock, use `memory://`, or call [`blocking`] in `spawn_blocking`.
//!
//! # Logs and metrics
//!
//! The library logs through [`tracing`](https://docs.rs/tracing), with the target `tenure::event`.
//! In the repository, `docs/logs.md` lists the events and spans, and `docs/metrics.md` the metrics.

mod address;
pub mod blocking;
#[cfg(feature = "cron")]
mod calendar;
mod client;
mod clock;
pub mod doctor;
#[cfg(doctest)]
mod documents;
mod engine;
pub mod error;
mod event;
mod fence_gate;
mod guard;
mod list;
mod lock;
mod node;
mod platform;
mod report;
mod runtime;
#[cfg(feature = "simulation")]
#[doc(hidden)]
pub mod simulation;
#[cfg(feature = "testing")]
pub mod testing;

pub use address::Credentials;
#[cfg(feature = "cron")]
pub use calendar::Calendar;
pub use client::{Client, ClientBuilder};
pub use error::{
    AcquireError, CloseError, ConfigError, ExtendError, InspectError, ListError, Loss, NoQuorum,
    NodeError, NodeErrorKind, NodeErrors, ReleaseError, RenewalFailure, RevalidateError, RunError,
    WorkError,
};
pub use fence_gate::{FENCED_SET, FenceGate, StaleToken};
pub use guard::{Lease, LockGuard};
pub use list::ListProgress;
pub use list::{ListOptions, ListedLock, Listing, LockKind};
#[cfg(feature = "cron")]
pub use lock::Schedule;
pub use lock::{
    Election, Leader, Lock, LockOptions, LockSet, LockSetGuard, Observer, Once, Owner, PastRun,
    Period, PeriodRun, ReentrantGuard, Renewal, RwLock, Semaphore,
};
pub use report::{Level, NodeReport};
pub use tenure_core::{
    FenceFault, FencingToken, Held, Holder, HolderLabel, Inspection, JobState, KeyError,
    LabelError, LockKey, LossReason, OtherLibraries, Share, ShareHolder, Shares, Source, Ticket,
    Token, TokenError, TtlError, TtlLeft, Wait, Waiter,
};
