//! SIGKILL ends `tenure`, and with it the work that would otherwise run beside the next holder.

use std::{fs, path::Path};

use rustix::process::{Pid, Signal};
use tenure_testkit::cli::{PATIENCE, is_running, key, pid_in, shared};
use tenure_testkit::{Process, TempDir, Tenure, eventually};

/// Runs a script in a directory with the script `step`. That writes its process id to the file `$1`,
/// ignores SIGTERM and SIGIO, and creates `$1.finished` once that file is removed.
fn start(directory: &Path, script: &str) -> Process {
    let step =
        "trap '' TERM IO; echo $$ > $1; while [ -e $1 ]; do sleep 0.02; done; : > $1.finished";
    fs::write(directory.join("step"), step).unwrap();
    let script = format!("cd {}; exec >/dev/null 2>&1; {script}", directory.display());
    Tenure::to("run").server(shared()).args([key()]).sh(&script).start()
}

/// Waits until this many process groups would die with tenure. For each, it has two descriptors
/// with the flag `O_ASYNC`.
fn until_tied(tenure: &Process, groups: usize) {
    const ASYNCHRONOUS: u32 = 0o20_000;
    let is_armed = |info: &String| {
        let flags = info.lines().find_map(|line| line.strip_prefix("flags:\t")).unwrap();
        u32::from_str_radix(flags, 8).unwrap() & ASYNCHRONOUS != 0
    };
    eventually(PATIENCE, "the groups are tied", || {
        let descriptors = fs::read_dir(format!("/proc/{}/fdinfo", tenure.id())).unwrap().flatten();
        let infos = descriptors.filter_map(|entry| fs::read_to_string(entry.path()).ok());
        infos.filter(is_armed).count() == 2 * groups
    });
}

fn until_ended(process: Pid) {
    eventually(PATIENCE, "the step has ended", || !is_running(process));
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn the_step_of_a_script_dies_with_tenure_in_any_group_of_its_session() {
    for (script, groups) in [
        ("sh step pid; true", 1),
        ("timeout 1h sh step pid; true", 2),
        ("bash -c 'set -m; sh step pid & wait'; true", 2),
    ] {
        let dir = TempDir::new();
        let running = start(dir.path(), script);
        let step = pid_in(&dir.path().join("pid"));
        until_tied(&running, groups);

        running.signal(Signal::KILL);

        until_ended(step);
    }
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_step_that_is_still_draining_dies_with_tenure() {
    let dir = TempDir::new();
    let running = start(dir.path(), "sh step pid & wait");
    let step = pid_in(&dir.path().join("pid"));
    running.signal(Signal::TERM);
    running.until_it_says("keeping the lock until");

    running.signal(Signal::KILL);

    until_ended(step);
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_daemon_in_its_own_session_survives_the_kill() {
    let dir = TempDir::new();
    let daemon_file = dir.path().join("daemon");
    let script = "setsid sh step daemon & until [ -s daemon ]; do sleep 0.02; done
                  timeout 1h sh step pid; true";
    let running = start(dir.path(), script);
    let step = pid_in(&dir.path().join("pid"));
    let daemon = pid_in(&daemon_file);
    until_tied(&running, 2);

    running.signal(Signal::KILL);

    until_ended(step);
    fs::remove_file(&daemon_file).unwrap();
    until_ended(daemon);
    assert!(daemon_file.with_extension("finished").exists());
}

/// Otherwise a long script would use up the descriptors, and its later steps would survive.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_group_that_has_ended_is_untied() {
    let dir = TempDir::new();
    let running = start(dir.path(), "timeout 1h sh step first; sh step second");
    pid_in(&dir.path().join("first"));
    until_tied(&running, 2);

    fs::remove_file(dir.path().join("first")).unwrap();

    until_tied(&running, 1);
}
