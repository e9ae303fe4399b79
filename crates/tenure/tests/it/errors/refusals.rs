//! The errors with which servers refuse a request, one by one.

use std::cell::RefCell;

use tenure::error::NodeErrorKind;
use tenure_testkit::{FakeAnswer, FakeServer, Raw, Server, eventually, unique_key};

use super::trouble::{PASSWORD, Trouble};
use crate::{
    LIMIT, fake,
    results::{kind_of, node_error},
    servers::{connect, with_each_kind},
};

fn ok(raw: &mut Raw, command: &[&str]) {
    let reply = raw.cmd(command);
    assert!(reply.error().is_none(), "{command:?}: {reply:?}");
}

/// Runs on each kind of server, since their messages differ.
fn on_each_server(
    args: &[&str],
    kind: NodeErrorKind,
    meets_all: bool,
    begin: &(dyn Fn(&mut Raw) + Sync),
    end: &(dyn Fn(&mut Raw) + Sync),
) {
    with_each_kind(|server_kind| {
        let server = Server::builder(server_kind).tcp().args(args.iter().copied()).start();
        let trouble = Trouble { server: &server, url: server.url(), kind, meets_all, begin, end };
        trouble.check();
    });
}

#[test]
fn a_server_out_of_memory_is_reported() {
    let begin = |raw: &mut Raw| ok(raw, &["CONFIG", "SET", "maxmemory", "1"]);
    let end = |raw: &mut Raw| ok(raw, &["CONFIG", "SET", "maxmemory", "0"]);
    on_each_server(&[], NodeErrorKind::OutOfMemory, false, &begin, &end);
}

#[test]
fn too_few_replicas_are_reported() {
    let begin = |raw: &mut Raw| ok(raw, &["CONFIG", "SET", "min-replicas-to-write", "1"]);
    let end = |raw: &mut Raw| ok(raw, &["CONFIG", "SET", "min-replicas-to-write", "0"]);
    on_each_server(&[], NodeErrorKind::NoReplicas, true, &begin, &end);
}

#[test]
fn a_failed_snapshot_is_reported() {
    let begin = |raw: &mut Raw| {
        ok(raw, &["CONFIG", "SET", "save", "3600 1000000"]);
        ok(raw, &["CONFIG", "SET", "dir", "/proc"]);
        // Fails in the server or in its child process.
        raw.cmd(&["BGSAVE"]);
        eventually(LIMIT, "the snapshot failed", || {
            let info = raw.cmd(&["INFO", "persistence"]);
            info.text().is_some_and(|text| text.contains("rdb_last_bgsave_status:err"))
        });
    };
    let end = |raw: &mut Raw| ok(raw, &["CONFIG", "SET", "stop-writes-on-bgsave-error", "no"]);
    let args = ["--enable-protected-configs", "yes"];
    on_each_server(&args, NodeErrorKind::CannotSave, true, &begin, &end);
}

#[test]
fn an_endless_script_is_reported() {
    with_each_kind(|kind| {
        let server = Server::builder(kind).tcp().args(["--lua-time-limit", "10"]).start();
        // Runs on its own connection, which blocks.
        let runner = RefCell::new(server.raw());
        let begin = |raw: &mut Raw| {
            runner.borrow_mut().send(&["EVAL", "while true do end", "0"]);
            eventually(LIMIT, "it is busy", || {
                raw.cmd(&["GET", "x"])
                    .error()
                    .is_some_and(|error_text| error_text.starts_with("BUSY"))
            });
        };
        let end = |raw: &mut Raw| {
            ok(raw, &["SCRIPT", "KILL"]);
            assert!(runner.borrow_mut().receive().error().is_some(), "the script was killed");
        };
        let url = server.url();
        let kind = NodeErrorKind::Busy;
        Trouble { server: &server, url, kind, meets_all: true, begin: &begin, end: &end }.check();
    });
}

#[test]
fn a_user_without_eval_is_reported() {
    let begin = |raw: &mut Raw| ok(raw, &["ACL", "SETUSER", "default", "-eval", "-evalsha"]);
    let end = |raw: &mut Raw| ok(raw, &["ACL", "SETUSER", "default", "+@all"]);
    on_each_server(&[], NodeErrorKind::NoPermission, true, &begin, &end);
}

/// The script returns this error, in the words of each server.
#[test]
fn a_user_without_the_commands_in_the_scripts_is_reported() {
    let begin = |raw: &mut Raw| ok(raw, &["ACL", "SETUSER", "default", "-get", "-getrange"]);
    let end = |raw: &mut Raw| ok(raw, &["ACL", "SETUSER", "default", "+@all"]);
    on_each_server(&[], NodeErrorKind::NoPermission, true, &begin, &end);
}

/// Connected clients stay connected, so the test closes their connections.
#[test]
fn a_password_set_meanwhile_is_reported() {
    let begin = |raw: &mut Raw| {
        ok(raw, &["CONFIG", "SET", "requirepass", "another"]);
        ok(raw, &["CLIENT", "KILL", "SKIPME", "yes"]);
    };
    let end = |raw: &mut Raw| ok(raw, &["CONFIG", "SET", "requirepass", ""]);
    on_each_server(&[], NodeErrorKind::PasswordMissing, true, &begin, &end);
}

#[test]
fn a_password_changed_meanwhile_is_reported() {
    with_each_kind(|kind| {
        let server = Server::builder(kind).tcp().password(PASSWORD).start();
        let url = server.url().replace("redis://", &format!("redis://:{PASSWORD}@"));
        let begin = |raw: &mut Raw| {
            ok(raw, &["CONFIG", "SET", "requirepass", "another"]);
            ok(raw, &["CLIENT", "KILL", "SKIPME", "yes"]);
        };
        let end = |raw: &mut Raw| ok(raw, &["CONFIG", "SET", "requirepass", PASSWORD]);
        let kind = NodeErrorKind::Denied;
        Trouble { server: &server, url, kind, meets_all: true, begin: &begin, end: &end }.check();
    });
}

#[test]
fn too_many_clients_are_reported() {
    let begin = |raw: &mut Raw| {
        ok(raw, &["CONFIG", "SET", "maxclients", "1"]);
        ok(raw, &["CLIENT", "KILL", "SKIPME", "yes"]);
    };
    let end = |raw: &mut Raw| ok(raw, &["CONFIG", "SET", "maxclients", "100"]);
    on_each_server(&[], NodeErrorKind::TooManyClients, true, &begin, &end);
}

/// The message of a proxy or a managed service that refuses scripts.
#[test]
fn a_server_without_scripts_is_reported() {
    let error_text = "-ERR unknown command 'EVAL', with args beginning with: 'local K' \r\n";
    let server = FakeServer::tcp(move |_| {
        move |command: Vec<Vec<u8>>| {
            fake::greet(&command, "run").unwrap_or_else(|| error_text.into())
        }
    });
    let client = connect(&server.url());
    for _ in 0..2 {
        let error = client.lock(unique_key("no-scripts")).acquire_within(LIMIT).unwrap_err();
        assert_eq!(node_error(&error).kind(), NodeErrorKind::UnknownCommand);
        assert!(!node_error(&error).is_retryable());
    }
    let greeting = "-ERR unknown command `HELLO`, with args beginning with: `3`, \r\n";
    let old = FakeServer::tcp(move |_| move |_: Vec<Vec<u8>>| FakeAnswer::from(greeting));
    let client = connect(&old.url());
    let kind = kind_of(client.lock(unique_key("old")).acquire());
    assert_eq!(kind, NodeErrorKind::UnknownCommand);
}

/// The server loads its data again, as slowly as the test wants, and reports that until it has
/// finished.
#[test]
fn a_loading_server_is_reported() {
    with_each_kind(|kind| {
        let server = Server::builder(kind).tcp().start();
        let runner = RefCell::new(server.raw());
        let begin = |raw: &mut Raw| {
            ok(raw, &["CONFIG", "SET", "loading-process-events-interval-bytes", "1024"]);
            ok(raw, &["CONFIG", "SET", "key-load-delay", "1000"]);
            ok(raw, &["DEBUG", "POPULATE", "20000", "k", "64"]);
            runner.borrow_mut().send(&["DEBUG", "RELOAD"]);
            eventually(LIMIT, "it is loading", || {
                raw.cmd(&["GET", "x"])
                    .error()
                    .is_some_and(|error_text| error_text.starts_with("LOADING"))
            });
        };
        let end = |raw: &mut Raw| {
            ok(raw, &["CONFIG", "SET", "key-load-delay", "0"]);
            assert!(runner.borrow_mut().receive().is_ok());
        };
        let url = server.url();
        let kind = NodeErrorKind::Loading;
        Trouble { server: &server, url, kind, meets_all: true, begin: &begin, end: &end }.check();
    });
}
