//! A future that the host language polls.

use std::{
    fmt, mem,
    panic::{AssertUnwindSafe, catch_unwind},
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker},
};

use futures_util::TryFutureExt as _;

use crate::{engine::Engine, failure::Failure, process::locked};

type Work<T> = Pin<Box<dyn Future<Output = Result<T, Failure>> + Send>>;

/// A request that is not answered yet. It begins at the first poll.
pub struct Call<T> {
    /// The future that the host polls; `None` once the call has finished or was cancelled.
    work: Mutex<Option<Work<T>>>,
    engine: Arc<Engine>,
}

impl<T> Call<T> {
    pub(crate) fn new(
        engine: &Arc<Engine>,
        work: impl Future<Output = Result<T, Failure>> + Send + 'static,
    ) -> Self {
        Self { work: Mutex::new(Some(Box::pin(work))), engine: Arc::clone(engine) }
    }

    /// The same call, with its result in another type.
    pub fn converted<U: From<T> + 'static>(self) -> Call<U>
    where
        T: 'static,
    {
        self.map(U::from)
    }

    /// The same call, with this function applied to its result.
    pub fn map<U: 'static>(self, convert: fn(T) -> U) -> Call<U>
    where
        T: 'static,
    {
        let work = locked(&self.work).take();
        let work = work.map(|work| -> Work<U> { Box::pin(work.map_ok(convert)) });
        Call { work: Mutex::new(work), engine: Arc::clone(&self.engine) }
    }

    /// The same call, which shows its failure to this function first.
    #[must_use]
    pub fn inspect_failure(self, inspect: impl FnOnce(&Failure) + Send + 'static) -> Self
    where
        T: 'static,
    {
        let work = locked(&self.work).take();
        let work = work.map(|work| -> Work<T> { Box::pin(work.inspect_err(inspect)) });
        Self { work: Mutex::new(work), engine: Arc::clone(&self.engine) }
    }

    pub fn poll(&self, waker: &Waker) -> Poll<Result<T, Failure>> {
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
    pub fn cancel(&self) {
        let work = locked(&self.work).take();
        if self.engine.is_inherited() {
            // In a forked child, dropping the future would wake an engine that does not run here,
            // and might never return.
            mem::forget(work);
        }
    }
}

impl<T> fmt::Debug for Call<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Call")
    }
}

impl<T> Drop for Call<T> {
    fn drop(&mut self) {
        self.cancel();
    }
}
