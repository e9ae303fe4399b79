//! The workers of a row.

use super::row::BenchRow;

#[derive(Clone, Copy, Debug)]
pub(super) struct Load {
    /// In all processes together.
    pub(super) workers: usize,
    /// Whether all want the same lock. Otherwise each has its own.
    pub(super) is_shared: bool,
    pub(super) hold_ms: u32,
}

impl Load {
    pub(super) fn of(row: BenchRow) -> Self {
        match row {
            BenchRow::Pairs => Self::with_own_locks(256),
            BenchRow::FiveServersPairs => Self::with_own_locks(64),
            BenchRow::HotKey => Self::at_one_lock(16),
            BenchRow::Crowd | BenchRow::Semaphore | BenchRow::ReadWrite => Self::at_one_lock(50),
            BenchRow::Burst => Self::at_one_lock(100),
            _ => Self::with_own_locks(1),
        }
    }

    pub(super) fn with_own_locks(workers: usize) -> Self {
        Self { workers, is_shared: false, hold_ms: 0 }
    }

    fn at_one_lock(workers: usize) -> Self {
        Self { workers, is_shared: true, hold_ms: HOLD_MS }
    }
}

/// The order that makes the workers of a row take shares instead of exclusive locks.
pub(super) fn order_to_share(row: BenchRow) -> Option<&'static str> {
    match row {
        BenchRow::Semaphore => Some("use semaphore 4"),
        BenchRow::ReadWrite => Some("use read-write 9"),
        _ => None,
    }
}

/// As long as a short transaction.
const HOLD_MS: u32 = 2;
