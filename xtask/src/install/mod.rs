//! Finds the servers and tools for the tests and checks, and installs missing ones.

pub(crate) mod conda;
mod debian;
pub(crate) mod wine;

use std::env;
use std::path::Path;
use std::process::Command;

use tenure_testkit::{ServerKind, Twemproxy};

use self::conda::CondaPackage;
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
                "unknown argument {word:?}: arguments for `cargo test` follow --"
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

/// Checks that all servers are installed, and prints where.
pub(crate) fn servers(options: InstallOptions) -> Result<(), CommandFailure> {
    let mut missing = Vec::new();
    for kind in ServerKind::ALL {
        match kind.binary() {
            Ok(path) => println!("{kind}: found {}", path.display()),
            // If the user has named a program that does not exist, only the user can correct that.
            Err(_) if options.install && env::var_os(kind.variable()).is_none() => {
                let from = install(kind)?;
                let path = kind.binary().map_err(|missing| {
                    CommandFailure::new(format!("installed {from}, but {missing}"))
                })?;
                println!("{kind}: installed {} from {from}", path.display());
            }
            Err(what) => missing.push(what.to_string()),
        }
    }
    if options.install && Twemproxy::program().is_none() {
        debian::install(&["nutcracker"])?;
    }
    match Twemproxy::program() {
        Some(path) => println!("twemproxy: found {}", path.display()),
        None => missing.push(
            "the tests need twemproxy (the Debian package nutcracker): run \
             `cargo xtask test --install`, or put the program nutcracker into PATH"
                .to_owned(),
        ),
    }
    if missing.is_empty() { Ok(()) } else { Err(CommandFailure::new(missing.join("\n"))) }
}

/// Checks that the browser for the tests of the dashboard is installed.
pub(crate) fn browser(options: InstallOptions) -> Result<(), CommandFailure> {
    if has("chromedriver") {
        return Ok(());
    }
    if options.install {
        return debian::install(&["chromium", "chromium-driver"]);
    }
    Err(CommandFailure::new(
        "the tests need Chromium and its driver (the Debian packages chromium and \
         chromium-driver): run `cargo xtask test --install`, or put the program chromedriver \
         into PATH",
    ))
}

/// Installs the packages that the `package-lock.json` in a directory pins.
pub(crate) fn npm_packages(dir: &Path) -> Result<(), CommandFailure> {
    if !has("npm") {
        debian::install(&["npm"])?;
    }
    let mut npm = Command::new("npm");
    npm.args(["ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"]);
    run_quietly(npm.current_dir(dir)).map(drop)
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
    let paths = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&paths).any(|dir| dir.join(program).is_file())
}

/// Installs one server. Returns its package.
fn install(kind: ServerKind) -> Result<&'static str, CommandFailure> {
    match kind {
        ServerKind::Redis70 => debian::install(&["redis-server"]).map(|()| "redis-server"),
        ServerKind::Redis88 => server_from_conda(kind, &REDIS_88),
        ServerKind::Valkey91 => server_from_conda(kind, &VALKEY_91),
    }
}

fn server_from_conda(
    kind: ServerKind,
    server: &CondaPackage,
) -> Result<&'static str, CommandFailure> {
    let advice = format!("set {} to a program", kind.variable());
    conda::install(&[&OPENSSL, server], &kind.install_dir(), &advice)?;
    Ok(server.name)
}

const REDIS_88: CondaPackage = CondaPackage {
    platform: "linux-64",
    name: "redis-server-8.8.0-h9a70dda_0",
    sha256: "5b3e688329464e616cb933e24486ddb267390a742d37a4a72be98ddf586f51a7",
    files: &["bin/redis-server"],
};

const VALKEY_91: CondaPackage = CondaPackage {
    platform: "linux-64",
    name: "valkey-server-9.1.0-h519b1b1_0",
    sha256: "0246587170f378baf8f72175e680b049abe39cf5ce412b6f1635fa12f93a1806",
    files: &["bin/valkey-server"],
};

/// Both servers look for these libraries in `../lib`.
const OPENSSL: CondaPackage = CondaPackage {
    platform: "linux-64",
    name: "openssl-3.6.5-h781a0a9_0",
    sha256: "9c1533f1cf784f0e250919c0c9762d0b0e6bc727a79290ffb7cea1ceca1d038c",
    files: &["lib/libssl.so.3", "lib/libcrypto.so.3"],
};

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
