//! `cargo xtask compat`: checks today's tenure against its last release.
//!
//! `docs/upgrading.md` has the promises. A check reports a broken one by a panic, as a test
//! does. They are no tests of cargo, since they need builds of the release.

#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a check reports trouble by a panic"
)]

mod build;
mod checks;
mod freeze;
mod jobs;
mod last;
mod manual;
mod package;
mod versions;

use std::fs;

use tenure_testkit::{Tool, workspace_dir};

pub(crate) use self::build::{command, go_program, go_seller, output};
use self::checks::{CHECKS, Check};
pub(crate) use self::last::COMMIT as LAST;
use self::package::Package;
use self::versions::Versions;
pub(crate) use self::versions::frozen_server;
use crate::{Trouble, cases, installed};

/// A check spends about half of its time waiting for servers and commands.
const CHECKS_PER_PROCESSOR: usize = 2;

/// Reads `[FILTER | build | source | programs | freeze]`. Returns whether all checks passed.
///
/// # Errors
/// For other arguments, and if a build fails.
pub fn run(args: &[String]) -> Result<bool, Trouble> {
    match args {
        [verb] if verb == "freeze" => freeze::run()?,
        [verb] if verb == "build" => drop(command()?),
        [verb] if verb == "source" => println!("{}", build::source()?.display()),
        [verb] if verb == "programs" => compile_programs()?,
        [] => return check(""),
        [filter] => return check(filter),
        _ => return Err("usage: cargo xtask compat:command [FILTER]".into()),
    }
    Ok(true)
}

fn check(filter: &str) -> Result<bool, Trouble> {
    build::source()?;
    let versions = Versions { old: Tool::new(LAST, command()?), today: installed::command()? };
    let trial = |(name, run): &'static Check| {
        let versions = versions.clone();
        cases::new(*name, move || {
            run(&versions);
            Ok(())
        })
    };
    cases::run(CHECKS.iter().map(trial).collect(), filter, CHECKS_PER_PROCESSOR)
}

/// Compiles the release's Rust programs against today's library.
fn compile_programs() -> Result<(), Trouble> {
    build::source()?;
    let api = fs::read_to_string(last::signatures().join("api.rs"))?;
    Package::write(workspace_dir(), &api).check()?;
    println!("the signatures and the examples of {LAST} compile");
    Ok(())
}
