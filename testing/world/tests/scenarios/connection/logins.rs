//! Logins at proxies, which know less than a server does, and at services.

use tenure::{
    error::{AcquireError, NodeErrorKind},
    inspect::Level,
};
use tenure_world::{Instead, ProxyKind, Server, Value, World};

use super::node_error;
use crate::{LONG, ms, secs};

fn refuse(server: &Server, commands: &'static [&str], error_text: &'static str) {
    server.intercept(move |it| {
        let refusal = Instead::Reply(Value::Error(error_text.to_owned()));
        commands.contains(&it.command.as_str()).then_some(refusal)
    });
}

#[test]
fn a_wait_outlasts_an_outage_of_logins_and_keeps_its_level() {
    for error_text in [
        "ERR service is not available",
        "ERR IAM Authentication service is not available",
        "ERR Exceeded limit of IAM Authentication requests",
        "ERR (ERR_IAM_EXHAUSTED) backend quota exceeded",
        "ERR (ERR_IAM_OTHER) backend error",
        "ERR words that no client knows",
    ] {
        let world = World::new();
        let server = world.server();
        server.require_password("secret");
        let url = server.url().replace("//", "//app:secret@");
        let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, &url));
        server.cmd(&["SET", "k", "another-library", "PX", "60000"]);
        let lock = alice.lock("k");
        let waiter = alice.start(async move { lock.acquire().await });
        world.advance(ms(100));

        refuse(&server, &["hello", "auth"], error_text);
        server.kill_clients();
        assert!(
            node_error(world.finish(bob.lock("k").try_acquire())).is_retryable(),
            "{error_text}"
        );
        world.advance(secs(1));
        server.intercept(|_| None);
        server.cmd(&["DEL", "k"]);

        drop(world.finish(waiter).unwrap());
        for client in [alice, bob] {
            assert_eq!(
                world.finish(client.nodes()).unwrap()[0].level,
                Some(Level::A),
                "{error_text}"
            );
        }
    }
}

#[test]
fn an_unknown_error_means_resp2_only_if_an_admitted_connection_gets_it_again() {
    for login in ["//", "//app:secret@"] {
        for (refusals, level) in [(2, Level::A), (usize::MAX, Level::B)] {
            let world = World::new();
            let server = world.server();
            let mut refusals = (0..refusals).map(|_| Value::Error("ERR not here".to_owned()));
            server.intercept(move |it| {
                (it.command == "hello").then(|| refusals.next().map(Instead::Reply)).flatten()
            });
            let alice = world.client("alice", &server.url().replace("//", login));

            let _guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();

            assert_eq!(world.finish(alice.nodes()).unwrap()[0].level, Some(level), "{login}");
        }
    }
}

/// dapr/components-contrib#3554
#[test]
fn an_expired_token_of_azure_is_a_refused_login() {
    let world = World::new();
    let server = world.server();
    refuse(&server, &["hello", "auth"], "ERR WRONGPASS invalid username-password pair");
    let alice = world.client("alice", &server.url().replace("//", "//app:token@"));

    let error = node_error(world.finish(alice.lock("k").acquire()));

    assert_eq!(error.kind(), NodeErrorKind::Denied);
}

/// envoyproxy/envoy#17571.
#[test]
fn a_proxy_that_demands_auth_before_hello_gets_it() {
    let world = World::new();
    let proxy = world.proxy(ProxyKind::Envoy, &[world.server()]);
    proxy.require_password("secret");
    let alice = world.client("alice", &format!("redis://:secret@{}", proxy.address()));

    let acquired = world.finish(alice.lock("k").acquire());

    assert!(acquired.is_ok(), "she is not logged in: {acquired:?}");
}

#[test]
fn the_default_user_logs_in_at_a_proxy_that_has_no_users() {
    let world = World::new();
    let proxy = world.proxy(ProxyKind::Twemproxy, &[world.server()]);
    proxy.require_password("secret");
    let alice = world.client("alice", &format!("redis://default:secret@{}", proxy.address()));

    let acquired = world.finish(alice.lock("k").acquire());

    assert!(acquired.is_ok(), "she is not logged in: {acquired:?}");
}

#[test]
fn a_wrong_password_is_still_refused_by_a_proxy_that_demands_auth() {
    for kind in [ProxyKind::Envoy, ProxyKind::Twemproxy] {
        let world = World::new();
        let proxy = world.proxy(kind, &[world.server()]);
        proxy.require_password("secret");
        let alice = world.client("alice", &format!("redis://default:wrong@{}", proxy.address()));

        let Err(AcquireError::NoQuorum(none)) = world.finish(alice.lock("k").acquire()) else {
            panic!("{kind:?} has let her in");
        };

        let kinds: Vec<_> = none.failed.iter().map(tenure::error::NodeError::kind).collect();
        assert_eq!(kinds, [NodeErrorKind::Denied], "{kind:?}");
    }
}

#[test]
fn the_default_user_without_a_password_may_give_any_to_a_server_without_hello() {
    let world = World::new();
    let server = world.server();
    server.remove_command("hello");
    let alice = world.client("alice", &format!("redis://default:any@{}", server.address()));

    let acquired = world.finish(alice.lock("k").acquire());

    assert!(acquired.is_ok(), "she is not logged in: {acquired:?}");
}

/// Otherwise the error of `close` would hide the one that names the cause.
#[test]
fn a_client_without_the_password_has_nothing_to_release() {
    for wait in [secs(0), secs(5)] {
        let world = World::new();
        let server = world.server();
        server.require_password("secret");
        let alice = world.client("alice", &server.url());

        let refusal = node_error(world.finish(alice.lock("k").acquire_within(wait)));

        assert_eq!(refusal.kind(), NodeErrorKind::PasswordMissing);
        world.finish(tenure::Client::clone(&alice).close()).unwrap();
    }
}
