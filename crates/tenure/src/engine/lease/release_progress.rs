//! What has become of a lease's release, for a holder that asks again.

use std::{
    panic::AssertUnwindSafe,
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use tenure_core::Timestamp;
use tokio::sync::Notify;

use crate::error::NodeErrors;

/// The state of a release that the engine shares with the holder.
#[derive(Debug, Default)]
pub(crate) struct ReleaseProgress {
    /// Whether the release is confirmed, or the holder was told that it had no lock to release.
    is_settled: AtomicBool,
    settled: Notify,
    /// Boxed, since most releases are confirmed at once. It never changes once it is set, and lock
    /// guards must stay `UnwindSafe`.
    unconfirmed: AssertUnwindSafe<OnceLock<Box<UnconfirmedRelease>>>,
    /// Whether the lease is a job's, and the servers have not confirmed the record of its result.
    is_result_unconfirmed: AtomicBool,
}

/// A release whose first request got too few answers.
#[derive(Debug)]
pub(crate) struct UnconfirmedRelease {
    pub(crate) errors: NodeErrors,
    /// When the key's TTL has passed, so that the lock is free without a release.
    pub(crate) expiry: Timestamp,
}

impl ReleaseProgress {
    pub(in crate::engine) fn settle(&self) {
        self.is_settled.store(true, Ordering::Release);
        self.settled.notify_waiters();
    }

    pub(crate) fn is_settled(&self) -> bool {
        self.is_settled.load(Ordering::Acquire)
    }

    /// Resolves once the release is settled.
    pub(crate) async fn settled(&self) {
        let settled = self.settled.notified();
        if !self.is_settled() {
            settled.await;
        }
    }

    pub(in crate::engine) fn set_unconfirmed(&self, release: UnconfirmedRelease) {
        self.unconfirmed.get_or_init(|| Box::new(release));
    }

    /// The failure of the first request; `None` if it has succeeded, or is still under way.
    pub(crate) fn unconfirmed(&self) -> Option<&UnconfirmedRelease> {
        self.unconfirmed.get().map(Box::as_ref)
    }

    pub(crate) fn set_result_unconfirmed(&self) {
        self.is_result_unconfirmed.store(true, Ordering::Release);
    }

    pub(crate) fn is_result_unconfirmed(&self) -> bool {
        self.is_result_unconfirmed.load(Ordering::Acquire)
    }
}
