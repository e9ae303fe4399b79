//! What a test does differently in `cargo xtask soak`.
//!
//! The soak runs only the tests that `xtask/src/soak/jobs.rs` names.

use std::env;

/// Whether the soak runs this test.
#[must_use]
pub fn is_soak() -> bool {
    env::var_os(SEED).is_some()
}

/// The size of a test, in an ordinary run or in the soak.
#[must_use]
pub fn scale(ordinary: usize, soak: usize) -> usize {
    if is_soak() { soak } else { ordinary }
}

/// A new number in each pass of the soak, and 0 in an ordinary run, which therefore always has the
/// same inputs.
#[must_use]
pub fn soak_seed() -> u64 {
    env::var(SEED).map_or(0, |seed| seed.parse().expect("the seed of the soak is a number"))
}

/// xtask sets this variable.
const SEED: &str = "TENURE_SOAK_SEED";
