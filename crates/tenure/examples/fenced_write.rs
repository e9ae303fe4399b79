//! A database that refuses the write of a holder whose lease has ended.
//!
//! ```text
//! cargo run -p tenure --example fenced_write                              # no server needed
//! cargo run -p tenure --example fenced_write -- redis://127.0.0.1:6379
//! ```
//!
//! A worker reads the stock and is paused, for example by a suspended machine. Another worker gets
//! the lock and sells a piece. Then the first one wakes up, believes that it still holds the lock,
//! and writes. SQLite refuses that by the fencing token. `docs/fencing.md` explains the SQL.
#![expect(clippy::print_stdout, reason = "an example talks")]

use std::error::Error;

use rusqlite::{Connection, named_params};
use tenure::blocking::{Client, LockGuard};

const TABLE: &str = "CREATE TABLE stock (
    sku       TEXT PRIMARY KEY,
    left_over BIGINT NOT NULL,
    fence     BIGINT NOT NULL DEFAULT 0,
    holder    TEXT NOT NULL DEFAULT ''
);
INSERT INTO stock (sku, left_over) VALUES ('sku_1001', 100);";

/// Changes no row if a later holder was here.
const ADMIT: &str = "UPDATE stock SET fence = :number, holder = :holder
 WHERE sku = 'sku_1001' AND (fence < :number OR (fence = :number AND holder = :holder))";

const WRITE: &str = "UPDATE stock SET left_over = :left
 WHERE sku = 'sku_1001' AND fence = :number AND holder = :holder";

fn main() -> Result<(), Box<dyn Error>> {
    let address = std::env::args().nth(1).unwrap_or_else(|| "memory://".into());
    let (is_refused, left) = sell(&address)?;
    println!("the late write was {}", if is_refused { "refused" } else { "accepted" });
    println!("{left} of 100 pieces are left");
    Ok(())
}

/// Lets two workers sell a piece. Returns whether the late write was refused, and what is left.
pub(crate) fn sell(address: &str) -> Result<(bool, i64), Box<dyn Error>> {
    let database = Connection::open_in_memory()?;
    database.execute_batch(TABLE)?;
    let lock = Client::connect(address)?.lock("stock:sku_1001");

    let early = lock.acquire()?;
    let read_early = read(&database, &early)?;
    // The first worker is paused here. Its lease ends, and the next one gets the lock.
    let later = lock.steal()?;
    let read_later = read(&database, &later)?;
    write(&database, &later, read_later - 1)?;
    later.release()?;
    // The first worker wakes up.
    let is_refused = write(&database, &early, read_early - 1).is_err();

    let left = database.query_row("SELECT left_over FROM stock", [], |row| row.get(0))?;
    Ok((is_refused, left))
}

/// Shows the number before the first read. Otherwise an earlier holder could write between our read
/// and our write.
fn read(database: &Connection, guard: &LockGuard) -> Result<i64, Box<dyn Error>> {
    let holder = digest(guard);
    let number = i64::from(guard.fencing_token());
    admitted(database.execute(ADMIT, named_params! {":number": number, ":holder": holder})?)?;
    Ok(database.query_row("SELECT left_over FROM stock", [], |row| row.get(0))?)
}

fn write(database: &Connection, guard: &LockGuard, left: i64) -> Result<(), Box<dyn Error>> {
    let number = i64::from(guard.fencing_token());
    let given = named_params! {":left": left, ":number": number, ":holder": digest(guard)};
    admitted(database.execute(WRITE, given)?)
}

fn admitted(rows: usize) -> Result<(), Box<dyn Error>> {
    if rows == 1 { Ok(()) } else { Err("a later holder was here: the lease has ended".into()) }
}

/// Identifies the holder. The token itself would let every reader of the table release the lock.
fn digest(guard: &LockGuard) -> String {
    sha1_smol::Sha1::from(guard.token().as_bytes()).digest().to_string()
}
