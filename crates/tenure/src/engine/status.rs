//! Whether an engine still works for this process.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use crate::{clock::Pulse, platform::process::Process, runtime::quiet::Work};

/// What handles can read about an engine without a request.
#[derive(Debug)]
pub(crate) struct EngineStatus {
    alive: AtomicBool,
    /// Whether the client's close has begun. The engine outlasts it if work is still running.
    closed: AtomicBool,
    /// Whether the engine has ever counted a replica. Until then, a commit need not ask it.
    has_met_replica: AtomicBool,
    /// The process that started the engine. A forked child has a copy of the memory, but no engine
    /// thread.
    process: Process,
    /// Records whether the engine's thread ran on time.
    pub(super) pulse: Arc<Pulse>,
    /// Counts the requested releases that no server has answered yet: each holds a clone of this
    /// `Arc`.
    open: Arc<()>,
    /// Counts what the engine has to do, if all its nodes are in memory.
    pub(super) work: Option<Arc<Work>>,
}

impl EngineStatus {
    pub(super) fn begin(work: Option<Arc<Work>>) -> Arc<Self> {
        let alive = AtomicBool::new(true);
        let process = Process::current();
        let closed = AtomicBool::new(false);
        Arc::new(Self {
            alive,
            closed,
            has_met_replica: AtomicBool::new(false),
            process,
            pulse: Arc::default(),
            open: Arc::default(),
            work,
        })
    }

    /// Whether the engine runs, and in this process.
    pub(crate) fn is_alive(&self) -> bool {
        self.alive.load(Ordering::Acquire) && self.is_ours()
    }

    /// Whether the engine runs in this process, and takes all commands.
    pub(super) fn is_open(&self) -> bool {
        self.is_alive() && !self.closed.load(Ordering::Acquire)
    }

    pub(super) fn close(&self) {
        self.closed.store(true, Ordering::Release);
    }

    pub(super) fn end(&self) {
        self.alive.store(false, Ordering::Release);
    }

    pub(super) fn record_replica(&self) {
        self.has_met_replica.store(true, Ordering::Release);
    }

    pub(super) fn has_met_replica(&self) -> bool {
        self.has_met_replica.load(Ordering::Acquire)
    }

    /// Whether this is the process that started the engine.
    pub(crate) fn is_ours(&self) -> bool {
        self.process.is_current()
    }

    /// Counts a release as unanswered, until the returned value is dropped.
    pub(super) fn open_release(&self) -> OpenRelease {
        OpenRelease(Arc::clone(&self.open))
    }

    /// Whether a release may still have to be written.
    pub(super) fn has_open_releases(&self) -> bool {
        Arc::strong_count(&self.open) > 1
    }
}

/// Marks a release as unanswered, from the moment it is requested until this value is dropped.
/// Unlike the engine's other counters, it locks no mutex, since a forked child may drop it.
#[derive(Debug)]
pub(crate) struct OpenRelease(#[expect(dead_code, reason = "its existence counts")] Arc<()>);
