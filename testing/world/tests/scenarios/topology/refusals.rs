//! What a refused request leaves behind, and what its error says.

use tenure::error::AcquireError;
use tenure_world::{Instead, Server, World};

use crate::{LONG, ms, secs};

#[test]
fn a_refused_attempt_leaves_no_key_at_a_writable_replica() {
    let world = World::new();
    let replica = world.server().add_replica();
    replica.accept_writes_as_replica();
    let alice = world.client("alice", &replica.url());
    let bob = world.client("bob", &replica.url());

    assert!(world.finish(alice.lock("k").ttl(LONG).try_acquire()).is_err());
    assert!(world.finish(bob.rw_lock("shared").read().try_acquire()).is_err());

    world.throughout(secs(5), "the replica has no key", || replica.keys().is_empty());
}

/// The server carries out the next acquisition, and the client gets this error for it.
fn misreport_next_grant(server: &Server, error_text: &'static str) {
    let mut is_done = false;
    server.corrupt_replies(move |received, mut reply| {
        if received.runs("acquire") && !is_done {
            is_done = true;
            reply = format!("-{error_text}\r\n").into_bytes();
        }
        vec![(ms(0), Instead::Bytes(reply))]
    });
}

#[test]
fn an_attempt_that_ends_with_an_unknown_error_is_undone() {
    for error_text in ["ERR Invalid argument", "QUOTA exceeded", "ERR ACL failure in script: no"] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        misreport_next_grant(&server, error_text);

        let error = world.finish(alice.lock("k").ttl(LONG).try_acquire()).unwrap_err();

        assert!(error.to_string().contains(error_text), "{error}");
        world.within(secs(1), "the attempt is undone", || !server.exists("k"));
    }
}

#[test]
fn a_wait_outlasts_the_passing_errors_of_scripts_and_proxies() {
    for error_text in [
        "ERR unknown",
        "ERR Operation timed out",
        "ERR Network is unreachable",
        "ERR No route to host",
        "upstream protocol error",
        "ERR Unable to execute command 'exists' in script during rehashing of the slot",
    ] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        misreport_next_grant(&server, error_text);

        let acquired = world.finish(alice.lock("k").ttl(LONG).acquire_within(secs(9)));

        assert!(acquired.is_ok(), "{error_text}: {acquired:?}");
    }
}

#[test]
fn a_cluster_that_announces_port_0_is_told_from_one_without_slots() {
    let at_port_0 = "*1\r\n*3\r\n:0\r\n:16383\r\n*3\r\n$0\r\n\r\n:0\r\n$2\r\nid\r\n";
    for (map, cause) in [(at_port_0, "set tls-cluster yes"), ("*0\r\n", "it knows no slots")] {
        let world = World::new();
        let cluster = world.cluster(3, 0);
        for server in cluster.nodes() {
            server.corrupt_replies(move |received, reply| {
                let reply = if received.mentions("SLOTS") { map.into() } else { reply };
                vec![(ms(0), Instead::Bytes(reply))]
            });
        }
        let alice = world.client("alice", &cluster.url());

        let error = world.finish(alice.lock("k").try_acquire()).unwrap_err();

        assert!(error.to_string().contains(cause), "{error}");
    }
}

#[test]
fn a_database_that_the_servers_lack_is_bad_input() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let sentinels = world.sentinel_group(1).url();
    for address in [
        format!("{}/3", cluster.url()),
        format!("{}/3", cluster.primary_of("k").url()),
        format!("{}/99", world.server().url()),
        format!("{sentinels}&db=99"),
    ] {
        let alice = world.client("alice", &address);

        let error = world.finish(alice.lock("k").acquire_within(secs(9))).unwrap_err();

        assert!(matches!(error, AcquireError::Config { .. }), "{address}: {error}");
        assert!(error.to_string().contains("without a database"), "{address}: {error}");
    }
}

/// Exchanges the roles behind the sentinels' backs, as `FAILOVER` does, and returns the next error.
fn error_after_a_plain_failover(is_connected: bool) -> String {
    let world = World::new();
    let group = world.sentinel_group(1);
    let alice = world.client("alice", &group.url());
    if is_connected {
        world.finish(alice.lock("k").inspect()).unwrap();
    }
    let successor = world.server();
    group.primary().replicate(&successor);
    world.finish(alice.lock("k").try_acquire()).unwrap_err().to_string()
}

#[test]
fn a_connected_client_of_sentinels_that_name_a_replica_is_told_to_fail_over() {
    let error = error_after_a_plain_failover(true);
    assert!(error.contains("SENTINEL FAILOVER"), "{error}");
}

#[test]
fn a_new_client_of_sentinels_that_name_a_replica_is_told_to_fail_over() {
    let error = error_after_a_plain_failover(false);
    assert!(error.contains("SENTINEL FAILOVER"), "{error}");
}
