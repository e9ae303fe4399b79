//! Fenced transactions, on SQLite.

use rusqlite::{Connection, OptionalExtension as _};
use tenure::{
    blocking::LockGuard,
    error::{ErrorKind, GuardError, LossReason},
    fence::{Dialect, FENCE_TABLE, Leases},
};
use tenure_testkit::unique_key;

use super::assert_fails;
use crate::{
    LONG,
    servers::{any, connect},
};

fn database() -> Connection {
    let database = Connection::open_in_memory().unwrap();
    database.execute_batch(FENCE_TABLE).unwrap();
    database
}

fn first_value(database: &Connection, sql: &str) -> rusqlite::Result<Option<i64>> {
    database.query_row(sql, [], |row| row.get(0)).optional()
}

/// Commits a transaction that only fences.
fn enter(guard: &LockGuard, database: &Connection) -> Result<(), GuardError> {
    let transaction = database.unchecked_transaction().unwrap();
    guard.fence(Dialect::Sqlite, |sql| first_value(&transaction, sql))?;
    transaction.commit().unwrap();
    Ok(())
}

/// Each call has a table of its own, like a primary that has lost the earlier grants.
fn hold(key: &str) -> LockGuard {
    connect("memory://").lock(key).ttl(LONG).acquire().unwrap()
}

#[test]
fn only_the_latest_holder_enters_and_as_often_as_it_likes() {
    let database = database();
    let first = hold("stock");
    enter(&first, &database).unwrap();
    enter(&hold("STOCK"), &database).unwrap();
    enter(&first, &database).unwrap();

    enter(&hold("stock"), &database).unwrap();
    assert_fails(enter(&first, &database), ErrorKind::Lost, "nothing was written");
    assert_eq!(first.ensure_held().unwrap_err().reason, LossReason::Superseded);
}

#[test]
fn a_fencing_token_that_was_issued_twice_admits_one_holder() {
    let database = database();
    let guard = hold("stock");
    enter(&guard, &database).unwrap();
    database.execute("UPDATE tenure_fences SET holder = 'another'", []).unwrap();
    assert_fails(enter(&guard, &database), ErrorKind::Lost, "a later holder");
}

/// Other clients, and later releases, use the same row.
#[test]
fn the_row_has_digests_of_the_key_and_the_lock_token() {
    let database = database();
    let guard = hold("abc");
    enter(&guard, &database).unwrap();
    let row = database.query_row("SELECT name, fence, holder FROM tenure_fences", [], |row| {
        <(String, i64, String)>::try_from(row)
    });
    let name = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad".to_owned();
    let holder = sha1_smol::Sha1::from(guard.token().as_bytes()).digest().to_string();
    assert_eq!(row.unwrap(), (name, guard.fencing_token().into(), holder));
}

#[test]
fn a_lease_that_ends_while_its_row_is_awaited_is_refused() {
    let database = database();
    let guard = hold("stock");
    let lease = guard.lease();
    let mut guard = Some(guard);
    let transaction = database.unchecked_transaction().unwrap();
    let fenced = lease.fence_blocking(Dialect::Sqlite, |sql| {
        drop(guard.take().map(LockGuard::release));
        first_value(&transaction, sql)
    });
    assert_fails(fenced, ErrorKind::Lost, "was released");
}

#[test]
fn a_set_fences_each_of_its_locks() {
    let database = database();
    let keys = ["b", "a"].map(unique_key);
    let set = connect(&any().url()).lock_all(&keys).ttl(LONG).acquire().unwrap();
    let fence = || {
        let transaction = database.unchecked_transaction().unwrap();
        set.fence(Dialect::Sqlite, |sql| first_value(&transaction, sql))?;
        transaction.commit().unwrap();
        Ok(())
    };
    fence().unwrap();
    assert_eq!(first_value(&database, "SELECT count(*) FROM tenure_fences"), Ok(Some(2)));
    enter(&hold(&keys[0]), &database).unwrap();
    assert_fails(fence(), ErrorKind::Lost, &keys[0]);
    assert!(set.ensure_held().is_err());
}

#[test]
fn what_cannot_be_fenced_is_named() {
    let database = database();
    let guard = hold("stock");
    let outside = guard.fence(Dialect::Sqlite, |sql| first_value(&database, sql));
    assert_fails(outside, ErrorKind::Invalid, "autocommit");
    assert!(database.is_autocommit(), "the check has left a transaction open");

    let reader = connect("memory://").rw_lock("stock").read().acquire().unwrap();
    assert_fails(enter(&reader, &database), ErrorKind::Invalid, "readers and permit holders");
    let empty = Connection::open_in_memory().unwrap();
    assert_fails(enter(&guard, &empty), ErrorKind::Invalid, FENCE_TABLE);
    let transaction = database.unchecked_transaction().unwrap();
    let other_dialect = guard.fence(Dialect::MySql, |sql| first_value(&transaction, sql));
    assert_fails(other_dialect, ErrorKind::Invalid, "dialect");
    drop(transaction);
    database.execute_batch("PRAGMA query_only = yes").unwrap();
    assert_fails(enter(&guard, &database), ErrorKind::Invalid, "for writing");
    guard.release().unwrap();
}

#[test]
fn any_other_error_of_the_driver_is_passed_on() {
    let database = database();
    let trigger = "CREATE TRIGGER t BEFORE INSERT ON tenure_fences \
                   BEGIN SELECT RAISE(ABORT, 'deadlock at 127.0.0.1:1146'); END";
    database.execute_batch(trigger).unwrap();
    let error = enter(&hold("stock"), &database).unwrap_err();
    let GuardError::Unavailable { cause: Some(cause), .. } = error else { panic!("{error}") };
    assert!(cause.is::<rusqlite::Error>());
}

#[test]
fn the_sql_errors_that_go_runs_too() {
    const CASES: &str = include_str!("../../../../../testing/replies/sql.txt");
    let guard = hold("stock");
    let lines = CASES.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    for line in lines {
        let (advice, text) = line.split_once(" | ").unwrap();
        let result = guard.fence(Dialect::Sqlite, |_| Err(text.replace("\\n", "\n")));
        if advice == "none" {
            assert_fails(result, ErrorKind::Unavailable, "the fence has failed");
        } else {
            assert_fails(result, ErrorKind::Invalid, advice);
        }
    }
}

#[test]
fn a_closure_that_hides_rows_or_errors_is_refused() {
    let database = database();
    let guard = hold("stock");
    let transaction = database.unchecked_transaction().unwrap();
    for constant in [None, Some(0), Some(1), Some(-1)] {
        let hides_rows = |sql: &str| first_value(&transaction, sql).map(|_| constant);
        assert_fails(guard.fence(Dialect::Sqlite, hides_rows), ErrorKind::Invalid, "the rows");
    }
    let hides_errors =
        |sql: &str| Ok::<_, rusqlite::Error>(first_value(&transaction, sql).unwrap_or_default());
    assert_fails(guard.fence(Dialect::Sqlite, hides_errors), ErrorKind::Invalid, "pass on errors");
    guard.ensure_held().unwrap();
}

#[test]
fn a_row_from_the_future_is_no_loss_and_its_error_has_the_remedy() {
    const HOUR_US: i64 = 3_600_000_000;
    let database = database();
    let guard = hold("stock");
    enter(&guard, &database).unwrap();
    database.execute("UPDATE tenure_fences SET fence = fence + ?", [8 * HOUR_US]).unwrap();

    let error = enter(&guard, &database).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
    let message = error.to_string();
    database.execute_batch(message.split_once("run: ").unwrap().1).unwrap();
    enter(&guard, &database).unwrap();
}

#[tokio::test]
async fn a_spawned_task_lends_its_transaction_to_the_fence() {
    struct Borrowing<'a>(&'a mut Connection);
    let client = tenure::Client::connect("memory://").unwrap();
    let fencing = tokio::spawn(async move {
        let mut database = database();
        database.execute_batch("BEGIN").unwrap();
        let guard = client.lock("stock").ttl(LONG).acquire().await.unwrap();
        let mut transaction = Borrowing(&mut database);
        let fenced = guard.fence_with(Dialect::Sqlite, &mut transaction, |transaction, sql| {
            Box::pin(async move { first_value(transaction.0, &sql) })
        });
        fenced.await.unwrap();
        first_value(&database, "SELECT count(*) FROM tenure_fences")
    });
    assert_eq!(fencing.await.unwrap(), Ok(Some(1)));
}

/// `Leases` may have more keys than a set, and so than one statement.
#[test]
fn each_further_1024_leases_take_one_more_statement() {
    let database = database();
    let client = connect("memory://");
    let keys: Vec<_> = (0..2_049).map(|number| format!("stock:{number:04}")).collect();
    let acquire = |key| client.lock(key).ttl(LONG).acquire().unwrap();
    let guards: Vec<_> = keys.iter().map(acquire).collect();
    let leases: Vec<_> = guards.iter().map(LockGuard::lease).collect();
    let statements_for = |count: usize| {
        let transaction = database.unchecked_transaction().unwrap();
        let mut statements = 0;
        Leases::new(&leases[..count]).fence_blocking(Dialect::Sqlite, |sql| {
            statements += 1;
            first_value(&transaction, sql)
        })?;
        transaction.commit().unwrap();
        Ok::<_, GuardError>(statements)
    };
    let counts = [1, 2, 1_024, 1_025, 2_049].map(|count| statements_for(count).unwrap());
    assert_eq!(counts, [5, 5, 5, 6, 7]);

    enter(&hold(&keys[1_030]), &database).unwrap();
    assert_fails(statements_for(2_049), ErrorKind::Lost, &keys[1_030]);
}
