//! Fuzzing with bolero: calls a parser with its seeds, and with mutations of them.
//!
//! A fuzz target is a test next to its parser, so that parsers can stay private. The test
//! `fuzz_resp` has its seeds in `fuzz/resp`.
//!
//! ```no_run
//! use tenure_testkit::{check, fuzz};
//!
//! fuzz(check!(), "numbers", |input| {
//!     let number = std::str::from_utf8(input).ok().and_then(|text| text.parse::<i8>().ok());
//!     assert!(number.is_none_or(|number| number.to_string().len() < 5));
//! });
//! ```

mod mutate;

use std::fs;
use std::panic::AssertUnwindSafe;

use bolero::{BorrowedInput, ByteSliceGenerator, DefaultEngine, TestTarget};
use mutate::{Input, Mutations};

use crate::workspace_dir;

/// Calls a test with the seeds in the directory of `fuzz/` with this name.
///
/// A plain `cargo test` stops there, so it is quick and repeatable. `cargo xtask fuzz` has bolero
/// go on with new inputs. If one fails, bolero shrinks and prints it, with the value of
/// `BOLERO_RANDOM_SEED` that repeats it.
///
/// # Panics
/// If the test panics, or has no seeds.
pub fn fuzz(
    target: TestTarget<ByteSliceGenerator, DefaultEngine, BorrowedInput>,
    name: &str,
    test: impl Fn(&[u8]),
) {
    let seeds = seeds(name);
    assert!(!seeds.is_empty(), "fuzz/{name} has no seeds");
    // Bolero's own variables take precedence.
    let target = target.with_iterations(0);
    // A test keeps no state between inputs.
    let test = AssertUnwindSafe(test);
    for seed in &seeds {
        (*test)(seed);
    }
    if cfg!(fuzzing) {
        // libFuzzer reads the seeds and mutates them itself, guided by coverage.
        target.for_each(|input: &[u8]| (*test)(input));
    } else {
        // Bolero's random bytes would hardly ever get past the first check of a parser.
        target.with_generator(Mutations::of(seeds)).for_each(|input: &Input| (*test)(&input.0));
    }
}

/// The seeds in the repository, sorted by name.
fn seeds(name: &str) -> Vec<Vec<u8>> {
    let dir = workspace_dir().join("fuzz").join(name);
    let mut paths: Vec<_> =
        fs::read_dir(&dir).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    paths.sort();
    paths.iter().map(|path| fs::read(path).expect("read a seed")).collect()
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use bolero::check;

    use super::*;

    #[test]
    fn each_seed_is_replayed() {
        let tried = RefCell::new(Vec::new());
        fuzz(check!(), "wakes", |input| tried.borrow_mut().push(input.to_vec()));
        assert!(tried.borrow().starts_with(&seeds("wakes")));
    }

    /// No seed has the number, and random bytes would not have the form.
    #[test]
    #[should_panic(expected = "test failed")]
    fn mutations_find_a_number_that_overflows() {
        let mutations = Mutations::of(vec![b"*3\r\n$1\r\n7\r\n".to_vec()]);
        check!().with_iterations(1_000_000).with_generator(mutations).for_each(|input: &Input| {
            assert!(!input.0.starts_with(b"*18446744073709551616\r\n"));
        });
    }
}
