//! A lease that is lost while the command runs.

use std::fs;

use rustix::process::Signal;
use tenure_testkit::cli::{PATIENCE, is_free, is_running, key, pid_in, shared};
use tenure_testkit::{Process, TempDir, Tenure, eventually};

use crate::TENURE;

/// The command takes its own lock away and ends, so there may be no time to notice the loss before
/// the release.
#[test]
fn a_command_for_losses_also_runs_if_only_the_release_finds_the_loss() {
    for _ in 0..5 {
        let key = key();
        let url = shared().url();
        let steal = format!("{TENURE} steal --yes --ttl 30 --server {url} {key} > /dev/null");
        let run = Tenure::to("run").server(shared()).args(["--on-lost", "echo $TENURE_LOST", &key]);
        let ran = run.sh(&steal).run().code(70);
        assert!(ran.stdout.starts_with("another client holds"), "{ran:?}");
    }
}

/// It may take long, for example to send a mail.
#[test]
fn a_command_for_losses_blocks_no_lock_gets_signals_and_knows_the_server() {
    let key = key();
    let dir = TempDir::new();
    let ready = dir.path().join("ready");
    let on_lost = format!(
        "trap 'echo TERM; {TENURE} status $TENURE_KEY; exit 1' TERM; echo $$ > {}; \
         while :; do sleep 0.02; done",
        ready.display()
    );
    let options = ["--ttl", "1h", "--max-hold", "100ms", "--on-lost", &on_lost, &key];
    let running = Tenure::to("run").server(shared()).args(options).args(["sleep", "300"]).start();
    pid_in(&ready);
    eventually(PATIENCE, "the lock is free", || is_free(shared(), &key));
    running.signal(Signal::TERM);
    let ran = running.wait().code(70).stdout("TERM\nfree\n");
    assert!(ran.stderr.contains("--on-lost failed with code 1"), "{ran:?}");
}

#[test]
fn a_command_that_ends_by_itself_after_the_loss_also_exits_70() {
    let key = key();
    let socket = shared().socket().unwrap().display().to_string();
    let script = format!("redis-cli -s {socket} DEL {key}");
    let run = Tenure::to("run").server(shared()).args([&key]).sh(&script);
    run.run().code(70).stdout("1\n").mentions(&["lost the lock", &key, "gone"]);
}

#[test]
fn the_whole_group_ends_before_the_tool_does() {
    let dir = TempDir::new();
    let polite = dir.path().join("polite");
    let stubborn = dir.path().join("stubborn");
    // A shell that waits, a child that SIGTERM ends, and one that only SIGKILL ends.
    let script = format!(
        "sleep 300 & echo $! > {}; (trap '' TERM; exec sleep 300) & echo $! > {}; sleep 300; true",
        polite.display(),
        stubborn.display()
    );
    let key = key();
    let run = Tenure::to("run")
        .server(shared())
        .args(["--ttl", "10m", "--kill-after", "300ms", &key])
        .sh(&script)
        .start();
    let left = [pid_in(&polite), pid_in(&stubborn)];
    eventually(PATIENCE, "the last of them sleeps", || {
        let line = fs::read(format!("/proc/{}/cmdline", left[1].as_raw_nonzero()));
        line.is_ok_and(|line| line.starts_with(b"sleep"))
    });
    shared().cmd(&["DEL", &key]);
    run.wait().code(70).mentions(&["lost the lock", &key, "gone"]);
    assert!(!left.iter().any(|pid| is_running(*pid)), "something of the group goes on");
}

#[test]
fn a_pipeline_in_a_string_ends_before_the_tool_does() {
    let key = key();
    let dir = TempDir::new();
    let pids = ["first", "last"].map(|name| dir.path().join(name));
    let [first, last] =
        pids.each_ref().map(|pid| format!("sh -c 'echo $$ > {}; exec sleep 300'", pid.display()));
    let run = Tenure::to("run").server(shared()).args(["--ttl", "10m", "-c"]);
    let run = run.args([&format!("{first} | {last}"), &key]).start();
    let left = pids.each_ref().map(|pid| pid_in(pid));
    shared().cmd(&["DEL", &key]);
    run.wait().code(70).mentions(&["lost the lock", &key, "gone"]);
    assert!(!left.iter().any(|pid| is_running(*pid)), "something of the pipeline goes on");
}

#[test]
fn kill_after_must_fit_into_the_ttl() {
    let mut monitor = shared().monitor();
    let key = key();
    for (ttl, kill_after) in [("6", "3.9"), ("1", "1"), ("500ms", "230ms")] {
        let options = ["--ttl", ttl, "--kill-after", kill_after, &key];
        let ran = Tenure::to("run").server(shared()).args(options).sh("echo ran").run();
        ran.code(64).stdout("").mentions(&["--kill-after is ", "at most", "longer --ttl"]);
    }
    let seen = monitor.so_far();
    assert!(!seen.iter().any(|line| line.contains(&key)), "{seen:?}");
    let options = ["--ttl", "60", "--kill-after", "28", &key];
    Tenure::to("run").server(shared()).args(options).sh("echo ran").run().code(0).stdout("ran\n");
    // Up to two thirds of the TTL, it is shortened.
    let options = ["--ttl", "60", "--kill-after", "38", &key];
    let ran = Tenure::to("run").server(shared()).args(options).sh("echo ran").run();
    ran.code(0).stdout("ran\n").mentions(&["at most 29599 ms, so that is used"]);
}

/// A clock that stops during a suspend would let the command outlive its lease.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn kill_after_counts_suspended_time() {
    let key = key();
    let dir = TempDir::new();
    let ready = dir.path().join("ready");
    let script = format!("trap '' TERM; echo $$ > {}; exec sleep 300", ready.display());
    let options = ["--ttl", "60", "--kill-after", "25", &key];
    let running = Tenure::to("run").server(shared()).args(options).sh(&script).start();
    pid_in(&ready);
    // No timer of the lease is this far away: the next renewal is earlier, and the expiry is not.
    let kill = || timers(&running).into_iter().find(|(_, left)| (21..=25).contains(left));
    assert_eq!(kill(), None);
    shared().cmd(&["DEL", &key]);
    eventually(PATIENCE, "the kill is set", || kill().is_some());
    // CLOCK_BOOTTIME.
    assert_eq!(kill().unwrap().0, 7);
}

/// The clocks of the tool's timers, and the seconds that are left on each.
fn timers(running: &Process) -> Vec<(u32, u64)> {
    let all = fs::read_dir(format!("/proc/{}/fdinfo", running.id())).unwrap().flatten();
    let texts = all.filter_map(|one| fs::read_to_string(one.path()).ok());
    texts
        .filter_map(|text| {
            let (_, clock) = text.split_once("clockid: ")?;
            let (_, left) = text.split_once("it_value: (")?;
            let clock = clock.lines().next()?.trim().parse().ok()?;
            Some((clock, left.split_once(',')?.0.parse().ok()?))
        })
        .collect()
}
