//! Guarded reads and commits: the rule, simpler ones that fail, and the conditions of its promises.

use tenure_models::{
    GuardedConfig, GuardedFlaw, GuardedHazard, Kind, Limits, Report, search_guarded,
};

const ALL: Limits =
    Limits { states: usize::MAX, liveness_every: 0, seeking: None, as_they_are: false };

const REAL: GuardedConfig =
    GuardedConfig { flaw: None, hazard: None, copies: [2, 1], has_failover: true };

const ONE_SERVER: GuardedConfig = GuardedConfig { has_failover: false, ..REAL };

#[track_caller]
fn assert_safe(config: GuardedConfig) -> Report {
    let report = search_guarded(config, ALL);
    println!("{config:?}: {report}");
    assert!(report.found.is_none(), "{config:?}: {report}");
    report
}

#[track_caller]
fn assert_breaks(config: GuardedConfig, kind: Kind) {
    let report = search_guarded(config, Limits { seeking: Some(kind), ..ALL });
    println!("{config:?}: {report}");
    assert!(report.found.is_some(), "{config:?}: {report}");
}

#[test]
fn guarded_commits_survive_a_failover_and_repeated_requests() {
    assert_safe(REAL).assert_sound_in_all_states(&[
        "Grant",
        "LearnOfGrant",
        "KeyEnds",
        "Read",
        "Send",
        "LastCopyArrives",
        "StrayArrives",
        "ReceiptExpires",
        "Failover",
    ]);
}

#[test]
fn a_check_at_the_write_alone_loses_an_update_in_a_failover() {
    let flaw = Some(GuardedFlaw::PlainRead);
    assert_safe(GuardedConfig { flaw, ..ONE_SERVER });
    assert_breaks(GuardedConfig { flaw, ..REAL }, Kind::LostUpdate);
}

#[test]
fn without_receipts_a_commit_runs_twice() {
    let config = GuardedConfig { flaw: Some(GuardedFlaw::NoReceipts), ..ONE_SERVER };
    assert_breaks(config, Kind::AppliedTwice);
    assert_breaks(config, Kind::RefusedButStored);
}

#[test]
fn a_receipt_that_is_read_after_the_grant_lets_a_stored_commit_be_refused() {
    let flaw = Some(GuardedFlaw::ReceiptAfterGrant);
    assert_breaks(GuardedConfig { flaw, ..ONE_SERVER }, Kind::RefusedButStored);
}

#[test]
fn the_lock_token_alone_lets_a_commit_run_under_a_second_grant() {
    let config = GuardedConfig { flaw: Some(GuardedFlaw::LockTokenAlone), ..ONE_SERVER };
    assert_breaks(config, Kind::OutsideGrant);
    assert_breaks(config, Kind::LostUpdate);
}

#[test]
fn a_refusal_after_the_receipt_has_expired_proves_nothing() {
    let flaw = Some(GuardedFlaw::NoTimeLimit);
    assert_breaks(GuardedConfig { flaw, ..ONE_SERVER }, Kind::RefusedButStored);
}

#[test]
fn a_former_primary_refuses_a_commit_that_the_new_one_has_stored() {
    let hazard = Some(GuardedHazard::ReturnToFormerPrimary);
    assert_breaks(GuardedConfig { hazard, ..REAL }, Kind::RefusedButStored);
}

#[test]
fn two_primaries_that_give_one_lock_token_the_same_fencing_token_lose_an_update() {
    let hazard = Some(GuardedHazard::EqualFencingTokens);
    assert_safe(GuardedConfig { hazard, ..ONE_SERVER });
    assert_breaks(GuardedConfig { hazard, ..REAL }, Kind::LostUpdate);
}

#[test]
fn a_second_commit_of_one_hold_is_safe_only_without_a_failover() {
    let hazard = Some(GuardedHazard::SecondCommit);
    assert_safe(GuardedConfig { hazard, ..ONE_SERVER });
    assert_breaks(GuardedConfig { hazard, ..REAL }, Kind::LostUpdate);
}

#[test]
fn a_commit_with_an_unknown_outcome_can_run_after_its_holders_next_read() {
    let hazard = Some(GuardedHazard::CommitAfterUnknown);
    assert_breaks(GuardedConfig { hazard, ..ONE_SERVER }, Kind::LostUpdate);
}

#[test]
fn a_copy_that_outlasts_the_receipt_runs_again_while_the_lock_is_held() {
    let hazard = Some(GuardedHazard::CopyOutlastsReceipt);
    assert_breaks(GuardedConfig { hazard, ..ONE_SERVER }, Kind::AppliedTwice);
}
