//! With the real protocol, no rule is broken in any state.

use tenure_models::{Config, Faults, HandOver, Limits, search};
use tenure_testkit::scale;

use crate::{SAMPLE, all_in_the_soak};

/// Searches all states, and requires that no rule is broken.
pub(super) fn all(name: &str, config: Config) {
    some(name, config, usize::MAX);
}

/// The same in the soak. An ordinary run searches a sample.
pub(super) fn large(name: &str, config: Config) {
    some(name, config, all_in_the_soak());
}

/// Searches up to this many states.
pub(super) fn some(name: &str, config: Config, states: usize) {
    let limits = Limits { states, liveness_every: scale(50, 20), ..Limits::default() };
    let report = search(config, limits);
    println!("{name}: {report}");
    report.assert_sound(&kinds_of_step(config));
}

/// The steps that this model must take.
pub(super) fn kinds_of_step(config: Config) -> Vec<&'static str> {
    let faults = config.faults;
    let optional: [(bool, &[&str]); 12] = [
        (config.cancels, &["Cancel"]),
        (config.by_force, &["Force"]),
        (config.keeps, &["Keep"]),
        (faults.ticks != Some(0), &["Tick"]),
        (faults.renewals > 0, &["Renew"]),
        (faults.disconnects > 0, &["Disconnect", "Reconnect", "Notice"]),
        (faults.crashes > 0, &["Crash"]),
        (faults.deletes > 0, &["Delete"]),
        (faults.foreign > 0, &["ForeignHold", "ForeignRelease"]),
        (faults.refusals > 0, &["Refuse"]),
        (faults.steps_forward > 0, &["StepForward"]),
        (faults.steps_back > 0, &["StepBack"]),
    ];
    let mut kinds = vec!["Begin", "Run", "Deliver", "Release"];
    for (is_possible, steps) in optional {
        if is_possible {
            kinds.extend(steps);
        }
    }
    kinds
}

pub(super) const TWO: Config = Config {
    clients: 2,
    attempts: 1,
    together: false,
    most_served: 64,
    cancels: true,
    by_force: false,
    invites: false,
    keeps: false,
    pushes_first: true,
    pushes_apart: false,
    hand_over: HandOver::Confirmed,
    patience: 20,
    faults: Faults::NONE,
    flaw: None,
};

#[test]
fn two_clients_for_any_time() {
    let faults = Faults { ticks: None, crashes: 1, renewals: 1, ..Faults::NONE };
    large("two, a crash, a renewal, any time", Config { faults, ..TWO });
}

#[test]
fn two_clients_and_a_connection_that_ends() {
    let faults = Faults { ticks: Some(3), disconnects: 1, ..Faults::NONE };
    large("two, a disconnect, 3 ticks", Config { faults, ..TWO });
    let faults = Faults { ticks: Some(2), disconnects: 1, renewals: 1, ..Faults::NONE };
    large("two, a disconnect, a renewal, 2 ticks", Config { faults, ..TWO });
}

#[test]
fn two_clients_and_two_connections_that_end() {
    let faults = Faults { ticks: Some(1), disconnects: 2, ..Faults::NONE };
    large("two, 2 disconnects, 1 tick", Config { faults, ..TWO });
    let faults = Faults { disconnects: 2, crashes: 1, ..Faults::NONE };
    large("two, 2 disconnects, a crash", Config { faults, ..TWO });
}

#[test]
fn two_clients_and_several_faults() {
    let faults = Faults { ticks: Some(2), disconnects: 1, crashes: 1, ..Faults::NONE };
    let config = Config { faults, most_served: 1, ..TWO };
    large("two, a disconnect, a crash, 2 ticks, one served at a time", config);
    let faults = Faults { ticks: Some(1), disconnects: 1, deletes: 1, ..Faults::NONE };
    large("two, a disconnect, a DEL, 1 tick", Config { faults, ..TWO });
}

/// They take the lock when it is free, release it without a message, and get turns.
#[test]
fn two_clients_beside_another_library() {
    let faults = Faults { ticks: Some(4), foreign: 2, ..Faults::NONE };
    large("two, 2 foreign holds, 4 ticks", Config { faults, ..TWO });
    let faults = Faults { ticks: Some(2), foreign: 1, disconnects: 1, ..Faults::NONE };
    large("two, a foreign hold, a disconnect, 2 ticks", Config { faults, ..TWO });
    let faults = Faults { ticks: Some(0), foreign: 1, ..Faults::NONE };
    all("two, twice each, a foreign hold", Config { attempts: 2, faults, ..TWO });
    let faults = Faults { ticks: Some(2), foreign: 1, ..Faults::NONE };
    let config = Config { invites: true, faults, ..TWO };
    all("two, a foreign hold after an invitation, 2 ticks", config);
}

#[test]
fn two_clients_that_come_twice() {
    let faults = Faults { ticks: Some(2), ..Faults::NONE };
    large("two, twice each, 2 ticks", Config { attempts: 2, faults, ..TWO });
    let faults = Faults { ticks: Some(1), crashes: 1, ..Faults::NONE };
    large("two, twice each, a crash, 1 tick", Config { attempts: 2, faults, ..TWO });
}

#[test]
fn two_clients_with_two_waiters_each() {
    for pushes_first in [true, false] {
        let config = Config { attempts: 2, together: true, pushes_first, ..TWO };
        large("two, two at a time, no time", config);
    }
}

#[test]
fn two_clients_that_take_the_lock_by_force() {
    let config = Config { by_force: true, ..TWO };
    let faults = Faults { disconnects: 1, ..Faults::NONE };
    all("two, by force, a disconnect", Config { faults, ..config });
    let faults = Faults { ticks: Some(1), disconnects: 1, ..Faults::NONE };
    large("two, by force, a disconnect, 1 tick", Config { faults, ..config });
    let faults = Faults { disconnects: 2, ..Faults::NONE };
    large("two, by force, 2 disconnects", Config { faults, ..config });
}

#[test]
fn two_clients_that_resume_confirm_and_repair() {
    let config = Config { keeps: true, ..TWO };
    let faults = Faults { disconnects: 1, deletes: 1, foreign: 0, renewals: 1, ..Faults::NONE };
    large("two, a disconnect, a DEL, 1 request of a holder", Config { faults, ..config });
    let faults = Faults { ticks: Some(1), disconnects: 1, renewals: 1, ..Faults::NONE };
    large("two, a disconnect, 1 request of a holder, 1 tick", Config { faults, ..config });
}

#[test]
fn three_clients() {
    let faults = Faults { ticks: Some(2), ..Faults::NONE };
    let config = Config { clients: 3, most_served: 1, faults, ..TWO };
    large("three, 2 ticks, one served at a time", config);
    let faults = Faults { ticks: Some(1), crashes: 1, ..Faults::NONE };
    all("three, a crash, 1 tick", Config { clients: 3, faults, ..TWO });
    let faults = Faults { disconnects: 1, ..Faults::NONE };
    large("three, a disconnect, no time", Config { clients: 3, faults, ..TWO });
}

#[test]
fn three_clients_with_a_crash_for_three_ticks() {
    let faults = Faults { ticks: Some(3), crashes: 1, ..Faults::NONE };
    let config = Config { clients: 3, most_served: 1, faults, ..TWO };
    large("three, a crash, 3 ticks, one served at a time", config);
}

#[test]
fn three_clients_as_far_as_time_permits() {
    let states = scale(SAMPLE, 5_000_000);
    let faults = Faults { ticks: Some(2), disconnects: 1, ..Faults::NONE };
    some("three, a disconnect, 2 ticks", Config { clients: 3, faults, ..TWO }, states);
}

#[test]
fn many_faults_at_once_as_far_as_time_permits() {
    let states = scale(SAMPLE, 5_000_000);
    let faults = Faults {
        ticks: Some(4),
        disconnects: 2,
        crashes: 1,
        deletes: 1,
        renewals: 1,
        ..Faults::NONE
    };
    some("two, all faults", Config { faults, ..TWO }, states);
    let faults = Faults { ticks: Some(1), disconnects: 1, crashes: 1, ..Faults::NONE };
    let config = Config { attempts: 2, together: true, faults, ..TWO };
    some("two, two at a time, a disconnect, a crash", config, states);
}

/// Clients are interchangeable, so states that differ only in their order are searched once.
#[test]
fn symmetry_reduction_leaves_nothing_out() {
    let faults = Faults { ticks: Some(1), crashes: 1, ..Faults::NONE };
    for (clients, faults) in [(2, Faults { disconnects: 1, ..faults }), (3, Faults::NONE)] {
        let config = Config { clients, faults, ..TWO };
        let limits = Limits { states: usize::MAX, liveness_every: 0, ..Limits::default() };
        let folded = search(config, limits);
        let plain = search(config, Limits { as_they_are: true, ..limits });
        println!("folded {folded}\nplain {plain}");
        let orders = (1..=usize::from(clients)).product::<usize>();
        assert!(plain.states <= folded.states * orders, "no state is lost");
        assert!(plain.states * 10 >= folded.states * orders * 9, "few are alike in themselves");
        assert_eq!(plain.depth, folded.depth);
    }
}
