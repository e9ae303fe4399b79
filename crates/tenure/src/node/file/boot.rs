//! Identifies the host's boot, and reads the clock that starts with it.

use tenure_core::NodeTime;

use crate::{
    clock,
    platform::{BootUnknown, read_boot},
};

/// The id of the host's current boot, and the offset between this process's clock and the host's.
///
/// TTLs run on a clock that starts at boot. A time namespace shifts this clock, so without a
/// correction two containers on one host would consider each other's leases expired. So all rows
/// use the host's time.
#[derive(Debug)]
pub(super) struct Boot {
    id: String,
    offset_ns: i64,
}

impl Boot {
    /// Reads the boot of this host.
    pub(super) fn read() -> Result<Self, BootUnknown> {
        let (id, offset_ns) = read_boot()?;
        Ok(Self { id, offset_ns })
    }

    /// The id, which is different for every boot.
    pub(super) fn id(&self) -> &str {
        &self.id
    }

    /// The host's time since boot, and the wall clock.
    pub(super) fn time(&self) -> NodeTime {
        let host = i128::from(clock::now().as_nanos()) - i128::from(self.offset_ns);
        let ttl_ms = u64::try_from(host / 1_000_000).unwrap_or(0);
        NodeTime { ttl_ms, ..clock::node_time() }
    }

    /// This process's own time since boot in milliseconds, if a time namespace puts it behind the
    /// host's. Otherwise `None`.
    pub(super) fn own_time_if_behind(&self) -> Option<u64> {
        (self.offset_ns < 0).then(|| clock::now().as_nanos() / 1_000_000)
    }
}
