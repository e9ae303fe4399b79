//! With the real scheme, no rule is broken in any state.

use tenure_models::{Limits, NumbersConfig, Timing, search_numbers};
use tenure_testkit::scale;

use crate::{SAMPLE, all_in_the_soak};

/// Searches all states, and requires that no rule is broken.
fn all(name: &str, config: NumbersConfig) {
    some(name, config, usize::MAX);
}

/// The same in the soak. An ordinary run searches a sample.
fn large(name: &str, config: NumbersConfig) {
    some(name, config, all_in_the_soak());
}

/// Searches up to this many states.
fn some(name: &str, config: NumbersConfig, states: usize) {
    let limits = Limits { states, liveness_every: 0, ..Limits::default() };
    let report = search_numbers(config, limits);
    println!("{name}: {report}");
    report.assert_sound(&["Begin", "Run", "Vote", "GiveUp", "Vanish"]);
    if config.limits {
        report.assert_sound(&["NoVote"]);
    }
    if config.losses > 0 {
        report.assert_sound(&["Lose"]);
    }
    if config.repairs {
        report.assert_sound(&["Read", "Repair"]);
    }
}

fn honest() -> NumbersConfig {
    NumbersConfig::default()
}

fn dishonest() -> NumbersConfig {
    NumbersConfig { timing: Timing::Dishonest, ..honest() }
}

/// Numbers are unique, grow from one hold to the next, and no two attempts hold the lock at the
/// same time.
#[test]
fn two_attempts_with_honest_clocks() {
    all("two, honest", honest());
    large("two, honest, time limits", NumbersConfig { limits: true, ..honest() });
    all("two, honest, from three numbers", NumbersConfig { last: [0, 1, 2], ..honest() });
    let equal = NumbersConfig { last: [1; 3], limits: true, ..honest() };
    all("two, honest, from equal numbers, time limits", equal);
}

#[test]
fn two_attempts_that_propose() {
    for proposals in [[3, 0, 0], [0, 3, 0], [2, 2, 0]] {
        let name = format!("two, honest, proposals {proposals:?}");
        all(&name, NumbersConfig { proposals, ..honest() });
    }
}

/// Keys may disappear at any time, but numbers stay unique and in order.
#[test]
fn two_attempts_with_arbitrary_clocks() {
    large("two, dishonest", dishonest());
}

#[test]
fn two_attempts_and_a_node_that_forgets() {
    let one = NumbersConfig { losses: 1, ..honest() };
    large("two, honest, a loss", one);
    large("two, honest, a loss, a repair", NumbersConfig { repairs: true, ..one });
}

/// The counter of one node is damaged, or came from a clock that was far ahead.
#[test]
fn two_attempts_and_a_node_whose_numbers_are_far_ahead() {
    let ahead = NumbersConfig { last: [1, 1, 200], ..honest() };
    large("two, honest, far ahead", NumbersConfig { limits: true, ..ahead });
    let ahead = NumbersConfig { last: [0, 1, 200], proposals: [2, 3, 0], ..honest() };
    all("two, honest, far ahead, proposals", ahead);
    // A clock that stepped back leaves a majority far ahead, which continues from there.
    all("two, honest, two far ahead", NumbersConfig { last: [0, 200, 201], ..honest() });
}

#[test]
fn two_attempts_as_far_as_time_permits() {
    let states = scale(SAMPLE, 20_000_000);
    let limits = NumbersConfig { limits: true, ..dishonest() };
    some("two, dishonest, time limits", limits, states);
    let two = NumbersConfig { losses: 2, repairs: true, ..honest() };
    some("two, honest, two losses, repairs", two, states);
    let two = NumbersConfig { losses: 2, repairs: true, ..dishonest() };
    some("two, dishonest, two losses, repairs", two, states);
}

#[test]
fn three_attempts_with_honest_clocks() {
    large("three, honest", NumbersConfig { attempts: 3, ..honest() });
}

#[test]
fn three_attempts_as_far_as_time_permits() {
    let states = scale(SAMPLE, 20_000_000);
    some("three, dishonest", NumbersConfig { attempts: 3, ..dishonest() }, states);
}
