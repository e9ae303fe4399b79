//! Searches the wait queue, with and without flaws.

#![expect(
    clippy::expect_used,
    clippy::print_stdout,
    reason = "the helpers of tests fail as the tests do, and say how far they got"
)]

mod broken_protocols;
mod confirmation;
mod forgetting;
mod guarded;
mod heads;
mod numbered_grants;
mod numbers;
mod order;
mod periods;
mod pooled;
mod protocol;
mod retention;
mod shares;
mod slower;
mod walks;

/// Whether this run searches only the first [`SAMPLE`] states of a model that has so many. The
/// search is breadth-first, so those have the shortest counterexamples. The soak searches all.
fn takes_a_sample(states: usize) -> bool {
    states > tenure_testkit::scale(SAMPLE, usize::MAX)
}

const SAMPLE: usize = 60_000;
