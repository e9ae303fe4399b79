//! `tenure elect` and `tenure leader`.

use rustix::process::Signal;
use tenure_testkit::cli::{acquired, assert_has, at, everywhere, key, until_status};
use tenure_testkit::{Server, ServerKind};

/// Prints the fencing token of its term, and lasts until it is ended.
const TERM: &str = "echo $TENURE_FENCE; exec sleep 600";

/// It receives SIGCONT since its first term.
#[test]
fn a_former_leader_waits_on_after_a_stop_and_ends_by_sigterm() {
    let [servers, ..] = everywhere();
    let key = key();
    let leader = at(servers, &format!("elect --ttl 10m {key}")).sh(TERM).start();
    leader.lines(1);
    at(servers, &format!("steal --yes --ttl 60 {key}")).run().code(0);
    leader.until_it_says("waiting for another term");
    leader.signal(Signal::CONT);
    at(servers, &format!("release --force --yes {key}")).run().code(0);
    leader.lines(2);
    leader.signal(Signal::TERM);
    leader.wait().code(143);
}

#[test]
fn a_standby_survives_a_reload_and_takes_over() {
    let [servers, ..] = everywhere();
    let key = key();
    let elect = || at(servers, &format!("elect --ttl 10m {key}")).sh(TERM).start();
    let leader = elect();
    leader.lines(1);
    let standby = elect();
    until_status(servers, &key, " waits");
    for signal in [Signal::HUP, Signal::USR1, Signal::USR2] {
        standby.signal(signal);
    }
    leader.signal(Signal::TERM);
    leader.wait().code(143);
    standby.lines(1);
    standby.signal(Signal::TERM);
    standby.wait().code(143);
}

#[test]
fn a_signal_during_the_end_of_a_term_rules_out_another() {
    let [servers, ..] = everywhere();
    let script = "exec 2>/dev/null; trap 'kill -TERM $PPID; exit' TERM; echo began
        $T release $TENURE_KEY; while :; do sleep 0.02; done";
    let ran = at(servers, "elect --ttl 10m").args([key()]).sh(script).run();
    ran.code(70).stdout("began\n").mentions(&["lost the lock"]);
}

#[test]
fn a_candidate_that_cannot_lead_fails_without_waiting() {
    let [servers, ..] = everywhere();
    let key = key();
    acquired(servers, &key);
    at(servers, &format!("elect {key} /nonexistent")).run().code(127);
    let long = at(servers, &format!("elect --value {} {key} true", "x".repeat(193))).run();
    long.code(64).mentions(&["value", "192"]);
}

#[test]
fn a_value_is_one_line_and_exact_in_json() {
    let [servers, ..] = everywhere();
    let elect = at(servers, "elect --value").args(["a b\n\u{1b}%\u{4e3b}", &key()]);
    let ran = elect.sh("$T leader $TENURE_KEY; $T leader --json $TENURE_KEY").run().code(0);
    assert_has(&ran.stdout, &["a b\\n\\u{1b}%\u{4e3b}\n{", "\"a b\\u000a\\u001b%\u{4e3b}\""]);
}

#[test]
fn a_candidate_waits_for_a_late_server_but_not_for_a_password() {
    let server = Server::start(ServerKind::Redis70);
    server.kill();
    let candidate = at(&server.url(), "elect -v k echo leads").start();
    candidate.until_it_says("waiting for the lock");
    server.start_again();
    candidate.wait().code(0).stdout("leads\n");
    server.cmd(&["CONFIG", "SET", "requirepass", "secret"]);
    at(&server.url(), "elect k true").run().code(69);
}

#[test]
fn nobody_leads_during_the_minimum_hold_of_a_former_leader() {
    let [servers, ..] = everywhere();
    // The longest label leaves no room for a suffix.
    for label in ["me".to_owned(), "x".repeat(64)] {
        let key = key();
        at(servers, &format!("elect --label {label} --min-hold 10m {key} true")).run().code(0);
        at(servers, &format!("status {key}")).run().code(0);
        at(servers, &format!("leader {key}")).run().code(1).stdout("");
    }
}
