//! Tasks on the engine's thread.

use std::{future::poll_fn, rc::Rc, task::Poll};

use tokio::sync::Notify;

thread_local! {
    /// Notified when a task on this thread panics or cannot continue.
    static OVER: Rc<Notify> = Rc::new(Notify::new());
}

/// Runs a future on the engine's thread.
///
/// A panic in the task ends the engine. The runtime would only end the task, and an engine without
/// one of its tasks would break the protocol.
pub(crate) fn spawn(future: impl Future<Output = ()> + 'static) {
    drop(tokio::task::spawn_local(async move {
        let alarm = ThreadAlarm;
        future.await;
        std::mem::forget(alarm);
    }));
}

/// Awaits all futures at the same time, and returns their results in the same order.
pub(crate) async fn all<F: Future>(futures: impl IntoIterator<Item = F>) -> Vec<F::Output> {
    let mut pending: Vec<_> = futures.into_iter().map(|it| (Box::pin(it), None)).collect();
    poll_fn(|cx| {
        for (future, result) in pending.iter_mut().filter(|(_, result)| result.is_none()) {
            if let Poll::Ready(output) = future.as_mut().poll(cx) {
                *result = Some(output);
            }
        }
        let is_over = pending.iter().all(|(_, result)| result.is_some());
        if is_over { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    pending.into_iter().filter_map(|(_, result)| result).collect()
}

/// Ends the engine, from a task that cannot continue.
pub(crate) fn give_up() {
    OVER.with(|over| over.notify_one());
}

/// Waits until a task on this thread has panicked or cannot continue.
pub(crate) async fn given_up() {
    OVER.with(Rc::clone).notified().await;
}

struct ThreadAlarm;

impl Drop for ThreadAlarm {
    fn drop(&mut self) {
        if std::thread::panicking() {
            give_up();
        }
    }
}
