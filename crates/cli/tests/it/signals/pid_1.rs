//! The tool as process 1 of a container, where it becomes the parent of all orphans.

use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tenure_testkit::cli::{
    PATIENCE, in_a_session, key, lose, pid_in, shared, start_session, start_setups,
};
use tenure_testkit::{Process, TempDir, Tenure, eventually};

use crate::TENURE;

/// Starts the given command in a new PID namespace with its own `/proc`.
fn in_a_container() -> Command {
    let mut command = in_a_session();
    // Users other than root need permission to create user namespaces.
    command.args(["unshare", "--user", "--map-root-user", "--pid", "--fork", "--kill-child"]);
    command
}

#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn as_pid_1_the_tool_reaps_orphans_and_exits_normally() {
    let dir = TempDir::new();
    let (urls, _deployments) = start_setups();
    for servers in &urls {
        // Each orphan exits after its parent. When it has disappeared from `/proc`, it was reaped.
        let script = "test $PPID = 1 || exit 9; for i in 1 2 3 4 5; do \
                      sh -c 'sleep 0.1 & echo $!' > orphan; read pid < orphan; \
                      while [ -e /proc/$pid ]; do sleep 0.02; done; done; exit 7";
        let mut command = in_a_container();
        command.args(["--mount-proc", TENURE, "run", &key(), "sh", "-c", script]);
        command.env("TENURE_SERVERS", servers).current_dir(dir.path());
        assert_eq!(start_session(&mut command).wait().code, Some(7), "{servers}");
    }
}

#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn as_pid_1_the_tool_reaps_orphans_while_it_waits_for_the_lock() {
    let key = key();
    let dir = TempDir::new();
    let servers = &shared().url();
    let token = Tenure::to("acquire").env("TENURE_SERVERS", servers);
    token.args(["--ttl", "600", &key]).run().code(0);
    let child = dir.path().join("child");
    // The host's `/proc` shows the host's process ids. When the child appears there, it is the
    // tool's.
    let script = format!(
        "sh -c 'until [ -e {0}/go ]; do sleep 0.02; done; exec readlink /proc/self' > {0}/child & \
         exec {TENURE} run {key} true",
        dir.path().display()
    );
    let mut command = in_a_container();
    command.args(["sh", "-c", &script]).env("TENURE_SERVERS", servers);
    let _running = start_session(&mut command);
    let waiting = || {
        let ran = Tenure::to("status").env("TENURE_SERVERS", servers).args(["--json", &key]).run();
        ran.stdout.contains("\"waiting\":1,")
    };
    eventually(PATIENCE, "the tool waits", waiting);
    std::fs::write(dir.path().join("go"), "").unwrap();
    let orphan = pid_in(&child).as_raw_nonzero().get();
    let is_reaped = || !std::path::Path::new(&format!("/proc/{orphan}")).exists();
    eventually(PATIENCE, "it is reaped", is_reaped);
}

/// A `/proc` of another namespace shows unrelated processes under the tool's process ids.
#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn with_the_proc_of_another_pid_namespace_no_other_process_is_signalled() {
    let key = key();
    let dir = TempDir::new();
    let servers = &shared().url();
    let mut bystander = Process::start(Command::new("sleep").arg("300"));
    let file = dir.path().join("token");
    let script = format!("echo $TENURE_TOKEN > {}; exec sleep 300", file.display());
    let mut command = in_a_container();
    command.args([TENURE, "run", "--kill-after", "300ms", &key, "sh", "-c", &script]);
    command.env("TENURE_SERVERS", servers).stderr(Stdio::piped());
    let running = start_session(&mut command);
    lose(servers, &key, &file);
    let message = running.wait().code(70).stderr;
    // The tool does not take any of them for a descendant of the command.
    assert!(message.starts_with("tenure: lost the lock"), "{message}");
    assert!(!bystander.has_ended());
}

#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn as_pid_1_every_wait_ends_by_a_signal() {
    let key = key();
    shared().cmd(&["SET", &key, "theirs"]);
    for arguments in [&["wait"][..], &["acquire", "--ttl", "9"], &["run"]] {
        let mut command = in_a_container();
        command.arg(TENURE).args(arguments).arg(&key);
        command.args((arguments == ["run"]).then_some("true"));
        command.env("TENURE_SERVERS", shared().url()).stderr(Stdio::piped());
        let running = start_session(&mut command);
        // A key without a TTL is reported, so the tool waits.
        running.first_words();
        let outside = running.id();
        let children = format!("/proc/{outside}/task/{outside}/children");
        let pid = std::fs::read_to_string(children).unwrap().trim().parse().ok();
        kill_process(pid.and_then(Pid::from_raw).unwrap(), Signal::TERM).unwrap();
        assert_eq!(running.wait().code, Some(143), "{arguments:?}");
    }
}
