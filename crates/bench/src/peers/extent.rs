//! How long to measure.

use std::time::Duration;

use super::row::BenchRow;

#[derive(Clone, Copy, Debug)]
pub(super) struct Extent {
    pub(super) rounds: usize,
    /// The length of a round.
    pub(super) time: Duration,
    /// Runtimes compile at first use, and connections are opened.
    pub(super) warm_up: Duration,
    /// The number of leases that are held.
    pub(super) leases: u32,
}

impl Extent {
    /// All rows together take about 30 minutes. The speed of a machine changes within seconds, so
    /// many short rounds give better ratios than a few long ones.
    pub(super) fn full(row: BenchRow) -> Self {
        let (rounds, millis) = match row {
            BenchRow::Pairs => (15, 1_000),
            BenchRow::CycleApart | BenchRow::CycleAnywhere | BenchRow::FiveServers => (25, 300),
            BenchRow::HotKey | BenchRow::Crowd => (3, 8_000),
            BenchRow::Leases => (3, 12_000),
            BenchRow::Crash => (5, 0),
        };
        let time = Duration::from_millis(millis);
        Self { rounds, time, warm_up: Duration::from_secs(1), leases: 10_000 }
    }

    /// All rows together take a few minutes.
    pub(super) fn quick(row: BenchRow) -> Self {
        let (rounds, millis) = match row {
            BenchRow::Pairs => (7, 300),
            BenchRow::CycleApart | BenchRow::CycleAnywhere | BenchRow::FiveServers => (9, 100),
            BenchRow::HotKey | BenchRow::Crowd => (1, 1_000),
            BenchRow::Leases => (1, 3_000),
            BenchRow::Crash => (1, 0),
        };
        let time = Duration::from_millis(millis);
        Self { rounds, time, warm_up: Duration::from_millis(300), leases: 1_000 }
    }
}
