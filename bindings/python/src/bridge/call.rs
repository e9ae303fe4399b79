//! A future that the host polls.

use std::{
    mem,
    panic::{AssertUnwindSafe, catch_unwind},
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker},
};

use super::{engine::Engine, failure::Failure, process::locked, value::Value};

type Work = Pin<Box<dyn Future<Output = Result<Value, Failure>> + Send>>;

/// A request that is not answered yet. It begins at the first poll.
pub(crate) struct Call {
    /// `None` once it has ended.
    work: Mutex<Option<Work>>,
    engine: Arc<Engine>,
}

impl Call {
    pub(super) fn new(
        engine: &Arc<Engine>,
        work: impl Future<Output = Result<Value, Failure>> + Send + 'static,
    ) -> Self {
        Self { work: Mutex::new(Some(Box::pin(work))), engine: Arc::clone(engine) }
    }

    pub(crate) fn poll(&self, waker: &Waker) -> Poll<Result<Value, Failure>> {
        if self.engine.is_inherited() {
            return Poll::Ready(Err(Failure::closed("this call belongs to the parent process")));
        }
        let mut work = locked(&self.work);
        let Some(future) = work.as_mut() else {
            return Poll::Ready(Err(Failure::closed("this call has ended already")));
        };
        let step = AssertUnwindSafe(|| future.as_mut().poll(&mut Context::from_waker(waker)));
        let polled = catch_unwind(step).unwrap_or_else(|_| Poll::Ready(Err(Failure::panicked())));
        if polled.is_ready() {
            *work = None;
        }
        polled
    }

    /// Drops the future. A waiter leaves its queue, and a grant that has just arrived is released.
    pub(crate) fn cancel(&self) {
        let work = locked(&self.work).take();
        if self.engine.is_inherited() {
            // Dropping it would wake an engine that does not run here, and might never return.
            mem::forget(work);
        }
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.cancel();
    }
}
