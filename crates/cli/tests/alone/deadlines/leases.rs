//! Leases that are renewed, and leases that end, while the command runs.

use std::{fs, thread, time::SystemTime};

use rustix::process::{Signal, kill_process_group};
use tenure_testkit::cli::{
    CTRL_Z, OBEDIENT, PATIENCE, Shell, acquired, assert_has, at, controlled_script, expiry_ms,
    is_free, is_running, key, pid_in, server_and_store, shared, until_status, value,
};
use tenure_testkit::{Server, ServerKind, TempDir, Tenure, eventually};

use crate::beside_others;

/// Waits until the key would have expired without a renewal.
fn outlive_the_ttl(server: &Server, key: &str) {
    let first = expiry_ms(server, key);
    eventually(PATIENCE, "the first TTL is over", || {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis();
        i64::try_from(now).unwrap() > first
    });
}

#[test]
fn a_command_longer_than_the_ttl_keeps_the_lock_until_it_ends() {
    let _host = beside_others();
    let key = key();
    let dir = TempDir::new();
    let (ready, done, script) = controlled_script(&dir);
    let running = Tenure::to("run").server(shared()).args(["--ttl", "3", &key]).sh(&script).start();
    pid_in(&ready);
    outlive_the_ttl(shared(), &key);
    Tenure::to("run").server(shared()).args(["-n", &key]).sh("echo ran").run().code(75).stdout("");
    fs::write(done, "").unwrap();
    running.wait().code(0).silent();
    assert!(is_free(shared(), &key), "it is released before the tool ends");
}

#[test]
fn without_a_terminal_a_stopped_command_keeps_its_lock() {
    let _host = beside_others();
    let key = key();
    let dir = TempDir::new();
    let (ready, done, script) = controlled_script(&dir);
    let running = Tenure::to("run").server(shared()).args(["--ttl", "3", &key]).sh(&script).start();
    let child = pid_in(&ready);
    let token = value(shared(), &key);
    kill_process_group(child, Signal::STOP).unwrap();
    outlive_the_ttl(shared(), &key);
    assert_eq!(value(shared(), &key), token, "it was renewed all the time");
    fs::write(done, "").unwrap();
    // The tool forwards this signal: a caller that knows only the tool can resume the command.
    running.signal(Signal::CONT);
    running.wait().code(0).silent();
}

/// The first renewal is sent at a third of the validity, and its reply takes some time. The
/// scenario `the_longest_kill_after_leaves_time_for_renewals_on_a_slow_network` adds the network.
#[test]
fn the_longest_kill_after_ends_no_command() {
    let _host = beside_others();
    let key = key();
    let run = |kill_after: &str| {
        Tenure::to("run").server(shared()).args(["--ttl", "5", "--kill-after", kill_after, &key])
    };
    run("1h").sh("true").run().code(64).mentions(&["it must be at most 2374 ms"]);
    let dir = TempDir::new();
    let (ready, done, script) = controlled_script(&dir);
    let running = run("2374ms").sh(&format!("{script}; exit 7")).start();
    pid_in(&ready);
    outlive_the_ttl(shared(), &key);
    fs::write(done, "").unwrap();
    running.wait().code(7).silent();
}

#[test]
fn max_hold_ends_the_command_and_frees_the_lock() {
    let _host = beside_others();
    let key = key();
    let run = Tenure::to("run").server(shared()).args(["--max-hold", "2", &key]).sh(OBEDIENT);
    run.run().code(70).stdout("ready\nTERM\n").mentions(&[
        "lost the lock",
        &key,
        "longest time",
        "its --max-hold of 2s",
    ]);
    eventually(PATIENCE, "the lock is free again", || is_free(shared(), &key));
}

#[test]
fn a_tool_that_resumes_after_its_lease_ends_the_command() {
    let _host = beside_others();
    let key = key();
    let dir = TempDir::new();
    let ready = dir.path().join("ready");
    let script = format!("trap '' TERM; echo $$ > {}; exec sleep 300", ready.display());
    let running = Tenure::to("run").server(shared()).args(["--ttl", "1", &key]).sh(&script).start();
    let child = pid_in(&ready);
    running.signal(Signal::STOP);
    eventually(PATIENCE, "the key has ended", || is_free(shared(), &key));
    running.signal(Signal::CONT);
    // This is not an outage: no server failed.
    let words = ["lost the lock", &key, "stopped or suspended", "longer pauses"];
    running.wait().code(70).mentions(&words);
    assert!(!is_running(child));
}

#[test]
fn a_command_stopped_past_its_lease_ends_when_it_resumes() {
    let _host = beside_others();
    let mut shell = Shell::start();
    let key = key();
    shell.script("reader", "echo started; read x\n");
    shell.types(&format!("$T run --ttl 1 {key} sh reader\n"));
    shell.shows("started");
    shell.types(CTRL_Z);
    shell.shows("Stopped");
    eventually(PATIENCE, "the lease has ended", || is_free(shared(), &key));
    shell.types("fg\n");
    shell.shows("lost the lock");
    shell.types("echo code $?\n");
    shell.shows("code 70");
}

#[test]
fn a_permission_revoked_while_the_command_runs_is_named_and_is_no_outage() {
    let _host = beside_others();
    let revoke = |kind, right| {
        let server = Server::builder(kind).tcp().start();
        assert!(server.cmd(&["ACL", "SETUSER", "u", "on", "nopass", "~*", "&*", "+@all"]).is_ok());
        let url = server.url().replace("redis://", "redis://u:hunter2@");
        let run = at(&url, "run -v --ttl 2 --kill-after 100ms k");
        let running = run.sh("echo began; exec sleep 600").start();
        running.lines(1);
        assert!(server.cmd(&["ACL", "SETUSER", "u", right]).is_ok());
        let ran = running.wait().code(70);
        let parts = ["lost the lock", "renewals failed for", "denies this user a permission"];
        assert_has(&ran.stderr, &parts);
        assert!(!ran.stderr.contains("survives longer outages"), "{ran:?}");
    };
    thread::scope(|scope| {
        for (kind, right) in ServerKind::ALL.into_iter().zip(["-pexpire", "-getrange", "-@all"]) {
            scope.spawn(move || revoke(kind, right));
        }
    });
}

/// A share notices its loss only at its next renewal.
#[test]
fn the_loss_of_a_share_ends_its_command() {
    let _host = beside_others();
    for servers in &server_and_store() {
        let key = key();
        acquired(servers, &format!("-s {key}"));
        let run = at(servers, &format!("run -s --ttl 3 {key}"));
        let ran = run.sh("$T release $TENURE_KEY; exec sleep 600").run();
        ran.code(70).mentions(&["lost the lock", &key]);
        until_status(servers, &key, "held by 1 reader\n");
    }
}
