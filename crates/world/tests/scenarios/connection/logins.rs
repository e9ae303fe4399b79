//! Logins at proxies, which know less than a server does.

use tenure_world::{ProxyKind, World};

/// envoyproxy/envoy#17571.
#[test]
#[should_panic(expected = "not logged in")]
fn a_proxy_that_demands_auth_before_hello_gets_it() {
    let world = World::new();
    let proxy = world.proxy(ProxyKind::Envoy, &[world.server()]);
    proxy.require_password("secret");
    let alice = world.client("alice", &format!("redis://:secret@{}", proxy.address()));

    let acquired = world.finish(alice.lock("k").acquire());

    assert!(acquired.is_ok(), "she is not logged in: {acquired:?}");
}

#[test]
#[should_panic(expected = "not logged in")]
fn the_default_user_logs_in_at_a_proxy_that_has_no_users() {
    let world = World::new();
    let proxy = world.proxy(ProxyKind::Twemproxy, &[world.server()]);
    proxy.require_password("secret");
    let alice = world.client("alice", &format!("redis://default:secret@{}", proxy.address()));

    let acquired = world.finish(alice.lock("k").acquire());

    assert!(acquired.is_ok(), "she is not logged in: {acquired:?}");
}
