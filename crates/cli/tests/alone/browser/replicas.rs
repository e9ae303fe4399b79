//! The page while replicas work, hang or are gone.

use serde_json::json;
use tenure_testkit::cli::{PATIENCE, at, dashboard::Dashboard};
use tenure_testkit::{Cluster, Server, ServerKind, eventually};

use super::{STATES, chinese::assert_has_no_quotation, driver::Browser};
use crate::alone;

const CONFIRMERS: &str = "#nodes td:nth-child(6)";

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn the_page_names_the_replicas_that_confirm_writes_and_says_when_none_does() {
    let _alone = alone();
    let (primary, replica) = pair();
    let dashboard = Dashboard::start(&primary);
    let browser = Browser::start();
    browser.open(&format!("{}#view=servers", dashboard.url));
    browser.shows(&format!("{CONFIRMERS} .name"), &[&name(&replica)]);
    browser.mentions(CONFIRMERS, "confirmed in ");
    browser.shows("#unconfirmed", &[]);
    for width in [1280, 1060, 844, 390] {
        browser.set_width(width);
        assert_eq!(browser.cut_off("#nodes td"), json!([]), "at {width} px");
    }

    replica.kill();
    browser.shows(CONFIRMERS, &["No replica"]);
    browser.mentions("#verdict", "No replica confirms writes, so none of this holds");
    browser.click("#language");
    browser.shows(CONFIRMERS, &["不等待副本"]);
    assert_has_no_quotation(&browser);
    assert_eq!(browser.errors(), json!([]));
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn a_frozen_replica_raises_a_banner_and_gets_its_advice_in_chinese() {
    let _alone = alone();
    let (primary, replica) = pair();
    at(&primary.url(), "once --every 1d report true").run().code(0);
    let dashboard = Dashboard::start(&primary);
    let browser = Browser::start();
    browser.open(&dashboard.url);
    browser.shows("#status", &["Live"]);

    let frozen = replica.freeze_process();
    browser.shows("#outage h2", &["No lock can be acquired"]);
    browser.shows("#status", &["No locks granted"]);
    browser.shows(STATES, &["Free"]);
    browser.click("#language");
    browser.click("#outage a");
    browser.mentions("#findings li", "建议：如果正在故障转移，请等它完成；否则请恢复副本");
    browser.mentions("#findings li", "没有按时响应。\n\n建议：自行确认每个副本都在跟随主节点");
    assert_has_no_quotation(&browser);

    frozen.thaw();
    browser.shows("#status", &["实时"]);
    browser.shows("#outage", &[]);
    assert_eq!(browser.errors(), json!([]));
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn a_shard_that_grants_no_locks_raises_a_banner_until_a_newer_report() {
    let _alone = alone();
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0).start();
    assert!(cluster.primary_of("a").cmd(&["CONFIG", "SET", "min-replicas-to-write", "1"]).is_ok());
    let dashboard = Dashboard::with(&cluster.url(), &[]);
    let browser = Browser::start();
    browser.open(&dashboard.url);
    browser.shows("#outage h2", &["Some locks cannot be acquired"]);

    // The dashboard sends no report while the next one is late.
    let after = |status| {
        browser.evaluate(&format!(
            "import('./status.js').then((it) => it.statusOf(it.learn(
                {{ refusal: 'refusing_some' }},
                {{ sample: {{ servers: {status}, locks: {status} }}, failure: null }},
            )))"
        ))
    };
    assert_eq!(after(json!({ "status": "live", "doctor": null })), "refusing_some");
    assert_eq!(after(json!({ "status": "down", "doctor": null })), "down");
}

/// A primary, and a replica that a new client counts.
pub(super) fn pair() -> (Server, Server) {
    let server = || Server::builder(ServerKind::Redis70).tcp();
    let primary = server().args(["--repl-diskless-sync-delay", "0"]).start();
    let port = primary.port().unwrap().to_string();
    let replica = server().args(["--replicaof", "127.0.0.1", &port]).start();
    let line = format!("writes wait for {}", name(&replica));
    eventually(PATIENCE, "the replica counts", || {
        at(&primary.url(), "doctor").run().stdout.contains(&line)
    });
    (primary, replica)
}

fn name(server: &Server) -> String {
    format!("127.0.0.1:{}", server.port().unwrap())
}
