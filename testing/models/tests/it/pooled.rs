//! A hand-over to a client with a pool of connections: the Go client's rule, and wider ones that fail.

use tenure_models::{GrantRule, Kind, Limits, PooledConfig, PooledRule, search_pooled};

const ALL: Limits =
    Limits { states: usize::MAX, liveness_every: 0, seeking: None, as_they_are: false };

const GO: PooledConfig = PooledConfig {
    rule: PooledRule::FirstRequest,
    grants: GrantRule::FullTtl,
    requests: 2,
    has_failover: true,
};

#[test]
fn the_first_request_proves_a_grant_on_any_connection() {
    let report = search_pooled(GO, ALL);
    println!("{report}");
    report.assert_sound_in_all_states(&[
        "Backdate",
        "Ask",
        "RequestArrives",
        "StrayArrives",
        "AnswerArrives",
        "NotificationArrives",
        "HolderReleases",
        "RivalTries",
        "Failover",
        "Tick",
    ]);
}

#[test]
fn each_wider_proof_gives_two_holders() {
    for rule in [PooledRule::EachAnswer, PooledRule::FirstAnswer, PooledRule::FromArrival] {
        let limits = Limits { seeking: Some(Kind::TwoBelieve), ..ALL };
        let report = search_pooled(PooledConfig { rule, ..GO }, limits);
        println!("{rule:?}: {report}");
        assert!(report.found.is_some(), "{rule:?}: {report}");
    }
}

#[test]
fn without_a_failover_each_answer_proves_a_grant() {
    let config =
        PooledConfig { rule: PooledRule::EachAnswer, requests: 3, has_failover: false, ..GO };
    let report = search_pooled(config, ALL);
    assert!(report.found.is_none(), "{report}");
}

#[test]
fn simpler_rules_for_the_ttl_of_a_hand_over_fail() {
    for (grants, kind) in
        [(GrantRule::Provisional, Kind::ShortKey), (GrantRule::AlwaysNumbered, Kind::TwoBelieve)]
    {
        let limits = Limits { seeking: Some(kind), ..ALL };
        let report = search_pooled(PooledConfig { grants, has_failover: false, ..GO }, limits);
        println!("{grants:?}: {report}");
        assert!(report.found.is_some(), "{grants:?}: {report}");
    }
}
