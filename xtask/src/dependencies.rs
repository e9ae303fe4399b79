//! Checks the dependencies: their licences, sources and known vulnerabilities.
//!
//! With `--install`, and so in CI, a missing tool is installed, or the check fails. Otherwise the
//! check says that it did not run.

use std::process::Command;

use crate::command::{CommandFailure, not_checked, root, run, run_quietly};
use crate::install::conda::{self, CondaPackage};
use crate::invocation::Invocation;

/// Checks what `deny.toml` says.
pub(crate) fn deny(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let dir = CARGO_DENY.tool_dir();
    let installed = dir.join("bin/cargo-deny");
    let is_in_path = run_quietly(Command::new("cargo-deny").arg("--version")).is_ok();
    if !is_in_path && !installed.is_file() {
        let advice = "run `cargo install --locked cargo-deny`";
        if !invocation.options.install {
            not_checked(&format!("cargo-deny is missing; add --install, or {advice}"));
            return Ok(());
        }
        conda::install(&CARGO_DENY, &dir, advice)?;
    }
    let program = if installed.is_file() { installed } else { "cargo-deny".into() };
    let deny = |args: &[&str]| {
        let mut command = Command::new(&program);
        command.args(args).current_dir(root());
        command
    };
    run(&mut deny(&["--all-features", "check", "bans", "licenses", "sources"]))?;
    // The database is in no package registry, and some hosts reach nothing else.
    if let Err(failure) = run_quietly(&mut deny(&["fetch", "db"])) {
        println!("{failure}");
        not_checked("advisories, since their database cannot be fetched");
        return Ok(());
    }
    run(&mut deny(&["--all-features", "check", "advisories"]))
}

const CARGO_DENY: CondaPackage<'_> = CondaPackage { name: "cargo-deny", version: "0.19.0" };

#[cfg(test)]
mod tests {
    /// Cargo would ignore the settings for another version.
    #[test]
    fn the_settings_are_for_the_locked_cryptography() {
        let (_, rest) = include_str!("../../.cargo/checks.toml").split_once(".aws_lc_").unwrap();
        let version = rest.split(']').next().unwrap().replace('_', ".");
        let entry = format!("name = \"aws-lc-sys\"\nversion = \"{version}\"");
        assert!(include_str!("../../Cargo.lock").contains(&entry), "no {entry}");
    }
}
