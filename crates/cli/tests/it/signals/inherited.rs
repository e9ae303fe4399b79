//! The command inherits signal dispositions and descriptors from the process that started the tool.

use std::process::Command;

use rustix::process::Signal;
use tenure_testkit::TempDir;
use tenure_testkit::cli::{is_free, key, pid_in, shared, start_session};

use crate::TENURE;

/// Starts a program by `env` with these options, and returns its ignored and blocked signals.
fn signals(options: &[&str], tool: bool) -> String {
    let key = key();
    let mut command = Command::new("env");
    command.arg("--default-signal").args(options);
    if tool {
        command.args([TENURE, "run", "--server", &shared().url(), &key]);
    }
    // A shell would change some of them.
    command.args(["grep", "-E", "^Sig(Blk|Ign)", "/proc/self/status"]);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{options:?} {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn the_command_inherits_ignored_and_blocked_signals() {
    for options in [
        &[][..],
        &["--ignore-signal=PIPE"],
        &["--ignore-signal=CHLD"],
        &["--ignore-signal=XFSZ"],
        &["--ignore-signal=INT,QUIT,HUP"],
        &["--ignore-signal"],
        &["--block-signal=CHLD"],
        &["--block-signal=TERM,USR1,TTOU"],
        &["--block-signal"],
        &["--ignore-signal", "--block-signal"],
    ] {
        assert_eq!(signals(options, true), signals(options, false), "{options:?}");
    }
}

/// The tool would notice neither a termination signal nor the end of the command.
#[test]
fn blocked_signals_still_reach_the_tool() {
    let key = key();
    let start = |words: &[&str]| {
        let mut command = Command::new("setsid");
        command.args(["env", "--default-signal", "--block-signal", TENURE, "run"]);
        start_session(command.args(["--server", &shared().url(), &key]).args(words))
    };
    start(&["sh", "-c", "exit 7"]).wait().code(7);
    shared().cmd(&["SET", &key, "somebody", "PX", "60000"]);
    let mut monitor = shared().monitor();
    let waiting = start(&["true"]);
    // The tool has requested the lock, so it watches for signals.
    monitor.lines_until(|line| line.contains(&key) && line.contains("EVAL"));
    waiting.signal(Signal::TERM);
    waiting.wait().code(143);
}

#[test]
fn the_command_inherits_closed_descriptors() {
    for (redirection, number) in [("<&-", 0), (">&-", 1)] {
        let line = format!(
            "exec 5>&1; $T run --server {} {} sh -c 'test -e /proc/$$/fd/{number}; echo $? >&5' \
             {redirection}",
            shared().url(),
            key()
        );
        let output = Command::new("sh").args(["-c", &line]).env("T", TENURE).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), "1\n", "{redirection} {output:?}");
    }
}

/// `nohup` and `&` have this effect.
#[test]
fn with_ignored_signals_the_tool_works_and_forwards_the_others() {
    let key = key();
    let dir = TempDir::new();
    let ready = dir.path().join("ready");
    let mut command = Command::new("setsid");
    command.args(["env", "--default-signal", "--ignore-signal=INT,QUIT,HUP", TENURE, "run"]);
    let script =
        format!("trap 'exit 5' TERM; echo $$ > {}; while :; do sleep 0.02; done", ready.display());
    command.args(["--server", &shared().url(), &key, "sh", "-c", &script]);
    let running = start_session(command.stderr(std::process::Stdio::null()));
    pid_in(&ready);
    for signal in [Signal::HUP, Signal::INT, Signal::QUIT, Signal::TERM] {
        running.signal(signal);
    }
    running.wait().code(5);
    assert!(is_free(shared(), &key));
}
