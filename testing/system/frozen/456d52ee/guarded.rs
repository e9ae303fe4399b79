//! The guarded data that users of the release 456d52ee rely on in Rust: `read` and `commit` over
//! the crate `redis`, and `fence` with the closure for sqlx that its manual prints.
//!
//! It is a test of `testing/drivers/seller`, and runs against today's library; do not edit. The
//! server's clock stands still, so each TTL is exact.

use std::{env, process};

use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, FromRedisValue, cmd, pipe};
use sha2::{Digest as _, Sha256};
use sqlx::{Connection as _, Executor as _, MySqlConnection, PgConnection, Row as _};
use tenure::error::{ErrorKind, GuardError, LossReason};
use tenure::fence::{Dialect, FENCE_TABLE, Leases};
use tenure::{Client, LockGuard, blocking};

#[tokio::test]
async fn a_commit_is_applied_and_leaves_a_receipt() {
    let mut con = connection().await;
    let client = client();
    let () = query(&["SET", "rust:sale", "10"]);
    let lock = client.lock("{rust:sale}:lock");
    let sold = lock.run_fallible(async |lease| {
        let left: i64 = lease.read(&mut con, cmd("GET").arg("rust:sale")).await?;
        let mut writes = pipe();
        writes.set("rust:sale", left - 1).incr("{rust:sale}:sold", 1);
        Ok(lease.commit(&mut con, &writes).await?)
    });
    sold.await.unwrap();
    assert_eq!(query::<i64>(&["GET", "rust:sale"]), 9);
    assert_eq!(query::<i64>(&["GET", "{rust:sale}:sold"]), 1);
    assert_eq!(receipts("{rust:sale}:lock:tenure:commit."), [""]);
}

#[tokio::test]
async fn a_read_returns_the_plain_reply() {
    let mut con = connection().await;
    let client = client();
    let () = query(&["HSET", "rust:reply", "left", "10"]);
    let guard = client.lock("{rust:reply}:lock").acquire().await.unwrap();
    let fields: Vec<String> = guard.read(&mut con, cmd("HGETALL").arg("rust:reply")).await.unwrap();
    assert_eq!(fields, ["left", "10"]);
    let none: Option<i64> = guard.read(&mut con, cmd("GET").arg("{rust:reply}:no")).await.unwrap();
    assert_eq!(none, None);
}

#[tokio::test]
async fn a_set_has_one_receipt_beside_its_first_lock() {
    let mut con = connection().await;
    let client = client();
    let guard = client.lock_all(["rust:set:b", "rust:set:a"]).acquire().await.unwrap();
    guard.commit(&mut con, pipe().set("rust:set", 1)).await.unwrap();
    let leases = Leases::new(&guard.leases());
    let stored: i64 = leases.read(&mut con, cmd("GET").arg("rust:set")).await.unwrap();
    assert_eq!(stored, 1);
    assert_eq!(receipts("{rust:set:a}:tenure.commit."), [""]);
    assert!(receipts("{rust:set:b}:tenure.commit.").is_empty());
}

#[tokio::test]
async fn a_lost_lock_is_refused() {
    let mut con = connection().await;
    let client = client();
    let guard = client.lock("{rust:lost}:lock").acquire().await.unwrap();
    let () = query(&["SET", "{rust:lost}:lock", "another", "EX", "60"]);
    let error = guard.commit(&mut con, pipe().set("rust:lost", 1)).await.unwrap_err();
    assert!(matches!(error, GuardError::Refused(_)), "{error}");
    assert_eq!(error.kind(), ErrorKind::Lost);
    let error = guard.read::<i64>(&mut con, cmd("EXISTS").arg("rust:lost")).await.unwrap_err();
    assert!(matches!(error, GuardError::Refused(_)), "{error}");
    assert_eq!(query::<i64>(&["EXISTS", "rust:lost"]), 0);
    assert!(receipts("{rust:lost}:lock:tenure:commit.").is_empty());
}

#[tokio::test]
async fn a_failing_command_rolls_nothing_back() {
    let mut con = connection().await;
    let client = client();
    let guard = client.lock("{rust:failing}:lock").acquire().await.unwrap();
    let mut writes = pipe();
    writes.set("rust:failing", "first").incr("rust:failing", 1).set("rust:failing", "third");
    let error = guard.commit(&mut con, &writes).await.unwrap_err();
    assert!(matches!(error, GuardError::CommandFailed { number: 2, .. }), "{error}");
    assert_eq!(error.kind(), ErrorKind::Invalid);
    assert_eq!(query::<String>(&["GET", "rust:failing"]), "first");
    let receipts = receipts("{rust:failing}:lock:tenure:commit.");
    assert_eq!(receipts.len(), 1);
    assert!(receipts[0].starts_with("2 "), "{receipts:?}");
}

#[tokio::test]
async fn a_permit_guards_nothing() {
    let mut con = connection().await;
    let client = client();
    let guard = client.semaphore("{rust:permit}:lock", 2).permit().acquire().await.unwrap();
    let error = guard.commit(&mut con, pipe().set("rust:permit", 1)).await.unwrap_err();
    assert!(matches!(error, GuardError::Invalid { .. }), "{error}");
    assert_eq!(query::<i64>(&["EXISTS", "rust:permit"]), 0);
}

#[test]
fn blocking_work_passes_a_refusal_on() {
    let mut con = server().get_connection().unwrap();
    let client = blocking::Client::connect(&variable("TENURE_TEST_URL")).unwrap();
    let lock = client.lock("{rust:blocking}:lock");
    let guard = lock.acquire().unwrap();
    guard.commit(&mut con, pipe().set("rust:blocking", 10)).unwrap();
    assert_eq!(guard.read::<i64>(&mut con, cmd("GET").arg("rust:blocking")).unwrap(), 10);
    guard.release().unwrap();

    let sold = lock.run_fallible(|lease| {
        let left: i64 = lease.read_blocking(&mut con, cmd("GET").arg("rust:blocking"))?;
        let () = query(&["SET", "{rust:blocking}:lock", "another", "EX", "60"]);
        Ok(lease.commit_blocking(&mut con, pipe().set("rust:blocking", left - 1))?)
    });
    assert!(sold.unwrap_err().is_refused());
    assert_eq!(query::<i64>(&["GET", "rust:blocking"]), 10);
}

#[tokio::test]
async fn a_fence_stores_its_row_and_admits_its_holder_again() {
    let client = client().with_prefix("shop:");
    for (key, mut db) in databases("stores").await {
        let guard = client.lock(&key).acquire().await.unwrap();
        let own = row_of(&format!("shop:{key}"), &guard);
        db.fence(&guard).await.unwrap();
        assert_eq!(db.rows().await, [Row { turn: db.turn(1), ..own.clone() }]);
        db.fence(&guard).await.unwrap();
        assert_eq!(db.rows().await, [Row { turn: db.turn(2), ..own }]);
    }
}

#[tokio::test]
async fn the_row_of_an_earlier_holder_is_taken_over() {
    let client = client();
    for (key, mut db) in databases("earlier").await {
        let guard = client.lock(&key).acquire().await.unwrap();
        let own = row_of(&key, &guard);
        let earlier = Row { fence: own.fence - 1, ..of_another(&own, db.turn(7)) };
        db.insert(&earlier).await;
        db.fence(&guard).await.unwrap();
        assert_eq!(db.rows().await, [Row { turn: db.turn(8), ..own }]);
    }
}

#[tokio::test]
async fn the_row_of_a_later_holder_refuses() {
    let client = client();
    // A server that has lost its data may give two holders the same fencing token.
    for lead in [0, 1] {
        for (key, mut db) in databases(&format!("later_{lead}")).await {
            let guard = client.lock(&key).acquire().await.unwrap();
            let own = row_of(&key, &guard);
            let later = Row { fence: own.fence + lead, ..of_another(&own, db.turn(7)) };
            db.insert(&later).await;
            let error = db.fence(&guard).await.unwrap_err();
            assert!(matches!(error, GuardError::Refused(_)), "{error}");
            assert_eq!(guard.ensure_held().unwrap_err().reason, LossReason::Superseded);
            assert_eq!(db.rows().await, [later]);
        }
    }
}

#[tokio::test]
async fn a_lost_lock_fences_nothing() {
    let client = client();
    for (key, mut db) in databases("lost").await {
        let guard = client.lock(&key).acquire().await.unwrap();
        let () = query(&["SET", &key, "another", "EX", "60"]);
        assert!(guard.revalidate().await.is_err());
        let error = db.fence(&guard).await.unwrap_err();
        assert!(matches!(error, GuardError::Refused(_)), "{error}");
        assert!(db.rows().await.is_empty());
    }
}

#[tokio::test]
async fn autocommit_is_bad_input() {
    let client = client();
    for (key, db) in databases("autocommit").await {
        let guard = client.lock(&key).acquire().await.unwrap();
        let fenced = match db {
            Database::PostgreSql(mut db) => {
                let run = async |sql: String| {
                    db.fetch_optional(&*sql).await?.map(|row| row.try_get(0)).transpose()
                };
                guard.fence(Dialect::PostgreSql, run).await
            }
            Database::MySql(mut db) => {
                let run = async |sql: String| {
                    db.fetch_optional(&*sql).await?.map(|row| row.try_get(0)).transpose()
                };
                guard.fence(Dialect::MySql, run).await
            }
        };
        assert!(matches!(fenced, Err(GuardError::Invalid { .. })), "{fenced:?}");
    }
}

/// A row of `tenure_fences`.
#[derive(Clone, Debug, PartialEq)]
struct Row {
    name: String,
    fence: i64,
    holder: String,
    turn: i64,
}

/// The row that the wire format prescribes, with a turn of zero.
fn row_of(key: &str, guard: &LockGuard) -> Row {
    Row {
        name: Sha256::digest(key.as_bytes()).iter().map(|byte| format!("{byte:02x}")).collect(),
        fence: i64::try_from(guard.fencing_token().get()).unwrap(),
        holder: sha1_smol::Sha1::from(query::<String>(&["GET", key])).digest().to_string(),
        turn: 0,
    }
}

fn of_another(row: &Row, turn: i64) -> Row {
    Row { holder: "a".repeat(40), turn, ..row.clone() }
}

enum Database {
    PostgreSql(PgConnection),
    MySql(MySqlConnection),
}

/// A lock key and a new schema for each dialect. Other programs share the servers.
async fn databases(test: &str) -> [(String, Database); 2] {
    let schema = format!("rust_456d52ee_{test}_{}", process::id());
    let postgres = PgConnection::connect(&variable("TENURE_TEST_POSTGRES_URL")).await.unwrap();
    let mysql = MySqlConnection::connect(&variable("TENURE_TEST_MYSQL_URL")).await.unwrap();
    let mut postgres = Database::PostgreSql(postgres);
    let mut mysql = Database::MySql(mysql);
    for (db, enter) in [(&mut postgres, "SET search_path ="), (&mut mysql, "USE")] {
        db.run(&format!("CREATE SCHEMA {schema}")).await;
        db.run(&format!("{enter} {schema}")).await;
        db.run(FENCE_TABLE).await;
    }
    [(format!("{schema}:postgres"), postgres), (format!("{schema}:mysql"), mysql)]
}

impl Database {
    /// Fences a transaction, and commits it unless that fails.
    async fn fence(&mut self, guard: &LockGuard) -> Result<(), GuardError> {
        match self {
            Self::PostgreSql(db) => {
                let mut tx = db.begin().await.unwrap();
                let run = async |sql: String| {
                    tx.fetch_optional(&*sql).await?.map(|row| row.try_get(0)).transpose()
                };
                guard.fence(Dialect::PostgreSql, run).await?;
                tx.commit().await.unwrap();
            }
            Self::MySql(db) => {
                let mut tx = db.begin().await.unwrap();
                let run = async |sql: String| {
                    tx.fetch_optional(&*sql).await?.map(|row| row.try_get(0)).transpose()
                };
                guard.fence(Dialect::MySql, run).await?;
                tx.commit().await.unwrap();
            }
        }
        Ok(())
    }

    /// The column `turn` after so many fences. Only MySQL counts them.
    fn turn(&self, fences: i64) -> i64 {
        match self {
            Self::PostgreSql(_) => 0,
            Self::MySql(_) => fences,
        }
    }

    async fn insert(&mut self, row: &Row) {
        let Row { name, fence, holder, turn } = row;
        let values = format!("VALUES ('{name}', {fence}, '{holder}', {turn})");
        self.run(&format!("INSERT INTO tenure_fences (name, fence, holder, turn) {values}")).await;
    }

    async fn rows(&mut self) -> Vec<Row> {
        let sql = "SELECT name, fence, holder, turn FROM tenure_fences";
        let rows: Vec<(String, i64, String, i64)> = match self {
            Self::PostgreSql(db) => sqlx::query_as(sql).fetch_all(db).await.unwrap(),
            Self::MySql(db) => sqlx::query_as(sql).fetch_all(db).await.unwrap(),
        };
        let named = |(name, fence, holder, turn)| Row { name, fence, holder, turn };
        rows.into_iter().map(named).collect()
    }

    async fn run(&mut self, sql: &str) {
        let ran = match self {
            Self::PostgreSql(db) => db.execute(sql).await.map(drop),
            Self::MySql(db) => db.execute(sql).await.map(drop),
        };
        ran.expect(sql);
    }
}

/// The values of the receipts whose keys begin like this. Checks their IDs and TTLs.
fn receipts(start: &str) -> Vec<String> {
    let mut values = Vec::new();
    for key in query::<Vec<String>>(&["KEYS", &format!("{start}*")]) {
        let id = &key[start.len()..];
        assert_eq!(id.len(), 16, "{key}");
        assert!(id.bytes().all(|byte| byte.is_ascii_hexdigit()), "{key}");
        assert_eq!(query::<i64>(&["PTTL", &key]), 120_000);
        values.push(query(&["GET", &key]));
    }
    values
}

/// Runs a command without tenure.
fn query<T: FromRedisValue>(words: &[&str]) -> T {
    cmd(words[0]).arg(&words[1..]).query(&mut server().get_connection().unwrap()).unwrap()
}

/// Without the crate's short timeouts, which a busy host would exceed.
async fn connection() -> MultiplexedConnection {
    let config = AsyncConnectionConfig::new().set_connection_timeout(None);
    let config = config.set_response_timeout(None);
    server().get_multiplexed_async_connection_with_config(&config).await.unwrap()
}

fn server() -> redis::Client {
    redis::Client::open(variable("TENURE_TEST_URL")).unwrap()
}

fn client() -> Client {
    Client::connect(&variable("TENURE_TEST_URL")).unwrap()
}

fn variable(name: &str) -> String {
    env::var(name).expect(name)
}
