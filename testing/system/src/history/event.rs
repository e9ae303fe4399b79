//! The lines of a history, and the file in which all processes of a run record them.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};

/// A line of the history, in JSON.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    /// A reading of [`now`].
    pub at: Micros,
    /// What happened.
    #[serde(flatten)]
    pub event: Event,
}

/// What happened.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "event")]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Event {
    /// The first event.
    Start { limits: Limits },
    /// The run is complete only with one more fault or probe of this name.
    Planned { name: String },
    /// A fault begins. Without a client, the fault concerns all of them.
    Fault { name: String, client: Option<usize>, effect: Effect },
    /// The oldest such fault is over, and the servers can grant locks. A kill needs no healing.
    Healed { name: String, client: Option<usize> },
    /// The result of a check that the harness made itself.
    Probe { name: String, error: Option<String> },
    /// A worker asks for a lock.
    Wait { worker: Worker, key: String, claim: Claim },
    /// A worker is turned away, because another holds the lock.
    Busy { worker: Worker },
    /// A worker gives up its wait.
    Cancel { worker: Worker },
    /// A call failed. The worker may retry, so its wait goes on.
    Error { worker: Worker, text: String },
    /// A worker has the lock. Not every client knows the validity of its lease.
    Begin { worker: Worker, token: Option<u64>, slots: Vec<u32>, valid_until: Option<Micros> },
    /// A holder has learnt of a renewal.
    Renewal { worker: Worker, valid_until: Micros },
    /// A holder stops using the lock: before the release, or when it is told of a loss.
    End { worker: Worker, loss: Option<String> },
    /// A commit under the hold with this fencing token was reported as stored.
    Commit { worker: Worker, key: String, token: u64 },
    /// The fencing tokens of the commits that the last primary has for a key.
    Stored { key: String, tokens: BTreeSet<u64> },
    /// The worker's last hold has ended before its work was done, since its time ran out.
    Timeout { worker: Worker },
    /// This client is of the last release.
    Released { client: usize },
    /// The observer reports a leader's value, which is its client's number, and its fencing token.
    Observed { leader: Option<(String, u64)> },
    /// The final counters of a key: a plain one after all writes, and a fenced one after those
    /// that it accepted.
    Counters { key: String, writes: usize, plain: usize, accepted: usize, fenced: usize },
    /// The faults are over, and the clients are about to be told so.
    Finish,
}

/// The numbers of a client process and of its task, which has one wait or hold at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Worker(pub usize, pub usize);

/// What a worker asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Claim {
    /// The whole lock: alone, as a writer, as a leader, or in a set.
    Exclusive,
    /// One permit, without a limit of its own.
    Read,
    /// Permits of a semaphore.
    Permits {
        /// How many the worker takes.
        permits: u32,
        /// How many may be in use meanwhile.
        limit: u32,
    },
}

impl Claim {
    pub(super) fn permits(self) -> u32 {
        match self {
            Self::Exclusive => 0,
            Self::Read => 1,
            Self::Permits { permits, .. } => permits,
        }
    }

    pub(super) fn limit(self) -> u32 {
        match self {
            Self::Exclusive | Self::Read => u32::MAX,
            Self::Permits { limit, .. } => limit,
        }
    }
}

/// What a fault excuses. Each effect includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Effect {
    /// Nothing.
    Harmless,
    /// Idle locks, and another order of the waiters.
    Delay,
    /// Failed calls.
    Errors,
    /// Lost leases.
    Outage,
    /// The client's process is stopped, so it also learns of a loss late.
    Pause,
    /// The client's process is killed, which ends its waits and holds.
    Kill,
    /// Two holders, fencing tokens that do not grow, and lost commits.
    DataLoss,
}

/// The bounds that the rules apply to a run.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Limits {
    /// For so long, the key of a killed holder may remain.
    pub ttl: Duration,
    /// How long a wanted lock may be idle, and how long the effects of a healed fault may last.
    pub recovery: Duration,
    /// A call that begins within this time after a healed fault may still fail.
    pub reconnect: Duration,
    /// By how much a busy host may delay a request or a record.
    pub delay: Duration,
    /// What must be left of a lease at its beginning.
    pub min_validity: Duration,
    /// A run with fewer holds proves nothing.
    pub min_holds: usize,
}

impl Limits {
    /// Limits that a busy host keeps.
    #[must_use]
    pub const fn new(ttl: Duration) -> Self {
        Self {
            ttl,
            recovery: Duration::from_secs(5),
            reconnect: Duration::from_secs(5),
            delay: Duration::from_millis(500),
            min_validity: Duration::ZERO,
            min_holds: 1,
        }
    }
}

/// Appends whole lines to a history, as the holders do.
#[derive(Debug)]
pub struct Recorder(File);

#[expect(clippy::expect_used, clippy::missing_panics_doc, reason = "no run works without its file")]
impl Recorder {
    /// Begins a new history.
    #[must_use]
    pub fn create(path: &Path, limits: Limits) -> Self {
        fs::write(path, "").expect("begin the history");
        let recorder = Self(File::options().append(true).open(path).expect("open the history"));
        recorder.record(Event::Start { limits });
        recorder
    }

    /// Records an event that happens now.
    pub fn record(&self, event: Event) {
        let line = serde_json::to_string(&Entry { at: now(), event }).expect("plain data") + "\n";
        (&self.0).write_all(line.as_bytes()).expect("write the history");
    }
}

/// Microseconds: a reading of [`now`], or a difference.
pub type Micros = u64;

/// Reads the monotonic clock, which all processes of a host share.
#[must_use]
pub fn now() -> Micros {
    micros(clock_gettime(ClockId::Monotonic).try_into().unwrap_or_default())
}

/// A duration in the unit of the history.
#[must_use]
pub fn micros(duration: Duration) -> Micros {
    duration.as_micros().try_into().unwrap_or(Micros::MAX)
}

/// A time in seconds, for people.
#[must_use]
pub fn seconds(time: Micros) -> f64 {
    Duration::from_micros(time).as_secs_f64()
}
