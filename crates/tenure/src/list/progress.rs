//! How far a listing has come.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

/// How far a [`Listing`](crate::list::Listing) has come. Clones show the same listing, on any
/// thread.
///
/// The numbers are estimates, and count all keys, not only those of locks.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// let locks = client.list(tenure::list::ListOptions::new());
/// let progress = locks.progress();
/// println!("{} locks among {} keys", locks.count(), progress.keys_scanned());
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct ListProgress(Arc<KeyCounts>);

#[derive(Debug, Default)]
struct KeyCounts {
    scanned: AtomicU64,
    /// The number of keys on all servers; zero while it is unknown.
    total: AtomicU64,
}

impl ListProgress {
    pub(crate) fn new() -> Self {
        Self(Arc::default())
    }

    /// The number of keys that were examined so far; at most [`ListProgress::keys_total`].
    #[must_use]
    pub fn keys_scanned(&self) -> u64 {
        self.0.scanned.load(Ordering::Relaxed).min(self.keys_total().unwrap_or(u64::MAX))
    }

    /// The number of keys on all servers when the listing began. `None` until the servers have
    /// answered, if they have no keys or do not say how many, and for a table on this host.
    #[must_use]
    pub fn keys_total(&self) -> Option<u64> {
        Some(self.0.total.load(Ordering::Relaxed)).filter(|total| *total > 0)
    }

    pub(super) fn set_total(&self, keys: u64) {
        self.0.total.store(keys, Ordering::Relaxed);
    }

    pub(super) fn advance(&self, keys: usize) {
        self.0.scanned.fetch_add(keys as u64, Ordering::Relaxed);
    }
}
