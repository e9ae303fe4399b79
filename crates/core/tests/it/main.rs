//! The scripts on real servers behave like the model in plain Rust.

#![expect(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "the helpers of tests fail as the tests do"
)]

mod fairness;
mod forms;
mod histories;
mod linted;
mod listeners;
mod model;
mod mutants;
mod node;
mod property;
mod scripts;
mod steps;
