//! `cargo xtask compat`: checks today's tenure against its releases.
//!
//! `docs/upgrading.md` has the promises. A check reports a broken one by a panic, as a test
//! does. They are no tests of cargo, since each runs once for every release in a list.

#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a check reports trouble by a panic"
)]

mod build;
mod checks;
mod freeze;
mod jobs;
mod list;
mod package;
mod versions;

use libtest_mimic::Trial;
use tenure_testkit::{Tool, workspace_dir};

pub(crate) use self::build::{command, go_program, output};
use self::checks::CHECKS;
use self::list::{RELEASES, Release};
use self::package::Package;
use self::versions::Versions;
pub(crate) use self::versions::frozen_server;
use crate::{Trouble, cases, installed};

/// A check spends about half of its time waiting for servers and commands.
const CHECKS_PER_PROCESSOR: usize = 2;

/// Reads `[FILTER | build | programs | freeze COMMIT]`. Returns whether all checks passed.
///
/// # Errors
/// For other arguments, and if a build fails.
pub fn run(args: &[String]) -> Result<bool, Trouble> {
    match args {
        [verb, commit] if verb == "freeze" => {
            freeze::run(Release::named(commit)?)?;
            Ok(true)
        }
        [verb] if verb == "build" => {
            for release in Release::checked() {
                command(release.commit)?;
            }
            Ok(true)
        }
        [verb] if verb == "programs" => compile_programs().map(|()| true),
        [] => check(""),
        [filter] => check(filter),
        _ => Err("usage: cargo xtask compat:command [FILTER]".into()),
    }
}

/// The commits of the releases that this run checks, from this one on.
pub(crate) fn checked_since(first: &str) -> impl Iterator<Item = &'static str> {
    Release::checked().filter(|release| release.is_at_least(first)).map(|release| release.commit)
}

fn check(filter: &str) -> Result<bool, Trouble> {
    let today = installed::command()?;
    let mut trials = Vec::new();
    for release in Release::checked() {
        for check in CHECKS.iter().filter(|check| (check.applies)(release)) {
            let name = format!("{} {}", release.commit, check.name);
            // A release without a selected check need not be built.
            if !name.contains(filter) {
                continue;
            }
            let old = Tool::new(release.commit, command(release.commit)?);
            let versions = Versions { release, old, today: today.clone() };
            trials.push(Trial::test(name, move || {
                (check.run)(&versions);
                Ok(())
            }));
        }
    }
    cases::run(trials, filter, CHECKS_PER_PROCESSOR)
}

/// Compiles the Rust programs of all releases against today's library, in one build.
fn compile_programs() -> Result<(), Trouble> {
    let mut api = String::new();
    for release in &RELEASES {
        build::extract(release)?;
        api += &release.frozen_api()?;
    }
    Package::write(&RELEASES, workspace_dir(), &api).check()?;
    println!("the programs of {} releases compile", RELEASES.len());
    Ok(())
}
