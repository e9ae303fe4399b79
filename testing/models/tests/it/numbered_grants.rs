//! Hand-overs without a confirmation: with the number of the grant no rule is broken in any state,
//! and each simpler way breaks one.

use tenure_models::{Config, Faults, Flaw, HandOver, Kind};
use tenure_testkit::scale;

use crate::{
    broken_protocols::finds,
    protocol::{TWO, all, large, some},
};

const NUMBERED: Config = Config { hand_over: HandOver::Numbered, ..TWO };

/// Replies and notifications may overtake each other.
const APART: Config = Config { pushes_apart: true, ..NUMBERED };

const fn ticks(ticks: u8) -> Faults {
    Faults { ticks: Some(ticks), ..Faults::NONE }
}

#[test]
fn a_numbered_grant_needs_no_confirmation() {
    all("4 ticks", Config { faults: ticks(4), ..NUMBERED });
    let faults = Faults { renewals: 1, ..ticks(3) };
    large("apart, a renewal, 3 ticks", Config { faults, ..APART });
    let faults = Faults { disconnects: 1, ..ticks(2) };
    large("a disconnect, 2 ticks", Config { faults, ..NUMBERED });
    let faults = Faults { refusals: 1, ..ticks(3) };
    all("apart, a refused write, 3 ticks", Config { faults, ..APART });
    let faults = Faults { crashes: 1, ..ticks(1) };
    all("three, a crash, 1 tick", Config { clients: 3, faults, ..NUMBERED });
}

#[test]
fn a_numbered_grant_beside_all_other_requests() {
    let faults = Faults { foreign: 1, deletes: 1, ..ticks(2) };
    large("a foreign hold, a DEL, 2 ticks", Config { faults, ..NUMBERED });
    all("by force, 2 ticks", Config { by_force: true, faults: ticks(2), ..NUMBERED });
    let faults = Faults { renewals: 1, ..ticks(2) };
    all("a request of a holder, 2 ticks", Config { keeps: true, faults, ..NUMBERED });
    let config = Config { attempts: 2, together: true, pushes_first: false, ..APART };
    large("apart, two at a time, no time", config);
}

#[test]
fn numbered_grants_as_far_as_time_permits() {
    let faults = Faults { ticks: None, crashes: 1, renewals: 1, ..Faults::NONE };
    some("a crash, a renewal, any time", Config { faults, ..NUMBERED }, scale(50_000, 440_000));
    let config = Config { attempts: 2, faults: ticks(2), ..NUMBERED };
    some("twice each, 2 ticks", config, scale(50_000, 800_000));
    let config = Config { attempts: 2, together: true, faults: ticks(1), ..NUMBERED };
    some("two at a time, 1 tick", config, scale(50_000, 1_100_000));
    let config = Config { clients: 3, faults: ticks(2), ..NUMBERED };
    some("three, 2 ticks", config, scale(50_000, 330_000));
    let faults = Faults { disconnects: 2, crashes: 1, renewals: 1, refusals: 1, ..ticks(4) };
    some("apart, all faults", Config { faults, ..APART }, scale(50_000, 5_000_000));
}

/// A step back is harmless, and so is a step forward while the waiter's own key does not exist.
#[test]
fn a_numbered_grant_survives_steps_of_the_clock() {
    let faults = Faults { steps_forward: 1, steps_back: 1, ..ticks(2) };
    large("apart, a step each way, 2 ticks", Config { faults, ..APART });
}

/// The TTL that a waiter relies on begins with the hand-over, and not with a request of its own.
#[test]
fn a_step_after_the_hand_over_breaks_only_numbered_grants() {
    let faults = Faults { steps_forward: 1, ..ticks(3) };
    let config = Config { faults, ..NUMBERED };
    finds(Kind::Belief, 9, Flaw::StepAfterHandOver, config);
    let flaw = Some(Flaw::StepAfterHandOver);
    let config = Config { hand_over: HandOver::Confirmed, flaw, ..config };
    large("confirmed, a step after the hand-over, 3 ticks", config);
}

#[test]
fn simpler_rules_believe_in_a_key_that_has_ended() {
    let step = Faults { steps_forward: 1, ..ticks(1) };
    let refusal = Faults { refusals: 1, ..Faults::NONE };
    for (flaw, steps, config) in [
        (Flaw::BelieveMessage, 9, Config { faults: ticks(1), ..NUMBERED }),
        (Flaw::ProofFromReply, 9, Config { faults: ticks(1), ..NUMBERED }),
        (Flaw::SameClock, 9, Config { faults: ticks(1), ..NUMBERED }),
        (Flaw::ServerTime, 10, Config { faults: step, ..NUMBERED }),
        (Flaw::NotifyBeforeSet, 8, Config { faults: refusal, ..NUMBERED }),
        (Flaw::AnyNumber, 19, Config { faults: ticks(4), ..APART }),
    ] {
        finds(Kind::Belief, steps, flaw, config);
    }
}

#[test]
fn simpler_rules_let_two_clients_believe() {
    let twice = Config { attempts: 2, cancels: false, faults: ticks(2), ..NUMBERED };
    let step = Faults { steps_forward: 1, ..ticks(2) };
    let refusal = Faults { refusals: 1, ..ticks(2) };
    for (flaw, steps, config) in [
        (Flaw::BelieveMessage, 15, twice),
        (Flaw::ProofFromReply, 15, twice),
        (Flaw::SameClock, 15, twice),
        (Flaw::ServerTime, 16, Config { faults: step, ..twice }),
        (Flaw::NotifyBeforeSet, 14, Config { faults: refusal, ..twice }),
        (Flaw::AnyNumber, 20, Config { faults: ticks(4), ..APART }),
    ] {
        finds(Kind::TwoBelieve, steps, flaw, config);
    }
}

/// The acquisition joins the queue after the TTL, and the release does not expect an entry there.
#[test]
fn a_waiter_must_not_believe_while_it_acquires() {
    let config = Config { faults: ticks(4), ..NUMBERED };
    finds(Kind::LateWaiter, 23, Flaw::BelieveWhileAsking, config);
}
