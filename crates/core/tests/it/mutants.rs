//! A control for the property test, which must notice these deliberately broken scripts.

use proptest::strategy::Strategy;
use proptest::test_runner::Config;
use tenure_testkit::ServerKind;

use crate::node::Node;
use crate::property::{config, seeded, try_sequences};
use crate::steps::{self, Step};

#[test]
fn a_release_of_another_holders_lock_is_caught() {
    assert_caught("release", "if is_holder then", "if value then", &steps::sequences());
}

#[test]
fn a_short_cut_that_overtakes_waiters_is_caught() {
    let sound = "later[later[1] == OTHERS and 2 or 1]";
    assert_caught("acquire", sound, "false", &steps::busy::sequences());
}

#[test]
fn a_share_that_ignores_the_limits_of_others_is_caught() {
    let sound = "math.min(limit, least_limit)";
    assert_caught("share_acquire", sound, "limit", &steps::shares::sequences());
}

fn assert_caught(name: &str, sound: &str, broken: &str, steps: &impl Strategy<Value = Vec<Step>>) {
    let mut node = Node::start(ServerKind::Valkey91);
    node.load(|script| {
        if script.name != name {
            return script.text.to_owned();
        }
        assert!(script.text.contains(sound), "{name} lacks {sound:?}");
        script.text.replace(sound, broken)
    });
    let runner = seeded(SEED, Config { max_shrink_iters: 0, ..config(10_000) });
    assert!(try_sequences(&mut node, steps, runner).difference.is_some());
}

/// Gives other sequences than those of the property test.
const SEED: u8 = 77;
