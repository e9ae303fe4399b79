//! Waiting: each way to end it has its own result.

use tenure_testkit::{Server, ServerKind};

use crate::tool::{Tenure, key, shared};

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
