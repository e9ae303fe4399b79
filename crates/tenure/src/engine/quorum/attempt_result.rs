//! The result of one attempt at a quorum.

use tenure_core::{FencingToken, Held, Holder};

use crate::error::NoQuorum;

pub(super) enum AttemptResult {
    Acquired(FencingToken),
    Held(Held),
    /// Nobody holds the lock, so there is nothing to resume.
    Free,
    /// The value at the key is not a lock. Nothing was changed, and waiting would not help.
    NotALock(Holder),
    /// The outcome is unknown. With the holder that some nodes named, if their votes would have
    /// made a majority: it may help to wait for that holder.
    Indeterminate(NoQuorum, Option<Held>),
}
