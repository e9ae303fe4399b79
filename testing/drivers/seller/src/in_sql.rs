//! Keeps the stock in PostgreSQL or MariaDB, through sqlx.

use sqlx::{AnyPool, Executor, Row};
use tenure::LockGuard;
use tenure::fence::Dialect;

use crate::harness::{Failure, checkpoint};

pub struct SqlShop {
    pool: AnyPool,
    dialect: Dialect,
    is_guarded: bool,
}

impl SqlShop {
    pub fn new(url: &str, is_guarded: bool) -> Result<Self, Failure> {
        sqlx::any::install_default_drivers();
        let dialect = if url.starts_with("mysql") { Dialect::MySql } else { Dialect::PostgreSql };
        Ok(Self { pool: AnyPool::connect_lazy(url)?, dialect, is_guarded })
    }

    /// Deducts one item, and stores the sale.
    pub async fn sell(&self, guard: &LockGuard, sale: &str) -> Result<(), Failure> {
        let mut tx = self.pool.begin().await?;
        checkpoint("reading", sale).await;
        if self.is_guarded {
            // As plain text: some versions of MySQL cannot prepare a SAVEPOINT.
            let run = async |sql: String| {
                let row = tx.fetch_optional(sql.as_str()).await?;
                row.map(|row| row.try_get::<i64, _>(0)).transpose()
            };
            guard.fence(self.dialect, run).await?;
        }
        let left: i64 = sqlx::query_scalar("SELECT items FROM stock").fetch_one(&mut *tx).await?;
        checkpoint("writing", sale).await;
        // The two dialects have different placeholders.
        tx.execute(format!("UPDATE stock SET items = {}", left - 1).as_str()).await?;
        tx.execute(format!("INSERT INTO sales VALUES ('{sale}')").as_str()).await?;
        Ok(tx.commit().await?)
    }
}
