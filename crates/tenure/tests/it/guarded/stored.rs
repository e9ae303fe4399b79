//! The receipts and the rows of `tenure_fences` that releases have stored: see `testing/fixtures`.

use rusqlite::{Connection, OptionalExtension as _};
use tenure::{
    blocking::LockGuard,
    data::cmd,
    error::{ErrorKind, GuardError},
    fence::Dialect,
};
use tenure_testkit::{Fixture, Raw, Relay, Server};

use super::assert_fails;
use crate::servers::{connect, get, private};

/// The locks under which each release has fenced a transaction.
const FENCED: [&str; 3] = ["order:7", "{order}:8", "größe"];

/// Takes over the lease of the release's holder.
fn resume(fixture: &Fixture, url: &str, key: &str) -> LockGuard {
    let token = fixture.fact(&format!("/server/{key}/token")).as_str().unwrap();
    connect(url).lock(key).resume(token.parse().unwrap()).unwrap().expect("it is held")
}

/// Returns a relay that makes each commit the second copy of a stored one. A client draws a new ID
/// for its receipt, so the relay gives that ID to the stored receipt before the commit arrives.
fn resending(server: &Server, stored_prefix: &'static str) -> Relay {
    const ID_DIGITS: usize = 16;
    let address = server.address().clone();
    Relay::to(server.address(), move |connection| {
        let rename = |request: &[u8]| {
            let request = String::from_utf8_lossy(request);
            if let Some((_, rest)) = request.split_once(stored_prefix) {
                let mut admin = Raw::connect(&address);
                let stored = admin.cmd(&["KEYS", &format!("{stored_prefix}*")]);
                let id: String = rest.chars().take(ID_DIGITS).collect();
                let new = format!("{stored_prefix}{id}");
                admin.cmd(&["RENAME", stored.array()[0].text().unwrap(), &new]);
            }
            true
        };
        connection.forward(rename, |_| true)
    })
}

#[test]
fn a_commit_with_a_stored_receipt_gets_the_stored_result_and_is_not_run_again() {
    for fixture in Fixture::all_with("data") {
        let server = fixture.start_server(private());
        let resend = |key, receipt| {
            let relay = resending(&server, receipt);
            let guard = resume(&fixture, &relay.address().url(), key);
            let result = guard.data().commit([cmd("INCR", "sold"), cmd("INCR", "sold")]);
            guard.release().unwrap();
            result
        };
        resend("order:7", "{order:7}:tenure.commit.").unwrap();
        let failed = resend("{order}:8", "{order}:8:tenure:commit.");
        assert!(matches!(failed, Err(GuardError::CommandFailed { number: 2, .. })), "{failed:?}");
        assert_fails(failed, ErrorKind::Invalid, "WRONGTYPE");
        assert_eq!(get(&server, "sold").text(), Some("2"), "as the release has left it");
    }
}

fn fence(guard: &LockGuard, database: &Connection) -> Result<(), GuardError> {
    let transaction = database.unchecked_transaction().unwrap();
    guard.fence(Dialect::Sqlite, |sql| {
        transaction.query_row(sql, [], |row| row.get(0)).optional()
    })?;
    transaction.commit().unwrap();
    Ok(())
}

#[test]
fn a_stored_fence_admits_only_its_own_holder_and_later_ones() {
    for fixture in Fixture::all_with("data") {
        let database = Connection::open_in_memory().unwrap();
        database.execute_batch(&fixture.read("fences/sqlite.sql")).unwrap();
        let server = fixture.start_server(private());
        // This server lacks the release's grants, so it gives out their fencing tokens again.
        let forgetful = private().clock(fixture.clock()).start();
        for key in FENCED {
            let holder = resume(&fixture, &server.url(), key);
            for behind in [1, 0] {
                let stale = connect(&forgetful.url()).lock(key).acquire().unwrap();
                assert_eq!(stale.fencing_token().get() + behind, holder.fencing_token().get());
                assert_fails(fence(&stale, &database), ErrorKind::Lost, "a later holder");
                forgetful.cmd(&["DEL", key]);
            }
            fence(&holder, &database).unwrap();
            holder.release().unwrap();
            fence(&connect(&server.url()).lock(key).acquire().unwrap(), &database).unwrap();
        }
    }
}
