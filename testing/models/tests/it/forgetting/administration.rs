//! Backups, failovers and long locks: a server is closed when it may have lost a lock, only then,
//! and no longer than that lock can last.

use tenure_models::{
    ForgettingConfig, ForgettingFault as Fault, ForgettingRule as Rule, Kind, Limits, Report,
    search_forgetting,
};

use crate::all_in_the_soak;

/// These faults in any order, `budget` of them, all at one server.
fn at_one_server(faults: &[Fault], budget: u8) -> ForgettingConfig {
    let faults = faults.to_vec();
    ForgettingConfig { faults, budget, strikes_one: true, ..ForgettingConfig::default() }
}

/// The same for one client, with the demand that no server is closed without need.
fn undisturbed(faults: &[Fault], budget: u8) -> ForgettingConfig {
    ForgettingConfig { clients: 1, forbids_needless_closing: true, ..at_one_server(faults, budget) }
}

fn search(rule: Rule, config: &ForgettingConfig, states: usize) -> Report {
    // Searches with one client are about liveness, and small enough to try it in every state.
    let liveness_every = if config.clients == 1 { 1 } else { 101 };
    let limits = Limits { states, liveness_every, ..Limits::default() };
    let report = search_forgetting(&ForgettingConfig { rule, ..config.clone() }, limits);
    println!("{rule:?}, {} of {:?}: {report}", config.budget, config.faults);
    report
}

/// Requires this violation under `rule`, and none in as many states under the real rule.
fn refuted(rule: Rule, kind: Kind, config: &ForgettingConfig) {
    let report = search(rule, config, 2_000_000);
    assert_eq!(report.found.as_ref().expect("a violation").violation.kind(), kind);
    let sound = search(Rule::Marker, config, 2 * report.states);
    assert!(sound.found.is_none(), "under the chosen rule: {sound}");
}

/// Requires that no state has a violation.
fn holds(rule: Rule, config: &ForgettingConfig) {
    let report = search(rule, config, usize::MAX);
    assert!(report.found.is_none() && !report.capped, "{report}");
}

/// The same for a part of the states, and for all of them in the soak.
fn holds_in_part(rule: Rule, config: &ForgettingConfig) {
    let report = search(rule, config, all_in_the_soak());
    assert!(report.found.is_none(), "{report}");
}

#[test]
fn a_new_replid_alone_must_not_close_a_server() {
    for fault in [Fault::Renamed, Fault::Detached] {
        let config = undisturbed(&[fault], 1);
        refuted(Rule::Released, Kind::Stuck, &config);
        holds(Rule::Marker, &config);
    }
}

#[test]
fn a_former_replica_needs_a_receipt_to_outlast_a_backup() {
    let config = undisturbed(&[Fault::FailedBack, Fault::Renamed, Fault::StatsReset], 3);
    refuted(Rule::NoReceipt, Kind::Stuck, &config);
    holds(Rule::Marker, &config);
}

#[test]
fn an_expired_backlog_hides_a_promotion_from_the_second_replid() {
    let config = at_one_server(&[Fault::FailedBack, Fault::Renamed], 2);
    refuted(Rule::SecondIdAlone, Kind::TwoBelieve, &config);
}

#[test]
fn a_reset_of_the_statistics_hides_a_promotion_from_the_count_of_bytes() {
    let config = at_one_server(&[Fault::FailedBack, Fault::StatsReset], 2);
    refuted(Rule::BytesAlone, Kind::TwoBelieve, &config);
}

/// The limit of the rule, which the promises name: such a server shows what one shows after a backup.
#[test]
fn both_together_hide_a_promotion() {
    let config = at_one_server(&[Fault::FailedBack, Fault::Renamed, Fault::StatsReset], 3);
    let found = search(Rule::Marker, &config, 2_000_000).found.expect("two holders");
    assert_eq!(found.violation.kind(), Kind::TwoBelieve);
}

#[test]
fn a_former_replica_must_not_pass_for_a_durable_server_that_restarted() {
    let faults = [Fault::Replicated, Fault::Renamed];
    let config = ForgettingConfig { is_durable: true, ..at_one_server(&faults, 2) };
    refuted(Rule::Released, Kind::TwoBelieve, &config);
}

#[test]
fn one_long_lock_must_not_close_a_quorum_for_other_locks() {
    let faults = vec![Fault::LongLock, Fault::Restored];
    let config = ForgettingConfig { faults, budget: 3, clients: 1, ..ForgettingConfig::default() };
    refuted(Rule::Released, Kind::Stuck, &config);
    holds_in_part(Rule::Marker, &config);
}

/// The marker is as old as the data, so a record of when its locks expire misses the lost ones.
#[test]
fn a_server_must_also_wait_for_locks_that_its_marker_never_saw() {
    refuted(Rule::KnownLocksAlone, Kind::TwoBelieve, &at_one_server(&[Fault::Restored], 1));
}

#[test]
fn the_span_of_a_lock_is_enough_without_a_declared_one() {
    let faults = [Fault::Restored, Fault::FailedBack];
    holds(Rule::Marker, &ForgettingConfig { declared: 0, ..at_one_server(&faults, 1) });
}

#[test]
fn a_declared_span_covers_clients_whose_own_is_too_short() {
    let too_short = ForgettingConfig { span: 1, ..at_one_server(&[Fault::Restored], 1) };
    holds(Rule::Marker, &too_short);
    let undeclared = ForgettingConfig { declared: 0, ..too_short };
    let found = search(Rule::Marker, &undeclared, 2_000_000).found.expect("two holders");
    assert_eq!(found.violation.kind(), Kind::TwoBelieve);
}

#[test]
fn a_server_reopened_while_nobody_holds_never_makes_two_holders() {
    holds_in_part(Rule::Marker, &at_one_server(&[Fault::Restored, Fault::Reopened], 2));
}

const ADMINISTRATION: [Fault; 5] =
    [Fault::Renamed, Fault::Detached, Fault::FailedBack, Fault::Restored, Fault::StatsReset];

#[test]
fn two_acts_of_administration_never_make_two_holders() {
    holds_in_part(Rule::Marker, &at_one_server(&ADMINISTRATION, 2));
}

#[test]
fn three_failovers_and_backups_never_make_two_holders() {
    holds_in_part(Rule::Marker, &at_one_server(&[Fault::FailedBack, Fault::Renamed], 3));
}

#[test]
fn clients_of_two_releases_never_make_two_holders() {
    // The two rules differ in what they make of these.
    let faults = [Fault::FailedBack, Fault::Renamed];
    holds_in_part(Rule::Mixed, &at_one_server(&faults, 2));
}
