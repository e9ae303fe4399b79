//! What has happened in a plan, as far as the rules need to know it.

use std::{collections::BTreeSet, time::Duration};

use super::plan::{InstanceFault, Span};
use crate::Logged;

/// The end of whatever still lasts when the plan ends.
pub(super) const NEVER: Duration = Duration::MAX;

#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) processes: Vec<Process>,
    pub(super) runs: Vec<Run>,
    /// Who had the lock's key, as the servers saw it.
    pub(super) holds: Vec<Hold>,
    /// The scheduled times with a recorded start, unless that was withdrawn within its period.
    pub(super) started: BTreeSet<Duration>,
    /// The errors that the loops have returned.
    pub(super) errors: Vec<LoopError>,
    /// What the loops' clients have logged as a warning or an error.
    pub(super) warnings: Vec<Logged>,
}

/// One process of an instance, with its loop.
#[derive(Debug)]
pub(super) struct Process {
    pub(super) name: String,
    pub(super) began: Duration,
    /// A stop or a kill lasts until [`NEVER`], since the instance goes on in another process.
    pub(super) faults: Vec<(Span, InstanceFault)>,
}

impl Process {
    /// When it had a fault of one of these kinds.
    pub(super) fn spans_of(&self, kinds: &[InstanceFault]) -> impl Iterator<Item = &Span> {
        self.faults.iter().filter(|(_, kind)| kinds.contains(kind)).map(|(span, _)| span)
    }
}

/// A run that a loop has got.
#[derive(Debug)]
pub(super) struct Run {
    /// An index into [`History::processes`].
    pub(super) process: usize,
    pub(super) scheduled: Duration,
    pub(super) attempt: u32,
    /// From the return of `next` to that of `succeed` or `fail`.
    pub(super) span: Span,
    /// When the work succeeded, if its lease was still valid then.
    pub(super) succeeded: Option<Duration>,
}

/// A time in which one lock token had the key.
#[derive(Debug)]
pub(super) struct Hold {
    pub(super) token: String,
    /// An index into [`History::processes`]; `None` for the stranger.
    pub(super) process: Option<usize>,
    pub(super) span: Span,
}

#[derive(Debug)]
pub(super) struct LoopError {
    /// An index into [`History::processes`].
    pub(super) process: usize,
    pub(super) at: Duration,
    pub(super) text: String,
}
