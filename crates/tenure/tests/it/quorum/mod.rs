//! A lock on several real servers. Their faults are in `crates/world/tests/scenarios/quorum`.

mod contention;
mod reports;
