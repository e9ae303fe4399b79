//! Proof that the property can fail: it must catch each of these deliberately broken scripts.

mod batches;
mod bodies;
mod busy;
mod busy_shares;
mod common_case;
mod force;
mod library;
mod marker;
mod numbers;
mod others;
mod overload;
mod places;
mod polling;
mod serving;
mod shares;

use std::{cell::RefCell, sync::Mutex, thread};

use proptest::strategy::Strategy;
use tenure_core::script;
use tenure_testkit::ServerKind;

use crate::node::Node;
use crate::property::{Pair, config, seeded};
use crate::steps::{self, Step};

/// A mutant: its effect, and the text that replaces another in each of these scripts.
struct Mutant(&'static str, &'static [&'static str], &'static str, &'static str);

#[test]
fn every_broken_script_is_caught() {
    assert_caught(without_shares(), &steps::sequences());
}

#[test]
fn every_broken_script_of_shares_is_caught() {
    assert_caught(shares::MUTANTS.iter(), &steps::shares::sequences());
}

#[test]
fn every_broken_short_cut_at_a_busy_lock_is_caught() {
    assert_caught(busy::MUTANTS.iter(), &steps::busy::sequences());
}

#[test]
fn every_broken_short_cut_at_a_busy_semaphore_is_caught() {
    assert_caught(busy_shares::MUTANTS.iter(), &steps::shares::busy_sequences());
}

#[test]
fn every_broken_rule_of_overload_is_caught() {
    assert_caught(overload::MUTANTS.iter(), &steps::overload::sequences());
}

#[expect(clippy::print_stdout, reason = "prints the lines that `witnesses.txt` lacks")]
fn assert_caught(
    mutants: impl Iterator<Item = &'static Mutant> + Send,
    strategy: &impl Strategy<Value = Vec<Step>>,
) {
    let sequences = generate(strategy);
    let untried = Mutex::new(mutants);
    let next = || untried.lock().unwrap().next();
    let survivors = || {
        let mut node = Node::start(ServerKind::Valkey91);
        let mut survivors = Vec::new();
        while let Some(mutant @ Mutant(fault, ..)) = next() {
            match caught_by(mutant, &sequences, &mut node) {
                Some(number) if number <= EARLY || witnesses(fault).any(|it| it == number) => {}
                Some(number) => println!("{number}: {fault}"),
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

/// The same sequences on every run.
fn generate(strategy: &impl Strategy<Value = Vec<Step>>) -> Vec<Vec<Step>> {
    let sequences = RefCell::new(Vec::new());
    let keep = |steps| {
        sequences.borrow_mut().push(steps);
        Ok(())
    };
    seeded(SEED, config(SEQUENCES)).run(strategy, keep).unwrap();
    sequences.into_inner()
}

/// The numbers, from 1, of the sequences that are known to catch a mutant. They only save the
/// search, which takes minutes: if they no longer catch it, all sequences are tried. Run the test
/// with `--nocapture` to see the lines to add.
fn witnesses(fault: &str) -> impl Iterator<Item = usize> {
    let lines = include_str!("witnesses.txt").lines().filter_map(|line| line.split_once(": "));
    lines.filter(move |(_, caught)| *caught == fault).map(|(number, _)| number.parse().unwrap())
}

/// The number of a sequence that shows a difference.
fn caught_by(
    Mutant(fault, scripts, sound, broken): &Mutant,
    sequences: &[Vec<Step>],
    node: &mut Node,
) -> Option<usize> {
    node.load(|script| {
        if !scripts.contains(&script.name) {
            return script.text.to_owned();
        }
        one_line(script.text).replace(&one_line(sound), broken)
    });
    let mut pair = Pair::new(node);
    let mut numbers = witnesses(fault).chain(1..=SEQUENCES);
    numbers.find(|number| pair.run(&sequences[number - 1]).is_err())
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
    // The sequences contain no records or receipts, whose tests have their own mutants. A script
    // without messages has the code of the one with them.
    let is_elsewhere =
        |name: &str| name.ends_with("_record") || name == "touch_receipt" || name.contains("mute ");
    for script in script::ALL.iter().filter(|script| !is_elsewhere(script.name)) {
        assert!(mutants().any(|mutant| mutant.1.contains(&script.name)), "{}", script.name);
    }
}

fn mutants() -> impl Iterator<Item = &'static Mutant> {
    let of_shares = shares::MUTANTS.iter().chain(busy_shares::MUTANTS);
    without_shares().chain(of_shares).chain(busy::MUTANTS).chain(overload::MUTANTS)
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

/// The search reaches these sequences so soon that they need no line in `witnesses.txt`.
const EARLY: usize = 15;
