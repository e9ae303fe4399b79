//! What operators do to a server in the ordinary course: its settings, its users, and failovers.

use tenure::error::{ExtendError, NodeErrorKind};
use tenure_testkit::{Proxy, Server, ServerKind, eventually};

use crate::{
    LIMIT, LONG, ms,
    servers::{self, connect, private, with_each_kind},
    wait::line::Line,
};

#[test]
fn a_policy_that_evicts_keys_is_reported() {
    with_each_kind(|kind| {
        let server = Server::start(kind);
        let reported = |limit, policy| {
            assert!(server.cmd(&["CONFIG", "SET", "maxmemory", limit]).is_ok());
            assert!(server.cmd(&["CONFIG", "SET", "maxmemory-policy", policy]).is_ok());
            connect(&server.url()).nodes().unwrap().remove(0).eviction_policy
        };
        assert_eq!(reported("1gb", "volatile-lru").as_deref(), Some("volatile-lru"));
        assert_eq!(reported("1gb", "allkeys-lfu").as_deref(), Some("allkeys-lfu"));
        assert_eq!(reported("1gb", "noeviction"), None);
        assert_eq!(reported("0", "volatile-lru"), None);
    });
}

#[test]
fn a_demoted_primary_that_accepts_writes_refuses_a_renewal() {
    with_each_kind(|kind| {
        let server = Server::builder(kind).args(["--replica-read-only", "no"]).start();
        let new_primary = private().start();
        let guard = connect(&server.url()).lock("k").ttl(LONG).acquire_within(LIMIT).unwrap();
        // The old primary keeps its keys, since it cannot reach the new one.
        new_primary.kill();
        let port = new_primary.port().unwrap().to_string();
        assert!(server.cmd(&["REPLICAOF", "127.0.0.1", &port]).is_ok());
        let extended = guard.extend(2 * LONG);
        let Err(ExtendError::Unconfirmed(errors)) = extended else { panic!("{extended:?}") };
        assert_eq!(errors.first().kind(), NodeErrorKind::ReadOnly, "{errors}");
    });
}

/// `FAILOVER` pauses writes in this way, while the server still calls itself a primary.
#[test]
fn a_renewal_that_waits_for_the_demotion_does_not_count() {
    let server = private().args(["--replica-read-only", "no"]).start();
    let guard = connect(&server.url()).lock("k").ttl(LONG).acquire_within(LIMIT).unwrap();
    let new_primary = private().start();
    new_primary.kill();
    assert!(server.cmd(&["CLIENT", "PAUSE", "60000", "WRITE"]).is_ok());
    std::thread::scope(|scope| {
        let extension = scope.spawn(|| guard.extend(2 * LONG));
        eventually(LIMIT, "the renewal is held back", || {
            let clients = server.cmd(&["INFO", "clients"]);
            clients.text().unwrap().contains("blocked_clients:1") || extension.is_finished()
        });
        let port = new_primary.port().unwrap().to_string();
        assert!(server.cmd(&["REPLICAOF", "127.0.0.1", &port]).is_ok());
        assert!(server.cmd(&["CLIENT", "UNPAUSE"]).is_ok());
        extension.join().unwrap().unwrap_err();
    });
}

/// Redis 7.4 and Valkey 8 evict scripts by themselves.
#[test]
fn a_release_at_the_end_of_a_client_survives_the_loss_of_its_script() {
    let server = private().start();
    let proxy = Proxy::to(&server);
    let lock = connect(&proxy.url()).lock("k").ttl(LONG);
    lock.acquire().unwrap().release().unwrap();
    let guard = lock.acquire().unwrap();
    assert!(server.cmd(&["SCRIPT", "FLUSH"]).is_ok());
    proxy.delay_replies(ms(5));
    drop(guard);
    drop(lock);
    servers::eventually_free(&server, "k");
}

/// The server repeats the user's name in its refusal of `EVALSHA`.
#[test]
fn a_user_named_like_a_command_hands_locks_over() {
    let server = Server::builder(ServerKind::Valkey91).tcp().start();
    for user in ["publisher", "publish", "my-pubsub"] {
        let rules = ["ACL", "SETUSER", user, "on", ">pw", "~*", "&*", "+@all", "-evalsha"];
        assert!(server.cmd(&rules).is_ok());
        let url = format!("redis://{user}:pw@127.0.0.1:{}", server.port().unwrap());
        let lock = connect(&url).lock(user).ttl(LONG);
        lock.acquire().unwrap().release().unwrap();
        let guard = lock.acquire().unwrap();
        let other = connect(&server.url()).lock(user);
        let mut line = Line::before(other.clone());
        (0..3).for_each(|_| line.join(&other));
        guard.release().unwrap();
        (0..3).for_each(|who| assert_eq!(line.next().who, who));
    }
}
