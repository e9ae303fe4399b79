//! PostgreSQL refuses the write of a holder whose lease has ended.
//!
//! ```text
//! cargo run --manifest-path examples/postgres/Cargo.toml -- \
//!     postgres://user@127.0.0.1/shop redis://127.0.0.1:6379
//! ```
//!
//! A worker reads the stock and is paused, for example by a suspended machine. Another worker gets
//! the lock and sells a piece. Then the first one wakes up, believes that it still holds the lock,
//! and writes. The database refuses that by the fencing token. `docs/fencing.md` explains the SQL.

use std::error::Error;

use sqlx::{Connection as _, Executor as _, PgConnection};
use tenure::{Client, LockGuard};

/// A temporary table, which ends with the connection.
const TABLE: &str = "CREATE TEMPORARY TABLE stock (
    sku       TEXT PRIMARY KEY,
    left_over BIGINT NOT NULL,
    fence     BIGINT NOT NULL DEFAULT 0,
    holder    TEXT NOT NULL DEFAULT ''
);
INSERT INTO stock (sku, left_over) VALUES ('sku_1001', 100);";

/// Changes no row if a later holder was here.
const READ: &str = "UPDATE stock SET fence = $1, holder = $2
 WHERE sku = 'sku_1001' AND (fence < $1 OR (fence = $1 AND holder = $2))
 RETURNING left_over";

const WRITE: &str = "UPDATE stock SET left_over = $3
 WHERE sku = 'sku_1001' AND fence = $1 AND holder = $2";

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut args = std::env::args().skip(1);
    let database = args.next().ok_or("which database? give its URL, postgres://…")?;
    let server = args.next().unwrap_or_else(|| "memory://".into());
    let mut database = PgConnection::connect(&database).await?;
    let (is_refused, left) = sell(&mut database, &server).await?;
    println!("the late write was {}", if is_refused { "refused" } else { "accepted" });
    println!("{left} of 100 pieces are left");
    Ok(())
}

/// Lets two workers sell a piece. Returns whether the late write was refused, and what is left.
async fn sell(database: &mut PgConnection, server: &str) -> Result<(bool, i64), Box<dyn Error>> {
    database.execute(TABLE).await?;
    let client = Client::connect(server)?;
    let lock = client.lock("stock:sku_1001");

    let early = lock.acquire().await?;
    let read_early = read(database, &early).await?;
    // The first worker is paused here. Its lease ends, and the next one gets the lock.
    let later = lock.steal().await?;
    let read_later = read(database, &later).await?;
    write(database, &later, read_later - 1).await?;
    later.release().await?;
    // The first worker wakes up.
    let is_refused = match write(database, &early, read_early - 1).await {
        Ok(()) => false,
        Err(sqlx::Error::RowNotFound) => true,
        Err(error) => return Err(error.into()),
    };
    let left = sqlx::query_scalar("SELECT left_over FROM stock").fetch_one(database).await?;
    Ok((is_refused, left))
}

/// Shows the number with the first read. Otherwise an earlier holder could write between our read
/// and our write. `RowNotFound` means that a later holder was here.
async fn read(database: &mut PgConnection, guard: &LockGuard) -> sqlx::Result<i64> {
    let number = i64::from(guard.fencing_token());
    sqlx::query_scalar(READ).bind(number).bind(digest(guard)).fetch_one(database).await
}

async fn write(database: &mut PgConnection, guard: &LockGuard, left: i64) -> sqlx::Result<()> {
    let number = i64::from(guard.fencing_token());
    let query = sqlx::query(WRITE).bind(number).bind(digest(guard)).bind(left);
    match query.execute(database).await?.rows_affected() {
        0 => Err(sqlx::Error::RowNotFound),
        _ => Ok(()),
    }
}

/// Identifies the holder. The token itself would let every reader of the table release the lock.
fn digest(guard: &LockGuard) -> String {
    sha1_smol::Sha1::from(guard.token().as_bytes()).digest().to_string()
}

#[cfg(test)]
#[allow(dead_code, reason = "the test uses a part of it")]
#[path = "../../../crates/tenure/tests/it/documents/postgres.rs"]
mod private_server;

#[cfg(test)]
mod tests {
    use sqlx::postgres::PgConnectOptions;

    use super::*;

    #[tokio::test]
    async fn the_late_write_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let _server = private_server::Postgres::start(directory.path())
            .expect("this test needs PostgreSQL (apt-get install postgresql)");
        let options = PgConnectOptions::new().socket(directory.path()).username("postgres");
        let mut database = PgConnection::connect_with(&options).await.unwrap();
        assert_eq!(sell(&mut database, "memory://").await.unwrap(), (true, 99));
    }
}
