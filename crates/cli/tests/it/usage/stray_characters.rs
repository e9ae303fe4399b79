//! Keys, prefixes and periods with the remains of a file's syntax, which would select another lock.

use std::fs;

use tenure_testkit::cli::{acquired, at, is_free, key, shared};
use tenure_testkit::{Server, ServerKind, TempDir, Tenure};

fn to(line: &str) -> Tenure {
    at(&shared().url(), line)
}

/// A name as it arrives from files that were saved or parsed in different ways.
fn damaged(name: &str) -> [String; 5] {
    ["{}\r", "\u{feff}{}", "{} ", "\"{}\"", "'{}'"].map(|form| form.replace("{}", name))
}

/// Names that a shell would have changed.
const UNEXPANDED: [&str; 5] = ["${SHOP}:", "$SHOP:", "a:$s", "$(cat shop):", "a:\t# of the shop"];

#[test]
fn a_name_with_stray_characters_is_refused_before_any_write() {
    let server = Server::builder(ServerKind::Redis70).start();
    let to = |line| at(&server.url(), line);
    let refuses =
        |call: Tenure, parts: &[&str]| drop(call.run().code(64).stdout("").mentions(parts));
    for key in &damaged("sync")[..2] {
        let parts = ["the key", "saved on Windows", "on all hosts", "--key-hex"];
        for line in ["run", "once --every 1d", "elect"] {
            refuses(to(line).args([key, "true"]), &parts);
        }
        for line in ["acquire --ttl 9", "steal --yes --ttl 9", "retire", "status", "wait"] {
            refuses(to(line).args([key]), &parts);
        }
        refuses(to("run --also").args([key, "other", "true"]), &parts);
    }
    let dir = TempDir::new();
    let file = dir.path().join("tenure.toml");
    for prefix in damaged("lock:") {
        let parts = ["the prefix", "quotes around it", "on all hosts"];
        refuses(to("run --prefix").args([&prefix, "k", "true"]), &parts);
        refuses(to("acquire --ttl 9 k").env("TENURE_PREFIX", &prefix), &parts);
        fs::write(&file, format!("prefix = {}", serde_json::json!(prefix))).unwrap();
        refuses(to("run k true").env("TENURE_CONFIG", file.to_str().unwrap()), &parts);
    }
    for period in UNEXPANDED {
        refuses(to("once --period").args([period, "k", "true"]), &["--period", "plain name"]);
    }
    for prefix in UNEXPANDED.into_iter().chain(["lock: # of the shop"]) {
        refuses(to("run k true").env("TENURE_PREFIX", prefix), &["TENURE_PREFIX", "plain prefix"]);
    }
    for period in damaged("v7") {
        refuses(to("once --period").args([&period, "k", "true"]), &["period is", "the clean name"]);
    }
    assert_eq!(server.cmd(&["DBSIZE"]).int(), 0);
}

#[test]
fn a_key_from_data_may_have_spaces_and_quotes() {
    for key in &damaged(&key())[2..] {
        to("run").args([key, "true"]).run().code(0).silent();
    }
    let prefix = format!("my shop's {}:", key());
    to("run k true").env("TENURE_PREFIX", &prefix).run().code(0).silent();
    to("run --prefix other:").args([&key(), "true"]).env("TENURE_PREFIX", "lock:\r").run().code(0);
}

#[test]
fn a_dollar_or_a_hash_that_no_shell_would_touch_is_accepted() {
    for name in ["usd$:", "usd$", "$5:", "shop#7:"] {
        let once = to("once --period").args([name, &key(), "true"]);
        once.env("TENURE_PREFIX", name).run().code(0).silent();
    }
    to("once --period").args(["build #7", &key(), "true"]).run().code(0).silent();
}

#[test]
fn a_key_and_the_option_prefix_may_look_unexpanded() {
    for name in UNEXPANDED {
        let run = to("run --prefix").args([name, &format!("{name}{}", key())]);
        run.sh("$T run -n inner true").run().code(0).silent();
    }
}

#[test]
fn a_held_lock_with_stray_characters_can_be_extended_and_released() {
    let prefix = format!("\u{feff}{}:", key());
    let whole = format!("{prefix}sync\r");
    let token = acquired(&shared().url(), &format!("--key-hex {}", hex::encode(&whole)));
    for line in ["extend --ttl 9", "release"] {
        assert!(!is_free(shared(), &whole));
        let call = to(line).args(["--prefix", &prefix, "sync\r"]);
        call.env("TENURE_TOKEN", &token).run().code(0).silent();
    }
    assert!(is_free(shared(), &whole));
}

#[test]
fn a_nested_call_accepts_the_key_and_the_prefix_of_the_outer_run() {
    let key = hex::encode(format!("{}\r", key()));
    let nested = r#"$T run --reentrant -n "$TENURE_KEY" echo nested"#;
    let outer = to("run --key-hex").args([&key, "--prefix", "order #7:"]);
    outer.sh(nested).run().code(0).stdout("nested\n").silent();
    // An earlier release passes on any prefix.
    let nested = to("run --key-hex").args([&key, "true"]).env("TENURE_KEY", "outer");
    nested.env("TENURE_PREFIX", "lock:\r").run().code(0).silent();
}
