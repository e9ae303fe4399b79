//! The lease clock, which does not stop during suspend, and the wall clock for fencing tokens.

mod agenda;
mod pulse;
mod time_limit;
mod timer;

use std::time::SystemTime;

use tenure_core::{NodeTime, Timestamp};

pub(crate) use agenda::Agenda;
pub(crate) use pulse::Pulse;
pub(crate) use time_limit::TimeLimit;
pub(crate) use timer::{Sleep, Timers};

use crate::platform::lease_time;

/// The current time on the lease clock.
pub(crate) fn now() -> Timestamp {
    #[cfg(feature = "simulation")]
    if let Some(host) = crate::platform::host::current() {
        return host.now();
    }
    lease_time()
}

/// The two clocks of a node in this process.
pub(crate) fn node_time() -> NodeTime {
    #[cfg(feature = "simulation")]
    if let Some(host) = crate::platform::host::current() {
        return NodeTime { ttl_ms: host.now().as_nanos() / 1_000_000, wall_us: host.wall_us() };
    }
    let wall = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    NodeTime {
        ttl_ms: lease_time().as_nanos() / 1_000_000,
        wall_us: u64::try_from(wall.as_micros()).unwrap_or(u64::MAX),
    }
}
