//! Checks the page of `tenure dashboard`: its format, lints and types.
//!
//! The tools come from npm, in the versions that `xtask/page/package-lock.json` pins. With
//! `--install`, and so in CI, they are installed. Otherwise the check says if it did not run.

use std::process::Command;

use crate::command::{CommandFailure, root, run};
use crate::dependencies::Coverage;
use crate::install::{self, InstallOptions};

/// Runs the formatter, the linter and the type checker.
pub(crate) fn check(options: InstallOptions) -> Result<Coverage, CommandFailure> {
    let programs = root().join(TOOLS).join("node_modules/.bin");
    if options.install {
        install::npm_packages(&root().join(TOOLS))?;
    } else if !programs.is_dir() {
        let advice = format!("add --install, or run `npm ci` in {TOOLS}");
        return Ok(Coverage::Without(format!("the page, whose tools are missing; {advice}")));
    }
    let tool = |name: &str, args: &[&str]| {
        run(Command::new(programs.join(name)).args(args).current_dir(root()))
    };
    tool("prettier", &["--print-width=100", "--check", ASSETS])?;
    tool("eslint", &["--config", &format!("{TOOLS}/eslint.config.js"), ASSETS])?;
    tool("tsc", &["--project", TOOLS])?;
    Ok(Coverage::Complete)
}

/// The directory with the tools' versions and settings.
const TOOLS: &str = "xtask/page";

const ASSETS: &str = "crates/cli/src/dashboard/assets";
