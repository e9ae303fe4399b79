//! The steps that order a transaction between those of earlier and later holders.
//!
//! Each lock has a row in `tenure_fences`. A transaction locks that row until its end, and stores
//! its holder's fencing token there, unless a later holder has been there before.
//!
//! The user's function runs the statements, and may do so wrongly: it may use a pool, return no
//! rows or swallow errors. To detect that, the last statement must return a random number, the
//! nonce. It does so only if the earlier statements have run in the same transaction.

use std::collections::VecDeque;

use tenure_core::{LockKey, LossReason, Shown};

use super::{
    leases::{Leases, invalid, refuse, unavailable},
    sql_errors::{SqlError, with_causes},
    sql_set_statements::{self as set_sql, MAX_ROWS, NO_SUSPECT},
    sql_statements::{self as sql, Dialect, FenceRow},
};
use crate::{
    clock,
    error::{BoxError, GuardError, without_full_stop},
    guard::Lease,
    platform::random,
};

/// The state of fencing one transaction: it hands out the statements one by one, and checks their
/// results.
#[derive(Debug)]
pub struct SqlFence {
    leases: Leases,
    /// The key of the first lease, which error messages show.
    lock: LockKey,
    dialect: Dialect,
    rows: Vec<FenceRow>,
    nonce: i64,
    steps: VecDeque<FenceStep>,
    /// An extra SQL condition for the final statement of each row. It holds only if all statements
    /// ran in one open transaction, and is empty if no such check is needed.
    condition: String,
    /// Whether a statement for several rows has found a suspect. The fence can then only fail.
    has_suspect: bool,
}

/// One statement of a fence. A `usize` is an index into the fence's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FenceStep {
    /// Reads the value of this SQL expression, which identifies the transaction. Each `ReadVerdict`
    /// step checks that the value is still the same.
    ReadStamp(&'static str),
    LockRows,
    ReadTurn(usize),
    Savepoint,
    Probe(usize),
    RollBackProbe,
    Release,
    /// A statement that fails only inside a transaction. Its error proves that a transaction is
    /// open, and that the user's function passes errors on.
    MustFail,
    Claim(usize),
    ReadVerdict(usize),
    /// Like `ReadTurn`, for the group of up to [`MAX_ROWS`] rows that begins with this one.
    ReadTurns(usize),
    /// Like `Claim`, for such a group.
    ClaimAll(usize),
    /// Like `ReadVerdict`, for such a group.
    ReadVerdicts(usize),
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
        let no_id = |error| unavailable(&lock, format!("the system has no randomness: {error}"));
        let nonce = (MIN_NONCE + random::id().map_err(no_id)? % MIN_NONCE).cast_signed();
        let rows: Vec<_> = leases.all().iter().map(FenceRow::of).collect();
        let steps = steps(dialect, rows.len());
        let condition = String::new();
        Ok(Self { leases, lock, dialect, rows, nonce, steps, condition, has_suspect: false })
    }

    /// The statement to run next; `None` once the transaction is fenced. Only the result of a
    /// `SELECT` matters.
    #[must_use]
    pub fn statement(&self) -> Option<String> {
        let Self { dialect, rows, nonce, .. } = self;
        Some(match *self.steps.front()? {
            FenceStep::ReadStamp(stamp) => self.row(0).read_stamp(*nonce, stamp),
            FenceStep::LockRows => sql::lock_rows(rows, *dialect),
            FenceStep::ReadTurn(row) => self.row(row).read_turn(*nonce),
            FenceStep::Savepoint => sql::SAVEPOINT.to_owned(),
            FenceStep::Probe(row) => self.row(row).probe_in_mysql(),
            FenceStep::RollBackProbe => sql::ROLL_BACK_PROBE.to_owned(),
            FenceStep::Release => sql::RELEASE.to_owned(),
            FenceStep::MustFail if *dialect == Dialect::MySql => sql::FAILS_IN_MYSQL.to_owned(),
            FenceStep::MustFail => sql::FAILS_IN_SQLITE.to_owned(),
            FenceStep::Claim(row) => self.row(row).claim_in_mysql(),
            FenceStep::ReadVerdict(row) => {
                self.row(row).read_verdict(*dialect, *nonce, &self.condition)
            }
            FenceStep::ReadTurns(first) => {
                set_sql::read_turns(self.group(first), self.row(first), *nonce)
            }
            FenceStep::ClaimAll(first) => set_sql::claim_in_mysql(self.group(first)),
            FenceStep::ReadVerdicts(first) => {
                let group = self.group(first);
                set_sql::read_verdicts(group, self.row(first), *dialect, *nonce, &self.condition)
            }
        })
    }

    /// Records the result of the current statement: the value in its first row, if it has a row.
    ///
    /// # Errors
    ///
    /// [`GuardError`] if the transaction must not go on.
    pub fn answered(&mut self, first_value: Option<i64>) -> Result<(), GuardError> {
        match self.steps.pop_front() {
            Some(FenceStep::ReadStamp(stamp)) => {
                let value = self.number_in(first_value, 0)?;
                if stamp == sql::START_STAMP && value == sql::NO_STAMP {
                    self.steps.push_front(FenceStep::ReadStamp(sql::ID_STAMP));
                } else {
                    self.condition = format!(" AND {stamp} = {value}");
                }
            }
            Some(FenceStep::ReadTurn(row)) => {
                let turn = self.number_in(first_value, row)?;
                self.row_mut(row).seen_turn = turn;
            }
            Some(FenceStep::MustFail) => return Err(self.no_transaction()),
            Some(FenceStep::ReadVerdict(row)) => match self.number_in(first_value, row)? {
                sql::FENCED => {}
                sql::OLD_SNAPSHOT => {
                    self.leases.check()?;
                    return Err(unavailable(&self.lock, OLD_SNAPSHOT));
                }
                _ => return Err(self.no_transaction()),
            },
            Some(FenceStep::ReadTurns(first)) => {
                let number = self.number_in(first_value, first)?;
                match self.suspect_in(number, first)? {
                    Some(row) => self.examine(steps_in_mysql_for(row)),
                    None => self.row_mut(first).seen_turn = number - NO_SUSPECT,
                }
            }
            Some(FenceStep::ReadVerdicts(first)) => {
                let number = self.number_in(first_value, first)?;
                if let Some(row) = self.suspect_in(number, first)? {
                    self.examine([FenceStep::ReadVerdict(row)]);
                }
            }
            _ => {}
        }
        if self.steps.is_empty() {
            if self.has_suspect {
                // The row has changed between two statements, so this transaction has not locked it.
                return Err(self.no_transaction());
            }
            // Check the leases again, now that the rows are locked. The table alone may miss a
            // later holder: that holder may have rolled back, or its row may have been deleted.
            self.leases.check()?;
        }
        Ok(())
    }

    /// Records that the current statement has failed. `message` is the driver's error text, with
    /// its code.
    ///
    /// # Errors
    ///
    /// [`GuardError`] unless the fence can go on.
    pub fn failed(&mut self, message: &str) -> Result<(), GuardError> {
        let error = SqlError::new(message, &self.statement().unwrap_or_default());
        match self.steps.pop_front() {
            Some(FenceStep::MustFail) if error.proves_transaction() => return Ok(()),
            Some(FenceStep::Savepoint) if error.cannot_prepare() => {
                let is_of_probe =
                    |step| matches!(step, FenceStep::Probe(_) | FenceStep::RollBackProbe);
                self.steps.retain(|step| !is_of_probe(*step));
                self.steps.push_front(FenceStep::MustFail);
                self.condition.push_str(sql::FOLLOWS_THE_CLAIM);
                return Ok(());
            }
            Some(FenceStep::RollBackProbe | FenceStep::Release) if error.lacks_savepoint() => {
                return Err(self.no_transaction());
            }
            _ => {}
        }
        let shown = Shown::new(without_full_stop(error.message()));
        if let Some(remedy) = error.remedy() {
            return Err(invalid(&self.lock, format!("{shown}; {remedy}")));
        }
        let advice = "roll the transaction back, and retry it if that error is temporary";
        Err(unavailable(&self.lock, format!("the fence has failed: {shown}; {advice}")))
    }

    /// Records the result of the current statement by calling `answered` or `failed`. The driver's
    /// error is kept as the cause.
    pub(super) fn take<E: Into<BoxError>>(
        &mut self,
        result: Result<Option<i64>, E>,
    ) -> Result<(), GuardError> {
        match result.map_err(Into::into) {
            Ok(first_value) => self.answered(first_value),
            Err(error) => self.failed(&with_causes(&*error)).map_err(|ours| ours.caused_by(error)),
        }
    }

    /// Decodes the result of a `SELECT`, which is normally the nonce plus a number, and returns
    /// that number. Fails if the result is a later holder's negated fencing token, or cannot have
    /// come from the statement.
    fn number_in(&self, first_value: Option<i64>, row: usize) -> Result<i64, GuardError> {
        let row = self.row(row);
        let value = first_value.unwrap_or_default();
        if value < 0 && value.unsigned_abs() >= row.lease.fencing_token().get() {
            return Err(self.superseded(row, value.unsigned_abs()));
        }
        let number = value.saturating_sub(self.nonce);
        if !(sql::OLD_SNAPSHOT..MAX_TURN).contains(&number) {
            return Err(invalid(&self.lock, NO_ROWS));
        }
        Ok(number)
    }

    /// Decodes the `number` from a `SELECT` for the group that begins with the row `first`. Returns
    /// the suspect, if there is one.
    fn suspect_in(&self, number: i64, first: usize) -> Result<Option<usize>, GuardError> {
        if number >= NO_SUSPECT {
            return Ok(None);
        }
        match usize::try_from(number).map(|number| number % MAX_ROWS) {
            Ok(place) if place < self.group(first).len() => Ok(Some(first + place)),
            _ => Err(invalid(&self.lock, NO_ROWS)),
        }
    }

    /// Replaces the remaining steps by those that find out what is wrong with a suspect.
    fn examine(&mut self, steps: impl Into<VecDeque<FenceStep>>) {
        self.steps = steps.into();
        self.has_suspect = true;
    }

    /// Returns the error for a row that has a later holder's fencing token, `token`. Usually the
    /// lease is lost. But a fencing token is roughly its grant's time in microseconds, so a wrong
    /// clock can store one that blocks every holder until that time. If `token` is far in the
    /// future, the error therefore says how to reset the row.
    fn superseded(&self, row: &FenceRow, token: u64) -> GuardError {
        let latest_known = clock::node_time().wall_us.max(row.lease.fencing_token().get());
        let minutes_ahead = token.saturating_sub(latest_known) / 60_000_000;
        if minutes_ahead < MAX_MINUTES_AHEAD || self.leases.check().is_err() {
            return refuse(&row.lease, LossReason::Superseded);
        }
        let reason = format!(
            "its row in tenure_fences is {minutes_ahead} minutes ahead of the clocks, so a lock \
             server's clock was wrong; correct the clocks, let all holders end, and run: {}",
            row.reset(token)
        );
        invalid(row.lease.key(), reason)
    }

    fn no_transaction(&self) -> GuardError {
        let engine = match self.dialect {
            Dialect::MySql => "; tenure_fences must also use InnoDB",
            Dialect::PostgreSql | Dialect::Sqlite => "",
        };
        invalid(&self.lock, format!("{NO_TRANSACTION}{engine}"))
    }

    #[expect(clippy::indexing_slicing, reason = "the steps are made for the rows")]
    fn row(&self, position: usize) -> &FenceRow {
        &self.rows[position]
    }

    #[expect(clippy::indexing_slicing, reason = "the steps are made for the rows")]
    fn row_mut(&mut self, position: usize) -> &mut FenceRow {
        &mut self.rows[position]
    }

    /// Returns the rows that share a statement with the row `first`, which begins them.
    #[expect(clippy::indexing_slicing, reason = "the steps are made for the rows")]
    fn group(&self, first: usize) -> &[FenceRow] {
        &self.rows[first..self.rows.len().min(first + MAX_ROWS)]
    }
}

fn steps(dialect: Dialect, rows: usize) -> VecDeque<FenceStep> {
    let groups = (0..rows).step_by(MAX_ROWS);
    let mut steps = VecDeque::from([FenceStep::LockRows]);
    match dialect {
        // Read the transaction's stamp before the write. Some libraries commit after each write but
        // not after reads, and the stamp then changes, which reveals them.
        Dialect::PostgreSql => steps.push_front(FenceStep::ReadStamp(sql::START_STAMP)),
        Dialect::MySql if rows == 1 => {
            steps.extend(steps_in_mysql_for(0));
            return steps;
        }
        Dialect::MySql => {
            steps.extend(groups.clone().map(FenceStep::ReadTurns));
            steps.extend([FenceStep::Savepoint, FenceStep::Probe(0), FenceStep::RollBackProbe]);
        }
        // Test for an open transaction only after the write, since some drivers begin one at the
        // first write. Releasing the savepoint then fails if the user's function runs each
        // statement in a new transaction.
        Dialect::Sqlite => {
            steps.extend([FenceStep::MustFail, FenceStep::Savepoint, FenceStep::Release]);
        }
    }
    if rows == 1 {
        steps.push_back(FenceStep::ReadVerdict(0));
        return steps;
    }
    for first in groups {
        if dialect == Dialect::MySql {
            steps.push_back(FenceStep::ClaimAll(first));
        }
        steps.push_back(FenceStep::ReadVerdicts(first));
    }
    steps
}

/// Returns MySQL's steps for one row that is locked already.
///
/// Under REPEATABLE READ, reads see the transaction's snapshot, which may predate the previous
/// holder's commit. So the steps read the counter `turn`, which each fence raises, from the
/// snapshot; the claim later compares it with the current row. In between, they make a test write
/// and roll it back, which works only in an open transaction on a transactional table.
const fn steps_in_mysql_for(row: usize) -> [FenceStep; 6] {
    [
        FenceStep::ReadTurn(row),
        FenceStep::Savepoint,
        FenceStep::Probe(row),
        FenceStep::RollBackProbe,
        FenceStep::Claim(row),
        FenceStep::ReadVerdict(row),
    ]
}

/// The smallest nonce; every nonce is below twice this value. That is too large to be confused with
/// a count of rows, and small enough for JavaScript's numbers to hold each result exactly.
const MIN_NONCE: u64 = 1 << 48;
const MAX_TURN: i64 = 1 << 40;

/// If a stored fencing token is at least this many minutes in the future, it is assumed to come
/// from a wrong clock. Working clocks differ by less.
const MAX_MINUTES_AHEAD: u64 = 10;

const NO_TRANSACTION: &str = "the statements did not run in one open transaction, as in autocommit \
                              mode or on a pool; begin a transaction, and fence it before its \
                              first read; a function must use that transaction, and pass on errors";

const NO_ROWS: &str = "the function has not returned the rows of its statement; it must run the \
                       statement, wait for it, return its rows, and pass on its errors";

const OLD_SNAPSHOT: &str = "the transaction's snapshot is older than the previous holder's commit; \
                            roll the transaction back, and retry it; to avoid this, fence it once \
                            for all its locks before its first read, or use READ COMMITTED";
