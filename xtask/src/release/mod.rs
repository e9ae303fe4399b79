//! `cargo xtask release`: the steps of `.github/workflows/release.yml` that have to decide something.
//!
//! Each step can be repeated, so a run that has failed can be finished.

mod package;
#[cfg(test)]
mod tests;

use std::process::Command;

use self::package::{Package, VERSION};
use crate::command::{CommandFailure, root, run_quietly};

/// Runs a line in a shell. Returns both of its outputs, which an error contains too.
type Run<'a> = &'a dyn Fn(&str) -> Result<String, CommandFailure>;

/// Takes `check PACKAGE`, `upload PACKAGE` or `draft`.
pub(crate) fn run(args: &[String]) -> Result<(), CommandFailure> {
    let words: Vec<&str> = args.iter().map(String::as_str).collect();
    step(&words, &|line| {
        println!("{line}");
        run_quietly(Command::new("sh").args(["-c", &format!("{line} 2>&1")]).current_dir(root()))
    })
}

fn step(words: &[&str], run: Run<'_>) -> Result<(), CommandFailure> {
    let usage = || CommandFailure::new(USAGE);
    match words {
        ["check", package] => check(Package::parse(package).ok_or_else(usage)?, run),
        ["upload", package] => upload(Package::parse(package).ok_or_else(usage)?, run),
        ["draft"] => draft(run),
        _ => Err(usage()),
    }
}

const USAGE: &str = "usage: cargo xtask release check PACKAGE | upload PACKAGE | draft\n\
                     PACKAGE is node-NAME, python-NAME or rust-NAME";

fn check(package: Package<'_>, run: Run<'_>) -> Result<(), CommandFailure> {
    if !package.is_published(run)? {
        return package.log_in(run);
    }
    // Go's tags precede all uploads, so they tell which commit an upload has come from.
    let tag = run(&format!("git ls-remote origin refs/tags/go/v{VERSION}"))?;
    let commit = run("git rev-parse HEAD")?;
    if tag.contains(commit.trim()) {
        println!("an earlier run for this commit has uploaded {VERSION}");
        return Ok(());
    }
    Err(CommandFailure::new(format!(
        "the registry already has {VERSION}, but not from this commit: release a higher version"
    )))
}

fn upload(package: Package<'_>, run: Run<'_>) -> Result<(), CommandFailure> {
    if package.is_published(run)? {
        println!("the registry already has {VERSION}");
        return Ok(());
    }
    package.upload(run)
}

/// Puts the packages on a page that only the repository's owners see.
fn draft(run: Run<'_>) -> Result<(), CommandFailure> {
    match run(&format!("gh release view v{VERSION} --json isDraft --jq .isDraft")) {
        // Users may have the checksums of a public page, and a new build has other ones.
        Ok(is_draft) if is_draft.lines().any(|line| line == "false") => return Ok(()),
        Ok(_) => {}
        Err(failure) if failure.to_string().contains("release not found") => {
            let changelog = format!("$GITHUB_SERVER_URL/$GH_REPO/blob/v{VERSION}/CHANGELOG.md");
            let notes = format!("--notes \"See [the changelog]({changelog}).\"");
            run(&format!("gh release create v{VERSION} --draft --verify-tag {notes}"))?;
        }
        Err(failure) => return Err(failure),
    }
    run(&format!("gh release upload v{VERSION} --clobber target/dist/*")).map(drop)
}
