//! PostgreSQL refuses the transaction of a holder whose lease has ended.
//!
//! ```text
//! cargo run --manifest-path examples/postgres/Cargo.toml -- \
//!     postgres://user@127.0.0.1/shop redis://127.0.0.1:6379
//! ```
//!
//! A worker gets the lock and is paused, for example by a suspended machine. Another worker gets
//! the lock and sells a piece. Then the first one wakes up, and begins its own sale. The fence
//! refuses that sale. For MySQL, only the dialect and the placeholder differ.

use std::error::Error;

use sqlx::{AssertSqlSafe, Executor as _, PgPool, postgres::PgPoolOptions};
use tenure::{
    Client, LockGuard,
    error::GuardError,
    fence::{Dialect, FENCE_TABLE},
};

type Failure = Box<dyn Error + Send + Sync>;

/// Temporary tables, which end with the connection.
const TABLES: &str = "CREATE TEMPORARY TABLE stock (pieces BIGINT); INSERT INTO stock VALUES (100); \
                      CREATE TEMPORARY TABLE orders (id TEXT PRIMARY KEY)";

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let mut args = std::env::args().skip(1);
    let database = args.next().ok_or("which database? give its URL, postgres://…")?;
    let server = args.next().unwrap_or_else(|| "memory://".into());
    let (is_refused, left) = sell_twice(database, server).await?;
    println!("the late sale was {}", if is_refused { "refused" } else { "accepted" });
    println!("{left} of 100 pieces are left");
    Ok(())
}

/// Lets two workers sell a piece. Returns whether the late sale was refused, and what is left.
async fn sell_twice(database: String, server: String) -> Result<(bool, i64), Failure> {
    // One connection, which has the temporary tables.
    let database = PgPoolOptions::new().max_connections(1).connect(&database).await?;
    database.execute(FENCE_TABLE).await?;
    database.execute(TABLES).await?;
    let lock = Client::connect(&server)?.lock("stock:sku_1001");

    let early = lock.acquire().await?;
    // The first worker is paused here. Its lease ends, and the next one gets the lock.
    let later = lock.steal().await?;
    sell(&database, &later, "order-2").await?;
    // A retry, as after a lost answer, sells nothing more.
    sell(&database, &later, "order-2").await?;
    later.release().await?;
    // The first worker wakes up.
    let is_refused = match sell(&database, &early, "order-1").await {
        Ok(()) => false,
        Err(error) if matches!(error.downcast_ref(), Some(GuardError::Refused(_))) => true,
        Err(error) => return Err(error),
    };
    Ok((is_refused, pieces(&database).await?))
}

async fn sell(database: &PgPool, guard: &LockGuard, order_id: &str) -> Result<(), Failure> {
    let mut tx = database.begin().await?;
    // Before the first read. Otherwise an earlier holder could write between our read and our write.
    let fenced = guard.fence_with(Dialect::PostgreSql, &mut *tx, |db, sql| {
        Box::pin(async move { sqlx::query_scalar(AssertSqlSafe(sql)).fetch_optional(db).await })
    });
    fenced.await?;
    let order = sqlx::query("SELECT 1 FROM orders WHERE id = $1").bind(order_id);
    if order.fetch_optional(&mut *tx).await?.is_some() {
        return Ok(tx.commit().await?);
    }
    let left: i64 = sqlx::query_scalar("SELECT pieces FROM stock").fetch_one(&mut *tx).await?;
    if left <= 0 {
        return Err("sold out".into());
    }
    sqlx::query("INSERT INTO orders (id) VALUES ($1)").bind(order_id).execute(&mut *tx).await?;
    sqlx::query("UPDATE stock SET pieces = $1").bind(left - 1).execute(&mut *tx).await?;
    Ok(tx.commit().await?)
}

async fn pieces(database: &PgPool) -> sqlx::Result<i64> {
    sqlx::query_scalar("SELECT pieces FROM stock").fetch_one(database).await
}

#[cfg(test)]
mod tests {
    use tenure_testkit::{SqlKind, SqlServer};

    #[tokio::test]
    async fn the_late_sale_is_refused() {
        let server = SqlServer::start(SqlKind::Postgres);
        // Spawned, as in a web server, so the fence's future must be `Send`.
        let sold = tokio::spawn(super::sell_twice(server.url(), "memory://".into()));
        assert_eq!(sold.await.unwrap().unwrap(), (true, 99));
    }
}
