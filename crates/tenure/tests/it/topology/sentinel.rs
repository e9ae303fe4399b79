//! A primary that sentinels name.

use tenure_testkit::{SentinelGroup, Server, ServerKind, TempDir, eventually, unique_key};

use super::{listen_at, lock};
use crate::{
    LIMIT,
    servers::{self, with_each_kind},
    wait::line::Line,
};

/// Waits until both replicas have all writes so far.
fn is_replicated(primary: &Server) {
    let mut raw = primary.raw();
    raw.cmd(&["SET", "mark", ""]);
    assert_eq!(raw.cmd(&["WAIT", "2", "9000"]).int(), 2);
}

#[test]
fn holder_and_waiters_follow_sentinel_failover() {
    with_each_kind(|kind| {
        let group = SentinelGroup::start(kind);
        let key = unique_key("switch");
        let guard = lock(&group.url(), &key).acquire_within(LIMIT).unwrap();
        let mut line = Line::before(lock(&group.url(), &key));
        for _ in 0..3 {
            line.join(&lock(&group.url(), &key));
        }
        is_replicated(group.primary());
        group.fail_over();
        let primary = group.primary();
        listen_at(primary, &key, 3);
        eventually(LIMIT, "the holder watches it there", || {
            servers::calls(primary, "client|caching") > 1
        });
        guard.release().unwrap();
        line.was_served_in_order();
    });
}

#[test]
fn sentinels_have_their_own_login_or_get_that_of_the_servers() {
    let start = |of_sentinels| {
        let group = SentinelGroup::builder(ServerKind::Redis70).replicas(1).password("of-servers");
        group.sentinel_password(of_sentinels).start()
    };
    let with_login = |group: &SentinelGroup| group.url().replace("//", "//:of-servers@");
    let same = start("of-servers");
    lock(&with_login(&same), "k").acquire_within(LIMIT).unwrap().release().unwrap();

    let own = start("of-sentinels");
    let text = lock(&with_login(&own), "k").acquire().unwrap_err().to_string();
    assert!(text.contains("sentinel_password_file") && !text.contains("of-servers"), "{text}");
    let dir = TempDir::new();
    let file = dir.path().join("password");
    std::fs::write(&file, "of-sentinels\n").unwrap();
    let url = format!("{}&db=3&sentinel_password_file={}", with_login(&own), file.display());
    let guard = lock(&url, "k").acquire_within(LIMIT).unwrap();
    let mut raw = own.primary().raw();
    raw.cmd(&["SELECT", "3"]);
    assert_eq!(raw.cmd(&["GET", "k"]).bytes(), Some(guard.token().as_bytes()));
}

#[test]
fn the_documented_user_of_the_sentinels_is_enough() {
    let page = include_str!("../../../../../docs/sentinel.md");
    let line = page.split_once("ACL SETUSER ").unwrap().1.split("```").next().unwrap();
    let command: Vec<_> = ["ACL", "SETUSER"].into_iter().chain(line.split_whitespace()).collect();
    let group = SentinelGroup::builder(ServerKind::Redis88).replicas(1).start();
    group.sentinels().iter().for_each(|sentinel| assert!(sentinel.cmd(&command).is_ok()));
    let dir = TempDir::new();
    let file = dir.path().join("password");
    std::fs::write(&file, "password").unwrap();
    let login = format!("sentinel_username=app&sentinel_password_file={}", file.display());
    let _guard = lock(&format!("{}&{login}", group.url()), "k").acquire_within(LIMIT).unwrap();
    for sentinel in group.sentinels() {
        eventually(LIMIT, "it has asked for the others", || {
            let clients = sentinel.cmd(&["CLIENT", "LIST"]);
            let mut clients = clients.text().unwrap().lines();
            clients.any(|it| it.contains(" sub=1 ") && it.contains("get-master-addr-by-name"))
        });
        assert_eq!(sentinel.cmd(&["ACL", "LOG"]).array(), []);
    }
}

#[cfg(feature = "tls")]
#[test]
fn sentinels_and_primary_are_reached_over_tls() {
    let authority = tenure_testkit::Authority::new();
    let certificate = authority.sign(&["127.0.0.1"]);
    let group = SentinelGroup::builder(ServerKind::Redis70).replicas(1).tls(&certificate).start();
    let url = format!("{}&ca={}", group.url(), authority.ca().display());
    assert!(url.starts_with("rediss-sentinel://"), "{url}");
    lock(&url, "k").acquire_within(LIMIT).unwrap().release().unwrap();
}
