//! What the dashboard shows of locks, and what that costs the server.

use std::{thread, time::Instant};

use rustix::process::Signal;
use serde_json::json;
use tenure_testkit::{Server, ServerKind, TempDir, Tenure};

use super::{Dashboard, acquire, column, details, release};

#[test]
fn the_timeline_has_holders_and_waiters_in_order() {
    let server = Server::start(ServerKind::Redis70);
    let token = acquire(&server, "k", "first", "60s");
    let dashboard = Dashboard::start(&server);
    dashboard.until_complete();
    let mut waiters = Vec::new();
    for label in ["second", "third"] {
        let waiter = Tenure::to("acquire").server(&server).args(["--label", label]);
        waiters.push(waiter.args(["--ttl", "60s", "k"]).start());
        dashboard.until(&details("k"), label, |lock| lock["lock"]["waiting"] == waiters.len());
    }
    let lock = dashboard.json(&details("k"));
    assert_eq!(column(&lock["lock"]["waiters"], "holder"), json!(["second", "third"]));
    assert_eq!(lock["lock"]["longest_wait_ms"], lock["lock"]["waiters"][0]["waiting_ms"]);
    assert!(dashboard.text("metrics").contains("\ntenure_waiters 2\n"));

    release(&server, "k", &token);
    let lock = dashboard.until(&details("k"), "the next holder shows", |lock| {
        lock["lock"]["holder"] == "second" && lock["lock"]["waiting"] == 1
    });
    let spans = lock["timeline"].as_array().unwrap();
    let seen = |at: usize| json!([spans[at]["holder"], column(&spans[at]["waiters"], "holder")]);
    assert_eq!(seen(0), json!(["first", []]));
    assert_eq!(seen(1), json!(["first", ["second"]]));
    assert_eq!(seen(2), json!(["first", ["second", "third"]]));
    assert_eq!(seen(spans.len() - 1), json!(["second", ["third"]]));
    assert_eq!(spans[0]["to_ms_ago"], spans[1]["from_ms_ago"]);
}

#[test]
fn a_step_of_the_servers_clock_is_no_renewal() {
    let server = Server::builder(ServerKind::Redis70).shim().start();
    acquire(&server, "k", "me", "1h");
    let dashboard = Dashboard::start(&server);
    dashboard.until_complete();
    server.clock().step_ms(10 * 60_000);
    let lock = dashboard.until(&details("k"), "the step shows", |lock| {
        lock["lock"]["ttl_ms"].as_u64().is_some_and(|left| left <= 50 * 60_000)
    });
    assert_eq!(lock["lock"]["state"], "undecided");
}

#[test]
fn the_trial_locks_of_doctor_are_not_in_the_table() {
    let server = Server::start(ServerKind::Redis70);
    for key in ["tenure:{doctor}", "tenure:{doctor-1}", "tenure:other"] {
        acquire(&server, key, "me", "1h");
    }
    let table = Dashboard::start(&server).until_complete();
    assert_eq!(column(&table["locks"], "key"), json!(["tenure:other"]));
}

#[test]
fn the_table_is_filtered_sorted_and_paged() {
    let server = Server::start(ServerKind::Redis70);
    acquire(&server, "app:Order\n1", "carol", "2h");
    acquire(&server, "app:order 2", "alice", "3h");
    acquire(&server, "app:stock", "bob", "1h");
    acquire(&server, "other", "bob", "1h");
    let dashboard = Dashboard::with(&server.url(), &["--prefix", "app:"]);
    let table = dashboard.until_complete();
    assert_eq!(column(&table["locks"], "shown"), json!(["Order\\n1", "order 2", "stock"]));
    assert_eq!(dashboard.json(&details("order 2"))["lock"]["argument"], "'order 2'");
    for (query, holders) in [
        ("filter=ORDER", json!(["carol", "alice"])),
        ("filter=Bo", json!(["bob"])),
        ("sort=holder", json!(["alice", "bob", "carol"])),
        ("sort=ttl&order=desc", json!(["alice", "carol", "bob"])),
        ("sort=held", json!(["bob", "alice", "carol"])),
        ("state=undecided&offset=1&limit=1", json!(["alice"])),
        ("state=waited", json!([])),
        ("state=free", json!([])),
    ] {
        let table = dashboard.json(&format!("api/locks?{query}"));
        assert_eq!(column(&table["locks"], "holder"), holders, "{query}");
        assert_eq!(table["counts"]["held"], 3);
    }
    for query in [
        "s?sort=x",
        "s?order=x",
        "s?state=x",
        "s?limit=1001",
        "s?offset=-1",
        "s?find=6",
        "?id=6",
        "",
    ] {
        let response = dashboard.request("GET", &format!("api/lock{query}"), &[]);
        assert_eq!(response.status(), 400, "{query}");
    }
}

#[test]
fn metrics_count_locks_jobs_and_findings_and_name_no_ordinary_lock() {
    let server = Server::start(ServerKind::Redis70);
    server.cmd(&["CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru"]);
    acquire(&server, "private-key", "private-label", "1h");
    let job = Tenure::to("once").server(&server).args(["--every", "1d", "private-job"]);
    job.sh("exit 3").run().code(3);
    let dashboard = Dashboard::start(&server);
    dashboard.until_complete();
    assert_eq!(dashboard.json(&details("private-job"))["lock"]["last_run"]["exit_code"], 3);
    let servers = dashboard.until("api/servers", "doctor has run", |all| all["doctor"].is_object());
    let findings = column(&servers["doctor"]["findings"], "id");
    assert!(findings.as_array().unwrap().contains(&json!("eviction")), "{servers}");

    let metrics = dashboard.text("metrics");
    for line in [
        "tenure_dashboard_up 1",
        "tenure_locks{state=\"undecided\"} 1",
        "tenure_locks{state=\"no_expiry\"} 0",
        "tenure_failed_jobs 1",
        "tenure_doctor_findings{severity=\"critical\"} 1",
    ] {
        assert!(metrics.lines().any(|found| found == line), "no {line} in {metrics}");
    }
    assert!(!metrics.contains("private-key") && !metrics.contains("private-label"), "{metrics}");
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn it_shows_the_readers_of_a_store_and_their_end() {
    let dir = TempDir::new();
    let store = format!("file://{}", dir.path().join("locks.db").display());
    let reader = Tenure::to("run").url(&store).args(["--shared", "--label", "me", "k"]);
    let reader = reader.sh("echo; exec sleep 60").start();
    reader.lines(1);
    let dashboard = Dashboard::with(&store, &[]);
    dashboard.until_complete();
    let lock = &dashboard.json(&details("k"))["lock"];
    assert!(lock["kind"] == "readers" && lock["holder"].is_null(), "{lock}");
    assert_eq!(column(&lock["shares"], "holder"), json!(["me"]));
    reader.signal(Signal::TERM);
    dashboard.until(&details("k"), "it is free", |lock| lock["lock"]["state"] == "free");
}

/// How many times the server has carried out this command.
fn calls(server: &Server, command: &str) -> u128 {
    let stats = server.cmd(&["INFO", "commandstats"]);
    let after = stats.text().unwrap().split_once(&format!("cmdstat_{command}:calls="));
    after.map_or(0, |(_, after)| after.split(',').next().unwrap().parse().unwrap())
}

#[test]
fn ten_pages_cost_the_server_no_more_than_the_sampler_does() {
    const LOCKS: u128 = 500;
    let server = Server::start(ServerKind::Redis70);
    let token = acquire(&server, "0", "me", "1h");
    let copy = "for i = 1, ARGV[2] - 1 do
        redis.call('SET', i, ARGV[1], 'EX', 3600)
        redis.call('SET', '{' .. i .. '}:tenure.fence', redis.call('GET', '{0}:tenure.fence'))
    end";
    assert!(server.cmd(&["EVAL", copy, "0", &token, &LOCKS.to_string()]).is_nil());
    let dashboard = Dashboard::start(&server);
    dashboard.until_complete();

    let began = Instant::now();
    let before = calls(&server, "pttl");
    thread::scope(|scope| {
        for _ in 0..10 {
            scope.spawn(|| {
                for _ in 0..20 {
                    assert_eq!(dashboard.json("api/locks?limit=1")["counts"]["held"], 500);
                }
            });
        }
    });
    release(&server, "0", &token);
    dashboard.until(&details("0"), "the release shows", |lock| lock["lock"]["state"] == "free");
    let reads = calls(&server, "pttl") - before;
    // Rounds and scans pause at least this long, and one of each may have been under way.
    let ms = began.elapsed().as_millis();
    let passes = (ms / 500 + 2) + (ms / 1_000 + 2);
    assert!((1..=passes * LOCKS).contains(&reads), "{reads} reads in {ms} ms");
    assert_eq!(calls(&server, "keys"), 0);
}
