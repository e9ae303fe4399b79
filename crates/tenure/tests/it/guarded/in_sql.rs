//! Fenced transactions, on SQLite.

use rusqlite::{Connection, OptionalExtension as _};
use tenure::{
    blocking::LockGuard,
    error::{ErrorKind, GuardError, LossReason},
    fence::{Dialect, FENCE_TABLE},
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
    guard.release().unwrap();
}

#[test]
fn any_other_error_of_the_driver_is_passed_on() {
    let database = database();
    database.execute_batch("PRAGMA query_only = yes").unwrap();
    let error = enter(&hold("stock"), &database).unwrap_err();
    let GuardError::Unavailable { cause: Some(cause), .. } = error else { panic!("{error}") };
    assert!(cause.is::<rusqlite::Error>());
}
