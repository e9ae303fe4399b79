//! Fuzzing: calls a parser with many mutated inputs.
//!
//! A fuzz target is a test next to its parser, so that parsers can stay private. Its name begins
//! with `fuzz_`. Its seeds are the files in the directory of `fuzz/` with its name. An input with a
//! new outcome is mutated further, so the outcome should reflect the paths through the parser.
//!
//! ```no_run
//! tenure_testkit::fuzz("numbers", |input| {
//!     let number = std::str::from_utf8(input).ok().and_then(|text| text.parse::<i8>().ok());
//!     assert!(number.is_none_or(|number| number.to_string().len() < 5));
//!     number.is_some()
//! });
//! ```

mod mutate;

use std::any::Any;
use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::{Duration, Instant};
use std::{env, fs};

use mutate::Mutator;

use crate::workspace_dir;

/// Calls a test with its seeds and with mutations of them, for `TENURE_FUZZ_MS` milliseconds
/// (default: 500). The inputs depend only on `TENURE_FUZZ_SEED` (default: 1).
///
/// # Panics
/// If the test panics. The input is first minimised, written to `target/fuzz/TARGET`, and printed.
pub fn fuzz<O: Hash>(target: &str, test: impl FnMut(&[u8]) -> O) {
    let seeds = seeds(target);
    assert!(!seeds.is_empty(), "fuzz/{target} has no seeds");
    let budget = Duration::from_millis(setting("TENURE_FUZZ_MS", 500));
    let mutator = Mutator::new(setting("TENURE_FUZZ_SEED", 1));
    let began = Instant::now();
    // Checked only now and then, since reading the clock takes longer than some parsers.
    let is_over = |inputs: usize| inputs.is_multiple_of(64) && began.elapsed() >= budget;
    match search(seeds, mutator, is_over, test) {
        #[expect(clippy::print_stdout, reason = "figures are part of the output of tests")]
        Ok(Searched { inputs, outcomes }) => {
            println!("fuzz {target}: {inputs} inputs, {outcomes} outcomes");
        }
        Err(Found { input, panic }) => {
            report(target, &input);
            resume_unwind(panic);
        }
    }
}

/// The extent of a search that found nothing.
#[derive(Debug)]
struct Searched {
    inputs: usize,
    outcomes: usize,
}

/// A minimised input for which the test panics.
#[derive(Debug)]
struct Found {
    input: Vec<u8>,
    panic: Box<dyn Any + Send>,
}

/// Calls the test with each seed, and then with mutations until `is_over` for the number of inputs.
fn search<O: Hash>(
    seeds: Vec<Vec<u8>>,
    mut mutator: Mutator,
    is_over: impl Fn(usize) -> bool,
    mut test: impl FnMut(&[u8]) -> O,
) -> Result<Searched, Found> {
    let mut run = |input: &[u8]| catch_unwind(AssertUnwindSafe(|| hash(&test(input))));
    let mut pool = seeds.clone();
    let mut seeds = seeds.into_iter();
    let mut outcomes = HashSet::new();
    let mut inputs = 0;
    while seeds.len() > 0 || !is_over(inputs) {
        let input = seeds.next().unwrap_or_else(|| mutator.input(&pool));
        inputs += 1;
        match run(&input) {
            Ok(outcome) => {
                if outcomes.insert(outcome) && pool.len() < LARGEST_POOL {
                    pool.push(input);
                }
            }
            Err(panic) => {
                let input = smaller(input, |input| run(input).is_err());
                return Err(Found { input, panic });
            }
        }
    }
    Ok(Searched { inputs, outcomes: outcomes.len() })
}

/// Limits the seeds and the inputs that were added to them.
const LARGEST_POOL: usize = 4_096;

fn setting(name: &str, otherwise: u64) -> u64 {
    env::var(name).ok().map_or(otherwise, |text| text.parse().expect("a number"))
}

fn hash(outcome: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    outcome.hash(&mut hasher);
    hasher.finish()
}

/// The seeds in the repository, sorted by name.
fn seeds(target: &str) -> Vec<Vec<u8>> {
    let dir = workspace_dir().join("fuzz").join(target);
    let mut paths: Vec<_> =
        fs::read_dir(&dir).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    paths.sort();
    paths.iter().map(|path| fs::read(path).expect("read a seed")).collect()
}

/// Removes parts that are not needed for the panic: first halves, then quarters, and so on.
fn smaller(mut input: Vec<u8>, mut fails: impl FnMut(&[u8]) -> bool) -> Vec<u8> {
    let mut length = input.len() / 2;
    while length > 0 {
        let mut at = 0;
        while at < input.len() {
            let mut shorter = input.clone();
            shorter.drain(at..(at + length).min(input.len()));
            if fails(&shorter) {
                input = shorter;
            } else {
                at += length;
            }
        }
        length /= 2;
    }
    input
}

fn report(target: &str, input: &[u8]) {
    let dir = workspace_dir().join("target/fuzz").join(target);
    let path = dir.join(format!("{:016x}", hash(&input)));
    // If the file cannot be written, the input is still printed.
    drop(fs::create_dir_all(&dir).and_then(|()| fs::write(&path, input)));
    #[expect(clippy::print_stderr, reason = "the test fails: its reader wants to know")]
    {
        eprintln!("fuzz {target}: panics for \"{}\"", input.escape_ascii());
        eprintln!("fuzz {target}: put {} into fuzz/{target} once it is fixed", path.display());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Finds a failure that needs several bytes in the right order, and minimises it.
    #[test]
    fn a_failure_is_found_and_minimized() {
        let seeds = vec![b"*3\r\n$1\r\n7\r\n:1\r\n_\r\n".to_vec()];
        // A deep path that is only found step by step, from the inputs with a new outcome.
        let test = |input: &[u8]| {
            let depth = b"-9$+:".iter().zip(input).take_while(|(a, b)| a == b).count();
            assert!(depth < 5, "too deep");
            depth
        };
        let found = search(seeds, Mutator::new(1), |inputs| inputs >= 2_000_000, test).unwrap_err();
        assert_eq!(found.input, b"-9$+:");
        assert_eq!(found.panic.downcast_ref(), Some(&"too deep"));
    }

    #[test]
    fn each_seed_is_tried_even_without_time() {
        let seeds = vec![b"a".to_vec(), b"bb".to_vec(), b"c".to_vec()];
        let mut tried = Vec::new();
        let test = |input: &[u8]| {
            tried.push(input.to_vec());
            input.len()
        };
        let searched = search(seeds.clone(), Mutator::new(1), |_| true, test).unwrap();
        assert_eq!(tried, seeds);
        assert_eq!([searched.inputs, searched.outcomes], [3, 2]);
    }

    #[test]
    fn the_same_seed_makes_the_same_inputs() {
        let pool = vec![b"seed".to_vec(), b"another 12".to_vec()];
        let inputs = |seed| {
            let mut mutator = Mutator::new(seed);
            (0..100).map(|_| mutator.input(&pool)).collect::<Vec<_>>()
        };
        assert_eq!(inputs(7), inputs(7));
        assert_ne!(inputs(7), inputs(8));
    }
}
