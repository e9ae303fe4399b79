//! A command that moves itself into another process group, and one with other credentials.

use std::{
    ffi::OsStr,
    fs,
    os::unix::fs::PermissionsExt as _,
    process::{Command, Stdio},
};

use rustix::process::{Pid, Signal, getpgrp, setpgid};
use tenure_testkit::cli::{
    copy_program, in_a_session, is_free, is_running, key, pid_in, shared, start_session,
};
use tenure_testkit::{Server, ServerKind, TempDir, Tenure};

use crate::TENURE;

/// The variable that turns this program into a command that leaves its process group.
const LEAVE: &str = "TENURE_TEST_LEAVES_ITS_GROUP";

/// The command: it joins the process group of a child, and reports that.
fn leave(ready: &OsStr) {
    use std::os::unix::process::CommandExt as _;
    let mut child = Command::new("sleep");
    // The child outlives the command, and must not delay readers of the command's output.
    let child = child.arg("300").stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
    let mut child = child.spawn().unwrap();
    let group = Pid::from_child(&child);
    setpgid(None, Some(group)).unwrap();
    assert_eq!(getpgrp(), group);
    fs::write(ready, std::process::id().to_string()).unwrap();
    child.wait().unwrap();
}

fn leaver(ready: &std::path::Path, words: &[&str]) -> Tenure {
    let run = Tenure::to("run").server(shared()).env(LEAVE, ready.to_str().unwrap());
    let program = std::env::current_exe().unwrap().display().to_string();
    let test = "loss::outside_group::a_command_that_left_its_group_gets_signals";
    run.args(words).args([&program]).args(["--exact", test, "--test-threads=1"])
}

#[test]
fn a_command_that_left_its_group_gets_signals() {
    if let Some(ready) = std::env::var_os(LEAVE) {
        return leave(&ready);
    }
    let key = key();
    let dir = TempDir::new();
    let ready = dir.path().join("ready");
    let running = leaver(&ready, &[&key]).start();
    pid_in(&ready);
    running.signal(Signal::TERM);
    running.wait().code(143);
    assert!(is_free(shared(), &key));
}

#[test]
fn a_command_that_left_its_group_is_killed_when_the_lock_is_lost() {
    let key = key();
    let dir = TempDir::new();
    let ready = dir.path().join("ready");
    // Programs that a shell starts after this ignore SIGTERM, too.
    let words = ["--ttl", "10m", "--kill-after", "300ms", &key];
    let words = [&words[..], &["sh", "-c", "trap '' TERM; exec \"$@\"", "sh"]].concat();
    let running = leaver(&ready, &words).start();
    let command = pid_in(&ready);
    shared().cmd(&["DEL", &key]);
    running.wait().code(70).mentions(&["lost the lock", &key]);
    assert!(!is_running(command));
}

/// Takes the place of `sudo`: a program that changes all of its credentials to root's. Only root
/// can create one: the user namespace of any other user has a single user id.
#[test]
#[ignore = "needs root"]
fn a_command_that_cannot_be_signalled_is_named_at_once() {
    let server = Server::builder(ServerKind::Redis70).tcp().start();
    let dir = TempDir::new();
    let file = |name: &str| dir.path().join(name);
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o777)).unwrap();
    let tool = file("tenure");
    let sudo = file("sudo");
    copy_program(TENURE, &tool);
    copy_program("/usr/bin/setpriv", &sudo);
    for (program, mode) in [(&tool, 0o755), (&sudo, 0o4755)] {
        fs::set_permissions(program, fs::Permissions::from_mode(mode)).unwrap();
    }
    let ready = file("ready");
    let done = file("done");
    let script = format!(
        "echo $$ > {}; while [ ! -e {} ]; do sleep 0.02; done",
        ready.display(),
        done.display()
    );
    let mut command = in_a_session();
    command.args(["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups"]);
    command.arg(&tool).args(["run", "--server", &server.url(), "--ttl", "10m"]);
    command.args(["--kill-after", "300ms", "k"]).arg(&sudo);
    command.args(["--reuid", "0", "--regid", "0", "--clear-groups", "sh", "-c", &script]);
    let running = start_session(command.stderr(Stdio::piped()));
    let pid = pid_in(&ready);
    server.cmd(&["DEL", "k"]);
    // The message appears while the command still runs.
    let message = running.first_words();
    let first = message.lines().next().unwrap().to_owned();
    let still_ran = is_running(pid);
    fs::write(done, "").unwrap();
    running.wait().code(70);
    assert!(still_ran, "{first}");
    // Other systems do not tell the name.
    let after = if cfg!(tenure_portable) { " runs" } else { " (" };
    let name = format!("process {}{after}", pid.as_raw_nonzero());
    assert!(first.contains(&name) && first.contains("sudo tenure run"), "{first}");
}
