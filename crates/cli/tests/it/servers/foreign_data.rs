//! Keys that contain something other than a lock, and what `status` reports about unknown data.

use tenure_testkit::cli::{key, quorum, shared};
use tenure_testkit::{Server, ServerKind, Tenure};

fn to(command: &str) -> Tenure {
    Tenure::to(command).server(shared())
}

#[test]
fn a_key_that_holds_data_exits_65_before_any_wait() {
    for write in [&["HSET", "KEY", "a", "1"][..], &["RPUSH", "KEY", "a"], &["SADD", "KEY", "a"]] {
        let key = key();
        let write: Vec<_> =
            write.iter().map(|word| if *word == "KEY" { key.as_str() } else { word }).collect();
        shared().cmd(&write);
        let before = shared().cmd(&["DUMP", &key]);
        // The tool would wait forever.
        let ran = to("acquire").args(["--ttl", "9", &key]).run();
        ran.code(65).stdout("").mentions(&[&key, "cannot be a lock", "a value of type"]);
        Tenure::to("run").server(shared()).args([&key]).sh("echo ran").run().code(65).stdout("");
        assert_eq!(shared().cmd(&["DUMP", &key]), before);
    }
}

#[test]
fn only_status_shows_a_foreign_value() {
    for (value, code) in [("S3CRET-session", 75), ("{\"id\":\"S3CRET\"}", 65)] {
        let key = key();
        shared().cmd(&["SET", &key, value]);
        for call in [
            to("run").args(["-v", "-w", "0.1", "--report", "1", &key, "true"]),
            to("once").args(["--every", "1d", "--report", "1", &key, "true"]),
            to("acquire").args(["-n", "--ttl", "9", &key]),
            to("wait").args(["-w", "0", &key]),
        ] {
            let ran = call.run().code(code).mentions(&[&format!("of {} bytes", value.len())]);
            assert!(!ran.stdout.contains("S3CRET") && !ran.stderr.contains("S3CRET"), "{ran:?}");
        }
        for options in [&[][..], &["--json"]] {
            let ran = to("status").args(options).args([&key]).run();
            assert!(ran.stdout.contains("S3CRET"), "{ran:?}");
        }
    }
}

#[test]
fn a_lock_without_a_ttl_is_reported_at_once_and_exits_75() {
    let key = key();
    shared().cmd(&["SET", &key, "theirs"]);
    let never = "without a TTL, so it never expires";
    to("acquire").args(["-n", "--ttl", "9", &key]).run().code(75).mentions(&[&key, never]);
    // The message appears during the wait, and without `-v`.
    let waiting = to("acquire").args(["--ttl", "9", &key]).start();
    let words = waiting.first_words();
    assert!(words.contains(&key) && words.contains(never), "{words}");
    shared().cmd(&["DEL", &key]);
    waiting.wait().code(0);
}

#[test]
fn status_does_not_say_free_where_an_acquisition_would_fail() {
    for (part, write, words) in [
        ("fence", &["SET", "AT", "x"][..], "the fence key"),
        ("fence", &["RPUSH", "AT", "x"], "the fence key"),
        ("queue", &["SET", "AT", "x"], "the queue key"),
    ] {
        let key = key();
        let at = format!("{{{key}}}:tenure.{part}");
        let write: Vec<_> =
            write.iter().map(|word| if *word == "AT" { at.as_str() } else { word }).collect();
        shared().cmd(&write);
        let ran = to("status").args([&key]).run().code(69);
        assert!(!ran.stdout.contains("free") && ran.stdout.contains(words), "{ran:?}");
        let ran = to("status").args(["--json", &key]).run().code(69);
        assert!(ran.stdout.contains(&format!("\"fault\":\"{words}")), "{ran:?}");
        let ran = to("acquire").args(["-n", "--ttl", "9", &key]).run();
        ran.code(69).mentions(&[words, &at]);
    }
}

#[test]
fn values_that_several_servers_do_not_know_are_null() {
    let key = key();
    let nodes = quorum(3);
    let urls = nodes.url_with("durable=yes");
    let ran = Tenure::to("status").url(&urls).args(["--json", &key]).run().code(1);
    assert!(ran.stdout.contains("\"waiting\":null,\"waiters\":null"), "{ran:?}");
    let ran = to("status").args(["--json", &key]).run().code(1);
    assert!(ran.stdout.contains("\"waiting\":0,\"waiters\":[]"), "{ran:?}");
}

/// The counter of one of three servers is far ahead. That affects no other server and costs no
/// lock, and `status` names the server.
#[test]
fn a_server_with_numbers_far_ahead_is_excluded_and_named() {
    let key = key();
    let nodes = quorum(3);
    let urls = nodes.url_with("durable=yes");
    let fence = format!("{{{key}}}:tenure.fence");
    nodes.servers()[1].cmd(&["SET", &fence, "9007199254740000"]);
    for _ in 0..3 {
        let run = Tenure::to("run").url(&urls).args([&key]);
        let ran = run.sh("echo $TENURE_FENCE").run().code(0);
        let fencing_token: u64 = ran.stdout.trim().parse().unwrap();
        assert!(fencing_token < 5_000_000_000_000_000, "{fencing_token}");
    }
    for server in [&nodes.servers()[0], &nodes.servers()[2]] {
        let last = server.cmd(&["GET", &fence]);
        let last: u64 = last.text().unwrap().parse().unwrap();
        assert!(last < 5_000_000_000_000_000, "spoiled: {last}");
    }
    let ran = Tenure::to("status").url(&urls).args([&key]).run().code(1);
    assert!(ran.stdout.contains("far ahead of its clock"), "{ran:?}");
    assert_eq!(ran.stdout.matches("grants locks").count(), 2, "{ran:?}");
}

#[test]
fn ages_are_computed_from_the_server_clock() {
    let server = Server::builder(ServerKind::Valkey91).shim().start();
    let key = key();
    // The clock is hours behind this host's.
    server.clock().freeze_at_us(1_760_000_000_000_000);
    Tenure::to("acquire")
        .server(&server)
        .args(["--ttl", "2h", "--label", "me", &key])
        .run()
        .code(0);
    server.clock().freeze_at_us(1_760_000_000_000_000 + 90_000_000);
    let ran = Tenure::to("status").server(&server).args(["--json", &key]).run().code(0);
    assert!(ran.stdout.contains("\"held_ms\":90000,"), "{ran:?}");
}

#[test]
fn a_status_read_from_a_replica_or_without_write_access_says_so() {
    let key = key();
    let server = Server::builder(ServerKind::Valkey91).tcp().start();
    let status = |words: &[&str]| Tenure::to("status").server(&server).args(words).run();
    server.cmd(&["ACL", "SETUSER", "default", "-@write", "+eval", "+evalsha"]);
    status(&[&key]).code(69);
    let ran = status(&["--allow-stale", &key]).code(1);
    assert!(ran.stdout.starts_with("free, unverified"), "{ran:?}");
    server.cmd(&["ACL", "SETUSER", "default", "+@all"]);
    server.cmd(&["SET", &key, "theirs"]);
    server.cmd(&["REPLICAOF", "127.0.0.1", "1"]);
    status(&[&key]).code(69);
    let ran = status(&["--allow-stale", &key]).code(0);
    assert!(ran.stdout.contains("according to a replica"), "{ran:?}");
    let ran = status(&["--allow-stale", "--json", &key]).code(0);
    assert!(ran.stdout.contains("\"source\":\"replica\""), "{ran:?}");
}
