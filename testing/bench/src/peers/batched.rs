//! The sides of a sale on which one hold serves all orders that wait in a process.

use super::row::{BenchRow, Demand};
use super::side::{GO_REDIS_TUNED, TENURE, TENURE_ASYNCIO, TENURE_GO, TENURE_NODE};

/// The name under which a side also sells in batches, if it does so in this row.
pub(super) fn batched(side: &str, row: BenchRow) -> Option<&'static str> {
    let has_batches = match row {
        BenchRow::Sale(Demand::Workers | Demand::Crowd, _) => true,
        // These rows show what our class costs when it has nothing to combine.
        BenchRow::Sale(Demand::Lone | Demand::Singles, _) => side != GO_REDIS_TUNED,
        _ => false,
    };
    let (_, name) = NAMES.into_iter().find(|(ordinary, _)| *ordinary == side)?;
    has_batches.then_some(name)
}

/// The name of the same side with one order in each hold.
pub(super) fn unbatched(side: &str) -> &str {
    NAMES.into_iter().find(|(_, name)| *name == side).map_or(side, |(ordinary, _)| ordinary)
}

const NAMES: [(&str, &str); 5] = [
    (TENURE, BATCHED_RUST),
    (TENURE_ASYNCIO, BATCHED_ASYNCIO),
    (TENURE_GO, BATCHED_GO),
    (TENURE_NODE, BATCHED_NODE),
    (GO_REDIS_TUNED, "go-redis-tuned-batched"),
];

pub(super) const BATCHED_RUST: &str = "tenure-batched";
pub(super) const BATCHED_ASYNCIO: &str = "tenure-asyncio-batched";
pub(super) const BATCHED_GO: &str = "tenure-go-batched";
pub(super) const BATCHED_NODE: &str = "tenure-node-batched";
