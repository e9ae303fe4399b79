//! A `--wait` that runs out. Its last request has only 250 ms, however long the wait was.

use tenure_testkit::cli::{at, key, shared};
use tenure_testkit::{Refusal, RefusingProxy, Server, ServerKind, Tenure};

use crate::beside_others;

#[test]
fn a_wait_that_timed_out_is_busy_and_the_command_never_starts() {
    let _host = beside_others();
    let key = key();
    shared().cmd(&["SET", &key, "somebody", "PX", "60000"]);
    let run = Tenure::to("run").server(shared()).args(["--wait", "0.5", &key]).sh("echo ran");
    run.run().code(75).stdout("").mentions(&["held by", "of 8 bytes", "after a wait of ", "s"]);
    let acquire = Tenure::to("acquire").server(shared()).args(["--ttl", "9", "-w", "0.3", &key]);
    acquire.run().code(75).stdout("").mentions(&["held by", "of 8 bytes"]);
}

#[test]
fn a_server_that_dies_during_the_wait_is_unreachable_and_not_busy() {
    let _host = beside_others();
    let server = Server::start(ServerKind::Redis70);
    let mut monitor = server.monitor();
    server.cmd(&["SET", "k", "somebody", "PX", "60000"]);
    let run = Tenure::to("run").server(&server).args(["--wait", "1.5", "k"]).sh("echo ran").start();
    monitor.lines_until(|line| line.contains("\"k\"") && line.contains("EVAL"));
    server.kill();
    run.wait()
        .code(69)
        .stdout("")
        .mentions(&["could not determine whether the lock \"k\" is free"]);
}

#[test]
fn a_wait_for_an_unreachable_server_ends_with_the_message_of_a_single_attempt() {
    let _host = beside_others();
    let server = Server::start(ServerKind::Redis70);
    server.kill();
    let run = |options: &str| at(&server.url(), &format!("run {options} k echo ran")).run();
    let single = run("-n").code(69).mentions(&["Connection refused"]);
    assert_eq!(run("--wait 300ms").code(69).stdout("").stderr, single.stderr);
}

#[test]
fn a_wait_of_once_ends_with_its_limit_and_names_the_runner() {
    let _host = beside_others();
    let key = key();
    let once = |options: &str| at(&shared().url(), &format!("once --period p {options} {key}"));
    let runner = once("--label first").sh("echo began; exec sleep 600").start();
    runner.lines(1);
    let impatient = once("--wait 300ms").sh("echo ran").run().code(75).stdout("");
    impatient.mentions(&["is running elsewhere, by first, after a wait of "]);
}

#[test]
fn wait_gives_up_in_time_if_the_server_is_silent() {
    let _host = beside_others();
    let server = Server::start(ServerKind::Redis70);
    let frozen = server.freeze_process();
    let ran = Tenure::to("wait").server(&server).args(["--wait", "1", "k"]).run();
    ran.code(69).mentions(&["whether the lock \"k\" is free: no answer within "]);
    frozen.thaw();
}

#[test]
fn a_verbose_wait_says_what_a_server_does_not_offer() {
    let _host = beside_others();
    let server = Server::start(ServerKind::Redis70);
    let key = key();
    let mute = RefusingProxy::to(&server, |command| {
        command[0].eq_ignore_ascii_case(b"SUBSCRIBE").then(|| Refusal::unknown(command))
    });
    Tenure::to("acquire").server(&server).args(["--ttl", "60", &key]).run().code(0);
    for (options, names_the_servers) in [(&["-v"][..], true), (&[], false)] {
        let run = Tenure::to("run").url(&mute.url()).args(options).args(["--wait", "1", &key]);
        let ran = run.sh("true").run().code(75);
        assert_eq!(ran.stderr.contains("at level C"), names_the_servers, "{ran:?}");
    }
}
