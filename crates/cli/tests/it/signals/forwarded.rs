//! Signals that the tool receives.

use std::fs;

use rustix::process::{Pid, Signal};
use tenure_testkit::cli::{PATIENCE, handed_on, is_free, is_running, key, pid_in, shared, ttl_ms};
use tenure_testkit::{TempDir, Tenure, eventually, scale};

#[test]
fn every_signal_is_forwarded_and_the_lock_released_after_the_command() {
    for signal in handed_on() {
        let key = key();
        let dir = TempDir::new();
        let ready = dir.path().join("ready");
        let socket = shared().socket().unwrap().display().to_string();
        // At SIGTERM the command checks the key: the lock is held until the end.
        let script = format!(
            "exec 2>/dev/null; trap 'redis-cli -s {socket} EXISTS {key}; exit 5' {}; : > {}; \
             while :; do sleep 0.02; done",
            signal.as_raw(),
            ready.display()
        );
        let running = Tenure::to("run").server(shared()).args([&key]).sh(&script).start();
        eventually(PATIENCE, "the command is ready", || ready.exists());
        running.signal(signal);
        running.wait().code(5).stdout("1\n").silent();
        assert!(is_free(shared(), &key), "after {signal:?}");
    }
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn killing_the_tool_kills_the_command_and_the_lock_ends_with_its_ttl() {
    for _ in 0..scale(20, 100) {
        let key = key();
        let dir = TempDir::new();
        let ready = dir.path().join("ready");
        let script = format!("trap '' TERM HUP INT; echo $$ > {}; exec sleep 300", ready.display());
        let running =
            Tenure::to("run").server(shared()).args(["--ttl", "60", &key]).sh(&script).start();
        let child = pid_in(&ready);
        running.signal(Signal::KILL);
        assert!(running.wait().code.is_none());
        eventually(PATIENCE, "the command has died with the tool", || !is_running(child));
        let left = ttl_ms(shared(), &key);
        assert!((1..=60_000).contains(&left), "{left}");
    }
}

/// Otherwise nothing but SIGKILL would end the tool.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn after_the_command_a_signal_reaches_the_processes_that_are_waited_for() {
    let key = key();
    let dir = TempDir::new();
    let left = dir.path().join("left");
    let script = format!("setsid sh -c 'sleep 300 & echo $$ > {}; wait' & exit 7", left.display());
    let run = Tenure::to("run").server(shared()).args(["--wait-group", &key]).sh(&script).start();
    let left = pid_in(&left);
    eventually(PATIENCE, "the command has ended", || children(run.id()) == [left]);
    run.signal(Signal::TERM);
    run.wait().code(7);
    assert!(!is_running(left) && is_free(shared(), &key));
}

/// The children of the main thread, with those that it has adopted.
fn children(pid: u32) -> Vec<Pid> {
    let list = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap();
    list.split_whitespace().filter_map(|pid| Pid::from_raw(pid.parse().ok()?)).collect()
}
