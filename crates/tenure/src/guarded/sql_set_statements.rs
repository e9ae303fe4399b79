//! The statements that check or claim several rows of `tenure_fences` at once.
//!
//! A `SELECT` returns only one number, which has no room for both a row and its later holder. So
//! it names just the first *suspect*, a row that fails its check. The statements for that one row
//! then find the error.
//!
//! Each statement looks its rows up one by one, as those for one row do. With `IN` or a join, the
//! database may scan the table instead, and so lock the rows of other holders.
//! `go/internal/wire/sql_set.go` has the same statements.

use super::sql_statements::{Dialect, FenceRow};

/// The most rows in one statement: those of the largest set. They take under 200 kB, far below the
/// default limit of a packet in MySQL, and the 1 MB that old versions of SQLite permit.
pub(super) const MAX_ROWS: usize = 1024;

/// The smallest result without a suspect. A smaller one, modulo [`MAX_ROWS`], is the suspect's
/// index among the statement's rows.
pub(super) const NO_SUSPECT: i64 = 2 * MAX_ROWS as i64;

/// Returns the MySQL statement that selects `nonce` plus the first row with a later holder, or else
/// the first row whose current version is not in the transaction's snapshot. Without a suspect, it
/// selects `nonce` plus [`NO_SUSPECT`] plus the `turn` of the `first` row.
pub(super) fn read_turns(rows: &[FenceRow], first: &FenceRow, nonce: i64) -> String {
    // A plain read sees the snapshot, and a locking read the current row.
    format!(
        "SELECT {nonce} + COALESCE(MIN(CASE \
         WHEN (SELECT {ADMITS} FROM {ROW}) = 0 THEN place \
         WHEN (SELECT turn FROM {ROW}) = (SELECT turn FROM {ROW} FOR UPDATE) THEN NULL \
         ELSE {MAX_ROWS} + place END), {NO_SUSPECT} + (SELECT turn FROM {})) AS tenure FROM {}",
        first.source(),
        grants(TYPED_COLUMNS, rows, Dialect::MySql)
    )
}

/// Returns the MySQL statement that stores its holder in each row that has no later one.
pub(super) fn claim_in_mysql(rows: &[FenceRow]) -> String {
    // Use an upsert although the rows exist, since it never scans. Its values come from a `SELECT`,
    // because MySQL 8 warns of `VALUES()`, and some drivers turn a warning into an error. Each
    // assignment sees the earlier ones, which in this order leave the condition as it was. MySQL
    // 5.7 refuses an `IF` between two character sets. Only with `binlog_format=STATEMENT` does this
    // form cause a warning: 1592, that it is unsafe for replication.
    format!(
        "INSERT INTO tenure_fences (name, fence, holder, turn) \
         SELECT row_name, new_fence, new_holder, 1 FROM {} ON DUPLICATE KEY UPDATE \
         turn = IF({ADMITS}, turn + 1, turn), \
         holder = IF({ADMITS}, CONVERT(new_holder USING ascii), CONVERT(holder USING ascii)), \
         fence = IF({ADMITS}, new_fence, fence)",
        grants(PLAIN_COLUMNS, rows, Dialect::MySql)
    )
}

/// Returns the final statement for these rows. It selects `nonce` plus the first row that lacks its
/// holder or fails `condition`, or else `nonce` plus [`NO_SUSPECT`].
///
/// On MySQL, the `turn` of the `first` row shows whether the claim of all rows has run.
pub(super) fn read_verdicts(
    rows: &[FenceRow],
    first: &FenceRow,
    dialect: Dialect,
    nonce: i64,
    condition: &str,
) -> String {
    let ending = match dialect {
        // `FenceRow::read_verdict` says why this locks the rows.
        Dialect::PostgreSql => " FOR UPDATE SKIP LOCKED".to_owned(),
        Dialect::MySql => format!(" AND (place > 0 OR turn = {})", first.seen_turn + 1),
        Dialect::Sqlite => String::new(),
    };
    format!(
        "SELECT {nonce} + MIN(COALESCE((SELECT {NO_SUSPECT} FROM {ROW} \
         AND fence = new_fence AND holder = new_holder{condition}{ending}), place)) \
         AS tenure FROM {}",
        grants(TYPED_COLUMNS, rows, dialect)
    )
}

/// Returns a derived table with the index, name, fencing token and holder of each row. `header`
/// names its columns. It has no parameters, whose number the databases limit.
fn grants(header: &str, rows: &[FenceRow], dialect: Dialect) -> String {
    let columns = |(place, FenceRow { name, fence, holder, .. }): (usize, &FenceRow)| {
        format!("{place}, '{name}', {fence}, '{holder}'")
    };
    let columns: Vec<_> = rows.iter().enumerate().map(columns).collect();
    let values = match dialect {
        // MySQL 5.7 has no `VALUES` here, and SQLite permits only 500 terms in a union.
        Dialect::MySql => format!("SELECT {}", columns.join(" UNION ALL SELECT ")),
        Dialect::PostgreSql | Dialect::Sqlite => format!("VALUES ({})", columns.join("), (")),
    };
    format!("(SELECT {header} WHERE 1 = 0 UNION ALL {values}) grants")
}

/// The header that gives [`grants`] the table's own types and collations. With others, a comparison
/// could fail, or be unable to use the primary key.
const TYPED_COLUMNS: &str =
    "0 AS place, name AS row_name, fence AS new_fence, holder AS new_holder FROM tenure_fences";

/// The header for an upsert, which must not name its table twice. If that is a view, MySQL 9.6
/// would take the row's old values from the wrong one.
const PLAIN_COLUMNS: &str =
    "0 AS place, '' AS row_name, 0 AS new_fence, '' AS new_holder FROM DUAL";

/// The row of one entry of [`grants`].
const ROW: &str = "tenure_fences WHERE name = row_name";

/// MySQL's condition that a row has no later holder than its entry of [`grants`], whatever the
/// collations of both.
const ADMITS: &str = "(fence < new_fence OR (fence = new_fence \
                      AND CONVERT(holder USING ascii) = CONVERT(new_holder USING ascii)))";
