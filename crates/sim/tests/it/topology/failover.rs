//! A failover with replicas that lag, and two primaries.

use tenure_sim::{FailoverConfig, FailoverFlaw, Kind, Promotion, search_failover};

use super::{ALL, assert_holds, assert_refuted, seeking};

/// Five requests allow a hand-over and its renewal, or two grants and a later renewal.
const DEFAULT_MODE: FailoverConfig =
    FailoverConfig { replicas: 0, promotion: Promotion::Any, requests: 5, ticks: 2, flaw: None };
const ONE_REPLICA: FailoverConfig = FailoverConfig { replicas: 1, ..DEFAULT_MODE };
const ALL_REPLICAS: FailoverConfig = FailoverConfig { replicas: 2, ..DEFAULT_MODE };

fn refute(mode: FailoverConfig, flaw: Option<FailoverFlaw>, kind: Kind) {
    assert_refuted(&search_failover(FailoverConfig { flaw, ..mode }, seeking(kind)), kind);
}

#[test]
fn grants_that_all_replicas_acknowledged_exclude_through_a_failover() {
    assert_holds(&search_failover(ALL_REPLICAS, ALL), 10_000);
}

#[test]
fn grants_that_the_promoted_replica_acknowledged_exclude_each_other() {
    let config = FailoverConfig { promotion: Promotion::Acknowledging, ..ONE_REPLICA };
    assert_holds(&search_failover(config, ALL), 10_000);
}

#[test]
fn a_failover_that_loses_no_write_makes_no_second_holder() {
    let config = FailoverConfig { promotion: Promotion::Lossless, ..DEFAULT_MODE };
    assert_holds(&search_failover(config, ALL), 10_000);
}

#[test]
fn in_every_mode_a_hold_ends_with_its_last_counted_renewal() {
    for mode in [DEFAULT_MODE, ONE_REPLICA] {
        assert_holds(&search_failover(mode, seeking(Kind::Belief)), 10_000);
    }
    refute(ALL_REPLICAS, Some(FailoverFlaw::CountsFromTheAnswer), Kind::Belief);
}

#[test]
fn a_client_that_knows_the_new_primary_holds_only_what_that_one_has() {
    for mode in [DEFAULT_MODE, ONE_REPLICA] {
        assert_holds(&search_failover(mode, seeking(Kind::StaleHold)), 10_000);
    }
}

#[test]
fn without_all_replicas_a_failover_can_make_two_holders() {
    refute(DEFAULT_MODE, None, Kind::TwoBelieve);
    refute(ONE_REPLICA, None, Kind::TwoBelieve);
}

#[test]
fn simpler_ways_to_wait_for_replicas_make_two_holders() {
    refute(ALL_REPLICAS, Some(FailoverFlaw::BareWait), Kind::TwoBelieve);
    refute(ALL_REPLICAS, Some(FailoverFlaw::UnacknowledgedRenewals), Kind::TwoBelieve);
    refute(ALL_REPLICAS, Some(FailoverFlaw::UnacknowledgedHandOver), Kind::TwoBelieve);
}

#[test]
fn a_late_word_of_the_old_primary_begins_a_hold_that_the_new_one_lacks() {
    refute(DEFAULT_MODE, Some(FailoverFlaw::TrustsOldAnswers), Kind::StaleHold);
    refute(ONE_REPLICA, Some(FailoverFlaw::TrustsOldAnswers), Kind::StaleHold);
    refute(DEFAULT_MODE, Some(FailoverFlaw::TrustsOldMessages), Kind::StaleHold);
}
