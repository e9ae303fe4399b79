use tenure_core::{script::Answer, topology::SlotMap};

use super::{Bench, NOTHING, at};
use crate::{
    error::NodeErrorKind,
    node::redis::directory::view::{Event, Question, Reply, Standing, View},
};

/// A map in which the first node has all slots. A node's id is its name.
fn map(nodes: &[&str]) -> Reply {
    let mut range = vec![Answer::Int(0), Answer::Int(16_383)];
    for node in nodes {
        let name = Answer::Bytes((*node).into());
        range.push(Answer::Array(vec![name.clone(), Answer::Int(1), name]));
    }
    Reply::Slots(SlotMap::read(&Answer::Array(vec![Answer::Array(range)]), "").unwrap())
}

const fn standing(is_ok: bool, epoch: u64) -> Reply {
    Reply::Standing(Some(Standing { is_ok, epoch }))
}

const OLD: &[&str] = &["a", "b", "c"];
const NEW: &[&str] = &["c", "b", "a"];

fn new_client(seeds: &[&str]) -> Bench {
    let seeds: Vec<_> = seeds.iter().copied().map(at).collect();
    Bench::start(|now| View::of_cluster(now, "cluster".into(), &seeds))
}

fn following() -> Bench {
    let mut bench = new_client(OLD);
    OLD.iter().for_each(|node| bench.answer(node, map(OLD)));
    assert_eq!(bench.take_reports(), ["a"]);
    bench
}

/// Two nodes have the old map, and one the new one.
fn disputed() -> Bench {
    let mut bench = new_client(OLD);
    bench.answer("a", map(OLD));
    bench.answer("b", map(OLD));
    assert_eq!(bench.questions(), [Question::Slots], "nodes that agree need show no epoch");
    bench.answer("c", map(NEW));
    assert_eq!(bench.questions(), [Question::Standing; 3]);
    bench
}

#[test]
fn a_round_asks_three_of_many_seeds() {
    assert_eq!(new_client(&["e", "d", "c", "b", "a"]).asked(), ["e", "d", "c"]);
}

#[test]
fn a_failed_or_slow_node_is_replaced_by_the_next() {
    let mut bench = new_client(&["a", "b", "c", "d", "e"]);
    bench.fail("a", NodeErrorKind::Unreachable);
    assert_eq!(bench.asked(), ["b", "c", "d"]);
    bench.pass_ms(100);
    assert_eq!(bench.asked(), ["b", "c", "d", "e"]);
}

#[test]
fn one_seed_is_checked_against_the_nodes_that_it_names() {
    let mut bench = new_client(&["a"]);
    bench.answer("a", map(OLD));
    assert_eq!(bench.asked(), ["b", "c"]);
    bench.pass_ms(399);
    assert_eq!(bench.take_reports(), NOTHING);
    bench.pass_ms(1);
    assert_eq!(bench.take_reports(), ["a"], "they may be out of reach");
}

/// The user lists "a" as "by-name".
#[test]
fn a_node_with_two_addresses_does_not_confirm_its_own_map() {
    let mut bench = new_client(&["by-name"]);
    bench.answer("by-name", map(OLD));
    bench.answer("a", map(OLD));
    bench.pass_ms(399);
    assert_eq!(bench.take_reports(), NOTHING);
    assert_eq!(bench.asked(), ["b", "c"]);
}

#[test]
fn the_newest_epoch_wins_and_at_equal_epochs_the_majority() {
    for (of_minority, winner) in
        [(standing(true, 8), "c"), (standing(true, 7), "a"), (standing(false, 8), "a")]
    {
        let mut bench = disputed();
        bench.answer("a", standing(true, 7));
        bench.answer("b", standing(true, 7));
        bench.answer("c", of_minority);
        assert_eq!(bench.take_reports(), [winner]);
    }
}

#[test]
fn hidden_epochs_leave_it_to_the_majority_and_are_not_asked_for_again() {
    let mut bench = disputed();
    OLD.iter().for_each(|node| bench.answer(node, Reply::Standing(None)));
    assert_eq!(bench.take_reports(), ["a"]);

    bench.pass_ms(10_000);
    bench.answer("a", map(OLD));
    bench.answer("b", map(NEW));
    bench.answer("c", map(NEW));
    assert_eq!(bench.take_reports(), ["c"]);
}

#[test]
fn a_late_answer_that_differs_begins_another_round() {
    let mut bench = new_client(OLD);
    bench.answer("a", map(OLD));
    bench.answer("b", map(OLD));
    bench.pass_ms(60);
    assert_eq!(bench.take_reports(), ["a"]);

    bench.answer("c", map(NEW));
    assert_eq!(bench.take_reports(), NOTHING, "one node alone changes nothing");
    bench.pass_ms(90);
    assert_eq!(bench.asked(), OLD);
}

#[test]
fn failures_begin_at_most_ten_rounds_a_second() {
    let mut bench = following();
    bench.view.refresh();
    bench.pass_ms(99);
    assert_eq!(bench.asked(), NOTHING);
    bench.pass_ms(1);
    assert_eq!(bench.asked(), OLD);
}

#[test]
fn a_failure_that_no_map_explains_is_followed_up_for_half_a_minute() {
    let mut bench = following();
    bench.view.refresh();
    let mut rounds = 0;
    for _ in 0..400 {
        bench.pass_ms(100);
        if !bench.asked().is_empty() {
            rounds += 1;
            OLD.iter().for_each(|node| bench.answer(node, map(OLD)));
        }
    }
    assert_eq!(rounds, 32);
}

#[test]
fn a_stranger_at_one_seed_is_accepted_only_if_the_known_nodes_are_gone() {
    for (until_failure_ms, outcome) in [(1, "x"), (2_000, "error")] {
        let mut bench = following();
        bench.pass_ms(10_000);
        bench.answer("a", map(&["x"]));
        bench.pass_ms(until_failure_ms);
        bench.fail("b", NodeErrorKind::Unreachable);
        bench.fail("c", NodeErrorKind::Unreachable);
        assert_eq!(bench.take_reports(), [outcome]);
    }
}

#[test]
fn an_idle_client_spends_a_turn_on_each_login_and_ignores_failures() {
    let mut bench = following();
    bench.is_in_use = false;
    bench.pass_ms(10_000);
    assert_eq!(bench.questions(), [Question::Slots]);
    bench.fail("a", NodeErrorKind::Disconnected);
    bench.view.refresh();
    bench.pass_ms(9_999);
    assert_eq!(bench.asked(), NOTHING);

    bench.pass_ms(1);
    bench.answer("b", map(&["a", "b", "c", "d"]));
    bench.tell("c", Event::Closed);
    bench.pass_ms(10_000);
    assert_eq!(bench.asked(), ["d"]);
    assert_eq!(bench.questions(), [Question::Hello]);
    assert_eq!(bench.take_reports(), NOTHING);
}

#[test]
fn a_missing_permission_is_tried_again_after_ten_minutes() {
    let mut bench = new_client(&["a"]);
    bench.fail("a", NodeErrorKind::NoPermission);
    assert_eq!(bench.take_reports(), ["error"]);
    bench.pass_ms(599_999);
    assert_eq!(bench.asked(), NOTHING);
    bench.pass_ms(1);
    assert_eq!(bench.asked(), ["a"]);
}
