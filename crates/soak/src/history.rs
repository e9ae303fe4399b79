//! The history of a run: events with the times of this host's monotonic clock, one in each line.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};

use crate::setup::{Fault, Setup, Workload};

/// Microseconds: a reading of the clock that all processes of a host share, or a difference.
pub(crate) type Micros = u64;

/// Reads the clock.
pub(crate) fn now() -> Micros {
    let reading = clock_gettime(ClockId::Monotonic);
    micros(Duration::try_from(reading).expect("a monotonic clock is not negative"))
}

/// A duration in the unit of the history.
pub(crate) fn micros(duration: Duration) -> Micros {
    Micros::try_from(duration.as_micros()).expect("less than half a million years")
}

/// A time in seconds, for people.
pub(crate) fn seconds(time: Micros) -> f64 {
    Duration::from_micros(time).as_secs_f64()
}

/// A line of the history.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) at: Micros,
    #[serde(flatten)]
    pub(crate) event: Event,
}

impl Entry {
    /// The line, without its end.
    pub(crate) fn line(&self) -> String {
        serde_json::to_string(self).expect("an entry has only names, numbers and texts")
    }
}

/// What happened.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "event")]
pub(crate) enum Event {
    /// The servers are up.
    Start { setup: Setup, server: String },
    /// A fault begins.
    Fault { fault: Fault },
    /// A replica calls itself the primary, or the slot has its new owner.
    NewPrimary,
    /// The new primary has all its replicas.
    Replicated,
    /// A client asks for a lock.
    Wait { client: usize, lock: Workload },
    /// A call ended with an error. A waiter then asks again.
    Error { client: usize, lock: Workload, text: String },
    /// A client has the lock.
    Begin { client: usize, lock: Workload, number: u64 },
    /// A client stops using the lock: before it releases it, or when it is told of a loss.
    End { client: usize, lock: Workload, valid_until: Micros, loss: Option<String> },
    /// A holder has added one to the plain counter of its lock, and tried that with the fenced one.
    Write { client: usize, lock: Workload, is_accepted: bool },
    /// The counters of a lock after all clients have ended.
    Counters { lock: Workload, fenced: usize, plain: usize },
}

/// The file in which all processes of a run record their events.
#[derive(Debug)]
pub(crate) struct Recorder(File);

impl Recorder {
    /// Opens the file. Several processes may have it open, since each write appends a whole line.
    pub(crate) fn open(path: &Path) -> Self {
        Self(File::options().create(true).append(true).open(path).expect("open the history"))
    }

    /// Records an event that happens now.
    pub(crate) fn record(&self, event: Event) {
        let line = Entry { at: now(), event }.line() + "\n";
        (&self.0).write_all(line.as_bytes()).expect("write the history");
    }
}

/// Reads a history, in the order of its times.
pub(crate) fn read(path: &Path) -> Result<Vec<Entry>, String> {
    let text = fs::read_to_string(path).map_err(|e| format!("{}: {e}", path.display()))?;
    let mut entries = Vec::<Entry>::new();
    for (number, line) in (1..).zip(text.lines()) {
        let entry = serde_json::from_str(line);
        entries.push(entry.map_err(|e| format!("{}:{number}: {e}", path.display()))?);
    }
    entries.sort_by_key(|entry| entry.at);
    Ok(entries)
}
