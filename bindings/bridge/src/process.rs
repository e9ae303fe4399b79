//! State that threads share, and that a forked child must not inherit.

use std::{
    process,
    sync::{Mutex, MutexGuard, OnceLock, PoisonError},
};

/// A value for each process. A child's copy of a mutex may stay locked forever, since the thread
/// that held it does not exist there. So a child gets a new value, and never touches its parent's.
#[derive(Debug)]
pub(crate) struct PerProcess<T>(OnceLock<Box<Generation<T>>>);

#[derive(Debug)]
struct Generation<T> {
    process: u32,
    value: T,
    child: PerProcess<T>,
}

impl<T: Default> Default for PerProcess<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T: Default> PerProcess<T> {
    pub(crate) const fn new() -> Self {
        Self(OnceLock::new())
    }

    pub(crate) fn get(&self) -> &T {
        let process = process::id();
        let begin = || Box::new(Generation { process, value: T::default(), child: Self::new() });
        let mut latest = self.0.get_or_init(begin);
        while let Some(child) = latest.child.0.get() {
            latest = child;
        }
        if latest.process != process {
            latest = latest.child.0.get_or_init(begin);
        }
        &latest.value
    }
}

/// Locks a mutex, and ignores poisoning. That is safe, since a panic leaves no value in this crate
/// half changed.
pub fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
