//! Sends the events of one client to a `tracing` subscriber of its own.
//!
//! If a client has no subscriber of its own, none is set for its threads. So the global subscriber
//! applies, even if the program installs it after creating the client.

use std::cell::RefCell;

use tracing::Dispatch;

thread_local! {
    static OWN: RefCell<Option<Dispatch>> = const { RefCell::new(None) };
}

/// Runs `work` with this subscriber, which the threads that it starts may [`inherit`].
pub(crate) fn with<T>(subscriber: Option<&Dispatch>, work: impl FnOnce() -> T) -> T {
    let Some(subscriber) = subscriber else { return work() };
    let outer = OWN.replace(Some(subscriber.clone()));
    let result = tracing::dispatcher::with_default(subscriber, work);
    OWN.set(outer);
    result
}

/// Wraps the `work` of a new thread, so that it uses the current thread's subscriber.
pub(crate) fn inherit<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let subscriber = current();
    move || with(subscriber.as_ref(), work)
}

/// The subscriber that [`with`] has set for this thread, if any.
pub(crate) fn current() -> Option<Dispatch> {
    // The thread-local may be gone already, since a client may be created while its thread ends.
    OWN.try_with(|own| own.borrow().clone()).unwrap_or_default()
}
