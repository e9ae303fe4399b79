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
