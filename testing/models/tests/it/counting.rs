//! The default rule about replicas: simpler ones that fail, and the conditions of its promise.

use tenure_models::{
    CountingConfig, CountingFlaw, Kind, Limits, Partition, Report, search_counting,
};

const ALL: Limits =
    Limits { states: usize::MAX, liveness_every: 0, seeking: None, as_they_are: false };

const REAL: CountingConfig = CountingConfig {
    flaw: None,
    partition: None,
    has_sentinels: false,
    has_tool: false,
    promotes_any: false,
    changes: 2,
    // A new client's first look, and a later one.
    looks: 2,
    // Enough to give up a replica, and to write twice afterwards.
    writes: 4,
};

/// A client that waits for a lock. Its looks suffice to give up a replica with its next write.
const WAITER: CountingConfig = CountingConfig { looks: 6, writes: 3, ..REAL };

const WITH_TOOL: CountingConfig = CountingConfig { has_tool: true, changes: 1, ..REAL };

#[track_caller]
fn assert_safe(config: CountingConfig) -> Report {
    let report = search_counting(config, ALL);
    println!("{config:?}: {report}");
    assert!(report.found.is_none(), "{config:?}: {report}");
    report
}

#[track_caller]
fn assert_loses_a_write(config: CountingConfig) {
    let seeking = Some(Kind::AcknowledgedButLost);
    let report = search_counting(config, Limits { seeking, ..ALL });
    println!("{config:?}: {report}");
    assert!(report.found.is_some(), "{config:?}: {report}");
}

#[test]
fn a_confirmed_write_is_at_each_replica_that_was_seen_and_not_given_up() {
    for config in [REAL, WITH_TOOL] {
        assert_safe(config).assert_sound_in_all_states(&[
            "Look",
            "Write",
            "WaitReturns",
            "WaitTimesOut",
            "Judge",
            "Replicate",
            "FallSilent",
            "HangUp",
            "Promote",
        ]);
    }
}

#[test]
fn a_replica_that_restarts_empty_has_each_write_from_when_it_was_seen_level() {
    assert_safe(CountingConfig { writes: 3, ..REAL }).assert_sound_in_all_states(&["Restart"]);
}

#[test]
fn a_replica_that_was_given_up_or_never_seen_may_lack_a_write() {
    assert_loses_a_write(CountingConfig { promotes_any: true, ..REAL });
}

#[test]
fn one_confirmation_of_two_is_too_few() {
    assert_loses_a_write(CountingConfig { flaw: Some(CountingFlaw::OneReplica), ..REAL });
}

#[test]
fn the_answer_to_wait_may_count_a_replica_that_was_given_up() {
    let flaw = Some(CountingFlaw::TrustsNumber);
    assert_loses_a_write(CountingConfig { flaw, changes: 0, ..REAL });
}

#[test]
fn a_tool_that_is_only_level_with_one_replica_may_stand_in_for_the_other() {
    let flaw = Some(CountingFlaw::SubtractsLeadingTools);
    let report = search_counting(CountingConfig { flaw, ..WITH_TOOL }, ALL).to_string();
    assert!(report.contains("Replicate(2)"), "{report}");
}

#[test]
fn a_waiters_looks_give_up_no_replica_that_a_partition_has_cut_off() {
    assert_safe(WAITER);
    assert_safe(CountingConfig { partition: Some(Partition::Silent), changes: 1, ..WAITER });
    for partition in [Partition::Reset, Partition::WithReplica].map(Some) {
        let watched = CountingConfig { partition, has_sentinels: true, ..WAITER };
        assert_safe(watched);
        // One write precedes the partition, and the other alone is too short to give up a replica.
        let flaw = Some(CountingFlaw::IgnoresSentinels);
        assert_loses_a_write(CountingConfig { flaw, writes: 2, ..watched });
    }
}

#[test]
fn a_waiter_confirms_nothing_at_a_primary_whose_address_has_moved() {
    let moved = CountingConfig { partition: Some(Partition::AddressMoves), changes: 1, ..WAITER };
    assert_safe(moved);
    assert_loses_a_write(CountingConfig { flaw: Some(CountingFlaw::TrustsOldConnection), ..moved });
}

#[test]
fn a_replica_that_returns_and_is_promoted_while_the_client_is_idle_is_noticed() {
    let moved = CountingConfig { partition: Some(Partition::AddressMoves), changes: 3, ..REAL };
    assert_safe(moved);
    assert_loses_a_write(CountingConfig { flaw: Some(CountingFlaw::IgnoresDepartures), ..moved });
}

#[test]
fn a_client_never_goes_back_to_a_primary_whose_successor_it_has_met() {
    let two = CountingConfig { partition: Some(Partition::TwoPrimaries), changes: 1, ..REAL };
    assert_safe(two);
    assert_loses_a_write(CountingConfig { flaw: Some(CountingFlaw::IgnoresHistory), ..two });
}

#[test]
fn replicas_that_all_leave_at_once_are_not_given_up() {
    let left = CountingConfig { partition: Some(Partition::AllLeave), changes: 0, ..WAITER };
    assert_safe(left);
    assert_loses_a_write(CountingConfig { flaw: Some(CountingFlaw::IgnoresHistory), ..left });
}

#[test]
fn a_silent_partition_loses_nothing_at_one_address() {
    assert_safe(CountingConfig { partition: Some(Partition::Silent), changes: 1, ..REAL });
}

#[test]
fn only_sentinels_tell_other_partitions_from_the_fault_of_a_replica() {
    for partition in [Partition::Reset, Partition::WithReplica].map(Some) {
        let changes = if partition == Some(Partition::Reset) { 2 } else { 0 };
        let watched = CountingConfig { partition, has_sentinels: true, changes, ..REAL };
        assert_safe(watched);
        let flaw = Some(CountingFlaw::IgnoresSentinels);
        assert_loses_a_write(CountingConfig { flaw, ..watched });
    }
}
