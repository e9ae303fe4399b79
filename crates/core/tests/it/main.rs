//! The scripts on real servers behave like the model in plain Rust.

// The tests set the servers' clocks with a library that only Linux can preload.
#![cfg(target_os = "linux")]
#![expect(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "the helpers of tests fail as the tests do"
)]

mod denial;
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
mod share_paths;
mod steps;
