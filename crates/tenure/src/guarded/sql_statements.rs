//! The table `tenure_fences`, and the statements of a fence in each dialect.
//!
//! The only values in the statements are decimal and hex digits. They are written into the text, so
//! a driver's syntax for parameters does not matter. `go/internal/wire/sql.go` has the same
//! statements.

use sha2::{Digest as _, Sha256};

use super::leases::digest;
use crate::guard::Lease;

/// The statement that creates the table for [`Lease::fence`], in any [`Dialect`]. The SQL comment
/// at its end selects InnoDB in MySQL, and other databases ignore it.
pub const FENCE_TABLE: &str = "CREATE TABLE IF NOT EXISTS tenure_fences (name CHAR(64) PRIMARY \
                               KEY, fence BIGINT NOT NULL, holder CHAR(40) NOT NULL, turn BIGINT \
                               NOT NULL) /*! ENGINE=InnoDB */";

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
    /// PostgreSQL 9.6 or later.
    PostgreSql,
    /// MySQL or MariaDB, with InnoDB.
    MySql,
    /// SQLite 3.24 or later.
    Sqlite,
}

/// A lease's row in the table `tenure_fences`.
#[derive(Debug)]
pub(super) struct FenceRow {
    pub(super) lease: Lease,
    /// The SHA-256 of the lock's key, in hex, so that neither the key's length nor the column's
    /// collation matters.
    pub(super) name: String,
    pub(super) fence: u64,
    pub(super) holder: String,
    /// On MySQL, the row's `turn` in the transaction's snapshot; -1 if the row is not in it.
    pub(super) seen_turn: i64,
}

impl FenceRow {
    pub(super) fn of(lease: &Lease) -> Self {
        let name = hex::encode(Sha256::digest(lease.key().as_bytes()));
        let fence = lease.fencing_token().get();
        Self { lease: lease.clone(), name, fence, holder: digest(lease), seen_turn: -1 }
    }

    /// Returns a statement that selects `nonce` plus the row's counter `turn`. If the row has a
    /// later holder, it selects that holder's negated fencing token instead.
    pub(super) fn read_turn(&self, nonce: i64) -> String {
        self.select(nonce, "turn", -1, &self.source())
    }

    /// Returns a statement that selects `nonce` plus `stamp`, an expression that identifies the
    /// transaction. It mentions this lock's row, so that a sharded database runs it on the same
    /// server as the final statement.
    pub(super) fn read_stamp(&self, nonce: i64, stamp: &str) -> String {
        // Use `FOR UPDATE`, since a pooler may send a plain read to a standby, whose transaction
        // has another stamp. `fence < 0` matches no row, so nothing is locked. A row lock could
        // block the later write, if the user's function runs that on a second connection.
        let read = format!("SELECT 1 FROM {} AND fence < 0 FOR UPDATE SKIP LOCKED", self.source());
        format!("SELECT {nonce} + {stamp} AS tenure FROM (SELECT COUNT(*) FROM ({read}) g) f")
    }

    /// Returns the MySQL statement that stores this holder in the row. It changes the row only if
    /// the transaction's snapshot has the row's current version.
    pub(super) fn claim_in_mysql(&self) -> String {
        let Self { name, fence, holder, seen_turn, .. } = self;
        format!(
            "UPDATE tenure_fences SET fence = {fence}, holder = '{holder}', turn = turn + 1 \
             WHERE name = '{name}' AND turn = {seen_turn}"
        )
    }

    /// Returns a test write, which [`ROLL_BACK_PROBE`] can undo only in an open transaction. It
    /// adds 2 to `turn`, where the real write adds 1, so the final statement notices if it was not
    /// undone.
    pub(super) fn probe_in_mysql(&self) -> String {
        format!("UPDATE tenure_fences SET turn = turn + 2 WHERE name = '{}'", self.name)
    }

    /// Returns the final statement for this row. It selects `nonce` plus a verdict, such as
    /// `FENCED`. If the row has a later holder, it selects that holder's negated fencing token
    /// instead. Except on SQLite, `FENCED` also requires `condition`.
    pub(super) fn read_verdict(&self, dialect: Dialect, nonce: i64, condition: &str) -> String {
        let Self { fence, seen_turn, .. } = self;
        let mut source = self.source();
        let (cases, without_row) = match dialect {
            // Lock the row here too. If the user's function has hidden an error of the write, the
            // row may be unlocked but still have this holder's fencing token from an earlier
            // transaction. Use `SKIP LOCKED`, since another connection of the function's own pool
            // may have the row locked.
            Dialect::PostgreSql => {
                source = format!("(SELECT fence, holder FROM {source} FOR UPDATE SKIP LOCKED) f");
                (format!("WHEN fence = {fence}{condition} THEN {FENCED}"), NO_TRANSACTION)
            }
            Dialect::MySql => (
                format!(
                    "WHEN turn = {seen_turn} THEN {OLD_SNAPSHOT} \
                     WHEN turn = {} AND fence = {fence}{condition} THEN {FENCED}",
                    seen_turn + 1
                ),
                OLD_SNAPSHOT,
            ),
            Dialect::Sqlite => (format!("WHEN fence = {fence} THEN {FENCED}"), NO_TRANSACTION),
        };
        self.select(nonce, &format!("CASE {cases} ELSE {NO_TRANSACTION} END"), without_row, &source)
    }

    /// Returns the table with the condition that selects this row.
    pub(super) fn source(&self) -> String {
        format!("tenure_fences WHERE name = '{}'", self.name)
    }

    /// Builds a `SELECT` that always returns one value: `nonce` plus `value`, or `nonce` plus
    /// `without_row` if the row is missing. If the row has a later holder, it returns that holder's
    /// negated fencing token instead. Another holder with the same fencing token counts as later,
    /// since a server that has lost its data may issue one twice.
    fn select(&self, nonce: i64, value: &str, without_row: i64, source: &str) -> String {
        let Self { fence, holder, .. } = self;
        format!(
            "SELECT COALESCE(MAX(CASE \
             WHEN fence > {fence} OR (fence = {fence} AND holder <> '{holder}') THEN -fence \
             ELSE {nonce} + {value} END), {}) AS tenure FROM {source}",
            nonce + without_row
        )
    }

    /// Returns the statement by which an operator resets the row, if its fencing token `token` came
    /// from a wrong clock.
    pub(super) fn reset(&self, token: u64) -> String {
        format!(
            "UPDATE tenure_fences SET fence = 0, turn = turn + 1 \
             WHERE name = '{}' AND fence = {token}",
            self.name
        )
    }
}

/// Returns the statement that locks all rows, and creates missing ones. Except on MySQL, it also
/// stores this holder in each row that has no later holder.
pub(super) fn lock_rows(rows: &[FenceRow], dialect: Dialect) -> String {
    let values = |FenceRow { name, fence, holder, .. }: &FenceRow| match dialect {
        Dialect::MySql => format!("('{name}', 0, '', 0)"),
        Dialect::PostgreSql | Dialect::Sqlite => format!("('{name}', {fence}, '{holder}', 0)"),
    };
    let values: Vec<_> = rows.iter().map(values).collect();
    let values = format!("(name, fence, holder, turn) VALUES {}", values.join(", "));
    if dialect == Dialect::MySql {
        // Lock an existing row without changing it. A real write would make the current row visible
        // to this transaction, and so hide that its snapshot is too old.
        return format!("INSERT INTO tenure_fences {values} ON DUPLICATE KEY UPDATE turn = turn");
    }
    format!(
        "INSERT INTO tenure_fences AS f {values} \
         ON CONFLICT (name) DO UPDATE SET fence = excluded.fence, holder = excluded.holder \
         WHERE f.fence < excluded.fence OR (f.fence = excluded.fence AND f.holder = excluded.holder)"
    )
}

// The verdicts, which a row's final statement adds to the nonce.
pub(super) const FENCED: i64 = 0;
pub(super) const NO_TRANSACTION: i64 = -1;
pub(super) const OLD_SNAPSHOT: i64 = -2;

/// The expression that identifies a transaction on PostgreSQL: its start time in microseconds,
/// modulo 2^40 so that it fits into a result. `xmin` is not used since views lack it, and
/// `set_config` would make a proxy pin the connection.
///
/// Its value is [`NO_STAMP`] if the clock has not moved since the transaction began, because the
/// next transaction could then have the same start time.
pub(super) const START_STAMP: &str = "CASE WHEN clock_timestamp() = CURRENT_TIMESTAMP THEN -1 ELSE \
    MOD(CAST(EXTRACT(EPOCH FROM CURRENT_TIMESTAMP) * 1000000 AS BIGINT), 1099511627776) END";
pub(super) const NO_STAMP: i64 = -1;

/// The fallback stamp, for a clock that has not moved since the transaction began: the
/// transaction's id. Not every database with PostgreSQL's protocol has it.
pub(super) const ID_STAMP: &str = "MOD(txid_current(), 1099511627776)";

pub(super) const SAVEPOINT: &str = "SAVEPOINT tenure_needs_a_transaction";
pub(super) const ROLL_BACK_PROBE: &str = "ROLLBACK TO SAVEPOINT tenure_needs_a_transaction";
pub(super) const RELEASE: &str = "RELEASE SAVEPOINT tenure_needs_a_transaction";

/// Statements that fail inside a transaction, and have no effect outside of one, so they test for
/// an open transaction. A test with `BEGIN` could leave a transaction open on a pool's connection.
pub(super) const FAILS_IN_MYSQL: &str = "SET TRANSACTION READ WRITE";
pub(super) const FAILS_IN_SQLITE: &str = "PRAGMA temp.synchronous = OFF";

/// A condition for MySQL, which holds if no `BEGIN` or `COMMIT` came between the write of the row
/// and the final `SELECT`. Either would reset `ROW_COUNT()` to zero.
pub(super) const FOLLOWS_THE_CLAIM: &str = " AND ROW_COUNT() <> 0";
