//! A tool and its command that are stopped together, and continue too late.

use std::thread;

use rustix::process::{Signal, kill_process_group};
use tenure_testkit::cli::{CTRL_Z, PATIENCE, Shell, at, is_running, key, pid_in, shared, value};
use tenure_testkit::{TempDir, Tenure, eventually, scale};

use crate::{alone, beside_others};

#[test]
fn a_group_stopped_past_its_lease_ends_and_disturbs_nobody() {
    let _alone = alone();
    // Each test takes longer than its TTL, so several of them run at the same time.
    thread::scope(|threads| {
        for _ in 0..4 {
            threads.spawn(|| (0..scale(1, 25)).for_each(|_| stopped_past_its_lease()));
        }
    });
}

fn stopped_past_its_lease() {
    let key = key();
    let dir = TempDir::new();
    let ready = dir.path().join("ready");
    // The command ignores SIGTERM. An expired lease requires SIGKILL at once.
    let script =
        format!("trap '' TERM; echo $$ > {}; while :; do sleep 0.02; done", ready.display());
    let first = Tenure::to("run").server(shared()).args(["--ttl", "1", &key]).sh(&script).start();
    let child = pid_in(&ready);
    first.signal(Signal::STOP);
    kill_process_group(child, Signal::STOP).unwrap();
    let done = dir.path().join("done");
    let wait_for = format!("while [ ! -e {} ]; do sleep 0.02; done", done.display());
    let next =
        Tenure::to("run").server(shared()).args(["--label", "next", &key]).sh(&wait_for).start();
    eventually(PATIENCE, "the next one has the lock", || {
        value(shared(), &key).bytes().is_some_and(|token| token.ends_with(b"@next"))
    });
    let token = value(shared(), &key);
    kill_process_group(child, Signal::CONT).unwrap();
    first.signal(Signal::CONT);
    first.wait().code(70).mentions(&["lost the lock", &key]);
    assert!(!is_running(child));
    assert_eq!(value(shared(), &key), token, "the next one is left alone");
    std::fs::write(done, "").unwrap();
    next.wait().code(0).silent();
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn work_that_was_stopped_past_its_lease_never_continues() {
    let _host = beside_others();
    let mut shell = Shell::start();
    let key = key();
    shell.script(
        "work",
        "trap '' TSTP TERM; echo started; until [ -e second ]; do sleep 0.02; done; : >overlap\n",
    );
    shell.types(&format!("$T run --ttl 3 {key} sh -c 'sh work & wait'\n"));
    shell.shows("started");
    shell.types(CTRL_Z);
    shell.shows("Stopped");
    let second = shell.dir.path().join("second").display().to_string();
    at(&shared().url(), "run").args([&key, "touch", &second]).run().code(0);
    shell.types("fg; echo code $?\n");
    shell.shows("code 70");
    assert!(!shell.dir.path().join("overlap").exists());
}
