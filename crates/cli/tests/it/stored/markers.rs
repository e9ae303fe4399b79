//! The markers of a quorum's servers.

use std::time::Duration;

use serde_json::{Value, json};
use tenure_testkit::{Server, ServerKind, cli, cli::PATIENCE, eventually};

use super::scene::{Place, Scene, assert_members, claim_marker, in_each_scene, info_field};

/// What `status` says about a server that takes the place of the quorum's first one.
fn report(scene: &Scene, url: &str) -> Value {
    let address = format!("{url},{},{}", scene.servers[1].url(), scene.servers[2].url());
    let status = cli::at(&address, "status --json key").clock(&scene.clock).run();
    status.code(1).json()["nodes"][0].clone()
}

/// A further server, with the keys of one of the fixture's files.
fn restored(scene: &Scene, file: &str) -> Server {
    let server = Server::builder(ServerKind::Redis70).clock(scene.clock.clone()).start();
    scene.fixture.restore(file, &server);
    server
}

#[test]
fn a_stored_marker_keeps_its_server_open() {
    in_each_scene("markers", &[Place::Quorum], |scene| {
        assert_members(&report(scene, &scene.servers[0].url()), &json!({"votes": true}));
    });
}

/// The marker names the server of the capture, so this one looks as if it had been restarted.
#[test]
fn a_stored_marker_closes_a_restarted_server_for_the_ttl_that_was_declared() {
    /// The two hours of the release's `init`, plus the drift allowance.
    const SPAN_MS: u64 = 7_200_000 + 72_002;
    in_each_scene("markers", &[Place::Quorum], |scene| {
        let server = restored(scene, "quorum.jsonl");
        let closed = json!({"votes": false, "votes_in_ms": SPAN_MS});
        assert_members(&report(scene, &server.url()), &closed);

        let durable = restored(scene, "quorum.jsonl");
        assert_members(&report(scene, &(durable.url() + "?durable=yes")), &json!({"votes": true}));
    });
}

#[test]
fn a_stored_closure_ends_when_it_would_have() {
    /// The default longest TTL, plus the drift allowance.
    const SPAN_MS: u64 = 30_000 + 302;
    in_each_scene("markers", &[Place::Quorum], |scene| {
        let server = restored(scene, "new-server.jsonl");
        claim_marker(&server);
        scene.clock.advance(Duration::from_millis(SPAN_MS - 1));
        assert_members(&report(scene, &server.url()), &json!({"votes": false, "votes_in_ms": 1}));
        scene.clock.advance(Duration::from_millis(1));
        assert_members(&report(scene, &server.url()), &json!({"votes": true}));
    });
}

/// A backup changes a server's replication ID. A former replica then stays open only if its receipt
/// shows that it has received nothing more from a primary.
#[test]
fn a_stored_receipt_keeps_a_former_replica_open_when_its_id_changes() {
    const RECEIPT: &str = "tenure:{tenure:marker}:receipt";
    in_each_scene("replicas", &[Place::Quorum], |scene| {
        let server = former_replica(scene);
        scene.fixture.restore("former-replica.jsonl", &server);
        claim_marker(&server);
        // The receipt has the ID and the count of the captured server. Replace them too.
        let stored = server.cmd(&["GET", RECEIPT]);
        let (id, count) = stored.text().unwrap().split_once(' ').unwrap();
        assert!(id.len() == 40 && count.parse::<u64>().is_ok(), "{stored:?}");
        let own = ["master_replid", "total_net_repl_input_bytes"].map(|it| info_field(&server, it));
        assert!(server.cmd(&["SET", RECEIPT, &own.join(" ")]).is_ok());

        assert!(server.cmd(&["DEBUG", "CHANGE-REPL-ID"]).is_ok());
        assert_members(&report(scene, &server.url()), &json!({"votes": true}));
        server.cmd(&["DEL", RECEIPT]);
        assert_members(&report(scene, &server.url()), &json!({"votes": false}));
    });
}

fn former_replica(scene: &Scene) -> Server {
    let builder = || Server::builder(ServerKind::Redis70).clock(scene.clock.clone());
    let primary = builder().tcp().args(["--repl-diskless-sync-delay", "0"]).start();
    let server = builder().args(["--enable-debug-command", "yes"]).start();
    let port = primary.port().unwrap().to_string();
    assert!(server.cmd(&["REPLICAOF", "127.0.0.1", &port]).is_ok());
    eventually(PATIENCE, "it is a replica", || info_field(&server, "master_link_status") == "up");
    assert!(server.cmd(&["REPLICAOF", "NO", "ONE"]).is_ok());
    server
}
