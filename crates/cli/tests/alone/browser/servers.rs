//! The view of servers, and the page during a failover.

use serde_json::json;
use tenure_testkit::cli::{PATIENCE, at, dashboard::Dashboard, opened};
use tenure_testkit::{Cluster, Deployment, SentinelGroup, Server, ServerKind, Setup, eventually};

use super::{HOLDERS, KEYS, STATES, driver::Browser};
use crate::alone;

const NODES: &str = "#nodes td:nth-child(1)";
const GRANTS: &str = "#nodes td:nth-child(2)";

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn the_servers_are_shown_as_they_are_now() {
    let _alone = alone();
    let quorum = Deployment::builder(Setup::Quorum(3)).kind(ServerKind::Redis70).start();
    let servers = quorum.servers();
    opened(servers);
    // Without replicas the servers then grant no locks, but no listing notices that.
    let require_replicas = |count| {
        for server in servers {
            assert!(server.cmd(&["CONFIG", "SET", "min-replicas-to-write", count]).is_ok());
        }
    };
    let browser = Browser::start();
    require_replicas("1");
    let dashboard = Dashboard::with(&quorum.url_with("durable=yes"), &[]);
    eventually(PATIENCE, "doctor has run", || {
        dashboard.text("metrics").contains("\ntenure_voting_servers 0\n")
    });
    require_replicas("0");

    browser.open(&format!("{}#view=servers", dashboard.url));
    assert_eq!(browser.first_texts(GRANTS), ["Yes"; 3]);

    servers[1].kill();
    browser.shows(GRANTS, &["Yes", "No", "Yes"]);
    browser.shows("#status", &["Live"]);
    assert_eq!(browser.errors(), json!([]));
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn the_page_follows_a_failover_in_a_cluster() {
    let _alone = alone();
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(1).start();
    let url = cluster.url();
    // The two keys belong to two shards.
    let token = acquire(&url, "a", "first");
    acquire(&url, "b", "other");
    let old = cluster.primary_of("a");
    let new = cluster.replicas_of("a")[0];
    eventually(PATIENCE, "the replica has the lock", || has_lock_and_fence(new));
    let dashboard = Dashboard::with(&url, &[]);
    let browser = Browser::start();
    browser.open(&dashboard.url);
    browser.shows(HOLDERS, &["first", "other"]);

    old.kill();
    browser.shows(STATES, &["Unknown", "Too early to tell"]);
    browser.shows("#status", &["Partly unknown"]);
    cluster.take_over(new);
    browser.shows(HOLDERS, &["first", "other"]);
    follow_the_new_primary(&browser, &url, &token, [old, new]);
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn the_page_follows_a_failover_by_sentinels() {
    let _alone = alone();
    let group = SentinelGroup::builder(ServerKind::Redis70).replicas(1).start();
    let url = group.url();
    let token = acquire(&url, "a", "first");
    let old = group.primary();
    let new = group.replicas()[0];
    eventually(PATIENCE, "the replica has the lock", || has_lock_and_fence(new));
    let dashboard = Dashboard::with(&url, &[]);
    let browser = Browser::start();
    browser.open(&dashboard.url);
    browser.shows(HOLDERS, &["first"]);

    old.kill();
    browser.shows("#status", &["Server unavailable"]);
    browser.shows(KEYS, &[]);
    group.fail_over();
    browser.shows(HOLDERS, &["first"]);
    follow_the_new_primary(&browser, &url, &token, [old, new]);
}

/// Acquires a lock that nobody renews, and returns its token.
fn acquire(url: &str, key: &str, label: &str) -> String {
    at(url, "acquire --ttl 10m --label").args([label, key]).run().code(0).words()
}

/// Counts the keys, since a cluster's replica redirects a read of one.
fn has_lock_and_fence(replica: &Server) -> bool {
    replica.cmd(&["DBSIZE"]).int() >= 2
}

/// Expects that the page shows a change of the lock `a`, and names only the new primary.
fn follow_the_new_primary(browser: &Browser, url: &str, token: &str, servers: [&Server; 2]) {
    browser.shows("#status", &["Live"]);
    at(url, &format!("release --token {token} a")).run().code(0);
    acquire(url, "a", "second");
    browser.mentions(HOLDERS, "second");

    browser.click("#to-servers");
    let [old, new] = servers.map(|server| format!("127.0.0.1:{}", server.port().unwrap()));
    let nodes = browser.first_texts(NODES);
    assert!(nodes.contains(&new) && !nodes.contains(&old), "{nodes:?}");
    assert_eq!(browser.errors(), json!([]));
}
