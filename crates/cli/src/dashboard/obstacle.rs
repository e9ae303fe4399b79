//! What keeps a lock without a holder from being acquired.

use std::fmt;

use tenure::{Held, Holder, Inspection, TtlLeft};
use tenure_core::FenceFault;

/// Something that another program has written to one of a lock's keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// The lock's own key holds a value that is not a string, and has no TTL. `status` and `list`
    /// report that value as the holder, and scripts rely on their answers.
    Data(Holder),
    /// A key that is derived from the lock's key is unusable.
    Fault(FenceFault),
}

impl Obstacle {
    /// Returns what blocks the lock; `None` if it is free, or has a holder. A hash with a TTL counts
    /// as a holder, since some libraries keep their locks in one.
    pub(super) fn of(lock: &Inspection) -> Option<Self> {
        match &lock.held {
            Some(Held {
                holder: data @ Holder::ForeignType(_), ttl_left: TtlLeft::Never, ..
            }) => Some(Self::Data(data.clone())),
            Some(_) => None,
            None => lock.fault.map(Self::Fault),
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Data(value) => write!(f, "the key holds {value}"),
            Self::Fault(fault) => fault.fmt(f),
        }
    }
}
