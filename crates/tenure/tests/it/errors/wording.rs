//! How an error joins a server's words and our advice.

use tenure::data::cmd;
use tenure_testkit::{Refusal, RefusingProxy, unique_key};

use crate::{
    LIMIT, LONG,
    servers::{any, connect},
};

pub(super) const PREFIX_ADVICE: &str = "a key's prefix may be missing";
const PATTERN_ADVICE: &str = "a pattern with a brace, such as ~{lock:*";

/// The errors of an attempt and of a commit, at a server that refuses their scripts with these words.
fn errors_after(error_text: &'static str) -> [String; 2] {
    let proxy = RefusingProxy::to(any(), move |command| {
        let is_concerned = command.iter().any(|word| word == b"refused");
        is_concerned.then(|| Refusal::Error(error_text.to_owned()))
    });
    let client = connect(&proxy.url());
    let guard = client.lock(unique_key("held")).ttl(LONG).acquire_within(LIMIT).unwrap();
    let of_commit = guard.data().commit([cmd("INCR", "refused")]).unwrap_err();
    let of_attempt = client.lock("refused").ttl(LONG).try_acquire().unwrap_err();
    [of_attempt.to_string(), of_commit.to_string()]
}

#[test]
fn only_the_refusal_of_a_key_suggests_a_prefix() {
    for (error_text, is_of_key) in [
        ("NOPERM this user has no permissions to access one of the keys used as arguments", true),
        ("NOPERM No permissions to access a key", true),
        ("NOPERM User app has no permissions to access the 'stock' key", true),
        ("NOPERM User app has no permissions to run the 'time' command", false),
        ("NOPERM No permissions to access a channel", false),
    ] {
        for error in errors_after(error_text) {
            assert_eq!(error.contains(PREFIX_ADVICE), is_of_key, "{error}");
            assert_eq!(error.contains(PATTERN_ADVICE), is_of_key, "{error}");
        }
    }
}

#[test]
fn no_full_stop_of_a_server_precedes_advice() {
    for error_text in [
        "WRONGPASS invalid username-password pair or user is disabled.",
        "NOREPLICAS Not enough good replicas to write.",
        "NOPERM It is denied.",
        "CROSSSLOT There are two slots.",
        "ERR bad lua script for redis cluster.",
        "ERR Words that no client knows.",
    ] {
        let (_code, sentence) = error_text.split_once(' ').unwrap();
        for error in errors_after(error_text) {
            assert!(error.contains(sentence.trim_end_matches('.')), "{error}");
            assert!(!error.contains(sentence), "{error}");
        }
    }
}
