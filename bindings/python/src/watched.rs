//! Notes whether a holder can know of the loss of its lease.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use tenure::error::ErrorKind;
use tenure_bridge::{Call, Failure};

/// Set once the holder has asked for the end of its lease, or was told of it. A job's work that
/// returns after a loss may then have stopped early.
#[derive(Clone, Default)]
pub(crate) struct Watched(Arc<AtomicBool>);

impl Watched {
    pub(crate) fn set(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Returns a result for the holder, and notes if that tells it of a loss.
    pub(crate) fn telling<T>(&self, result: Result<T, Failure>) -> Result<T, Failure> {
        result.inspect_err(|failure| self.note(failure))
    }

    /// Like `telling`, for a call, which may also fail later.
    pub(crate) fn telling_later<T: 'static>(
        &self,
        call: Result<Call<T>, Failure>,
    ) -> Result<Call<T>, Failure> {
        let watched = self.clone();
        Ok(self.telling(call)?.inspect_failure(move |failure| watched.note(failure)))
    }

    fn note(&self, failure: &Failure) {
        if failure.kind == ErrorKind::Lost {
            self.set();
        }
    }
}
