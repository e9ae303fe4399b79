//! Sells through each stack of Rust. `../README.md` describes what it reads and writes.

use std::error::Error;
use std::time::Duration;
use std::{env, io};

use sea_orm::{ConnectionTrait, Database, Statement, TransactionTrait as _};
use sqlx::{
    AssertSqlSafe, Connection as _, Executor as _, MySqlConnection, PgConnection, Row as _,
};
use tenure::error::GuardError;
use tenure::fence::Dialect;
use tenure::{Client, Lock, LockGuard};

type Failure = Box<dyn Error + Send + Sync>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [locks, key, _, url] = arguments.as_slice() else {
        return Err("usage: tenure-stacks LOCKS KEY KIND URL".into());
    };
    let lock = Client::connect(locks)?.lock(key).ttl(Duration::from_secs(600));
    println!("sqlx sqlx-prepared sea-orm");
    while let Some(line) = next_line() {
        // Spawned, as in a web server, so each future must be `Send`.
        match tokio::spawn(sell(lock.clone(), url.clone(), line)).await? {
            Ok(()) => println!("sold"),
            Err(error) => match error.downcast_ref() {
                Some(GuardError::Refused(_)) => println!("refused {:?}", error.to_string()),
                Some(GuardError::Invalid { .. }) => println!("invalid {:?}", error.to_string()),
                _ => println!("failed {:?}", error.to_string()),
            },
        }
    }
    Ok(())
}

/// The two types of connection have no common trait that is short to name.
macro_rules! with_sqlx {
    ($connection:ty, $url:expr, $guard:expr, $dialect:expr, $name:expr, $is_autocommit:expr) => {{
        let guard = $guard;
        let dialect = $dialect;
        let mut db = <$connection>::connect($url).await?;
        if $is_autocommit {
            guard
                .fence_with(dialect, &mut db, |db, sql| {
                    Box::pin(async move {
                        sqlx::query_scalar(AssertSqlSafe(sql)).fetch_optional(db).await
                    })
                })
                .await?;
        }
        let mut tx = db.begin().await?;
        if $name == "sqlx-prepared" {
            guard
                .fence_with(dialect, &mut *tx, |db, sql| {
                    Box::pin(async move {
                        sqlx::query_scalar(AssertSqlSafe(sql)).fetch_optional(db).await
                    })
                })
                .await?;
        } else {
            guard
                .fence_with(dialect, &mut *tx, |db, sql| {
                    Box::pin(async move {
                        db.fetch_optional(AssertSqlSafe(sql))
                            .await?
                            .map(|row| row.try_get(0))
                            .transpose()
                    })
                })
                .await?;
        }
        let left = sqlx::query_scalar(READ).fetch_one(&mut *tx).await?;
        tx.execute(AssertSqlSafe(write(left))).await?;
        written(guard).await?;
        Ok(tx.commit().await?)
    }};
}

async fn sell(lock: Lock, url: String, order: String) -> Result<(), Failure> {
    let (name, mode) = order.trim().split_once(' ').ok_or("an order has two words")?;
    let is_autocommit = mode == "autocommit";
    let dialect = if url.starts_with("mysql") { Dialect::MySql } else { Dialect::PostgreSql };
    let guard = lock.acquire().await?;
    checkpoint("held");
    if name == "sea-orm" {
        with_sea_orm(&url, guard, dialect, is_autocommit).await
    } else if dialect == Dialect::MySql {
        with_sqlx!(MySqlConnection, &url, guard, dialect, name, is_autocommit)
    } else {
        with_sqlx!(PgConnection, &url, guard, dialect, name, is_autocommit)
    }
}

async fn with_sea_orm(
    url: &str,
    guard: LockGuard,
    dialect: Dialect,
    is_autocommit: bool,
) -> Result<(), Failure> {
    let mut db = Database::connect(url).await?;
    if is_autocommit {
        db = fence_in_sea_orm(&guard, dialect, db).await?;
    }
    let tx = fence_in_sea_orm(&guard, dialect, db.begin().await?).await?;
    let row = tx.query_one_raw(Statement::from_string(tx.get_database_backend(), READ)).await?;
    tx.execute_unprepared(&write(row.ok_or("no stock")?.try_get_by_index(0)?)).await?;
    written(guard).await?;
    Ok(tx.commit().await?)
}

async fn fence_in_sea_orm<T: ConnectionTrait + Send>(
    guard: &LockGuard,
    dialect: Dialect,
    mut tx: T,
) -> Result<T, GuardError> {
    guard
        .fence_with(dialect, &mut tx, |db, sql| {
            Box::pin(async move {
                db.query_one_raw(Statement::from_string(db.get_database_backend(), sql))
                    .await?
                    .map(|row| row.try_get_by_index(0))
                    .transpose()
            })
        })
        .await?;
    Ok(tx)
}

const READ: &str = "SELECT quantity FROM stock";

fn write(left: i32) -> String {
    format!("UPDATE stock SET quantity = {}", left - 1)
}

/// Waits between the release and the commit.
async fn written(guard: LockGuard) -> Result<(), Failure> {
    guard.release().await?;
    checkpoint("written");
    Ok(())
}

fn checkpoint(name: &str) {
    println!("{name}");
    next_line();
}

fn next_line() -> Option<String> {
    io::stdin().lines().next()?.ok()
}
