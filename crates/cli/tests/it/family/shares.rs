//! `--shared`, `--limit` and `--permits`.

use rustix::process::Signal;
use tenure_testkit::cli::{acquired, assert_has, at, everywhere, key, until_status};
use tenure_testkit::{Server, ServerKind};

use super::with_shares;

#[test]
fn the_token_of_a_share_extends_and_releases_only_that_share() {
    for servers in with_shares() {
        let key = key();
        let one = acquired(servers, &format!("--limit 2 --label one {key}"));
        acquired(servers, &format!("--limit 2 --label other {key}"));
        let with_token = |line: &str| at(servers, line).args([&key]).env("TENURE_TOKEN", &one);
        with_token("extend --ttl 1h").run().code(0).silent();
        let json = at(servers, &format!("status --json {key}")).run().code(0).stdout;
        let ttl_of = |label: &str| {
            let start = format!("\"holder\":\"{label}\",\"permits\":1,\"limit\":2,\"ttl_ms\":");
            let (_, rest) = json.split_once(&start).expect(&json);
            rest.split('}').next().unwrap().parse::<u64>().unwrap()
        };
        assert!(ttl_of("other") <= 60_000 && ttl_of("one") > 3_000_000, "{json}");
        with_token("release").run().code(0).silent();
        with_token("extend --ttl 1h").run().code(1).mentions(&["no longer held"]);
        let status = at(servers, &format!("status {key}")).run().code(0).stdout;
        assert!(status.starts_with("held by 1 permit holder\nother holds it"), "{status}");
    }
}

#[test]
fn status_lists_shares_and_waiting_shares() {
    for servers in with_shares() {
        let key = key();
        acquired(servers, &format!("--limit 3 --permits 2 --label trainer {key}"));
        acquired(servers, &format!("-s --label reader {key}"));
        let waiter = at(servers, &format!("run --limit 3 --label next {key} true")).start();
        let status = until_status(servers, &key, "next waits");
        let lines = [
            "held by 2 readers and permit holders with 3 permits\n",
            "trainer holds it with 2 of 3 permits (ends in ",
            "reader holds it as a reader (ends in ",
            ", with 1 of 3 permits\n",
        ];
        assert_has(&status, &lines);
        let json = at(servers, &format!("status --json {key}")).run().code(0).stdout;
        let members = [
            "\"held\":true,\"holder\":\"shared\",\"foreign\":false",
            "\"held_ms\":null",
            ",\"permits\":1,\"limit\":3}],\"share_count\":2,\"permits_in_use\":3,\"shares\":[",
            "{\"holder\":\"reader\",\"permits\":1,\"limit\":null,\"ttl_ms\":",
        ];
        assert_has(&json, &members);
        let forced = at(servers, &format!("release --force --yes {key}")).run().code(0);
        forced.mentions(&["was held by 2 readers and permit holders; each may keep working"]);
        waiter.wait().code(0).silent();
    }
}

/// The later reader has the last fencing token, so the fencing token of the outer run does not
/// tell.
#[test]
fn a_wait_for_ones_own_share_is_reported() {
    for servers in with_shares() {
        let script = "$T run -s $TENURE_KEY true; exec $T run $TENURE_KEY true";
        let running = at(servers, "run -s").args([key()]).sh(script).start();
        assert_has(&running.first_words(), &["held by 1 reader", "it may wait for itself"]);
        running.signal(Signal::TERM);
        running.wait().code(143);
    }
}

#[test]
fn bad_terms_are_refused_before_anything_is_sent() {
    let server = Server::start(ServerKind::Redis70);
    let monitor = server.monitor();
    for (options, parts) in [
        ("--limit 0", &["--limit", "'0'", "from 1 to 4294967295"][..]),
        ("--limit -1", &["--limit", "'-1'"]),
        ("--limit 4294967296", &["--limit", "from 1 to 4294967295"]),
        ("--limit 2 --permits 0", &["--permits", "from 1 to 100"]),
        ("--limit 200 --permits 101", &["--permits", "from 1 to 100"]),
        ("--limit 2 --permits 3", &["--permits is 3", "at most --limit, 2"]),
        ("--permits 2", &["--limit"]),
        ("--shared --limit 2", &["--shared", "--limit"]),
        ("--shared --permits 2", &["--shared", "--permits"]),
    ] {
        at(&server.url(), &format!("run {options} k true")).run().code(64).mentions(parts);
        at(&server.url(), &format!("acquire --ttl 9 {options} k")).run().code(64).mentions(parts);
    }
    at(&server.url(), "run -s --min-hold 1 k true").run().code(64).mentions(&["min_hold"]);
    at(&server.url(), "once -s --every 1h k true").run().code(64).mentions(&["-s"]);
    let commands = monitor.stop();
    assert!(!commands.iter().any(|line| line.contains("EVAL")), "{commands:?}");
}

#[test]
fn a_quorum_refuses_shares() {
    let [_, quorum, _] = everywhere();
    for line in ["run -s k true", "run --limit 2 --also j k true", "acquire --ttl 9 --limit 2 k"] {
        at(quorum, line).run().code(64).stdout("").mentions(&["number of servers"]);
    }
}
