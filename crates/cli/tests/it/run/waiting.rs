//! Waiting: each way to end it has its own result.

use std::fs;

use tenure_testkit::{Server, ServerKind, TempDir};

use crate::tool::{Tenure, is_free, key, shared};

#[test]
fn a_wait_that_timed_out_is_busy_and_the_command_never_starts() {
    let key = key();
    shared().cmd(&["SET", &key, "somebody", "PX", "60000"]);
    let run = Tenure::new().server(shared()).args(["--wait", "1", &key]).sh("echo ran");
    run.run().code(75).stdout("").mentions(&["held by", "somebody", "after a wait of ", "s"]);
    let acquire = Tenure::to("acquire").server(shared()).args(["--ttl", "9", "-w", "0.9", &key]);
    acquire.run().code(75).stdout("").mentions(&["held by", "somebody"]);
}

#[test]
fn a_server_that_dies_during_the_wait_is_unreachable_and_not_busy() {
    let server = Server::start(ServerKind::Redis70);
    let mut monitor = server.monitor();
    server.cmd(&["SET", "k", "somebody", "PX", "60000"]);
    let run = Tenure::new().server(&server).args(["--wait", "1.5", "k"]).sh("echo ran").start();
    monitor.lines_until(|line| line.contains("\"k\"") && line.contains("EVAL"));
    server.kill();
    run.wait()
        .code(69)
        .stdout("")
        .mentions(&["could not determine whether the lock \"k\" is free"]);
}

#[test]
fn a_wait_without_a_limit_reports_once_that_the_server_has_gone() {
    let server = Server::start(ServerKind::Redis70);
    server.cmd(&["SET", "k", "somebody", "PX", "3600000"]);
    let mut monitor = server.monitor();
    let run = Tenure::new().server(&server).args(["-q", "k"]).sh("echo ran").start();
    // The monitor may show the attempt before its reply is sent, and without that no wait begins.
    monitor.lines_until(|line| line.contains(" lua] ") && line.contains("\"k\""));
    monitor.lines_until(|line| line.contains("\"k\"") && line.contains("EVAL"));
    server.kill();
    run.first_words();
    server.restart_empty();
    let ran = run.wait().code(0).stdout("ran\n");
    ran.mentions(&["still waiting for the lock \"k\", but the server", "cannot be reached"]);
}

#[test]
fn by_default_all_run_in_turn_and_without_waiting_only_one_does() {
    let help = Tenure::to("run").args(["--help"]).run().code(0).stdout;
    assert!(help.starts_with("Wait for the lock, run a command"), "{help}");
    let key = key();
    let dir = TempDir::new();
    let go_on = dir.path().join("go_on");
    let script = format!("echo ran; while [ ! -e {} ]; do sleep 0.02; done", go_on.display());
    let start = |options: &[&str]| {
        let run = Tenure::new().server(shared()).args(options).args([&key]).sh(&script);
        run.start()
    };
    let first = start(&["-n"]).until_held(&key);
    let others: Vec<_> = (0..4).map(|_| start(&["-n"])).collect();
    for other in others {
        other.wait().code(75).stdout("");
    }
    let waiting: Vec<_> = (0..4).map(|_| start(&[])).collect();
    fs::write(&go_on, "").unwrap();
    first.wait().code(0).stdout("ran\n");
    for one in waiting {
        one.wait().code(0).stdout("ran\n").silent();
    }
}

#[test]
fn verbose_names_the_holder_while_waiting() {
    let key = key();
    shared().cmd(&["SET", &key, "somebody", "PX", "60000"]);
    let run = Tenure::new().server(shared()).args(["--verbose", &key]).sh("echo ran");
    let running = run.start();
    let message = running.first_words();
    assert!(message.contains("waiting for the lock") && message.contains("somebody"), "{message}");
    shared().cmd(&["DEL", &key]);
    let ran = running.wait().code(0).stdout("ran\n");
    let lines: Vec<_> = ran.stderr.lines().collect();
    assert_eq!(lines.len(), 3, "{ran:?}");
    assert!(lines[1].contains("acquired the lock") && lines[1].contains(", number "), "{ran:?}");
    assert!(lines[2].contains("released the lock"), "{ran:?}");
    assert!(is_free(shared(), &key));
}
