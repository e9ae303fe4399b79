//! Servers that do not answer every question.

use tenure::doctor::{Guarantee, Severity, Verdict};
use tenure_testkit::{Refusal, RefusingProxy};

use super::{deny, examine, ids, only, sound, text};

#[test]
fn what_this_user_may_not_read_is_unknown_and_no_finding() {
    let server = sound().args(["--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lru"]).start();
    deny(&server, &["-info", "-config", "-scan"]);
    let report = examine(&server.url());
    assert_eq!((report.verdict(), report.guarantee), (Verdict::Incomplete, Guarantee::Server));
    assert_eq!(
        ids(&report.unknowns),
        ["eviction", "fence_memory", "persistence", "replica_loss", "writable_replica"]
    );
    assert!(report.unknowns.iter().all(|unknown| unknown.severity == Severity::Unknown));
    assert_eq!(text(&report.unknowns[0], "reason"), "this user may not run INFO");
}

#[test]
fn a_service_without_config_shows_a_missing_log_but_not_its_syncs() {
    let server = sound().start();
    let service = RefusingProxy::to(&server, |command| {
        command[0].eq_ignore_ascii_case(b"CONFIG").then(|| Refusal::unknown(command))
    });
    let report = examine(&service.url());
    assert_eq!(report.verdict(), Verdict::Incomplete);
    assert_eq!(ids(&report.unknowns), ["persistence"]);
    super::set(&server, "appendonly", "no");
    only(&examine(&service.url()), "persistence", Severity::Warning);
}

#[test]
fn a_monitor_that_may_only_read_does_not_know_whether_a_server_grants_locks() {
    let server = sound().tcp().start();
    let page = include_str!("../../../../../docs/acl.md");
    for user in ["viewer", "lister"] {
        let block = page.split("```").find(|it| it.contains(&format!("SETUSER {user}"))).unwrap();
        let words: Vec<_> = block.split_whitespace().skip(1).collect();
        assert!(server.cmd(&words).is_ok());
        let url = server.url().replacen("://", &format!("://{user}:password@"), 1);
        let lock = crate::servers::connect(&url).lock(tenure::doctor::KEY);

        let report = lock.doctor_for_monitoring().unwrap();
        assert_eq!(report.verdict(), Verdict::Incomplete, "{report}");
        assert_eq!(report.servers[0].grants_locks, None);
        assert_eq!(report.unknowns[0].id, "permissions");
        only(&lock.doctor().unwrap(), "permissions", Severity::Critical);
    }
}
