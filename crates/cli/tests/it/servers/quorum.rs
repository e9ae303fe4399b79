//! Five servers, some of which are killed while the command runs.

use std::fs;

use rustix::process::Signal;
use tenure_testkit::cli::{PATIENCE, controlled_script, is_free, is_running, key, pid_in, quorum};
use tenure_testkit::{Server, TempDir, Tenure, eventually};

#[test]
fn a_command_keeps_running_when_two_of_five_servers_are_killed() {
    let nodes = quorum(5);
    let urls = nodes.url_with("durable=yes");
    let key = key();
    let dir = TempDir::new();
    let (ready, done, script) = controlled_script(&dir);
    let script = format!("{script}; exit 7");
    let status = || Tenure::to("status").env("TENURE_SERVERS", &urls).args([&key]).run();
    let options = ["--ttl", "10m", key.as_str()];
    let running = Tenure::to("run").env("TENURE_SERVERS", &urls).args(options).sh(&script).start();
    let child = pid_in(&ready);
    nodes.wait_until_all_have(&key);
    nodes.servers()[3..].iter().for_each(Server::kill);
    assert!(is_running(child));
    let held = status().code(0);
    assert!(held.stdout.starts_with("held by "), "{held:?}");
    fs::write(done, "").unwrap();
    running.wait().code(7).silent();
    let free = status().code(1);
    assert!(free.stdout.starts_with("free\n"), "it is released before the tool ends: {free:?}");
    for node in &nodes.servers()[..3] {
        eventually(PATIENCE, "it is released everywhere", || is_free(node, &key));
    }
}

/// A hung server does not reply when the tool asks it for the holder.
#[test]
fn a_signal_ends_a_wait_while_a_hung_server_is_inspected() {
    let nodes = quorum(5);
    let key = key();
    let urls = nodes.url_with("durable=yes");
    let hold =
        Tenure::to("run").env("TENURE_SERVERS", &urls).args([&key]).sh("exec sleep 300").start();
    nodes.wait_until_all_have(&key);
    let frozen = nodes.servers()[4].freeze_process();
    let waiting =
        Tenure::to("run").env("TENURE_SERVERS", &urls).args(["--verbose", &key]).sh("echo no");
    let waiting = waiting.start();
    let message = waiting.first_words();
    assert!(message.contains("which is held by "), "{message}");
    waiting.signal(Signal::TERM);
    assert_eq!(waiting.wait().code(143).stdout("").stderr, message);
    drop(frozen);
    hold.signal(Signal::TERM);
    hold.wait().code(143);
}

#[test]
fn ping_waits_until_a_server_that_lost_its_data_votes_again() {
    let nodes = quorum(5);
    let ping = || Tenure::to("ping").env("TENURE_SERVERS", &nodes.url_with("durable=yes"));
    nodes.servers()[0].cmd(&["FLUSHALL"]);

    ping().run().code(0);
    let closed = ping().args(["--wait-all", "0", "--max-ttl", "1h"]).run().code(69);
    assert!(closed.stderr.contains("4 of 5 servers grant locks, but 5 are needed"), "{closed:?}");

    nodes.servers()[1].cmd(&["FLUSHALL"]);
    let open = ping().args(["--wait-all", "1m", "--max-ttl", "200ms"]).run().code(0);
    assert_eq!(open.stdout.matches(" grants locks").count(), 5, "{open:?}");
    // The first two servers are still closed for longer locks, which the output must not hide.
    let lines: Vec<_> = open.stdout.lines().collect();
    let names_ttl = |line: &&str| line.contains(" grants locks with a TTL of up to 200ms; ");
    assert!(lines[..2].iter().all(names_ttl), "{open:?}");
    assert!(lines[2..].iter().any(|line| line.ends_with(" grants locks")), "{open:?}");
}
