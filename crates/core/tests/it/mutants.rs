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

#[test]
fn a_fast_path_of_shares_that_overlooks_waiters_is_caught() {
    let steps = steps::shares::quiet_sequences();
    assert_caught(
        "share_acquire",
        "'EXISTS', KEYS[LOCK], KEYS[QUEUE]",
        "'EXISTS', KEYS[LOCK]",
        &steps,
    );
    for name in OF_QUIET_GROUPS {
        assert_caught(name, "redis.pcall('EXISTS', KEYS[QUEUE]) ~= 0", "false", &steps);
    }
}

#[test]
fn a_fast_path_of_shares_that_overlooks_an_ended_share_is_caught() {
    let steps = steps::shares::quiet_sequences();
    for name in OF_QUIET_GROUPS {
        assert_caught(name, "tonumber(first[2]) >= score_after(now_ms, 0)", "true", &steps);
    }
}

#[test]
fn a_fast_path_of_shares_that_ignores_a_denied_command_is_caught() {
    let steps = steps::shares::quiet_sequences();
    for (name, call) in [
        ("share_acquire", "('PEXPIRE', KEYS[SHARES], ms)"),
        ("share_release", "('DEL', KEYS[LOCK], KEYS[SHARES])"),
        ("share_renew", "('ZADD', KEYS[SHARES], digits(wanted), token)"),
    ] {
        assert_caught(name, &format!("redis.call{call}"), &format!("redis.pcall{call}"), &steps);
    }
}

#[test]
fn a_fast_path_of_shares_that_overlooks_other_shares_is_caught() {
    let steps = steps::shares::quiet_sequences();
    for (name, sound, broken) in [
        ("share_acquire", "if has_old_set then", "if false then"),
        ("share_acquire", "(is_holder or fits(caller.token))", "true"),
        ("share_release", " and not has_others", ""),
        ("share_release", "first_shares[1] == token", "true"),
        ("share_renew", " and not first_shares[3]", ""),
        ("share_renew", " and first_shares[1] == ARGV[from]", ""),
        ("share_renew", "SHARES + 4\nforget_counts()", "SHARES + 4"),
    ] {
        assert_caught(name, sound, broken, &steps);
    }
}

/// The scripts with a fast path for a group that has no queue and no ended share.
const OF_QUIET_GROUPS: [&str; 3] = ["share_acquire", "share_release", "share_renew"];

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
    let tried = try_sequences(&mut node, steps, runner);
    assert!(tried.difference.is_some(), "{name} passes with {broken:?} for {sound:?}");
}

/// Gives other sequences than those of the property test.
const SEED: u8 = 77;
