//! A lock on several servers: which replies decide, and what is undone, repaired and reported.

mod by_hand;
mod contention;
mod errors;
mod late;
mod outage;
mod release;
mod repair;
mod tombstones;
mod undone;
mod unreachable;

/// The programs that these tests start, by name.
pub(crate) const PROGRAMS: &[(&str, fn())] =
    &[("acquire on request", undone::acquirer), ("hold and prove at once", late::holder)];
