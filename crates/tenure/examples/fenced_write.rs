//! A database that refuses the transaction of a holder whose lease has ended.
//!
//! ```text
//! cargo run -p tenure --example fenced_write                              # no server needed
//! cargo run -p tenure --example fenced_write -- redis://127.0.0.1:6379
//! ```
//!
//! A worker gets the lock and is paused, for example by a suspended machine. Another worker gets
//! the lock and sells a piece. Then the first one wakes up, and begins its own sale. The fence
//! refuses that sale. `docs/fencing.md` explains the calls.
#![expect(clippy::print_stdout, reason = "an example talks")]

use std::error::Error;

use rusqlite::{Connection, OptionalExtension as _};
use tenure::{
    blocking::{Client, LockGuard},
    error::GuardError,
    fence::{Dialect, FENCE_TABLE},
};

fn main() -> Result<(), Box<dyn Error>> {
    let address = std::env::args().nth(1).unwrap_or_else(|| "memory://".into());
    let (is_refused, left) = sell_twice(&address)?;
    println!("the late sale was {}", if is_refused { "refused" } else { "accepted" });
    println!("{left} of 100 pieces are left");
    Ok(())
}

/// Lets two workers sell a piece. Returns whether the late sale was refused, and what is left.
pub(crate) fn sell_twice(address: &str) -> Result<(bool, i64), Box<dyn Error>> {
    let mut database = Connection::open_in_memory()?;
    database.execute_batch(FENCE_TABLE)?;
    database.execute_batch("CREATE TABLE stock (pieces BIGINT); INSERT INTO stock VALUES (100)")?;
    let lock = Client::connect(address)?.lock("stock:sku_1001");

    let early = lock.acquire()?;
    // The first worker is paused here. Its lease ends, and the next one gets the lock.
    let later = lock.steal()?;
    sell(&mut database, &later)?;
    later.release()?;
    // The first worker wakes up.
    let is_refused = match sell(&mut database, &early) {
        Ok(()) => false,
        Err(error) if matches!(error.downcast_ref(), Some(GuardError::Refused(_))) => true,
        Err(error) => return Err(error),
    };
    Ok((is_refused, pieces(&database)?))
}

fn sell(database: &mut Connection, guard: &LockGuard) -> Result<(), Box<dyn Error>> {
    let tx = database.transaction()?;
    // Before the first read. Otherwise an earlier holder could write between our read and our write.
    guard.fence(Dialect::Sqlite, |sql| tx.query_row(sql, [], |row| row.get(0)).optional())?;
    tx.execute("UPDATE stock SET pieces = ?", [pieces(&tx)? - 1])?;
    Ok(tx.commit()?)
}

fn pieces(database: &Connection) -> rusqlite::Result<i64> {
    database.query_row("SELECT pieces FROM stock", [], |row| row.get(0))
}
