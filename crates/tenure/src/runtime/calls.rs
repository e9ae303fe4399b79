//! Runs the futures of callers' requests, all in one task.
//!
//! Each acquisition and each release is a future that usually ends after one round trip. Starting
//! and ending a tokio task for it would cost several times as much as adding it to the shared task.
//! Each future still has its own waker, so a cancellation or a time limit is noticed just as soon.

use std::{
    cell::{OnceCell, RefCell},
    future::poll_fn,
    pin::{Pin, pin},
    rc::{Rc, Weak},
    task::{Context, Poll, Waker},
};

use futures_util::{StreamExt as _, stream::FuturesUnordered};

use super::task;

type Call = Pin<Box<dyn Future<Output = ()>>>;

/// A handle that starts futures in the shared task. The task owns the futures, and this handle is
/// weak. So the futures are dropped when the engine ends, although they refer to the engine's
/// state.
#[derive(Clone, Debug)]
pub(crate) struct Calls(Weak<Arrivals>);

#[derive(Default)]
struct Arrivals {
    /// The futures that the task has not seen yet.
    calls: RefCell<Vec<Call>>,
    running: RefCell<FuturesUnordered<Call>>,
    task: OnceCell<Waker>,
}

impl Arrivals {
    /// Polls the futures that were woken, in the order of their wake-ups, and then the new ones.
    fn poll(&self, task: &Waker) {
        let mut running = self.running.borrow_mut();
        let run = poll_fn(|cx| {
            running.extend(self.calls.borrow_mut().drain(..));
            while running.poll_next_unpin(cx) == Poll::Ready(Some(())) {}
            Poll::Ready(())
        });
        // Bypass tokio's cooperative scheduling budget, which is meant for one future, and not for
        // thousands.
        _ = pin!(tokio::task::unconstrained(run)).poll(&mut Context::from_waker(task));
    }
}

impl Calls {
    /// Spawns the task that runs the futures. Must be called inside the engine's runtime.
    pub(crate) fn start() -> Self {
        let arrivals = Rc::new(Arrivals::default());
        let calls = Self(Rc::downgrade(&arrivals));
        task::spawn(poll_fn(move |cx| {
            arrivals.poll(arrivals.task.get_or_init(|| cx.waker().clone()));
            Poll::Pending
        }));
        calls
    }

    /// Polls the ready futures now, without waiting for the runtime to schedule their task. None of
    /// those futures may call this method.
    pub(crate) fn run_ready(&self) {
        if let Some(arrivals) = self.0.upgrade() {
            // If the task has no waker yet, a no-op waker will do: the task has not started, and
            // polls the futures when it does.
            arrivals.poll(arrivals.task.get().unwrap_or_else(|| Waker::noop()));
        }
    }

    /// Runs a future, after those that are ready now. A panic in it ends the engine.
    pub(crate) fn spawn(&self, future: impl Future<Output = ()> + 'static) {
        let Some(arrivals) = self.0.upgrade() else { return };
        arrivals.calls.borrow_mut().push(Box::pin(future));
        if let Some(task) = arrivals.task.get() {
            task.wake_by_ref();
        }
    }
}
