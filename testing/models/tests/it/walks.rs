//! Random walks through models that are too large to search.

use tenure_models::{Config, Faults, Flaw, HandOver, walk};
use tenure_testkit::{scale, soak_seed};

use crate::protocol::kinds_of_step;

fn walks(name: &str, config: Config, seed: u64) {
    let walks = scale(10_000, 500_000);
    let report = walk(config, walks, 120, seed + 10 * soak_seed());
    println!("{name}: {walks} walks, {report}");
    report.assert_sound(&kinds_of_step(config));
}

const FAULTS: Faults =
    Faults { ticks: Some(10), disconnects: 3, crashes: 1, renewals: 2, ..Faults::NONE };

fn three() -> Config {
    Config { clients: 3, attempts: 2, faults: FAULTS, ..Config::default() }
}

#[test]
fn three_clients_that_come_twice() {
    walks("one at a time", three(), 1);
    walks("one served at a time", Config { most_served: 1, ..three() }, 2);
}

#[test]
fn three_clients_with_two_waiters_each() {
    let config = Config { together: true, most_served: 2, ..three() };
    walks("two at a time", config, 3);
    walks("replies first", Config { pushes_first: false, ..config }, 4);
}

#[test]
fn a_key_that_is_deleted() {
    let faults = Faults { deletes: 2, ..FAULTS };
    walks("with DEL", Config { faults, together: true, ..three() }, 5);
}

#[test]
fn four_clients() {
    walks("four", Config { clients: 4, ..three() }, 6);
}

#[test]
fn numbered_grants() {
    let faults =
        Faults { refusals: 1, steps_forward: 1, steps_back: 1, deletes: 1, foreign: 1, ..FAULTS };
    let hand_over = HandOver::Numbered;
    let config = Config { hand_over, pushes_apart: true, together: true, faults, ..three() };
    walks("numbered, two at a time", config, 8);
    let config = Config { clients: 4, by_force: true, invites: true, keeps: true, ..config };
    walks("numbered, four, by force", config, 9);
}

/// Walks that cannot find a flaw prove nothing.
#[test]
fn random_walks_find_flaws() {
    let flaws = [Flaw::NoTombstone, Flaw::BelieveMessage, Flaw::LowerTtl, Flaw::NoTicket];
    for flaw in flaws {
        let report = walk(Config { flaw: Some(flaw), ..three() }, 10_000, 120, 7);
        println!("{flaw:?}: {report}");
        assert!(report.found.is_some(), "{flaw:?}");
    }
}
