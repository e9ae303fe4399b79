//! `cargo xtask soak`: runs the tests at their full size.

use crate::command::{CommandFailure, cargo, run as run_command};
use crate::install::InstallOptions;
use crate::{fuzz, test};

/// Runs the tests at their full size. Unless only some tests were selected, those of the examples
/// outside of the workspace and an hour of fuzzing follow.
pub(crate) fn run(args: &[String]) -> Result<(), CommandFailure> {
    let (options, rest) = InstallOptions::parse(args)?;
    test::prepare(options)?;
    run_command(test::of_workspace(&["--release"], rest).env("TENURE_TIER", "soak"))?;
    if !rest.is_empty() {
        return Ok(());
    }
    // They take minutes to compile.
    for manifest in ["examples/postgres/Cargo.toml", "examples/service/Cargo.toml"] {
        let example = ["test", "--locked", "--manifest-path", manifest];
        run_command(cargo(&example).args(["--target-dir", "target/examples"]))?;
    }
    fuzz::random(fuzz::IN_SOAK, "")
}
