//! Work under a lock.

use std::{future::poll_fn, pin::pin, task::Poll};

use tracing::Instrument as _;

use super::Lock;
use crate::{
    error::{ReleaseError, RunError},
    event,
    guard::Lease,
};

/// Work under the lock.
impl Lock {
    /// Runs work under the lock: acquires it, renews it, releases it.
    ///
    /// When the lease is lost, the work's future is dropped at its next await. Tasks that it has
    /// spawned, and code that does not await, continue: such work should call
    /// [`Lease::ensure_held`], and the resource should check [`Lease::fencing_token`].
    ///
    /// For work that returns a `Result`, see [`Lock::try_run`].
    ///
    /// # Errors
    ///
    /// [`RunError`], which contains the work's output if there is one.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future drops the work's, and releases the lock in the background.
    pub async fn run<T, F, W>(&self, work: F) -> Result<T, RunError<T>>
    where
        F: FnOnce(Lease) -> W,
        W: Future<Output = T>,
    {
        let guard = self.acquire().await.map_err(RunError::Acquire)?;
        let lease = guard.lease();
        let work = work(guard.lease()).instrument(event::work(guard.key(), guard.fencing_token()));
        match unless(work, guard.lost()).await {
            Ok(output) => finish(output, guard.release().await),
            // The caller must learn of the loss at once, so it does not wait for the release.
            Err(reason) => Err(RunError::Lost { loss: lease.loss(reason), output: None }),
        }
    }

    /// Runs work that can fail under the lock, and returns its result without nesting.
    ///
    /// As [`Lock::run`], but the work's error and the lock's error are one type `E`, so one `?` is
    /// enough. `E` needs `From<RunError<T>>`, which `anyhow::Error` and
    /// `Box<dyn Error + Send + Sync>` have.
    ///
    /// # Errors
    ///
    /// The work's own error, if it failed; a lost lease or an unconfirmed release is then only
    /// logged. Otherwise `E::from` a [`RunError`], which contains the work's output if there is
    /// one: the lock was not acquired, the lease was lost, or the release was not confirmed.
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::run`].
    ///
    /// # Examples
    ///
    /// ```no_run
    /// use tenure::{Lock, RunError};
    ///
    /// struct Receipt(u64);
    ///
    /// #[derive(Debug, thiserror::Error)]
    /// enum SaleError {
    ///     #[error("sold out")]
    ///     SoldOut,
    ///     #[error(transparent)]
    ///     Lock(#[from] RunError<Receipt>),
    /// }
    ///
    /// async fn sell(lock: &Lock, pieces: u64) -> Result<Receipt, SaleError> {
    ///     lock.try_run(async |lease| {
    ///         if pieces == 0 {
    ///             return Err(SaleError::SoldOut);
    ///         }
    ///         Ok(Receipt(lease.fencing_token().get()))
    ///     })
    ///     .await
    /// }
    /// ```
    pub async fn try_run<T, E, F, W>(&self, work: F) -> Result<T, E>
    where
        F: FnOnce(Lease) -> W,
        W: Future<Output = Result<T, E>>,
        E: From<RunError<T>>,
    {
        flatten(self.run(work).await)
    }
}

/// Runs the work, unless the interruption comes first, such as the loss of a lease. If both could
/// continue after a pause of the process, the interruption wins.
///
/// tokio's `select!` cannot be used: it polls nothing once the budget of the surrounding tokio task
/// is spent, so an executor that blocks inside that task would wait forever.
pub(super) async fn unless<T, I>(
    work: impl Future<Output = T>,
    interruption: impl Future<Output = I>,
) -> Result<T, I> {
    let mut work = pin!(work);
    let mut interruption = pin!(interruption);
    poll_fn(|cx| match interruption.as_mut().poll(cx) {
        Poll::Ready(reason) => Poll::Ready(Err(reason)),
        Poll::Pending => work.as_mut().poll(cx).map(Ok),
    })
    .await
}

/// Combines the output of the work with the result of the release.
pub(crate) fn finish<T>(output: T, released: Result<(), ReleaseError>) -> Result<T, RunError<T>> {
    match released {
        Ok(()) => Ok(output),
        Err(ReleaseError::NotHeld(loss)) => Err(RunError::Lost { loss, output: Some(output) }),
        Err(error) => Err(RunError::Release { error, output }),
    }
}

/// Flattens the result of work that can fail: its own error comes before that of the lock.
pub(crate) fn flatten<T, E>(ran: Result<Result<T, E>, RunError<Result<T, E>>>) -> Result<T, E>
where
    E: From<RunError<T>>,
{
    ran.unwrap_or_else(|error| Err(error.transpose().map_or_else(|own| own, E::from)))
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use tenure_core::LossReason;

    use super::*;

    #[test]
    fn work_takes_no_step_after_a_loss() {
        let work = async { panic!("it writes without the lock") };
        let lost: Result<(), _> = smol::block_on(unless(work, ready(LossReason::Expired)));
        assert_eq!(lost, Err(LossReason::Expired));
    }
}
