//! The workers of a row.

use std::time::Duration;

use tenure_system::{Hold, Program, new_key};

use super::row::{BenchRow, HOLD_MS};
use crate::Trouble;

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
            BenchRow::PairsFar
            | BenchRow::Pairs
            | BenchRow::PairsRedis88
            | BenchRow::PairsRedis70 => Self::with_own_locks(256),
            BenchRow::FiveServersPairs => Self::with_own_locks(64),
            BenchRow::HotKeyFar | BenchRow::HotKey => Self::at_one_lock(16),
            BenchRow::Semaphore | BenchRow::ReadWrite => Self::at_one_lock(50),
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

    /// Divides the workers among the programs, and lets them acquire and release. Returns the holds
    /// of each.
    pub(super) fn run(
        self,
        programs: &mut [Program],
        time: Duration,
    ) -> Result<Vec<Vec<Hold>>, Trouble> {
        let Self { workers, is_shared, hold_ms } = self;
        let key = new_key();
        let count = programs.len();
        for (index, program) in programs.iter_mut().enumerate() {
            let keys = if is_shared { key.clone() } else { format!("{key}-{index}-#") };
            let share = (index..workers).step_by(count).len();
            program.order(&format!("loop {keys} - {share} {hold_ms} {}", time.as_millis()))?;
        }
        let mut all = Vec::new();
        for program in programs {
            all.extend(program.holds(time + PATIENCE)?);
        }
        Ok(all)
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

/// Longer than any worker waits for the lock after the time is over.
const PATIENCE: Duration = Duration::from_secs(30);
