//! The statements that order a transaction between those of earlier and later holders.
//!
//! Each lock has a row in `tenure_fences`. A transaction locks that row until its end, and stores
//! its holder's fencing token there, unless a later holder has been there before.

use std::{collections::VecDeque, fmt::Write as _};

use sha2::{Digest as _, Sha256};
use tenure_core::{LockKey, LossReason, Shown};

use super::leases::{Leases, digest, invalid, refuse, unavailable};
use crate::{
    error::{BoxError, GuardError},
    guard::Lease,
};

/// Creates the table that [`Lease::fence`] needs, in any [`Dialect`].
pub const FENCE_TABLE: &str = "CREATE TABLE IF NOT EXISTS tenure_fences (name CHAR(64) PRIMARY \
                               KEY, fence BIGINT NOT NULL, holder CHAR(40) NOT NULL, turn BIGINT \
                               NOT NULL)";

/// The kind of database that [`Lease::fence`] writes its statements for.
///
/// ```
/// use tenure::fence::Dialect;
///
/// fn dialect(url: &str) -> Dialect {
///     if url.starts_with("mysql:") { Dialect::MySql } else { Dialect::PostgreSql }
/// }
/// ```
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Dialect {
    /// PostgreSQL 9.5 or later.
    PostgreSql,
    /// MySQL or MariaDB, with InnoDB.
    MySql,
    /// SQLite 3.24 or later.
    Sqlite,
}

/// The statements of one fence, and how to judge their results.
///
/// Only digits and hex digits enter the statements, so no driver's style of parameters matters.
#[derive(Debug)]
pub struct SqlFence {
    leases: Leases,
    /// The first lock, which errors name.
    lock: LockKey,
    steps: VecDeque<(String, Expected)>,
    /// The row's `turn` in the transaction's snapshot.
    seen_turn: Option<i64>,
}

/// What the result of a statement must be.
#[derive(Debug)]
enum Expected {
    Success,
    /// A row, unless this lease has a successor.
    Claim(Lease),
    /// The row's `turn` in the snapshot.
    SeenTurn,
    /// The same `turn` in the current row, unless this lease has a successor.
    CurrentTurn(Lease),
    /// An error, since a transaction is open already.
    FailedBegin,
    /// The end of a transaction that the statement before has begun by mistake.
    Rollback,
}

impl SqlFence {
    /// Prepares the fence for these leases.
    ///
    /// # Errors
    ///
    /// [`GuardError`] if a lease is lost or not exclusive.
    pub fn new(leases: &[Lease], dialect: Dialect) -> Result<Self, GuardError> {
        let leases = Leases::new(leases);
        let lock = leases.check()?.clone();
        let rows: Vec<_> = leases.all().iter().map(Row::of).collect();
        let steps = match dialect {
            Dialect::PostgreSql => for_postgresql(&rows),
            Dialect::MySql => for_mysql(&rows),
            Dialect::Sqlite => for_sqlite(&rows),
        };
        Ok(Self { leases, lock, steps: steps.into(), seen_turn: None })
    }

    /// The statement to run next; `None` once the transaction is fenced.
    #[must_use]
    pub fn statement(&self) -> Option<&str> {
        self.steps.front().map(|(statement, _)| statement.as_str())
    }

    /// Takes the value in the first row of that statement's result, if it has a row.
    ///
    /// # Errors
    ///
    /// [`GuardError`] if the transaction must not go on.
    pub fn answered(&mut self, first_value: Option<i64>) -> Result<(), GuardError> {
        match self.steps.pop_front().map(|(_, expected)| expected) {
            Some(Expected::Claim(lease) | Expected::CurrentTurn(lease))
                if first_value.is_none() =>
            {
                return Err(refuse(&lease, LossReason::Superseded));
            }
            Some(Expected::SeenTurn) => self.seen_turn = first_value,
            Some(Expected::CurrentTurn(_)) if first_value != self.seen_turn => {
                let reason = "the transaction has read before the previous holder committed; roll \
                              it back, and fence it before its first read";
                return Err(invalid(&self.lock, reason));
            }
            Some(Expected::FailedBegin) => {
                self.steps.push_front(("ROLLBACK".to_owned(), Expected::Rollback));
            }
            Some(Expected::Rollback) => return Err(invalid(&self.lock, AUTOCOMMIT)),
            _ => {}
        }
        self.check_at_end()
    }

    /// Takes the driver's message if the statement has failed.
    ///
    /// # Errors
    ///
    /// [`GuardError`] unless the statement had to fail.
    pub fn failed(&mut self, message: &str) -> Result<(), GuardError> {
        let expected = self.steps.pop_front().map(|(_, expected)| expected);
        let has = |words: &[&str]| words.iter().any(|word| message.contains(word));
        if matches!(expected, Some(Expected::FailedBegin)) && has(&["within a transaction"]) {
            return self.check_at_end();
        }
        let shown = Shown::new(message);
        let is_missing = has(&["does not exist", "doesn't exist", "no such table"]);
        Err(if has(&["in transaction blocks"]) || is_missing && has(&[SAVEPOINT]) {
            invalid(&self.lock, AUTOCOMMIT)
        } else if is_missing && has(&["tenure_fences"]) {
            invalid(&self.lock, format!("{shown}; create the table once: {FENCE_TABLE}"))
        } else if has(&["denied"]) && has(&["tenure_fences"]) {
            let advice = "grant SELECT, INSERT and UPDATE on tenure_fences to this user";
            invalid(&self.lock, format!("{shown}; {advice}"))
        } else {
            let advice = "roll the transaction back, and retry it";
            unavailable(&self.lock, format!("the fence has failed: {shown}; {advice}"))
        })
    }

    /// The same with the driver's error itself.
    pub(super) fn take<E: Into<BoxError>>(
        &mut self,
        result: Result<Option<i64>, E>,
    ) -> Result<(), GuardError> {
        match result.map_err(Into::into) {
            Ok(first_value) => self.answered(first_value),
            Err(error) => self.failed(&error.to_string()).map_err(|ours| ours.caused_by(error)),
        }
    }

    /// Checks the leases again under the locks of the rows: a later holder may have rolled back, or
    /// its row may have been deleted.
    fn check_at_end(&self) -> Result<(), GuardError> {
        if self.steps.is_empty() {
            self.leases.check()?;
        }
        Ok(())
    }
}

/// What a lease stores in the table.
struct Row {
    lease: Lease,
    /// The key's SHA-256, so that neither its length nor the collation matters.
    name: String,
    fence: u64,
    holder: String,
}

impl Row {
    fn of(lease: &Lease) -> Self {
        let mut name = String::new();
        for byte in Sha256::digest(lease.key().as_bytes()) {
            // Writing to a string cannot fail.
            _ = write!(name, "{byte:02x}");
        }
        let fence = lease.fencing_token().get();
        Self { lease: lease.clone(), name, fence, holder: digest(lease) }
    }

    /// The condition that no later holder has been at the row `f`. A server that has lost its data
    /// may issue a fencing token twice; then only the first holder is admitted.
    fn is_latest(&self) -> String {
        let Self { fence, holder, .. } = self;
        format!("(f.fence < {fence} OR (f.fence = {fence} AND f.holder = '{holder}'))")
    }

    fn upsert(&self) -> String {
        let Self { name, fence, holder, .. } = self;
        format!(
            "INSERT INTO tenure_fences AS f {COLUMNS} VALUES ('{name}', {fence}, '{holder}', 0) \
             ON CONFLICT (name) DO UPDATE SET fence = excluded.fence, holder = excluded.holder \
             WHERE {}",
            self.is_latest()
        )
    }

    fn select_if_latest(&self) -> String {
        let name = &self.name;
        format!("SELECT turn FROM tenure_fences f WHERE name = '{name}' AND {}", self.is_latest())
    }
}

fn for_postgresql(rows: &[Row]) -> Vec<(String, Expected)> {
    // Every write takes this lock anyway. The statement fails in autocommit.
    let lock = "LOCK TABLE tenure_fences IN ROW EXCLUSIVE MODE";
    let mut steps = vec![(lock.to_owned(), Expected::Success)];
    for row in rows {
        steps.push((row.upsert() + " RETURNING turn", Expected::Claim(row.lease.clone())));
    }
    steps
}

/// A write sees the current row, but under REPEATABLE READ the transaction's reads see its
/// snapshot. So this compares the two, by a counter that each fence raises.
fn for_mysql(rows: &[Row]) -> Vec<(String, Expected)> {
    // The second statement fails in autocommit.
    let mut steps = vec![
        (format!("SAVEPOINT {SAVEPOINT}"), Expected::Success),
        (format!("RELEASE SAVEPOINT {SAVEPOINT}"), Expected::Success),
    ];
    // All rows are locked before the first read makes the snapshot.
    for Row { name, .. } in rows {
        let lock = format!(
            "INSERT INTO tenure_fences {COLUMNS} VALUES ('{name}', 0, '', 0) \
             ON DUPLICATE KEY UPDATE turn = turn"
        );
        steps.push((lock, Expected::Success));
    }
    for row in rows {
        let Row { lease, name, fence, holder } = row;
        let seen = format!("SELECT turn FROM tenure_fences WHERE name = '{name}'");
        let update = format!(
            "UPDATE tenure_fences SET fence = {fence}, holder = '{holder}', turn = turn + 1 \
             WHERE name = '{name}'"
        );
        steps.push((seen, Expected::SeenTurn));
        steps.push((row.select_if_latest() + " FOR UPDATE", Expected::CurrentTurn(lease.clone())));
        steps.push((update, Expected::Success));
    }
    steps
}

fn for_sqlite(rows: &[Row]) -> Vec<(String, Expected)> {
    let mut steps = Vec::new();
    for row in rows {
        // RETURNING would need version 3.35.
        steps.push((row.upsert(), Expected::Success));
        steps.push((row.select_if_latest(), Expected::Claim(row.lease.clone())));
    }
    // This comes last, since some drivers begin the transaction at its first write.
    steps.push(("BEGIN".to_owned(), Expected::FailedBegin));
    steps
}

const COLUMNS: &str = "(name, fence, holder, turn)";

const SAVEPOINT: &str = "tenure_needs_a_transaction";

const AUTOCOMMIT: &str = "the connection is in autocommit mode, where a fence would end at once; \
                          begin a transaction, and fence it before its first read";
