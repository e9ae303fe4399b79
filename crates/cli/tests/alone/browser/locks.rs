//! The states of locks, their filter and their commands.

use serde_json::json;
use tenure_testkit::cli::dashboard::{Dashboard, acquire, release};
use tenure_testkit::cli::{PATIENCE, at, expiry_ms, is_free, ttl_ms};
use tenure_testkit::{Server, ServerKind, eventually};

use super::{
    HOLDERS, KEYS, STATES,
    driver::{Browser, ESCAPE},
    pasted,
};
use crate::alone;

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn a_holder_that_died_while_nobody_looked_is_not_called_alive() {
    let _alone = alone();
    let server = Server::start(ServerKind::Redis70);
    let browser = Browser::start();
    let holder = at(&server.url(), "run --ttl 6s deploy").sh("echo; exec sleep 600").start();
    holder.lines(1);
    let dashboard = Dashboard::start(&server);
    // Unlike a page, a scrape causes no further samples.
    dashboard.text("metrics");
    let sampled = expiry_ms(&server, "deploy");
    eventually(PATIENCE, "it renews", || expiry_ms(&server, "deploy") > sampled + 1_000);
    drop(holder);
    eventually(PATIENCE, "a renewal is overdue", || ttl_ms(&server, "deploy") < 2_800);

    browser.open(&dashboard.url);
    browser.until(STATES, |states| {
        assert_ne!(states, ["Renewing"]);
        states == ["Running out"] || states == ["Free"]
    });

    let _alive = at(&server.url(), "run --ttl 5s deploy sleep 600").start();
    browser.shows(STATES, &["Renewing"]);
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn the_details_say_how_old_the_last_renewal_is_and_not_that_its_holder_lives() {
    let _alone = alone();
    let server = Server::start(ServerKind::Redis70);
    let token = acquire(&server, "a", "me", "60s");
    let dashboard = Dashboard::start(&server);
    let browser = Browser::start();
    browser.open(&format!("{}#lock=61", dashboard.url));
    browser.shows("#state .badge", &["Too early to tell"]);
    assert!(!browser.texts("#state").concat().contains("last renewed"));

    // The holder renews once, and is gone.
    at(&server.url(), &format!("extend --token {token} --ttl 120s a")).run().code(0);
    browser.shows("#state .badge", &["Renewing"]);
    let age_s = |texts: &[String]| -> u64 {
        assert!(!texts[0].contains("alive"), "{texts:?}");
        let (_, age) = texts[0].split_once("last renewed at most ").unwrap();
        age.strip_suffix("s ago.").unwrap().parse().unwrap()
    };
    let first_s = age_s(&browser.texts("#state"));
    browser.until("#state", |texts| age_s(texts) > first_s);
    browser.click("#language");
    browser.mentions("#state", "上次续期距今不超过 ");
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn a_free_lock_with_an_overwritten_key_is_blocked() {
    let _alone = alone();
    let server = Server::start(ServerKind::Redis70);
    let keys = ["fence", "own", "queue"];
    let tokens = keys.map(|key| acquire(&server, key, "me", "10m"));
    let dashboard = Dashboard::start(&server);
    let browser = Browser::start();
    browser.open(&dashboard.url);
    browser.shows(KEYS, &keys);
    for (key, token) in keys.iter().zip(&tokens) {
        release(&server, key, token);
    }
    browser.shows(STATES, &["Free"; 3]);

    server.cmd(&["SET", "{fence}:tenure.fence", "junk"]);
    server.cmd(&["HSET", "own", "a", "1"]);
    server.cmd(&["SET", "{queue}:tenure.queue", "junk"]);
    browser.shows(STATES, &["Blocked"; 3]);
    browser.shows(HOLDERS, &["–"; 3]);
    let reasons = ["the fence key", "the key holds a value of type hash", "the queue key"];
    for (index, reason) in reasons.into_iter().enumerate() {
        browser.click(&format!("#locks tbody tr:nth-child({}) a", index + 1));
        browser.mentions("#reason", reason);
        browser.mentions("#changes li:first-child", "Blocked");
    }

    server.cmd(&["DEL", "{fence}:tenure.fence", "{queue}:tenure.queue"]);
    // Some libraries keep their lock in a hash with a TTL.
    server.cmd(&["EXPIRE", "own", "600"]);
    browser.shows(STATES, &["Free", "Too early to tell", "Free"]);
    assert_eq!(browser.errors(), json!([]));
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn a_pasted_command_frees_the_same_lock_whatever_prefix_the_shell_has() {
    let _alone = alone();
    let server = Server::start(ServerKind::Redis70);
    acquire(&server, "deploy", "me", "10m");
    acquire(&server, "shell:deploy", "me", "10m");
    let dashboard = Dashboard::start(&server);
    let browser = Browser::start();
    browser.open(&dashboard.url);
    browser.shows(KEYS, &["deploy", "shell:deploy"]);
    browser.click("#locks tbody a");
    let command = browser.first_texts("#about-release + code").concat();

    pasted(&format!("{command} --yes"), &server);

    assert!(is_free(&server, "deploy") && !is_free(&server, "shell:deploy"), "{command}");
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn the_filter_finds_every_holder_and_ignores_space_around_its_text() {
    let _alone = alone();
    let server = Server::start(ServerKind::Redis70);
    let hold = |line| at(&server.url(), line).sh("exec sleep 600").start();
    let _reader = hold("run --shared --label web-1 prices");
    let _permit = hold("run --limit 2 --label gpu-7 pool");
    at(&server.url(), "once --every 1d --label cron-3 report true").run().code(0);
    acquire(&server, "invoice", "me", "10m");
    let dashboard = Dashboard::start(&server);
    let browser = Browser::start();
    browser.open(&dashboard.url);
    for (text, key) in
        [("web-1", "prices"), ("GPU-7", "pool"), ("cron-3", "report"), (" invoice ", "invoice")]
    {
        browser.shows(KEYS, &["invoice", "pool", "prices", "report"]);
        browser.click("#filter");
        browser.press(text.chars());
        browser.shows(KEYS, &[key]);
        browser.press([ESCAPE]);
    }
}
