//! Commits with `?replicas=N`: the rule, simpler ones that fail, and the conditions of its promise.

use tenure_models::{
    ConfirmationConfig, ConfirmationFlaw, ConfirmationHazard, Kind, Limits, Report,
    search_confirmation,
};

const ALL: Limits =
    Limits { states: usize::MAX, liveness_every: 0, seeking: None, as_they_are: false };

const REAL: ConfirmationConfig =
    ConfirmationConfig { flaw: None, hazard: None, has_migration: true };

const ONE_SHARD: ConfirmationConfig = ConfirmationConfig { has_migration: false, ..REAL };

#[track_caller]
fn assert_safe(config: ConfirmationConfig) -> Report {
    let report = search_confirmation(config, ALL);
    println!("{config:?}: {report}");
    assert!(report.found.is_none(), "{config:?}: {report}");
    report
}

#[track_caller]
fn assert_loses_a_commit(config: ConfirmationConfig) {
    let seeking = Some(Kind::AcknowledgedButLost);
    let report = search_confirmation(config, Limits { seeking, ..ALL });
    println!("{config:?}: {report}");
    assert!(report.found.is_some(), "{config:?}: {report}");
}

#[test]
fn a_confirmed_commit_survives_a_failover_and_a_migration() {
    assert_safe(REAL).assert_sound_in_all_states(&[
        "NoteOwner",
        "Commit",
        "Refuse",
        "LoseReply",
        "FindReceipt",
        "WaitBehindCommitReturns",
        "WaitBehindCommitFails",
        "Touch",
        "WaitReturns",
        "Replicate",
        "Failover",
        "BeginMigration",
        "Move",
        "EndMigration",
    ]);
}

#[test]
fn without_a_wait_a_failover_loses_the_commit() {
    assert_loses_a_commit(ConfirmationConfig { flaw: Some(ConfirmationFlaw::NoWait), ..ONE_SHARD });
}

#[test]
fn a_renewal_succeeds_at_a_new_primary_that_lacks_the_commit() {
    let flaw = Some(ConfirmationFlaw::Renewal);
    assert_loses_a_commit(ConfirmationConfig { flaw, ..ONE_SHARD });
}

#[test]
fn a_wait_behind_a_read_proves_nothing() {
    let flaw = Some(ConfirmationFlaw::ReadsReceipt);
    assert_loses_a_commit(ConfirmationConfig { flaw, ..ONE_SHARD });
}

#[test]
fn a_wait_behind_a_copy_that_has_not_written_proves_nothing() {
    for flaw in [ConfirmationFlaw::TrustsResend, ConfirmationFlaw::KeepsFirstAnswer].map(Some) {
        assert_loses_a_commit(ConfirmationConfig { flaw, ..ONE_SHARD });
    }
}

#[test]
fn a_receipt_that_has_migrated_says_nothing_about_its_data() {
    for flaw in [ConfirmationFlaw::AnyOwner, ConfirmationFlaw::FollowsAsk].map(Some) {
        assert_safe(ConfirmationConfig { flaw, ..ONE_SHARD });
        assert_loses_a_commit(ConfirmationConfig { flaw, ..REAL });
    }
}

#[test]
fn a_replica_that_is_not_counted_may_lack_the_commit() {
    let hazard = Some(ConfirmationHazard::UncountedReplica);
    assert_loses_a_commit(ConfirmationConfig { hazard, ..ONE_SHARD });
}

#[test]
fn a_migration_loses_the_keys_that_the_targets_replica_lacks() {
    let hazard = Some(ConfirmationHazard::TargetFailsEarly);
    assert_loses_a_commit(ConfirmationConfig { hazard, ..REAL });
}
