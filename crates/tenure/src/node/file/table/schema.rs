//! Creates the tables, and recognises existing stores.

use rusqlite::{Connection, Transaction, TransactionBehavior};

use super::{Fault, ask, chain::Chain, first_layout};
use crate::node::file::boot::Boot;

/// Begins the first transaction of a connection, and creates or converts the tables if necessary.
pub(in crate::node::file) fn begin<'a>(
    connection: &'a mut Connection,
    boot: &Boot,
) -> Result<Transaction<'a>, Fault> {
    connection.execute_batch(SETTINGS)?;
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Exclusive)?;
    prepare(&transaction, boot)?;
    Ok(transaction)
}

/// Creates the tables in an empty file, converts a store of an earlier layout, and checks that any
/// other file is a store with this layout.
///
/// # Errors
///
/// [`Fault::Unusable`] for the database of another program, and for a later layout.
fn prepare(transaction: &Transaction<'_>, boot: &Boot) -> Result<(), Fault> {
    let program: i64 = ask(transaction, "PRAGMA application_id")?;
    let version: i64 = ask(transaction, "PRAGMA user_version")?;
    if (program, version) == (PROGRAM, VERSION) {
        return Ok(());
    }
    let has_tables: bool = ask(transaction, "SELECT EXISTS (SELECT * FROM sqlite_master)")?;
    match (program, version) {
        (0, 0) if !has_tables => {
            transaction.execute_batch(TABLES)?;
            Chain(transaction).create(Vec::new())?;
        }
        (0, 1) if first_layout::is_in(transaction)? => {
            first_layout::convert(transaction, boot, TABLES)?;
        }
        (PROGRAM, _) if version > VERSION => return Err(Fault::later_layout(version, VERSION)),
        (PROGRAM, _) => return Err(Fault::Damaged(format!("no store has layout {version}"))),
        _ => return Err(Fault::Unusable("it is the database of another program".into())),
    }
    transaction.pragma_update(None, "application_id", PROGRAM)?;
    transaction.pragma_update(None, "user_version", VERSION)?;
    Ok(())
}

/// The settings of each connection. Overwriting the journal in place takes fewer system calls than
/// deleting it. Deleted rows are overwritten, so that a damaged byte cannot bring back an old one.
const SETTINGS: &str =
    "PRAGMA synchronous=OFF; PRAGMA secure_delete=ON; PRAGMA journal_mode=PERSIST";

/// The application id in the file's header: "tenu".
const PROGRAM: i64 = 0x7465_6e75;

const VERSION: i64 = 2;

/// The tables. The index is for the sweep.
const TABLES: &str = "\
CREATE TABLE locks (
    key BLOB PRIMARY KEY,
    next BLOB,
    boot TEXT,
    token BLOB,
    token_ends_ms INTEGER NOT NULL,
    life_ms INTEGER NOT NULL,
    number INTEGER,
    number_ends_ms INTEGER NOT NULL,
    queue_ends_ms INTEGER NOT NULL,
    sum INTEGER NOT NULL
) WITHOUT ROWID;
CREATE INDEX ends ON locks (boot, max(token_ends_ms, number_ends_ms, queue_ends_ms));
CREATE TABLE queue (
    key BLOB,
    score INTEGER,
    member BLOB,
    sum INTEGER NOT NULL,
    PRIMARY KEY (key, score, member)
) WITHOUT ROWID";
