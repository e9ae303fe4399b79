//! `fence` on PostgreSQL and MariaDB, with the manual's closure for sqlx. These tests are in the
//! seller's package since the workspace cannot have sqlx. `cargo xtask full:examples` runs them.

use std::time::Duration;
use std::{env, process};

use sqlx::{
    AssertSqlSafe, Connection as _, Executor as _, MySqlConnection, PgConnection, Row as _,
};
use tenure::error::{GuardError, LossReason};
use tenure::fence::{Dialect, FENCE_TABLE};
use tenure::{Client, Lock, LockGuard};

/// The clients in Rust and Go fence each other only if they write the same row. So
/// `testing/go/fence_test.go` and `test_guarded_sql.py` have the same literals.
#[tokio::test]
async fn the_row_has_digests_of_the_key_and_the_lock_token() {
    const NAME: &str = "2284537000545db9f71d15b590e76e2b3da9670225b4756613e764dea614f10e";
    const GRANTS: [(&str, i64, &str); 2] = [
        (
            "0123456789abcdef0123456789abcdef@web%201",
            1_700_000_000_000_001,
            "79ce304f6e235c2aed195b7cf257a83c11d813ae",
        ),
        (
            "fedcba9876543210fedcba9876543210@web%202",
            1_700_000_000_000_002,
            "ae57964613ecc7c04bfc10f785e4dc910a1d5c4b",
        ),
    ];
    let lock = client().with_prefix("shop:").lock("订单").ttl(LONG);
    for mut db in databases("digests").await {
        let mut turn = 0;
        for (token, fence, holder) in GRANTS {
            set("shop:订单", token);
            set("{shop:订单}:tenure.fence", &fence.to_string());
            let guard = lock.resume(token.parse().unwrap()).await.unwrap().unwrap();
            for _ in 0..2 {
                db.fence(&guard).await.unwrap();
                turn += i64::from(matches!(db, Database::MySql(_)));
                assert_eq!(db.rows().await, [(NAME.to_owned(), fence, holder.to_owned(), turn)]);
            }
            guard.release().await.unwrap();
        }
    }
}

#[tokio::test]
async fn the_row_of_a_later_holder_refuses() {
    // A server that has lost its data may give two holders the same fencing token.
    for lead in [0, 1] {
        for mut db in databases(&format!("later_{lead}")).await {
            let guard = lock_in_memory().acquire().await.unwrap();
            db.fence(&guard).await.unwrap();
            let supersede = format!("SET fence = fence + {lead}, holder = REPEAT('a', 40)");
            db.run(&format!("UPDATE tenure_fences {supersede}")).await;
            let later = db.rows().await;

            let error = db.fence(&guard).await.unwrap_err();
            assert!(matches!(error, GuardError::Refused(_)), "{error}");
            assert_eq!(guard.ensure_held().unwrap_err().reason, LossReason::Superseded);
            assert_eq!(db.rows().await, later);
        }
    }
}

#[tokio::test]
async fn a_lost_lock_fences_nothing() {
    for mut db in databases("lost").await {
        let lock = lock_in_memory();
        let guard = lock.acquire().await.unwrap();
        lock.force_release().await.unwrap();
        guard.revalidate().await.unwrap_err();

        let error = db.fence(&guard).await.unwrap_err();
        assert!(matches!(error, GuardError::Refused(_)), "{error}");
        assert_eq!(db.rows().await, []);
    }
}

#[tokio::test]
async fn autocommit_is_bad_input() {
    for db in databases("autocommit").await {
        let guard = lock_in_memory().acquire().await.unwrap();
        let fenced = match db {
            Database::PostgreSql(mut db) => {
                let run = async |sql: String| {
                    db.fetch_optional(AssertSqlSafe(sql))
                        .await?
                        .map(|row| row.try_get(0))
                        .transpose()
                };
                guard.fence(Dialect::PostgreSql, run).await
            }
            Database::MySql(mut db) => {
                let run = async |sql: String| {
                    db.fetch_optional(AssertSqlSafe(sql))
                        .await?
                        .map(|row| row.try_get(0))
                        .transpose()
                };
                guard.fence(Dialect::MySql, run).await
            }
        };
        assert!(matches!(fenced, Err(GuardError::Invalid { .. })), "{fenced:?}");
    }
}

enum Database {
    PostgreSql(PgConnection),
    MySql(MySqlConnection),
}

/// A new schema with the table of fences, for each dialect.
async fn databases(test: &str) -> [Database; 2] {
    let schema = format!("rust_{test}_{}", process::id());
    let postgres = PgConnection::connect(&variable("TENURE_TEST_POSTGRES_URL")).await.unwrap();
    let mysql = MySqlConnection::connect(&variable("TENURE_TEST_MYSQL_URL")).await.unwrap();
    let mut postgres = Database::PostgreSql(postgres);
    let mut mysql = Database::MySql(mysql);
    for (db, enter) in [(&mut postgres, "SET search_path ="), (&mut mysql, "USE")] {
        db.run(&format!("CREATE SCHEMA {schema}")).await;
        db.run(&format!("{enter} {schema}")).await;
        db.run(FENCE_TABLE).await;
    }
    [postgres, mysql]
}

impl Database {
    /// Fences a transaction, and commits it unless that fails.
    async fn fence(&mut self, guard: &LockGuard) -> Result<(), GuardError> {
        match self {
            Self::PostgreSql(db) => {
                let mut tx = db.begin().await.unwrap();
                let run = async |sql: String| {
                    tx.fetch_optional(AssertSqlSafe(sql))
                        .await?
                        .map(|row| row.try_get(0))
                        .transpose()
                };
                guard.fence(Dialect::PostgreSql, run).await?;
                tx.commit().await.unwrap();
            }
            Self::MySql(db) => {
                let mut tx = db.begin().await.unwrap();
                let run = async |sql: String| {
                    tx.fetch_optional(AssertSqlSafe(sql))
                        .await?
                        .map(|row| row.try_get(0))
                        .transpose()
                };
                guard.fence(Dialect::MySql, run).await?;
                tx.commit().await.unwrap();
            }
        }
        Ok(())
    }

    async fn rows(&mut self) -> Vec<(String, i64, String, i64)> {
        let sql = "SELECT name, fence, holder, turn FROM tenure_fences";
        match self {
            Self::PostgreSql(db) => sqlx::query_as(sql).fetch_all(db).await.unwrap(),
            Self::MySql(db) => sqlx::query_as(sql).fetch_all(db).await.unwrap(),
        }
    }

    async fn run(&mut self, sql: &str) {
        let ran = match self {
            Self::PostgreSql(db) => db.execute(AssertSqlSafe(sql)).await.map(drop),
            Self::MySql(db) => db.execute(AssertSqlSafe(sql)).await.map(drop),
        };
        ran.expect(sql);
    }
}

fn lock_in_memory() -> Lock {
    Client::connect("memory://").unwrap().lock("stock").ttl(LONG)
}

fn client() -> Client {
    Client::connect(&variable("TENURE_TEST_URL")).unwrap()
}

/// Writes a key on the lock's server, without tenure.
fn set(key: &str, value: &str) {
    let mut server = redis::Client::open(variable("TENURE_TEST_URL")).unwrap();
    redis::Cmd::set_ex(key, value, LONG.as_secs()).exec(&mut server).unwrap();
}

fn variable(name: &str) -> String {
    env::var(name).expect(name)
}

/// Longer than any test may take.
const LONG: Duration = Duration::from_secs(600);
