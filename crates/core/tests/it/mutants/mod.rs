//! Proof that the property can fail: it must catch each of these deliberately broken scripts.

mod batches;
mod bodies;
mod common_case;
mod force;
mod library;
mod marker;
mod numbers;
mod others;
mod places;
mod polling;
mod serving;
mod shares;

use std::{sync::Mutex, thread};

use proptest::strategy::Strategy;
use proptest::test_runner::Config;
use tenure_core::script;
use tenure_testkit::ServerKind;

use crate::node::Node;
use crate::property::{config, seeded, try_sequences};
use crate::steps::{self, Step};

/// A mutant: its effect, and the text that replaces another in each of these scripts.
struct Mutant(&'static str, &'static [&'static str], &'static str, &'static str);

#[test]
fn every_broken_script_is_caught() {
    assert_caught(without_shares(), steps::sequences);
}

#[test]
fn every_broken_script_of_shares_is_caught() {
    assert_caught(shares::MUTANTS.iter(), steps::shares::sequences);
}

#[expect(clippy::print_stdout, reason = "shows which mutants take many sequences")]
fn assert_caught<S: Strategy<Value = Vec<Step>>>(
    mutants: impl Iterator<Item = &'static Mutant> + Send,
    sequences: fn() -> S,
) {
    let untried = Mutex::new(mutants);
    let next = || untried.lock().unwrap().next();
    let survivors = || {
        let mut node = Node::start(ServerKind::Valkey91);
        let mut survivors = Vec::new();
        while let Some(mutant @ Mutant(fault, ..)) = next() {
            match caught_by(mutant, &sequences(), &mut node) {
                Some(sequence) => println!("caught by sequence {sequence:4}: {fault}"),
                None => survivors.push(fault),
            }
        }
        survivors
    };
    let survivors: Vec<_> = thread::scope(|scope| {
        let workers = [(); WORKERS].map(|()| scope.spawn(survivors));
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    });
    assert!(survivors.is_empty(), "not caught by {SEQUENCES} sequences: {survivors:#?}");
}

/// The number of the first sequence that shows a difference.
fn caught_by(
    Mutant(_, scripts, sound, broken): &Mutant,
    sequences: &impl Strategy<Value = Vec<Step>>,
    node: &mut Node,
) -> Option<usize> {
    node.load(|script| {
        if !scripts.contains(&script.name) {
            return script.text.to_owned();
        }
        one_line(script.text).replace(&one_line(sound), broken)
    });
    // The size of a counterexample does not matter here.
    let config = Config { max_shrink_iters: 0, ..config(SEQUENCES) };
    let tried = try_sequences(node, sequences, seeded(SEED, config));
    tried.difference.map(|_| tried.sequences)
}

/// The words with single spaces between them, so that no mutant depends on where lines break.
fn one_line(code: &str) -> String {
    code.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// A mutant whose original text is missing would prove nothing.
#[test]
fn every_mutant_breaks_each_of_its_scripts_at_one_place() {
    let mut wrong = Vec::new();
    for Mutant(fault, scripts, sound, broken) in mutants() {
        for script in script::ALL.iter().filter(|script| scripts.contains(&script.name)) {
            let places = one_line(script.text).matches(&one_line(sound)).count();
            if places != 1 || sound == broken {
                wrong.push((fault, script.name, places));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn every_script_has_mutants() {
    // The sequences contain no records, whose table has its own mutants. A script without messages
    // has the code of the one with them.
    let is_elsewhere = |name: &str| name.ends_with("_record") || name.contains("mute ");
    for script in script::ALL.iter().filter(|script| !is_elsewhere(script.name)) {
        assert!(mutants().any(|mutant| mutant.1.contains(&script.name)), "{}", script.name);
    }
}

fn mutants() -> impl Iterator<Item = &'static Mutant> {
    without_shares().chain(shares::MUTANTS)
}

fn without_shares() -> impl Iterator<Item = &'static Mutant> {
    let libraries = library::MUTANTS.iter().chain(serving::MUTANTS).chain(others::MUTANTS);
    let bodies =
        bodies::MUTANTS.iter().chain(places::MUTANTS).chain(polling::MUTANTS).chain(force::MUTANTS);
    libraries
        .chain(numbers::MUTANTS)
        .chain(common_case::MUTANTS)
        .chain(batches::MUTANTS)
        .chain(bodies)
        .chain(marker::MUTANTS)
}

/// Each has its own server, and spends much of its time waiting for it.
const WORKERS: usize = 4;

/// Uses other sequences than the property itself, and as many as that tries on all kinds.
const SEED: u8 = 77;
const SEQUENCES: usize = 10_000;
