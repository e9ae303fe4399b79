//! Installs Wine and the compilers for Windows, and runs programs under Wine.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{InstallOptions, debian, has, rust_target};
use crate::command::{CommandFailure, root, run_quietly};

/// The target for Windows that Linux can build and Wine can run.
pub(crate) const WINDOWS: &str = "x86_64-pc-windows-gnu";

/// Checks that programs for Windows can be built and run.
pub(crate) fn prepare(options: InstallOptions) -> Result<(), CommandFailure> {
    let has_programs = || has("wine") && has(COMPILER);
    if options.install && !has_programs() {
        debian::install(&PACKAGES)?;
    }
    if !has_programs() || !rust_target(options, WINDOWS)? {
        return Err(CommandFailure::new(format!(
            "these tests need the Debian packages {}, and the Rust target {WINDOWS}: run \
             `cargo xtask full:wine --install`",
            PACKAGES.join(", ")
        )));
    }
    fs::create_dir_all(dir())
        .map_err(|error| CommandFailure::new(format!("{}: {error}", dir().display())))?;
    let mut compiler = Command::new(COMPILER);
    compiler.args(["-shared", "-o"]).arg(dir().join("bcryptprimitives.dll"));
    compiler.arg(root().join("xtask/src/install/bcryptprimitives.c")).arg("-ladvapi32");
    run_quietly(&mut compiler).map(drop)
}

/// A command that runs a program for Windows.
pub(crate) fn command(program: &Path) -> Command {
    let mut wine = Command::new("wine");
    wine.arg(program).current_dir(root());
    wine.env("WINEPREFIX", dir().join("prefix")).env("WINEPATH", dir()).env("WINEDEBUG", "-all");
    // Otherwise a new prefix offers to download .NET and a browser, and adds entries to menus.
    wine.env("WINEDLLOVERRIDES", "mscoree=;mshtml=;winemenubuilder.exe=");
    wine
}

/// The directory of the build for Windows, and of Wine's own files.
pub(crate) fn dir() -> PathBuf {
    root().join("target/wine")
}

const COMPILER: &str = "x86_64-w64-mingw32-gcc";

const PACKAGES: [&str; 3] = ["wine", "wine64", "gcc-mingw-w64-x86-64"];
