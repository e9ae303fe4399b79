//! Metrics of how many calls got their lock, and how many did not.
//!
//! Calls are counted on the caller's side, since the engine cannot tell what one call is. A set, a
//! campaign or a job may send it many requests, and a cancelled call may have sent none.

use super::{Lock, Missed};
use crate::{
    error::{AcquireError, ErrorKind},
    event,
};

/// Counts the outcome of one call in the metrics. If it is dropped before an outcome is counted,
/// the caller was cancelled while it waited, which counts as a refusal.
///
/// It is only the size of a pointer, to save memory: every waiting caller has one.
#[must_use = "dropping it counts a refusal"]
pub(super) struct CallCount<'a>(Option<&'a Lock>);

impl<'a> CallCount<'a> {
    pub(super) const fn of(lock: &'a Lock) -> Self {
        Self(Some(lock))
    }

    /// Creates the counter for a call on a set of locks, which counts under the class of its first
    /// lock.
    pub(super) const fn of_set(locks: &'a [Lock]) -> Self {
        Self(locks.first())
    }

    /// Counts the result, and passes it on.
    pub(super) fn settle<T>(
        self,
        result: Result<Result<T, Missed>, AcquireError>,
    ) -> Result<Result<T, Missed>, AcquireError> {
        self.count(match &result {
            Ok(Ok(_)) => Ending::Granted,
            Ok(Err(missed)) if missed.held.is_some() => Ending::Failed(ErrorKind::Busy),
            Ok(Err(_)) => Ending::Other,
            Err(error) => Ending::Failed(error.kind()),
        });
        result
    }

    pub(super) fn count(mut self, ending: Ending) {
        let Some(lock) = self.0.take() else { return };
        match ending {
            Ending::Granted => event::granted(&lock.options.class),
            Ending::Failed(reason @ (ErrorKind::Busy | ErrorKind::Unavailable)) => {
                event::refused(&lock.options.class, reason);
            }
            Ending::Failed(_) | Ending::Other => {}
        }
    }
}

impl Drop for CallCount<'_> {
    fn drop(&mut self) {
        // Count no refusal if the client has ended, or in a forked child, since the call was no
        // longer waiting then.
        if let Some(lock) = self.0
            && lock.engine.is_running()
        {
            event::refused(&lock.options.class, ErrorKind::Busy);
        }
    }
}

/// How a call has ended.
#[derive(Clone, Copy, Debug)]
pub(super) enum Ending {
    Granted,
    Failed(ErrorKind),
    /// The call needed no lock, such as that of a job which has run already.
    Other,
}
