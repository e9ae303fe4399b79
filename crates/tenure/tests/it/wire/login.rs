//! No request is sent before the user and the database are confirmed. In the wrong database, or as
//! the wrong user, other clients would not see the lock.

use tenure::{
    LockOptions, Wait,
    error::{AcquireError, NodeErrorKind},
};
use tenure_testkit::{FakeServer, Server, unique_key};

use crate::{
    LIMIT, LONG, fake,
    results::kind_of,
    servers::{connect, private, with_each_kind},
};

/// Database 0 is empty, and the server got no script.
#[test]
fn nothing_is_done_where_the_database_does_not_exist() {
    with_each_kind(|kind| {
        let server = Server::builder(kind).tcp().start();
        let mut monitor = server.monitor();
        let client = connect(&format!("{}/99", server.url()));
        for _ in 0..5 {
            let lock =
                client.lock(unique_key("no-database")).with_options(LockOptions::new().ttl(LONG));
            let error = lock.acquire_within(LIMIT).unwrap_err();
            assert!(matches!(error, AcquireError::Config { .. }), "{kind}: {error}");
            assert!(error.to_string().contains("DB index"), "{kind}: {error}");
            assert!(lock.force_release().is_err());
        }
        let sent = monitor.so_far();
        assert!(!sent.iter().any(|line| line.contains("EVAL")), "{kind}: {sent:?}");
        assert_eq!(server.cmd(&["DBSIZE"]).int(), 0, "{kind}");
    });
}

/// The default user has all permissions: after a refused AUTH the connection could do everything.
#[test]
fn nothing_is_done_as_the_default_user_when_the_password_is_wrong() {
    with_each_kind(|kind| {
        let server = Server::builder(kind).tcp().start();
        server.cmd(&["ACL", "SETUSER", "app", "on", ">right", "~*", "&*", "+@all"]);
        let mut monitor = server.monitor();
        let login = |password: &str| server.url().replace("//", &format!("//app:{password}@"));
        let client = connect(&login("wrong"));
        for _ in 0..5 {
            let lock = client
                .lock(unique_key("wrong-password"))
                .with_options(LockOptions::new().ttl(LONG));
            assert_eq!(kind_of(lock.acquire_within(LIMIT)), NodeErrorKind::Denied, "{kind}");
        }
        let sent = monitor.so_far();
        assert!(!sent.iter().any(|line| line.contains("EVAL")), "{kind}: {sent:?}");
        assert_eq!(server.cmd(&["DBSIZE"]).int(), 0, "{kind}");
        // The control: with the right password it works.
        let guard = connect(&login("right"))
            .lock("right")
            .with_options(LockOptions::new().ttl(LONG))
            .acquire()
            .unwrap();
        guard.release().unwrap();
    });
}

/// In the requested database, over every connection.
#[test]
fn ops_go_to_their_database_over_the_second_connection_too() {
    let server = private().start();
    let client = connect(&format!("{}/3", server.url()));
    let key = unique_key("database-3");
    for round in 0..10 {
        let lock =
            client.lock(&key).with_options(LockOptions::new().ttl(LONG).wait(Wait::Within(LIMIT)));
        let guard = lock.acquire().unwrap();
        let mut raw = server.raw();
        assert!(raw.cmd(&["GET", &key]).is_nil(), "round {round}: in database 0");
        assert!(raw.cmd(&["SELECT", "3"]).is_ok());
        assert_eq!(raw.cmd(&["GET", &key]).bytes(), Some(guard.token().as_bytes()));
        server.cmd(&["CLIENT", "KILL", "SKIPME", "yes"]);
        // Its connection is closed, but the release finds the key in its database.
        drop(guard);
    }
    assert_eq!(server.cmd(&["DBSIZE"]).int(), 0);
}

/// The order of the commands would reveal a script that was sent before these replies.
#[test]
fn ops_wait_for_the_answers_that_they_depend_on() {
    for address in ["/3", "?db=3"] {
        let fake = FakeServer::tcp(|_| {
            move |command: Vec<Vec<u8>>| {
                if command[0] == b"SELECT" {
                    return "-ERR DB index is out of range\r\n".into();
                }
                fake::obey(&command)
            }
        });
        let client = connect(&format!("{}{address}", fake.url()));
        let error = client.lock(unique_key("select")).acquire().unwrap_err();
        assert!(matches!(error, AcquireError::Config { .. }), "{error}");
        assert!(fake::asked(&fake.commands()).is_empty(), "{:?}", fake.commands());
    }
}
