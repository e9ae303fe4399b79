//! What remains of the arrival order under overload, and its return afterwards.

use std::time::Duration;

use tenure::{OtherLibraries, list::ListOptions};
use tenure_world::World;

use super::{
    group::{Group, LARGE, Limit, PATIENT, SMALL, Tally, Wants},
    market::Market,
};
use crate::{ms, secs};

/// Only callers that arrive within twelve spreads can overtake a waiter, and the last of them has
/// left after one more. A spread is at most the crowd's limit.
#[test]
fn a_waiter_without_a_deadline_is_served_within_the_bound() {
    const LIMIT: Duration = ms(200);
    let world = World::new();
    let mut market = Market::at(&world, &world.server().url());
    let crowd = Group { callers_each: 10, limit: Limit::OnWait(LIMIT), ..LARGE };
    let crowded_clients = market.add(crowd);
    let patient = Group { clients: 1, callers_each: 1, limit: Limit::None, ..LARGE };
    market.add(patient);
    market.add_to(&crowded_clients, patient);

    market.measure(20 * LIMIT);

    let tallies = market.close();
    assert!(tallies[0].calls > 2 * tallies[0].finished, "no overload: {tallies:?}");
    for patient in &tallies[1..] {
        assert!(patient.longest_wait <= 13 * LIMIT, "{tallies:?}");
        assert!(patient.finished > 0 && patient.errors == 0, "{tallies:?}");
    }
}

#[test]
fn callers_that_can_wait_long_never_overtake_each_other() {
    let cancelled = Group { limit: Limit::OnWaitAndWork(ms(200)), ..LARGE };
    let patients = [
        PATIENT,
        Group { limit: Limit::OnWait(secs(61)), ..PATIENT },
        Group { wants: Wants::Lead, ..PATIENT },
        Group { wants: Wants::Set, ..PATIENT },
    ];
    for crowd in [LARGE, SMALL, cancelled] {
        for patient in patients {
            let world = World::new();
            let mut market = Market::at(&world, &world.server().url());
            market.add(crowd);
            market.add(Group { period: ms(600), ..patient });

            let tallies = market.measure(secs(4));

            assert!(tallies[0].missed > 30 && tallies[1].finished >= 8, "{patient:?}: {tallies:?}");
            assert_eq!(tallies[1].overtaken_by_peers, 0, "{patient:?} beside {crowd:?}");
        }
    }
}

/// More of them wait than one local queue has entries.
#[test]
fn patient_callers_keep_their_order_inside_crowded_clients() {
    let world = World::new();
    let mut market = Market::at(&world, &world.server().url());
    let clients = market.add(LARGE);
    world.advance(secs(1));
    market.add_to(&clients, Group { callers_each: 300, work: ms(2), period: secs(1), ..PATIENT });

    let tallies = market.measure(secs(4));

    assert!(tallies[1].finished > 300 && tallies[1].overtaken_by_peers == 0, "{tallies:?}");
}

/// Other callers of their local queue are cancelled, which would reveal an invisible limit.
#[test]
fn a_candidate_stays_patient_after_cancellations() {
    let world = World::new();
    let mut market = Market::at(&world, &world.server().url());
    market.add(LARGE);
    let clients = market.add(Group { wants: Wants::Lead, period: ms(600), ..PATIENT });
    let limit = Limit::OnWaitAndWork(ms(100));
    market.add_to(&clients, Group { wants: Wants::Lead, limit, ..PATIENT });

    let tallies = market.measure(secs(5));

    assert!(tallies[1].finished >= 16 && tallies[2].missed > 100, "{tallies:?}");
    assert_eq!(tallies[1].overtaken_by_peers, 0, "{tallies:?}");
}

#[test]
fn the_mark_stays_while_an_overload_lasts() {
    let one_client = Group { clients: 1, callers_each: 60, ..LARGE };
    let limit = Limit::OnWaitAndWork(ms(500));
    for group in [one_client, Group { clients: 30, callers_each: 1, limit, ..LARGE }] {
        let world = World::new();
        let url = world.server().url();
        let mut market = Market::at(&world, &url);
        let operator = world.client("operator", &url);
        let is_marked = || {
            let listed = world.finish(operator.list(ListOptions::new()).next());
            listed.is_some_and(|listed| listed.unwrap().is_overloaded)
        };
        market.add(group);
        world.advance(secs(2));

        for _ in 0..300 {
            assert!(is_marked(), "{group:?} at {:?}", world.now());
            world.advance(ms(13));
        }

        market.close();
        assert!(!is_marked(), "{group:?}");
    }
}

/// Forty workers normally wait for 80 % of their limit. Drawing makes some of them miss it, which
/// must not keep the lock overloaded permanently.
#[test]
fn the_exact_order_returns_after_a_stall() {
    const LIMIT: Duration = secs(1);
    let world = World::new();
    let server = world.server();
    let mut market = Market::at(&world, &server.url());
    let limit = Limit::OnWait(LIMIT);
    // The pause for unseen libraries, every 20 s, is longer than the time that workers can spare.
    let others = OtherLibraries::Absent;
    market.add(Group { clients: 4, callers_each: 10, limit, work: ms(20), others, ..SMALL });
    world.advance(2 * LIMIT);
    let before = market.measure(LIMIT).remove(0);
    assert!(is_orderly(&before) && before.longest_wait > LIMIT * 3 / 4, "{before:?}");

    server.freeze();
    world.advance(secs(2));
    server.thaw();

    let deadline = world.now() + 6 * LIMIT;
    while !is_orderly(&market.measure(2 * LIMIT).remove(0)) {
        assert!(world.now() < deadline, "the order has not returned");
    }
    let after = market.measure(4 * LIMIT).remove(0);
    assert!(is_orderly(&after) && after.finished > 190, "{after:?}");
}

const fn is_orderly(tally: &Tally) -> bool {
    tally.finished > 0 && tally.overtaken + tally.missed + tally.errors == 0
}
