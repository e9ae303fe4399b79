//! Limits how much work callers can give the engine before it has done any.
//!
//! A caller that drops its future is free to call again at once, but its command is still in the
//! inbox, or its request at a server. So a call needs a permit, which stays with the command. A
//! call that is dropped while it waits for one has cost the engine nothing.

use std::sync::Arc;

use tokio::sync::Semaphore;

use super::{command::Command, inbox::Permit};

/// Two limits, so that requests to a hung shard delay no acquisition at another.
#[derive(Debug)]
pub(super) struct Admission {
    /// For commands that end with their caller. The engine returns the permit when it begins one.
    not_begun: Arc<Semaphore>,
    /// For commands that outlive their caller. The engine returns the permit with the answer.
    not_answered: Arc<Semaphore>,
}

impl Admission {
    pub(super) fn new() -> Self {
        Self {
            not_begun: Arc::new(Semaphore::new(MAX_CALLS)),
            not_answered: Arc::new(Semaphore::new(MAX_CALLS)),
        }
    }

    /// Waits until the engine has room for the command.
    pub(super) fn admit(&self, command: &Command) -> impl Future<Output = Permit> + use<'_> {
        let limit = match command {
            // A record must be sent even if its caller is cancelled. Each needs a lease.
            Command::Close { .. } | Command::WriteRecord { .. } => None,
            Command::Acquire { .. } | Command::Sleep { .. } | Command::Task(_) => {
                Some(&self.not_begun)
            }
            _ => Some(&self.not_answered),
        };
        async move {
            if let Ok(permit) = Arc::clone(limit?).try_acquire_owned() {
                return Some(permit);
            }
            // Boxed, since it is rare, and waiters must be small.
            Box::pin(Arc::clone(limit?).acquire_owned()).await.ok()
        }
    }
}

/// Enough to keep a server busy that is 40 ms away, at 50 000 requests a second.
const MAX_CALLS: usize = 2_048;
