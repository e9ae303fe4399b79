//! Waiters that overtake each other or leave: the real rules, and simpler ones that fail.

use tenure_models::{Kind, Limits, OrderConfig, OrderFlaw, search_order};

const ALL: Limits =
    Limits { states: usize::MAX, liveness_every: 0, seeking: None, as_they_are: false };

const ARRIVALS: OrderConfig = OrderConfig {
    is_overloaded: false,
    has_patient_callers: false,
    has_other_library: true,
    ticks: 4,
    flaw: None,
};

const DRAWS: OrderConfig = OrderConfig { is_overloaded: true, ticks: 3, ..ARRIVALS };

const PATIENCE: OrderConfig = OrderConfig { has_patient_callers: true, ticks: 2, ..DRAWS };

const STEPS: [&str; 4] = ["Ask", "Release", "OtherLibraryTakes", "Tick"];

#[test]
fn exclusion_and_fencing_hold_with_any_tickets_and_reports() {
    let report = search_order(DRAWS, ALL);
    println!("{report}");
    report.assert_sound_in_all_states(&STEPS);
}

#[test]
fn patient_callers_keep_their_order_under_any_overload() {
    let report = search_order(PATIENCE, ALL);
    println!("{report}");
    report.assert_sound_in_all_states(&STEPS);
    report.assert_sound(&["CrowdReports"]);
}

#[test]
fn no_waiter_sleeps_beside_a_free_lock_after_the_first_has_left() {
    let report = search_order(ARRIVALS, ALL);
    println!("{report}");
    report.assert_sound_in_all_states(&STEPS);
}

#[test]
fn each_simpler_rule_for_the_order_is_refuted() {
    let minimum_holds = OrderConfig { has_other_library: false, ..ARRIVALS };
    for (flaw, config, kind) in [
        (OrderFlaw::NextIsNotTold, ARRIVALS, Kind::Stuck),
        (OrderFlaw::NextIsNotTold, minimum_holds, Kind::Stuck),
        (OrderFlaw::TicketIsFencingToken, DRAWS, Kind::Numbers),
        (OrderFlaw::FirstPlaceIsGrant, DRAWS, Kind::TwoBelieve),
        (OrderFlaw::PatienceIsNotMarked, PATIENCE, Kind::Fifo),
    ] {
        let limits = Limits { seeking: Some(kind), ..ALL };
        let report = search_order(OrderConfig { flaw: Some(flaw), ..config }, limits);
        println!("{flaw:?}: {report}");
        assert!(report.found.is_some(), "{flaw:?}: {report}");
    }
}
