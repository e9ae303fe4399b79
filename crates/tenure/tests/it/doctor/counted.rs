//! A primary with replicas, at an address that does not say how many must confirm a write.

use tenure::doctor::{Guarantee, Severity, Verdict};
use tenure_testkit::{Refusal, RefusingProxy, Server, eventually};

use super::{assert_sound, deny, examine, ids, only, sound};
use crate::{LIMIT, ms, nodes::name, servers};

/// A primary, and a replica that a new client counts.
fn pair() -> (Server, Server) {
    let primary = sound().tcp().args(["--repl-diskless-sync-delay", "0"]).start();
    let port = primary.port().unwrap().to_string();
    let replica = sound().tcp().args(["--replicaof", "127.0.0.1", &port]).start();
    eventually(LIMIT, "the replica counts", || {
        examine(&primary.url()).servers[0].counted_replicas == Some(vec![name(&replica)])
    });
    (primary, replica)
}

/// A proxy that treats each `WAIT` in this way.
fn with_wait(primary: &Server, refusal: fn(&[Vec<u8>]) -> Refusal) -> RefusingProxy {
    RefusingProxy::to(primary, move |command| {
        command[0].eq_ignore_ascii_case(b"WAIT").then(|| refusal(command))
    })
}

#[test]
fn the_counted_replicas_are_named_with_the_time_that_they_take() {
    let (primary, replica) = pair();
    // The server waits in vain for a second replica, and so reports the first one late.
    let slow =
        with_wait(&primary, |_| Refusal::Instead(["WAIT", "2", "400"].map(Vec::from).into()));
    let report = examine(&slow.url());
    assert_sound(&report);
    assert_eq!(report.guarantee, Guarantee::Acknowledged);
    assert_eq!(report.crash.unwrap().second_holder, Some(false));
    assert!(report.servers[0].confirmation >= Some(ms(50)), "{report}");
    let line = format!("writes wait for {} (confirmed in ", name(&replica));
    assert!(report.to_string().contains(&line), "{report}");
    assert!(report.to_string().contains("taken back, delay them for 15 s"), "{report}");

    let fixed = examine(&(slow.url() + "?replicas=1"));
    assert_eq!(fixed.servers[0].counted_replicas, None);
    assert!(fixed.servers[0].confirmation >= Some(ms(50)), "{fixed}");
}

#[test]
fn an_address_that_waits_for_no_replica_is_told_to_drop_its_setting() {
    let (primary, _replica) = pair();
    let report = examine(&(primary.url() + "?replicas=0"));
    let finding = only(&report, "replica_loss", Severity::Warning);
    assert!(finding.remedy.starts_with("remove ?replicas=0"), "{report}");
    assert_eq!(report.guarantee, Guarantee::Server);
    assert_eq!(report.servers[0].confirmation, None);
}

#[test]
fn a_missing_permission_for_wait_is_named_before_and_after_a_first_grant() {
    let (primary, _replica) = pair();
    let running = servers::connect(&primary.url());
    drop(running.lock("order:1").acquire_within(LIMIT).unwrap());
    deny(&primary, &["-wait"]);

    let report = examine(&primary.url());
    assert!(only(&report, "permissions", Severity::Critical).remedy.contains("+wait"), "{report}");
    assert_eq!(report.verdict(), Verdict::Unavailable);
    let report = running.doctor().unwrap();
    assert!(only(&report, "no_wait", Severity::Warning).remedy.contains("+wait"), "{report}");

    // The users that take locks may have the permission that a monitor lacks.
    let monitor = servers::connect(&primary.url()).lock(tenure::doctor::KEY);
    let report = monitor.doctor_for_monitoring().unwrap();
    assert_eq!(report.verdict(), Verdict::Incomplete, "{report}");
    assert_eq!(ids(&report.unknowns), ["permissions", "replica_loss"], "{report}");
}

#[test]
fn a_wait_that_is_unknown_or_never_waits_is_reported() {
    let (primary, _replica) = pair();
    let answer_zero: fn(&[Vec<u8>]) -> Refusal =
        |_| Refusal::Instead(["EXISTS", "nothing"].map(Vec::from).into());
    for refusal in [answer_zero, Refusal::unknown] {
        let service = with_wait(&primary, refusal);
        let report = examine(&service.url());
        only(&report, "no_wait", Severity::Warning);
        assert_eq!(report.guarantee, Guarantee::Server);
        assert_eq!(report.crash.unwrap().second_holder, Some(true));
        assert_eq!(report.servers[0].counted_replicas, Some(Vec::new()));
        assert_eq!(report.servers[0].confirmation, None);
    }
}

#[test]
fn a_replica_that_is_listed_without_an_offset_needs_a_fixed_number() {
    let primary = sound().tcp().start();
    let service = RefusingProxy::to(&primary, |command| {
        const LISTING: &str = "role:master\r\nslave0:ip=10.0.0.2,port=6379,state=online,lag=0\r\n";
        let is_look = matches!(command, [name] if name.eq_ignore_ascii_case(b"INFO"));
        is_look.then(|| Refusal::Instead(["ECHO", LISTING].map(Vec::from).into()))
    });
    let report = examine(&service.url());
    let finding = only(&report, "replica_loss", Severity::Warning);
    assert!(finding.remedy.contains("`replicas=1`"), "{report}");
}

#[test]
fn a_primary_whose_only_replica_is_silent_grants_no_locks() {
    let (primary, replica) = pair();
    let _frozen = replica.freeze_process();
    let report = examine(&primary.url());
    let finding = only(&report, "replicas_missing", Severity::Critical);
    assert!(!finding.remedy.contains("?replicas="), "{report}");
    assert_eq!(report.verdict(), Verdict::Unavailable);
    assert_eq!(report.servers[0].confirmation, None);
}
