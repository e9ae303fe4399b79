//! Sentinels that disagree.

use tenure_sim::{Kind, Limits, SentinelsConfig, SentinelsFlaw, search_sentinels};

use super::{ALL, assert_holds, assert_refuted, seeking};

fn refute(flaw: SentinelsFlaw, kind: Kind) {
    let config = SentinelsConfig { failovers: 1, reset: true, flaw: Some(flaw) };
    assert_refuted(&search_sentinels(config, seeking(kind)), kind);
}

#[test]
fn a_client_finds_the_newest_primary_among_sentinels_that_disagree() {
    let config = SentinelsConfig { failovers: 1, reset: true, flaw: None };
    assert_holds(&search_sentinels(config, ALL), 1_000);
    // Liveness costs ten times as much as the search, so the larger model tests it in a sample.
    let sampled = Limits { liveness_every: 16, ..ALL };
    assert_holds(&search_sentinels(SentinelsConfig { failovers: 2, ..config }, sampled), 100_000);
}

#[test]
fn the_first_or_latest_answer_leads_to_a_former_primary() {
    refute(SentinelsFlaw::FirstAnswerWins, Kind::FormerPrimary);
    refute(SentinelsFlaw::LatestAnswerWins, Kind::FormerPrimary);
}

#[test]
fn answers_from_before_a_switch_lead_back_to_the_former_primary() {
    refute(SentinelsFlaw::CountsEarlierAnswers, Kind::FormerPrimary);
}

#[test]
fn the_address_in_sentinel_master_is_that_of_the_former_primary() {
    refute(SentinelsFlaw::AddressFromMaster, Kind::WrongPrimary);
}

#[test]
fn a_client_that_never_lowers_its_epoch_stays_with_a_primary_that_no_sentinel_names() {
    refute(SentinelsFlaw::NeverStepsDown, Kind::WrongPrimary);
}
