//! Finds and signals the descendants of a command that has ended. Only Linux lists them.

use rustix::process::{Pid, Signal, getpid};

use super::{Child, has_children};
use crate::system::{ProcessInfo, session_leader};

/// The remaining descendants.
#[derive(Debug, Default)]
pub(crate) struct Remaining {
    /// Those in the tool's session, in whatever process group.
    pub(crate) workers: Vec<ProcessInfo>,
    /// Those that have left the session by `setsid`.
    pub(crate) daemons: Vec<ProcessInfo>,
}

impl Child {
    pub(crate) fn remaining(&self) -> Remaining {
        // The usual case needs no look at `/proc`, since the tool adopts all orphans.
        if !has_children() {
            return Remaining::default();
        }
        let session = Pid::as_raw(session_leader());
        let (workers, daemons) = self.others().into_iter().partition(|one| one.session == session);
        Remaining { workers, daemons }
    }

    /// Whether a signal that was forwarded to the running command has missed the other groups.
    pub(crate) fn misses_other_groups(&self, number: i32) -> bool {
        !self.shares_group || matches!(number, libc::SIGINT | libc::SIGQUIT)
    }

    /// Signals the command's group, and those of `processes` whose group has an orphan. Any other
    /// group has a parent that looks after it, such as a nested tool.
    pub(crate) fn signal_orphaned_groups(&self, processes: &[ProcessInfo], number: i32) {
        self.signal(number);
        let own_group = self.pid.as_raw_nonzero().get();
        let has_orphan = |group| processes.iter().any(|one| one.group == group && is_orphan(one));
        for process in processes {
            if process.group != own_group && has_orphan(process.group) {
                self.signal_process(process, number);
            }
        }
    }

    pub(crate) fn signal_process(&self, process: &ProcessInfo, number: i32) {
        let Some(signal) = Signal::from_named_raw(number) else { return };
        if process.signal(signal).is_err() {
            self.print_refusal(process.pid);
        }
    }
}

impl Remaining {
    /// The workers that lead a process group, and whose parent has ended.
    pub(crate) fn orphaned_leaders(&self) -> impl Iterator<Item = &ProcessInfo> {
        let is_leader = |one: &ProcessInfo| one.group == one.pid.as_raw_nonzero().get();
        self.workers.iter().filter(move |one| is_leader(one) && is_orphan(one))
    }
}

fn is_orphan(process: &ProcessInfo) -> bool {
    process.parent == Some(getpid())
}
