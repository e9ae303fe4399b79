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
mod programs;
mod versions;

use std::sync::{Arc, LazyLock};
use std::thread;

use libtest_mimic::Trial;
use tenure_testkit::Tool;

pub(crate) use self::build::{command, go_program, output, today};
use self::checks::CHECKS;
use self::list::{RELEASES, Release};
pub(crate) use self::programs::{run_frozen_go, run_frozen_python};
use self::versions::Versions;
use crate::{Trouble, cases};

/// A check spends about half of its time waiting for servers and commands.
const CHECKS_PER_PROCESSOR: usize = 2;

/// Reads `[FILTER | build | freeze COMMIT]`. Returns whether all checks passed.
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
            for release in &RELEASES {
                command(release.commit)?;
            }
            Ok(true)
        }
        [] => check(""),
        [filter] if filter != "freeze" => check(filter),
        _ => Err("usage: cargo xtask compat [--install] [FILTER | build | freeze COMMIT]".into()),
    }
}

fn check(filter: &str) -> Result<bool, Trouble> {
    let today = Tool::new("today", today()?);
    let mut trials = Vec::new();
    let mut needed = Vec::new();
    for release in &RELEASES {
        let program = Arc::new(LazyLock::new(|| command(release.commit)));
        for check in CHECKS.iter().filter(|check| (check.applies)(release)) {
            let name = format!("{} {}", release.commit, check.name);
            if name.contains(filter) {
                needed.push(Arc::clone(&program));
            }
            let program = Arc::clone(&program);
            let today = today.clone();
            trials.push(Trial::test(name, move || {
                let old = Tool::new(release.commit, program.as_deref()?.to_owned());
                (check.run)(&Versions { release, old, today });
                Ok(())
            }));
        }
    }
    thread::scope(|scope| {
        // A build mostly uses one processor, so it runs beside the checks of earlier releases.
        scope.spawn(|| needed.iter().all(|program| program.is_ok()));
        cases::run(trials, filter, CHECKS_PER_PROCESSOR)
    })
}
