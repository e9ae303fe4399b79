//! Tracks whether engines with only in-memory nodes have work left.
//!
//! These engines do not wait for a network, so a call blocks until they have finished all work that
//! it causes. Tests with a paused tokio clock depend on that. Such a runtime advances its clock as
//! soon as its tasks are idle, so a timeout around a call would otherwise fire before the engine's
//! thread had answered.

use std::{
    cell::Cell,
    sync::{Arc, Condvar, LazyLock, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use crate::address::Address;

/// Tracks when a group of engines that may cause work for each other is idle.
#[derive(Debug, Default)]
struct Quiet {
    state: Mutex<WorkState>,
    became: Condvar,
}

#[derive(Debug, Default)]
struct WorkState {
    /// The number of engines with work.
    busy: usize,
    /// How often `busy` has dropped to zero.
    moments: u64,
}

/// Tracks whether one engine has work left.
#[derive(Debug)]
pub(crate) struct Work {
    quiet: Arc<Quiet>,
    load: Mutex<Load>,
}

#[derive(Debug, Default)]
struct Load {
    /// The number of commands and messages that were sent to the engine, but not received yet.
    coming: usize,
    is_busy: bool,
    is_over: bool,
}

thread_local! {
    /// Set on the engine's own thread, which must not wait for itself. It has no destructor, so it
    /// can be used until the thread ends.
    static IS_ENGINE: Cell<bool> = const { Cell::new(false) };
}

impl Work {
    /// Creates the counter for an engine with these nodes; `None` unless all are in memory.
    pub(crate) fn of(nodes: &[Address]) -> Option<Arc<Self>> {
        let names = nodes.iter().map(|node| match node {
            Address::Memory(name) => Some(name.is_some()),
            #[cfg(all(feature = "sqlite", unix))]
            Address::File(_) => None,
            Address::Server(_) => None,
        });
        let names: Vec<_> = names.collect::<Option<_>>()?;
        // Clients with the same named in-memory node can cause work for each other, so all engines
        // with a named node are tracked together.
        static SHARED: LazyLock<Arc<Quiet>> = LazyLock::new(Arc::default);
        let quiet = if names.contains(&true) { Arc::clone(&SHARED) } else { Arc::default() };
        Some(Arc::new(Self { quiet, load: Mutex::default() }))
    }

    /// Marks this thread as the engine's.
    pub(crate) fn adopt_thread() {
        IS_ENGINE.set(true);
    }

    /// Counts a message that is about to be sent to the engine, and marks the engine as busy.
    /// Returns how often all engines have become idle so far, to be passed to `until_quiet`.
    pub(crate) fn expect(&self) -> u64 {
        let mut load = lock(&self.load);
        load.coming += 1;
        self.begin(&mut load);
        lock(&self.quiet.state).moments
    }

    /// Counts a message as received, or as not sent.
    pub(crate) fn arrived(&self) {
        let mut load = lock(&self.load);
        load.coming = load.coming.saturating_sub(1);
    }

    /// Marks the engine as busy.
    pub(crate) fn resume(&self) {
        self.begin(&mut lock(&self.load));
    }

    /// Marks the engine as idle, unless messages are on their way to it.
    pub(crate) fn rest(&self) {
        let mut load = lock(&self.load);
        if load.coming == 0 {
            self.end(&mut load);
        }
    }

    /// Marks the engine as stopped, so that it never counts as busy again.
    pub(crate) fn stop(&self) {
        let mut load = lock(&self.load);
        load.is_over = true;
        self.end(&mut load);
    }

    /// Waits until all engines are idle, or have been idle at some point since `expect` returned
    /// `moments`.
    pub(crate) fn until_quiet(&self, moments: u64) {
        if IS_ENGINE.get() {
            return;
        }
        let state = lock(&self.quiet.state);
        let goes_on = |state: &mut WorkState| state.moments == moments && state.busy > 0;
        // Ignore a timeout: the caller then simply awaits its reply, as it would with a real
        // server.
        drop(self.quiet.became.wait_timeout_while(state, MAX, goes_on));
    }

    fn begin(&self, load: &mut Load) {
        if !load.is_busy && !load.is_over {
            load.is_busy = true;
            lock(&self.quiet.state).busy += 1;
        }
    }

    fn end(&self, load: &mut Load) {
        if std::mem::take(&mut load.is_busy) {
            let mut state = lock(&self.quiet.state);
            state.busy -= 1;
            if state.busy == 0 {
                state.moments += 1;
                self.quiet.became.notify_all();
            }
        }
    }
}

/// Locks a mutex, and ignores poisoning: each change is a single assignment, so a panic leaves no
/// half-made change.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The longest wait for the engines to become idle. They usually need microseconds, so this limit
/// is for an engine that gets no CPU time.
const MAX: Duration = Duration::from_secs(1);
