//! Other settings of the plain lock in Go, and of redsync.

use super::row::{BenchRow, Demand, RUSH, SALE_FAST};

/// A lock with pipelines, a shorter pause, or both.
#[derive(Clone, Copy, Debug)]
pub(super) struct Variant {
    pub(super) name: &'static str,
    /// The name by which its program knows it.
    pub(super) library: &'static str,
    /// The mean pause between two tries; `None` for that of the row.
    pub(super) pause_ms: Option<u32>,
}

impl Variant {
    pub(super) const ALL: [Self; 7] = [
        Self { name: "go-redis-10ms", library: GO_REDIS, pause_ms: Some(10) },
        Self { name: "go-redis-1ms", library: GO_REDIS, pause_ms: Some(1) },
        Self { name: GO_REDIS_TUNED, library: GO_REDIS_TUNED, pause_ms: None },
        Self { name: GO_REDIS_TUNED_10MS, library: GO_REDIS_TUNED, pause_ms: Some(10) },
        Self { name: GO_REDIS_TUNED_1MS, library: GO_REDIS_TUNED, pause_ms: Some(1) },
        Self { name: HAND_TUNED, library: HAND_TUNED, pause_ms: Some(1) },
        Self { name: REDSYNC_10MS, library: REDSYNC, pause_ms: Some(10) },
    ];

    /// The name of the peer whose client it uses.
    pub(super) fn peer(self) -> &'static str {
        if self.library == REDSYNC { REDSYNC } else { GO_REDIS }
    }

    /// For the rows outside the shop.
    pub(super) fn takes_part_in(self, row: BenchRow) -> bool {
        if [HAND_TUNED, REDSYNC_10MS].contains(&self.name) {
            return false;
        }
        // The shop's interval. A batch already is a queue in the process.
        if row == RUSH {
            return self.name == GO_REDIS_TUNED_1MS;
        }
        if self.pause_ms.is_some() {
            return row.has_buyers() || row == SALE_FAST;
        }
        matches!(row, BenchRow::Sale(demand, _) if demand != Demand::Singles)
    }
}

/// The library of the side with this name, if that is a variant. Otherwise the name itself.
pub(super) fn library_of(side: &str) -> &str {
    let variant = Variant::ALL.into_iter().find(|variant| variant.name == side);
    variant.map_or(side, |variant| variant.library)
}

pub(super) const GO_REDIS: &str = "go-redis";
pub(super) const GO_REDIS_TUNED: &str = "go-redis-tuned";
pub(super) const GO_REDIS_TUNED_10MS: &str = "go-redis-tuned-10ms";
pub(super) const GO_REDIS_TUNED_1MS: &str = "go-redis-tuned-1ms";
/// [`GO_REDIS_TUNED_1MS`] behind a queue in each process.
pub(super) const HAND_TUNED: &str = "hand-tuned";
pub(super) const REDSYNC_10MS: &str = "redsync-10ms";
pub(super) const REDSYNC: &str = "redsync";
