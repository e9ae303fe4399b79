//! What the dashboard says when servers are gone.

use serde_json::json;
use tenure_testkit::cli::opened;
use tenure_testkit::{Cluster, Deployment, Server, ServerKind, Setup, Tenure};

use super::{Dashboard, acquire, column, details};

/// Waits until the outage shows, and expects that no answer has anything from before it.
fn expect_down(dashboard: &Dashboard) {
    let table = dashboard.until("api/locks", "the outage shows", |table| table["status"] == "down");
    assert!(table["error"].is_string() && table["counts"].is_null(), "{table}");
    assert_eq!(table["locks"], json!([]));
    assert!(dashboard.json(&details("k"))["lock"].is_null());
    let verdict = &dashboard.json("api/servers")["doctor"]["verdict"];
    assert!(verdict.is_null() || verdict == "unavailable", "{verdict}");
    let metrics = dashboard.text("metrics");
    let values: Vec<_> = metrics.lines().filter(|line| !line.starts_with('#')).collect();
    assert_eq!(values, ["tenure_dashboard_up 0"]);
}

#[test]
fn nothing_old_is_served_while_the_server_is_gone() {
    let server = Server::start(ServerKind::Redis70);
    acquire(&server, "k", "me", "60s");
    let dashboard = Dashboard::start(&server);
    assert_eq!(dashboard.until_complete()["matched"], 1);
    dashboard.until("api/servers", "doctor has run", |servers| servers["doctor"].is_object());

    server.kill();
    expect_down(&dashboard);
    dashboard.until("api/servers", "doctor says why", |servers| {
        servers["doctor"]["findings"][0]["id"] == "unreachable"
    });

    server.start_again();
    let lock = dashboard.until(&details("k"), "it is live again", |lock| lock["status"] == "live");
    assert_eq!(lock["lock"]["state"], "free");
    assert_eq!(column(&lock["timeline"], "state"), json!(["held", "unknown", "free"]));
    dashboard.until("api/servers", "doctor runs again", |servers| servers["doctor"].is_object());
    dashboard.running.until_it_says("the servers answer again");
}

#[test]
fn a_server_that_hangs_is_an_outage() {
    let server = Server::start(ServerKind::Redis70);
    acquire(&server, "k", "me", "60s");
    let dashboard = Dashboard::start(&server);
    dashboard.until_complete();
    let frozen = server.freeze_process();
    expect_down(&dashboard);
    drop(frozen);
    dashboard.until("api/locks", "the lock is back", |table| table["counts"]["held"] == 1);
}

#[test]
fn it_starts_without_its_server() {
    let server = Server::start(ServerKind::Redis70);
    server.kill();
    let dashboard = Dashboard::start(&server);
    expect_down(&dashboard);
    server.start_again();
    assert_eq!(dashboard.until_complete()["matched"], 0);
}

#[test]
fn a_quorum_is_shown_as_long_as_a_majority_answers() {
    let nodes = Deployment::builder(Setup::Quorum(3)).kind(ServerKind::Redis70).start();
    let servers = nodes.servers();
    opened(servers);
    let urls = nodes.url_with("durable=yes");
    Tenure::to("acquire").url(&urls).args(["--ttl", "30s", "k"]).run().code(0);
    servers[0].kill();
    let dashboard = Dashboard::with(&urls, &[]);
    let table = dashboard.until_complete();
    assert_eq!(column(&table["locks"], "key"), json!(["k"]));
    dashboard.until("api/servers", "doctor has run", |servers| servers["doctor"].is_object());
    let metrics = dashboard.text("metrics");
    assert!(metrics.contains("\ntenure_servers 3\n"), "{metrics}");
    assert!(metrics.contains("\ntenure_voting_servers 2\n"), "{metrics}");
    servers[1].kill();
    expect_down(&dashboard);
}

#[test]
fn a_vanished_job_is_unknown_while_its_shard_is_dead() {
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0).start();
    // The two keys belong to two shards.
    for key in ["a", "b"] {
        Tenure::to("once").url(&cluster.url()).args(["--every", "1d", key, "true"]).run().code(0);
    }
    let dashboard = Dashboard::with(&cluster.url(), &[]);
    dashboard.until_complete();
    let shard = cluster.primary_of("a");
    shard.cmd(&["FLUSHALL"]);
    dashboard.until(&details("a"), "it has vanished", |job| job["lock"]["vanished"] == true);
    shard.kill();
    let job =
        dashboard.until(&details("a"), "it is unknown", |it| it["lock"]["state"] == "unknown");
    assert!(job["lock"]["vanished"] == false && job["lock"]["job"]["state"] == "unknown", "{job}");
}

#[test]
fn a_dead_shard_leaves_the_locks_and_findings_of_the_others() {
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0);
    let cluster = cluster.args(["--cluster-require-full-coverage", "no"]).start();
    let url = cluster.url();
    // The three keys belong to three shards.
    let tokens = ["a", "b", "c"].map(|key| {
        Tenure::to("acquire").url(&url).args(["--ttl", "10m", key]).run().code(0).stdout
    });
    let dashboard = Dashboard::with(&url, &[]);
    dashboard.until_complete();
    let dead = cluster.primary_of("a");
    let address = dead.url().replace("redis://", "");
    dead.kill();
    Tenure::to("release").url(&url).args(["--token", tokens[2].trim(), "c"]).run().code(0);

    let table = dashboard.until("api/locks", "each lock has its state", |table| {
        column(&table["locks"], "state") == json!(["unknown", "undecided", "free"])
    });
    assert_eq!(table["status"], "partial");
    assert!(table["error"].as_str().unwrap().contains(&address), "{table}");
    assert!(dashboard.text("metrics").contains("\ntenure_dashboard_up 0\n"));
    let servers = dashboard.until("api/servers", "doctor has run", |it| it["doctor"].is_object());
    let examined = column(&servers["doctor"]["findings"], "node");
    for node in [address, cluster.primary_of("b").url().replace("redis://", "")] {
        assert!(examined.as_array().unwrap().contains(&json!(node)), "{node}: {servers}");
    }

    dead.start_again();
    dashboard.until("api/locks", "all is known again", |table| table["status"] == "live");
}
