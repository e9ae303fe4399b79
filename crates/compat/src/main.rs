//! `cargo xtask compat`: checks today's tenure against its releases.
//!
//! `docs/compatibility.md` has the promises. A check reports a broken one by a panic, as a test
//! does. They are no tests of cargo, since each runs once for every release in a list.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command talks to its user")]
#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a check reports trouble by a panic"
)]

mod build;
mod checks;
mod freeze;
mod jobs;
mod package;
mod place;
mod releases;
mod tool;
mod versions;

use std::process::ExitCode;
use std::time::Instant;
use std::{env, thread};

use crate::checks::CHECKS;
use crate::releases::RELEASES;
use crate::versions::Versions;

fn main() -> ExitCode {
    let args: Vec<String> = env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let outcome = match args.as_slice() {
        ["freeze", commit] => match RELEASES.iter().find(|release| release.commit == *commit) {
            Some(release) => freeze::run(release),
            None => Err(format!("add {commit} to crates/compat/src/releases.rs first")),
        },
        [] => check(""),
        [filter] if *filter != "freeze" => check(filter),
        _ => Err("usage: cargo xtask compat [--install] [FILTER | freeze COMMIT]".to_owned()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("compat: {message}");
            ExitCode::FAILURE
        }
    }
}

/// Runs the checks whose names contain `filter`. A name begins with the release's commit.
fn check(filter: &str) -> Result<(), String> {
    let mut chosen = Vec::new();
    for release in &RELEASES {
        for check in CHECKS.iter().filter(|check| (check.applies)(release)) {
            let name = format!("{} {}", release.commit, check.name);
            if name.contains(filter) {
                chosen.push((name, release, check));
            }
        }
    }
    if chosen.is_empty() {
        return Err(format!("no check has {filter:?} in its name"));
    }
    let began = Instant::now();
    println!("building the releases, and today's command");
    for release in &RELEASES {
        build::released(release)?;
    }
    let today = build::today()?;
    println!("built in {:.1} s", began.elapsed().as_secs_f64());
    let mut failed = Vec::new();
    for (name, release, check) in &chosen {
        let versions = Versions { release, old: build::released(release)?, today: today.clone() };
        let began = Instant::now();
        let run = check.run;
        let thread = thread::Builder::new().name(name.clone()).spawn(move || run(&versions));
        let passed = thread.expect("start a thread").join().is_ok();
        let verdict = if passed { "ok" } else { "FAILED" };
        println!("{verdict:<7}{:>6.1} s  {name}", began.elapsed().as_secs_f64());
        if !passed {
            failed.push(name.as_str());
        }
    }
    if !failed.is_empty() {
        return Err(format!("these checks failed:\n  {}", failed.join("\n  ")));
    }
    println!("compat: {} checks passed in {:.1} s", chosen.len(), began.elapsed().as_secs_f64());
    Ok(())
}
