//! What is built on the lock: shares, several keys, re-entry, prefixes and leaders.

mod leader;
mod prefix;
mod reentry;
mod several;
mod shares;

use std::sync::LazyLock;

use tenure_testkit::eventually;

use crate::{
    setups::Setups,
    tool::{PATIENCE, TENURE, Tenure},
};

/// One server, a quorum and a store, which these tests share.
fn everywhere() -> [&'static str; 3] {
    static SETUPS: LazyLock<Setups> = LazyLock::new(Setups::start);
    SETUPS.urls.each_ref().map(String::as_str)
}

/// The setups that offer shares.
fn with_shares() -> [&'static str; 2] {
    let [server, _, store] = everywhere();
    [server, store]
}

/// A subcommand for these servers, with options that spaces separate. Its scripts call `$T`.
fn at(servers: &str, line: &str) -> Tenure {
    let mut words = line.split_whitespace();
    let tenure = Tenure::to(words.next().expect("a subcommand")).args(words);
    tenure.env("TENURE_SERVERS", servers).env("T", TENURE)
}

/// Acquires a lock or a share for a minute, and returns the token.
fn acquired(servers: &str, options: &str) -> String {
    at(servers, &format!("acquire -n --ttl 60 {options}")).run().code(0).words()
}

/// Waits until the status of a lock contains these words, and returns it.
fn until_status(servers: &str, key: &str, words: &str) -> String {
    let mut status = String::new();
    eventually(PATIENCE, words, || {
        status = at(servers, "status").args([key]).run().stdout;
        status.contains(words)
    });
    status
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in {text}");
    }
}
