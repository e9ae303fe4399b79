//! Checks the page of `tenure dashboard`: its format, lints and types.
//!
//! The tools come from npm, in the versions that `xtask/page/package-lock.json` pins. With
//! `--install`, and so in CI, they are installed. Otherwise the check says if it did not run.

use std::process::Command;

use crate::command::{CommandFailure, not_checked, root, run};
use crate::install;
use crate::invocation::Invocation;

/// Runs the formatter, the linter and the type checker.
pub(crate) fn check(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let programs = root().join(TOOLS).join("node_modules/.bin");
    if invocation.options.install {
        install::npm_packages(&root().join(TOOLS))?;
    } else if !programs.is_dir() {
        let advice = format!("add --install, or run `npm ci` in {TOOLS}");
        not_checked(&format!("the page, whose tools are missing; {advice}"));
        return Ok(());
    }
    let tool = |name: &str, args: &[&str]| {
        run(Command::new(programs.join(name)).args(args).current_dir(root()))
    };
    tool("prettier", &["--print-width=100", "--check", ASSETS])?;
    tool("eslint", &["--config", &format!("{TOOLS}/eslint.config.js"), ASSETS])?;
    tool("tsc", &["--project", TOOLS])
}

/// The directory with the tools' versions and settings.
const TOOLS: &str = "xtask/page";

const ASSETS: &str = "crates/cli/src/dashboard/assets";
