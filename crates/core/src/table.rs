//! A whole node in plain Rust: a map from locks to rows.

use std::{collections::BTreeMap, ops::Bound};

use crate::{
    Channel, Confirm, Eligibility, ForceRelease, Inspect, LockKey, NodeTime, Notification, Op,
    Poll, ReadRecord, Recorded, RenewRequest, Reply, Row, WriteRecord, wire,
};

/// All locks of one node.
#[derive(Clone, Debug, Default)]
pub struct Table {
    rows: BTreeMap<LockKey, Row>,
    /// The number of rows at which expired rows are next removed.
    sweep_at: usize,
}

impl Table {
    /// Carries out one op.
    ///
    /// `present` says which channels have subscribers. The caller must deliver the returned
    /// notifications.
    pub fn apply(
        &mut self,
        at: NodeTime,
        present: &dyn Fn(&Channel) -> bool,
        op: &Op,
    ) -> (Reply, Vec<Notification>) {
        self.sweep_if_grown(at);
        match op {
            Op::Renew(leases) => {
                let mut sent = Vec::new();
                let mut answers = Vec::with_capacity(leases.len());
                for (key, leases) in RenewRequest::by_lock(leases) {
                    answers.extend(
                        self.step(key, |row| row.renew_all(at, present, leases, &mut sent)),
                    );
                }
                (Reply::Renewed(answers), sent)
            }
            Op::Poll(polls) => {
                let poll = |poll: &Poll| self.step(&poll.key, |row| row.poll(at, poll));
                (Reply::Polled(polls.iter().map(poll).collect()), Vec::new())
            }
            Op::Clock => (Reply::Clock { wall_us: at.wall_us }, Vec::new()),
            Op::ReadRecord(ReadRecord { key, name }) => {
                (self.step(&key.record(name), |row| row.read_record(at)), Vec::new())
            }
            Op::WriteRecord(WriteRecord { key, token, name, record, keep, keep_last }) => {
                let recorded = self.step(key, |row| row.may_record(at, token));
                if recorded == Recorded::Written {
                    for (key, record, keep) in wire::records(key, name, record, *keep, *keep_last) {
                        self.step(&key, |row| row.write_record(at, &record, keep));
                    }
                }
                (Reply::Recorded(recorded), Vec::new())
            }
            Op::TouchReceipt(_) => (Reply::Touched { has_receipt: false }, Vec::new()),
            // A table lives as long as its clients and cannot forget their locks, so it is always
            // eligible.
            Op::Checked { op, .. } => {
                let (reply, notifications) = self.apply(at, present, op);
                let eligibility = Eligibility::Eligible;
                (Reply::Checked { eligibility, reply: Box::new(reply) }, notifications)
            }
            Op::Acquire { key, .. }
            | Op::Confirm(Confirm { key, .. })
            | Op::Resume { key, .. }
            | Op::Steal { key, .. }
            | Op::Release { key, .. }
            | Op::ForceRelease(ForceRelease { key, .. })
            | Op::Inspect(Inspect { key, .. }) => self.step(key, |row| row.apply(at, present, op)),
        }
    }

    /// The row of a lock, if anything is stored for it. Expired values may still be in it.
    #[must_use]
    pub fn row(&self, key: &LockKey) -> Option<&Row> {
        self.rows.get(key)
    }

    /// A lock's row, for writing directly to it, as another program would.
    pub fn row_mut(&mut self, key: &LockKey) -> &mut Row {
        self.rows.entry(key.clone()).or_default()
    }

    /// All rows, with their keys.
    pub fn rows(&self) -> impl Iterator<Item = (&LockKey, &Row)> {
        self.rows.iter()
    }

    /// The rows in the order of their keys: all of them, or those from a key on.
    pub fn rows_from(&self, first: Option<LockKey>) -> impl Iterator<Item = (&LockKey, &Row)> {
        self.rows.range((first.map_or(Bound::Unbounded, Bound::Included), Bound::Unbounded))
    }

    /// The number of locks with anything stored, including those with only a fence key.
    #[must_use]
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Whether nothing is stored.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    fn step<T>(&mut self, key: &LockKey, step: impl FnOnce(&mut Row) -> T) -> T {
        let row = self.rows.entry(key.clone()).or_default();
        let answer = step(row);
        if row.is_empty() {
            self.rows.remove(key);
        }
        answer
    }

    /// Removes expired rows. The table must double between two sweeps, so the cost per op is
    /// constant.
    fn sweep_if_grown(&mut self, at: NodeTime) {
        if self.rows.len() < self.sweep_at.max(MIN_SWEEP) {
            return;
        }
        self.rows.retain(|_, row| {
            row.expire(at);
            !row.is_empty()
        });
        self.sweep_at = 2 * self.rows.len();
    }
}

/// The fewest rows for which removing the expired ones is worthwhile.
const MIN_SWEEP: usize = 1_024;
