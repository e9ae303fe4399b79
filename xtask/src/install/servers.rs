//! Finds and installs Redis and Valkey.
//!
//! `testing/testkit/src/kind.rs` looks in the same places. xtask does not use that crate, since it
//! would have to compile it before it could print anything.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::conda::{self, CondaPackage};
use super::{InstallOptions, TWEMPROXY, debian, in_path};
use crate::command::{CommandFailure, root, run_quietly};

/// The variable that names the program of the one server, for the testkit and Go's tests.
pub(crate) const ONE_SERVER: &str = "TENURE_TEST_SERVER";

/// Finds any Redis or Valkey that the tests can use, or else fetches one. Needs no root.
pub(crate) fn one() -> Result<PathBuf, CommandFailure> {
    let program = match env::var_os(ONE_SERVER) {
        Some(named) => std::path::absolute(named)
            .map_err(|error| CommandFailure::new(format!("{ONE_SERVER}: {error}")))?,
        None => find_or_fetch_one()?,
    };
    let version = version(&program).map_err(|failure| failure.within(ADVICE))?;
    if !is_recent(&version) {
        let message = format!("{} has the version {version}: {ADVICE}", program.display());
        return Err(CommandFailure::new(message));
    }
    println!("{} has the version {version}", program.display());
    Ok(program)
}

fn find_or_fetch_one() -> Result<PathBuf, CommandFailure> {
    let mut candidates = in_path("redis-server").chain(in_path("valkey-server"));
    if let Some(program) = candidates.find(|path| version(path).is_ok_and(|v| is_recent(&v))) {
        return Ok(program);
    }
    if VALKEY_91.installed().is_file() {
        return Ok(VALKEY_91.installed());
    }
    println!("PATH has no Redis or Valkey of version {OLDEST} or later");
    if conda::client().is_none() {
        return from_debian();
    }
    VALKEY_91.install(ADVICE)?;
    Ok(VALKEY_91.installed())
}

/// The Redis of the host's distribution, whatever its version.
fn from_debian() -> Result<PathBuf, CommandFailure> {
    let dir = servers_dir().join("debian");
    let program = dir.join("bin/redis-server");
    if program.is_file() {
        return Ok(program);
    }
    if !debian::can_unpack() {
        return Err(CommandFailure::new(format!(
            "cannot fetch a server without micromamba, mamba, conda or apt-get: install one of \
             these, or {ADVICE}"
        )));
    }
    // The first package has only a link to the program, which is in the second.
    debian::unpack(&["redis-server", "redis-tools"], "redis-server", &dir)
        .map_err(|failure| CommandFailure::new(format!("{failure}\nOr {ADVICE}")))?;
    Ok(program)
}

const ADVICE: &str = "put a redis-server or valkey-server of version 7 or later into PATH, for \
    example with `brew install valkey` or `apt-get install redis-server`";

/// The tests use commands and settings of Redis 7.
const OLDEST: u32 = 7;

/// Checks that each version of the server is installed, and twemproxy, and prints where.
pub(crate) fn all(options: InstallOptions) -> Result<(), CommandFailure> {
    let mut missing = Vec::new();
    for server in [REDIS_70, REDIS_88, VALKEY_91] {
        let Server { name, variable, program, .. } = server;
        // If the user has named a program that does not exist, only the user can correct that.
        if server.find().is_none() && options.install && env::var_os(variable).is_none() {
            server.install(&format!("set {variable} to a program"))?;
        }
        match (server.find(), env::var_os(variable)) {
            (Some(path), _) => println!("{name}: {}", path.display()),
            (None, Some(named)) => {
                missing.push(format!("{variable} names {named:?}, which is no file"));
            }
            (None, None) => missing.push(format!(
                "the tests need {name}: add --install, or name a {program} in {variable}"
            )),
        }
    }
    if let Err(failure) = super::programs(options, &[TWEMPROXY]) {
        missing.push(failure.to_string());
    }
    if missing.is_empty() { Ok(()) } else { Err(CommandFailure::new(missing.join("\n"))) }
}

/// Checks that MySQL itself is installed. Debian has only MariaDB.
pub(crate) fn mysql(options: InstallOptions) -> Result<(), CommandFailure> {
    const VARIABLE: &str = "TENURE_TEST_MYSQLD";
    const PACKAGE: CondaPackage<'_> = CondaPackage { name: "mysql-server", version: "9.6.0" };
    let dir = servers_dir().join("mysql");
    if env::var_os(VARIABLE).is_some() || dir.join("bin/mysqld").is_file() {
        return Ok(());
    }
    let advice = format!("name a mysqld in {VARIABLE}");
    if options.install {
        return conda::install(&PACKAGE, &dir, &advice);
    }
    Err(CommandFailure::new(format!("the tests need MySQL: add --install, or {advice}")))
}

/// One version of the server.
struct Server {
    /// Its directory in `target/servers`.
    name: &'static str,
    /// The environment variable that names its program.
    variable: &'static str,
    program: &'static str,
    /// How the version of a program in `PATH` must begin.
    version: &'static str,
    /// `None` for Debian's package, which has the name of the program.
    package: Option<CondaPackage<'static>>,
}

impl Server {
    fn find(&self) -> Option<PathBuf> {
        if let Some(named) = env::var_os(self.variable).map(PathBuf::from) {
            return named.is_file().then_some(named);
        }
        if self.installed().is_file() {
            return Some(self.installed());
        }
        in_path(self.program).find(|path| version(path).is_ok_and(|v| v.starts_with(self.version)))
    }

    fn install(&self, advice: &str) -> Result<(), CommandFailure> {
        match &self.package {
            Some(package) => conda::install(package, &self.dir(), advice),
            None => debian::install(&[self.program]),
        }
    }

    fn installed(&self) -> PathBuf {
        self.dir().join("bin").join(self.program)
    }

    fn dir(&self) -> PathBuf {
        servers_dir().join(self.name)
    }
}

fn servers_dir() -> PathBuf {
    root().join("target/servers")
}

/// The version that a server's program reports, such as `7.0.15`.
fn version(program: &Path) -> Result<String, CommandFailure> {
    let printed = run_quietly(Command::new(program).arg("--version"))?;
    let version = printed.split_whitespace().find_map(|word| word.strip_prefix("v="));
    let message = || format!("{} reports no version: {printed:?}", program.display());
    version.map(str::to_owned).ok_or_else(|| CommandFailure::new(message()))
}

fn is_recent(version: &str) -> bool {
    let major = version.split('.').next().and_then(|major| major.parse::<u32>().ok());
    major.is_some_and(|major| major >= OLDEST)
}

const REDIS_70: Server = Server {
    name: "redis-7.0",
    variable: "TENURE_TEST_REDIS_7_0",
    program: "redis-server",
    version: "7.",
    package: None,
};

const REDIS_88: Server = Server {
    name: "redis-8.8",
    variable: "TENURE_TEST_REDIS_8_8",
    program: "redis-server",
    version: "8.8.",
    package: Some(CondaPackage { name: "redis-server", version: "8.8.0" }),
};

const VALKEY_91: Server = Server {
    name: "valkey-9.1",
    variable: "TENURE_TEST_VALKEY_9_1",
    program: "valkey-server",
    version: "9.1.",
    package: Some(CondaPackage { name: "valkey-server", version: "9.1.0" }),
};

#[cfg(test)]
mod tests {
    use super::is_recent;

    #[test]
    fn versions_are_compared_as_numbers() {
        assert_eq!(["6.2.14", "7.0.15", "10.0.0", ""].map(is_recent), [false, true, true, false]);
    }
}
