//! A waiter relies on the message that it has the lock, whose key still has a short TTL.

use std::{thread, time::Duration};

use tenure::{
    LockOptions,
    blocking::{Client, LockGuard},
};
use tenure_testkit::{Proxy, Server, ServerKind, eventually, unique_key};

use crate::{
    LIMIT, secs,
    servers::{exists, pttl, shared},
};

const TTL: Duration = secs(10);

/// Gets the lock from another holder over this address. Passes the guard on at once.
fn handed_over<T: Send>(
    server: &Server,
    url: &str,
    key: &str,
    then: impl FnOnce(LockGuard) -> T + Send,
) -> T {
    let holder = Client::connect(&server.url()).unwrap().lock(key);
    let waiter = Client::connect(url).unwrap();
    let waiter = waiter.lock(key).with_options(LockOptions::new().ttl(TTL));
    let guard = holder.acquire().unwrap();
    thread::scope(|scope| {
        let waiting = scope.spawn(|| then(waiter.acquire().unwrap()));
        eventually(LIMIT, "it waits", || holder.inspect().unwrap().waiting == Some(1));
        guard.release().unwrap();
        waiting.join().unwrap()
    })
}

#[test]
fn a_holder_that_cannot_renew_never_believes_in_a_key_that_has_ended() {
    for kind in ServerKind::ALL {
        let server = shared(kind);
        let key = unique_key("granted");
        let proxy = Proxy::to(server);
        handed_over(server, &proxy.url(), &key, |guard| {
            proxy.black_hole();
            let mut is_held = true;
            while is_held {
                let has_ended = !exists(server, &key);
                is_held = guard.valid_for().is_some();
                assert!(!(has_ended && is_held), "{kind}");
            }
            // Its release must not wait for a server.
            proxy.heal();
        });
    }
}

#[test]
fn a_lock_that_is_detached_at_once_has_its_own_ttl() {
    for kind in ServerKind::ALL {
        let server = shared(kind);
        let key = unique_key("detached");
        let token = handed_over(server, &server.url(), &key, LockGuard::detach);
        eventually(LIMIT, "its TTL", || pttl(server, &key) > 5_000);
        assert_eq!(server.cmd(&["GET", &key]).text(), Some(token.as_str()), "{kind}");
        server.cmd(&["DEL", &key]);
    }
}
