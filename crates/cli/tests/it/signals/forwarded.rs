//! Signals that the tool receives.

use std::fs;

use rustix::process::{Pid, Signal, kill_process};
use tenure_testkit::{TempDir, Value, eventually, scale};

use crate::tool::{PATIENCE, TENURE, Tenure, is_free, is_running, key, pid_in, shared};

/// The signals that the tool forwards: all with a name that end a process by default, except those
/// for its own faults, and SIGPIPE and SIGXFSZ, which the tool ignores.
fn handed_on() -> impl Iterator<Item = Signal> {
    let kept = [
        Signal::KILL,
        Signal::ILL,
        Signal::TRAP,
        Signal::BUS,
        Signal::FPE,
        Signal::SEGV,
        Signal::SYS,
        Signal::PIPE,
        Signal::XFSZ,
        // By default, these do not end a process.
        Signal::CHILD,
        Signal::CONT,
        Signal::STOP,
        Signal::TSTP,
        Signal::TTIN,
        Signal::TTOU,
        Signal::URG,
        Signal::WINCH,
    ];
    (1..32).filter_map(Signal::from_named_raw).filter(move |signal| !kept.contains(signal))
}

/// A command that records SIGTERM and SIGUSR1. It handles both before it checks whether it may
/// exit.
fn recorder(dir: &TempDir) -> String {
    let file = |name: &str| dir.path().join(name).display().to_string();
    format!(
        "exec 2>/dev/null; trap 'echo TERM >> {}' TERM; trap ': > {}' USR1; echo $$ > {}; \
         while [ ! -e {} ]; do sleep 0.02; done; exit 5",
        file("signals"),
        file("marked"),
        file("ready"),
        file("done")
    )
}

/// A supervisor that signals a whole control group also signals nested tools.
#[test]
fn the_command_gets_no_second_sigterm_within_a_moment() {
    let key = key();
    let dir = TempDir::new();
    let file = |name: &str| dir.path().join(name);
    let running = Tenure::new().server(shared()).args([&key]).sh(&recorder(&dir)).start();
    pid_in(&file("ready"));
    running.signal(Signal::TERM);
    eventually(PATIENCE, "it receives the signal", || file("signals").exists());
    running.signal(Signal::TERM);
    running.signal(Signal::USR1);
    eventually(PATIENCE, "the last signal has come", || file("marked").exists());
    fs::write(file("done"), "").unwrap();
    running.wait().code(5).silent();
    assert_eq!(fs::read_to_string(file("signals")).unwrap(), "TERM\n");
}

/// systemd does this by default, and tells the tool that it is the main process of a unit.
#[test]
fn the_command_gets_one_signal_when_a_supervisor_signals_the_whole_unit() {
    for also_command in [true, false] {
        let key = key();
        let dir = TempDir::new();
        let file = |name: &str| dir.path().join(name);
        fs::write(file("command"), recorder(&dir)).unwrap();
        let script = format!(
            "SYSTEMD_EXEC_PID=$$ exec {TENURE} run --server {} {key} sh {}",
            shared().url(),
            file("command").display()
        );
        let mut unit = crate::tool::in_a_session();
        let mut unit = unit.args(["sh", "-c", &script]).spawn().unwrap();
        let command = pid_in(&file("ready"));
        let tool = Pid::from_child(&unit);
        let reported =
            || eventually(PATIENCE, "it receives the signal", || file("signals").exists());
        if also_command {
            kill_process(command, Signal::TERM).unwrap();
            reported();
        }
        kill_process(tool, Signal::TERM).unwrap();
        if !also_command {
            reported();
        }
        kill_process(tool, Signal::USR1).unwrap();
        eventually(PATIENCE, "the last signal has come", || file("marked").exists());
        fs::write(file("done"), "").unwrap();
        assert_eq!(unit.wait().unwrap().code(), Some(5));
        assert_eq!(fs::read_to_string(file("signals")).unwrap(), "TERM\n", "{also_command}");
        assert!(is_free(shared(), &key));
    }
}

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
        let running = Tenure::new().server(shared()).args([&key]).sh(&script).start();
        eventually(PATIENCE, "the command is ready", || ready.exists());
        running.signal(signal);
        running.wait().code(5).stdout("1\n").silent();
        assert!(is_free(shared(), &key), "after {signal:?}");
    }
}

#[test]
fn a_forwarded_signal_reaches_the_children_of_the_command() {
    for round in 0..scale(20, 100) {
        let (signal, name) =
            if round % 2 == 0 { (Signal::TERM, "TERM") } else { (Signal::HUP, "HUP") };
        let key = key();
        let dir = TempDir::new();
        let pid = dir.path().join("pid");
        let grandchild = format!("echo $$ > {}; exec sleep 300", pid.display());
        // The shell outlives its child only to report that it got the signal, too.
        let script = format!("trap 'exit 7' {name}; sh -c '{grandchild}' & while :; do wait; done");
        let running = Tenure::new().server(shared()).args([&key]).sh(&script).start();
        let grandchild = pid_in(&pid);
        running.signal(signal);
        running.wait().code(7).silent();
        eventually(PATIENCE, "the grandchild has ended", || !is_running(grandchild));
        assert!(is_free(shared(), &key), "after {name}");
    }
}

#[test]
fn killing_the_tool_kills_the_command_and_the_lock_ends_with_its_ttl() {
    let kill = |_| {
        let key = key();
        let dir = TempDir::new();
        let ready = dir.path().join("ready");
        let script = format!("trap '' TERM HUP INT; echo $$ > {}; exec sleep 300", ready.display());
        let running = Tenure::new().server(shared()).args(["--ttl", "2", &key]).sh(&script).start();
        let child = pid_in(&ready);
        running.signal(Signal::KILL);
        assert!(running.wait().code.is_none());
        eventually(PATIENCE, "the command has died with the tool", || !is_running(child));
        key
    };
    let keys: Vec<_> = (0..scale(20, 100)).map(kill).collect();
    for key in keys {
        eventually(PATIENCE, "the lock ends", || is_free(shared(), &key));
    }
}

#[test]
fn a_signal_ends_the_wait_and_leaves_no_key() {
    let run = |key: &str| Tenure::new().server(shared()).args([key]).sh("echo ran");
    let acquire = |key: &str| Tenure::to("acquire").server(shared()).args(["--ttl", "9", key]);
    for signal in handed_on() {
        for wait in [&run as &dyn Fn(&str) -> Tenure, &acquire] {
            let key = key();
            shared().cmd(&["SET", &key, "somebody", "PX", "60000"]);
            let mut monitor = shared().monitor();
            let running = wait(&key).start();
            // The tool has requested the lock, so it watches for signals.
            monitor.lines_until(|line| line.contains(&key) && line.contains("EVAL"));
            running.signal(signal);
            running.wait().code(128 + signal.as_raw()).stdout("").silent();
            let value = shared().cmd(&["GET", &key]);
            assert_eq!(value, Value::Bulk(b"somebody".to_vec()), "{signal:?}");
            shared().cmd(&["DEL", &key]);
            let left = shared().cmd(&["KEYS", &format!("*{key}*")]);
            assert_eq!(left, Value::Array(Vec::new()), "{signal:?}");
        }
    }
}

/// Otherwise nothing but SIGKILL would end the tool.
#[test]
fn after_the_command_a_signal_reaches_the_processes_that_are_waited_for() {
    let key = key();
    let dir = TempDir::new();
    let left = dir.path().join("left");
    let script = format!("setsid sh -c 'sleep 300 & echo $$ > {}; wait' & exit 7", left.display());
    let run = Tenure::new().server(shared()).args(["--wait-group", &key]).sh(&script).start();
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
