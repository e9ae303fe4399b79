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
    /// The outcome is unknown. Includes the holder that some nodes named, if their votes would have
    /// completed a majority, since waiting for that holder may then help.
    Indeterminate(NoQuorum, Option<Held>),
}
