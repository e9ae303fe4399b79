//! A server that is unreachable for longer than a lease.

use std::{fs, thread};

use tenure_testkit::cli::{PATIENCE, is_running, key, pid_in};
use tenure_testkit::{Proxy, Server, ServerKind, TempDir, Tenure, Value, eventually, scale};

use crate::alone;

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn the_whole_group_has_ended_before_the_key_expires() {
    let _alone = alone();
    let server = Server::builder(ServerKind::Redis70).tcp().start();
    thread::scope(|threads| {
        let server = &server;
        for way in WAYS.repeat(2) {
            threads.spawn(move || (0..scale(1, 25)).for_each(|_| cut_off(server, way)));
        }
    });
}

/// How the child is started: in the command's process group, or in a new session.
const WAYS: [&str; 2] = ["sh -c", "setsid sh -c"];

/// A command and its child both ignore SIGTERM, and record when they are alive. The server knows
/// when the key expires.
fn cut_off(server: &Server, way: &str) {
    let proxy = Proxy::to(server);
    let key = key();
    let dir = TempDir::new();
    let file = |name: &str| dir.path().join(name).display().to_string();
    let alive = file("alive");
    let reported = file("signals");
    // This is often enough to show the end, and leaves the shells enough processor time.
    let write = format!("while :; do date +%s%3N >> {alive}; sleep 0.02; done");
    // The shell of the child reports the signal by a file that it creates without a new process.
    // Both continue.
    let script = format!(
        "exec 2>/dev/null; trap ': > {reported}' TERM; \
         {way} \"trap '' TERM; echo \\$\\$ > {}; {write}\" & {write}",
        file("pid")
    );
    // This is enough for a shell on a busy host to run its trap.
    let options = ["--ttl", "3", "--kill-after", "1300ms", &key];
    let running = Tenure::to("run").url(&proxy.url()).args(options).sh(&script).start();
    let child = pid_in(dir.path().join("pid").as_path());
    eventually(PATIENCE, "the command writes", || fs::exists(&alive).unwrap_or(false));
    proxy.black_hole();
    // Nothing reaches the server any more, so this value does not change.
    let Value::Int(ends) = server.cmd(&["PEXPIRETIME", &key]) else { panic!("no number") };
    running.wait().code(70).mentions(&["lost the lock", &key, "lease expired"]);
    assert!(!is_running(child));
    // The kill may have cut the last line short.
    let text = fs::read_to_string(&alive).unwrap();
    let last = text.lines().rfind(|line| line.len() == 13).unwrap().parse::<i64>().unwrap();
    assert!(ends > 0, "the lock was held when the network went");
    assert!(last < ends, "alive {} ms after the end", last - ends);
    assert!(fs::exists(&reported).unwrap(), "killed without SIGTERM before");
}
