//! Model checkers for a lock whose primary changes: a slot that migrates key by key, a failover
//! with replicas that lag, and sentinels that disagree.
//!
//! The three models are independent, and each is as small as its rule allows. Their servers are
//! written again and not [`Row`](tenure_core::Row), since what matters here is where a key is and
//! who has a copy of it. The order of the queue is left to [`search`](crate::search()).

mod failover;
mod migration;
mod sentinels;

pub use failover::{FailoverConfig, FailoverFlaw, Promotion, search_failover};
pub use migration::{MigrationConfig, MigrationFlaw, search_migration};
pub use sentinels::{SentinelsConfig, SentinelsFlaw, search_sentinels};
