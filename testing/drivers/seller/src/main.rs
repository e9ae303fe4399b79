//! The seller in Rust that keeps its stock in PostgreSQL or MariaDB, through sqlx. `../README.md`
//! describes what it reads and writes.

use std::error::Error;
use std::time::Duration;
use std::{env, io, process};

use sqlx::{AnyPool, AssertSqlSafe, Executor, Row};
use tenure::error::{ErrorKind, GuardError};
use tenure::fence::Dialect;
use tenure::{Client, LockGuard};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

type Failure = Box<dyn Error>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [locks, data, mode, ttl] = arguments.as_slice() else {
        return Err("usage: tenure-seller LOCKS DATA MODE TTL".into());
    };
    let shop = Shop::new(data, mode == "guarded")?;
    let client = Client::connect(locks)?;
    let lock = client.lock("{soak}lock").ttl(Duration::from_millis(ttl.parse()?));
    for number in 0_u64.. {
        let guard = match lock.acquire().await {
            Err(error) if error.kind() == ErrorKind::Unavailable => {
                println!("note {:?}", error.to_string());
                sleep(RETRY).await;
                continue;
            }
            acquired => acquired?,
        };
        let sale = format!("rust-{number}");
        match shop.sell(&guard, &sale).await {
            Ok(()) => println!("sold {sale}"),
            Err(error) if is_refusal(&error) => println!("refused {sale}"),
            Err(error) => println!("failed {sale} {:?}", error.to_string()),
        }
        // A loss after the write does not change the outcome.
        drop(guard.release().await);
    }
    Ok(())
}

fn is_refusal(error: &Failure) -> bool {
    matches!(error.downcast_ref(), Some(GuardError::Refused(_)))
}

struct Shop {
    pool: AnyPool,
    dialect: Dialect,
    is_guarded: bool,
}

impl Shop {
    fn new(url: &str, is_guarded: bool) -> Result<Self, Failure> {
        sqlx::any::install_default_drivers();
        let dialect = if url.starts_with("mysql") { Dialect::MySql } else { Dialect::PostgreSql };
        Ok(Self { pool: AnyPool::connect_lazy(url)?, dialect, is_guarded })
    }

    /// Deducts one item, and stores the sale.
    async fn sell(&self, guard: &LockGuard, sale: &str) -> Result<(), Failure> {
        let mut tx = self.pool.begin().await?;
        checkpoint("reading", sale).await;
        if self.is_guarded {
            let run = async |sql: String| {
                let row = tx.fetch_optional(AssertSqlSafe(sql)).await?;
                row.map(|row| row.try_get::<i64, _>(0)).transpose()
            };
            guard.fence(self.dialect, run).await?;
        }
        let left: i64 = sqlx::query_scalar("SELECT items FROM stock").fetch_one(&mut *tx).await?;
        checkpoint("writing", sale).await;
        // The two dialects have different placeholders.
        tx.execute(AssertSqlSafe(format!("UPDATE stock SET items = {}", left - 1))).await?;
        tx.execute(AssertSqlSafe(format!("INSERT INTO sales VALUES ('{sale}')"))).await?;
        Ok(tx.commit().await?)
    }
}

/// Stands for a call to another service. The harness answers, and may cause a fault first.
async fn checkpoint(name: &str, sale: &str) {
    println!("{name} {sale}");
    let answer = spawn_blocking(|| io::stdin().read_line(&mut String::new())).await;
    if !matches!(answer, Ok(Ok(1..))) {
        process::exit(0);
    }
}

const RETRY: Duration = Duration::from_millis(50);
