//! Runs the futures of callers' requests, all in one task.
//!
//! Each acquisition and each release is a future that usually ends after one round trip. A task of
//! the runtime costs several times as much to start and to end as a place in this set. Each future
//! still has its own waker, so a cancellation or a time limit is noticed as soon as in a task.

use std::{
    cell::{Cell, RefCell},
    future::poll_fn,
    pin::Pin,
    rc::{Rc, Weak},
    task::{Poll, Waker},
};

use futures_util::{StreamExt as _, stream::FuturesUnordered};

use super::task;

type Call = Pin<Box<dyn Future<Output = ()>>>;

/// Starts futures. The task owns them, so they end with the engine although they refer to it.
#[derive(Clone, Debug)]
pub(crate) struct Calls(Weak<Arrivals>);

#[derive(Default)]
struct Arrivals {
    /// The futures that the task has not seen yet.
    calls: RefCell<Vec<Call>>,
    task: Cell<Option<Waker>>,
}

impl Calls {
    /// Must be called inside the engine's runtime.
    pub(crate) fn start() -> Self {
        let arrivals = Rc::new(Arrivals::default());
        let calls = Self(Rc::downgrade(&arrivals));
        let mut running = FuturesUnordered::new();
        let run = poll_fn(move |cx| {
            arrivals.task.set(Some(cx.waker().clone()));
            running.extend(arrivals.calls.borrow_mut().drain(..));
            // Polls those that were woken, in that order.
            while running.poll_next_unpin(cx) == Poll::Ready(Some(())) {}
            Poll::Pending
        });
        // The runtime's budget is meant for one future, and not for thousands.
        task::spawn(tokio::task::unconstrained(run));
        calls
    }

    /// Runs a future, after those that are ready now. A panic in it ends the engine.
    pub(crate) fn spawn(&self, future: impl Future<Output = ()> + 'static) {
        let Some(arrivals) = self.0.upgrade() else { return };
        arrivals.calls.borrow_mut().push(Box::pin(future));
        if let Some(task) = arrivals.task.take() {
            task.wake();
        }
    }
}
