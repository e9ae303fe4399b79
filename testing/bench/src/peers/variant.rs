//! The settings of the plain lock in Go, so that a comparison can take the best of them.

use super::row::{BenchRow, Demand, SALE_FAST};

/// The plain lock with pipelines, a shorter pause, or both.
#[derive(Clone, Copy, Debug)]
pub(super) struct Variant {
    pub(super) name: &'static str,
    /// [`GO_REDIS`], or [`GO_REDIS_TUNED`] with pipelines.
    pub(super) library: &'static str,
    /// The mean pause between two tries; `None` for that of the row.
    pub(super) pause_ms: Option<u32>,
}

impl Variant {
    pub(super) const ALL: [Self; 5] = [
        Self { name: "go-redis-10ms", library: GO_REDIS, pause_ms: Some(10) },
        Self { name: "go-redis-1ms", library: GO_REDIS, pause_ms: Some(1) },
        Self { name: GO_REDIS_TUNED, library: GO_REDIS_TUNED, pause_ms: None },
        Self { name: GO_REDIS_TUNED_10MS, library: GO_REDIS_TUNED, pause_ms: Some(10) },
        Self { name: GO_REDIS_TUNED_1MS, library: GO_REDIS_TUNED, pause_ms: Some(1) },
    ];

    pub(super) fn takes_part_in(self, row: BenchRow) -> bool {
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
