//! Tools and commands that are stopped, and continue too late.

use rustix::process::{Signal, kill_process_group};
use tenure_testkit::{TempDir, eventually};

use crate::tool::{
    PATIENCE, Tenure, controlled_script, is_free, is_running, key, pid_in, shared, value,
};

#[test]
fn a_tool_that_resumes_after_its_lease_ends_the_command() {
    let key = key();
    let dir = TempDir::new();
    let ready = dir.path().join("ready");
    let script = format!("trap '' TERM; echo $$ > {}; exec sleep 300", ready.display());
    let running = Tenure::new().server(shared()).args(["--ttl", "1", &key]).sh(&script).start();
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
fn without_a_terminal_a_stopped_command_keeps_its_lock() {
    let key = key();
    let dir = TempDir::new();
    let (ready, done, script) = controlled_script(&dir);
    let run = Tenure::new().server(shared()).args(["--ttl", "2", &key]).sh(&script);
    let running = run.start();
    let child = pid_in(&ready);
    let token = value(shared(), &key);
    kill_process_group(child, Signal::STOP).unwrap();
    let stopped = std::time::Instant::now();
    eventually(PATIENCE, "three TTLs have gone by", || stopped.elapsed().as_millis() > 6_000);
    assert_eq!(value(shared(), &key), token, "it was renewed all the time");
    std::fs::write(done, "").unwrap();
    // The tool forwards this signal: a caller that knows only the tool can resume the command.
    running.signal(Signal::CONT);
    running.wait().code(0).silent();
}
