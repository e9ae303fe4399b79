//! Finds the servers and tools for the tests and checks, and installs missing ones.

pub(crate) mod conda;
mod debian;
mod directory;
pub(crate) mod servers;
pub(crate) mod wine;

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::{CommandFailure, run_quietly};

/// Whether to install missing servers and tools.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct InstallOptions {
    pub(crate) install: bool,
}

impl InstallOptions {
    /// Parses `[--install] [-- ARGS]`. Also returns `ARGS`.
    pub(crate) fn parse(args: &[String]) -> Result<(Self, &[String]), CommandFailure> {
        let (options, rest) = Self::leading(args);
        match rest.split_first() {
            None => Ok((options, rest)),
            Some((dashes, rest)) if dashes == "--" => Ok((options, rest)),
            Some((word, _)) => Err(CommandFailure::new(format!(
                "unknown argument {word:?}: arguments for the tests follow --"
            ))),
        }
    }

    /// Parses a leading `--install`. Also returns the other arguments.
    pub(crate) fn leading(args: &[String]) -> (Self, &[String]) {
        let ci = env::var_os("CI").is_some();
        match args.split_first() {
            Some((first, rest)) if first == "--install" => (Self { install: true }, rest),
            _ => (Self { install: ci }, args),
        }
    }
}

/// A program that tests need, and the packages of Debian that provide it.
pub(crate) struct Program {
    name: &'static str,
    packages: &'static [&'static str],
}

pub(crate) const TWEMPROXY: Program = Program { name: "nutcracker", packages: &["nutcracker"] };
const BROWSER: Program =
    Program { name: "chromedriver", packages: &["chromium", "chromium-driver"] };
const CRON: Program = Program { name: "cron", packages: &["cron"] };
pub(crate) const PROMTOOL: Program = Program { name: "promtool", packages: &["prometheus"] };
const SYSTEMD: Program = Program { name: "systemd-analyze", packages: &["systemd"] };
pub(crate) const POSTGRES: Program = Program { name: "initdb", packages: &["postgresql"] };
pub(crate) const MARIADB: Program =
    Program { name: "mariadb-install-db", packages: &["mariadb-server"] };
const PGBOUNCER: Program = Program { name: "pgbouncer", packages: &["pgbouncer"] };
pub(crate) const LUACHECK: Program = Program { name: "luacheck", packages: &["lua-check"] };
pub(crate) const SHELLCHECK: Program = Program { name: "shellcheck", packages: &["shellcheck"] };
const TIME: Program = Program { name: "time", packages: &["time"] };

/// Checks that the host has all servers and programs that the suites use.
pub(crate) fn all(options: InstallOptions) -> Result<(), CommandFailure> {
    let all = [TWEMPROXY, BROWSER, CRON, PROMTOOL, SYSTEMD, POSTGRES, PGBOUNCER, MARIADB, TIME];
    programs(options, &all)?;
    servers::all(options)?;
    python(options)?;
    c_compiler()
}

pub(crate) fn c_compiler() -> Result<(), CommandFailure> {
    let version = run_quietly(Command::new("cc").arg("--version"));
    version.map(drop).map_err(|failure| failure.within("the tests need a C compiler named cc"))
}

/// Checks that the programs are installed.
pub(crate) fn programs(options: InstallOptions, all: &[Program]) -> Result<(), CommandFailure> {
    let missing: Vec<_> = all.iter().filter(|program| !is_installed(program.name)).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let packages: Vec<_> = missing.iter().flat_map(|program| program.packages).copied().collect();
    if options.install {
        return debian::install(&packages);
    }
    let names: Vec<_> = missing.iter().map(|program| program.name).collect();
    Err(CommandFailure::new(format!(
        "the tests need {}: add --install, or install Debian's {}",
        names.join(", "),
        packages.join(", ")
    )))
}

/// Whether a program is in `PATH`, or where Debian keeps daemons and each version of Postgres.
fn is_installed(program: &str) -> bool {
    let versions = Path::new("/usr/lib/postgresql").read_dir().into_iter().flatten().flatten();
    let mut dirs = versions.map(|version| version.path().join("bin")).chain(["/usr/sbin".into()]);
    has(program) || dirs.any(|dir| dir.join(program).is_file())
}

/// Installs the packages that the `package-lock.json` in a directory pins.
pub(crate) fn npm_packages(dir: &Path) -> Result<(), CommandFailure> {
    let mut npm = Command::new("npm");
    npm.args(["ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"]);
    run_quietly(npm.current_dir(dir)).map(drop)
}

/// Checks that Python is new enough, and can make virtual environments, for which Debian has a
/// separate package. `--install` does not fetch Python itself, and Debian 12's is too old.
pub(crate) fn python(options: InstallOptions) -> Result<(), CommandFailure> {
    let succeeds = |code| run_quietly(Command::new("python3").args(["-c", code])).is_ok();
    if !succeeds("import sys; sys.exit(sys.version_info < (3, 15))") {
        return Err(CommandFailure::new(
            "the tests need Python 3.15 or later as python3 in PATH, which --install does not \
             fetch. Debian 12's is too old: install one from python.org, conda-forge or pyenv",
        ));
    }
    if succeeds("import ensurepip") {
        return Ok(());
    }
    if options.install {
        return debian::install(&["python3-venv"]);
    }
    Err(CommandFailure::new(
        "the tests need Python's module venv: add --install, or install Debian's python3-venv",
    ))
}

/// Checks that Go is installed. `--install` does not fetch it, and Debian's is too old.
pub(crate) fn go() -> Result<(), CommandFailure> {
    if has("go") && has("gofmt") {
        return Ok(());
    }
    Err(CommandFailure::new("the tests need go and gofmt in PATH: install Go 1.27 or later"))
}

/// Makes the directory `to` with a program that Go compiles. `package` ends with `@VERSION`.
pub(crate) fn go_program(package: &str, to: &Path) -> Result<(), CommandFailure> {
    println!("installing {package} with go");
    directory::create(to, |dir| {
        let mut go = Command::new("go");
        go.env("CGO_ENABLED", "0").env("GOBIN", dir);
        run_quietly(go.args(["install", package])).map(drop)
    })
}

/// Whether the standard library for a target is there, after installing it if that is permitted.
pub(crate) fn rust_target(options: InstallOptions, target: &str) -> Result<bool, CommandFailure> {
    let print = ["--print", "target-libdir", "--target", target];
    if Path::new(run_quietly(Command::new("rustc").args(print))?.trim()).is_dir() {
        return Ok(true);
    }
    if options.install {
        run_quietly(Command::new("rustup").args(["target", "add", target]))?;
    }
    Ok(options.install)
}

/// Whether a program is in `PATH`.
fn has(program: &str) -> bool {
    in_path(program).next().is_some()
}

/// The programs of this name in `PATH`.
fn in_path(program: &str) -> impl Iterator<Item = PathBuf> {
    let dirs: Vec<_> = env::split_paths(&env::var_os("PATH").unwrap_or_default()).collect();
    dirs.into_iter().map(move |dir| dir.join(program)).filter(|path| path.is_file())
}

#[cfg(test)]
mod tests {
    use super::InstallOptions;

    fn words(line: &str) -> Vec<String> {
        line.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn arguments_of_cargo_come_after_the_dashes() {
        let args = words("--install -- -p tenure -- --nocapture");
        let (options, rest) = InstallOptions::parse(&args).unwrap();
        assert_eq!(options, InstallOptions { install: true });
        assert_eq!(rest, words("-p tenure -- --nocapture"));
        assert!(InstallOptions::parse(&words("--instal")).is_err());
        assert!(InstallOptions::parse(&words("-p tenure")).is_err());
    }
}
