//! What a test needs besides one server, and what happens where that is missing.

use std::env;
use std::fmt;
use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::thread;

use crate::{ServerKind, Suite};

/// Something that not every host, or not every [`Suite`], gives a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// This version of the server. A test that works with any uses [`ServerKind::any`] instead.
    Server(ServerKind),
    /// A cluster, sentinels, replicas or a quorum.
    SeveralServers,
    /// The proxy twemproxy.
    Twemproxy,
    /// Many seconds of processor time, or of waiting.
    LongRun,
    /// A host that never pauses, since the test meets real deadlines.
    PromptHost,
    /// A promise that only Linux keeps, as `docs/platforms.md` lists them.
    Linux,
    /// The embedded store, which only Linux has.
    EmbeddedStore,
    /// A [`Clock`](crate::Clock) for a server or a program, which only Linux can preload.
    ClockShim,
    /// Namespaces for mounts, process ids and time.
    Namespaces,
    /// The user root.
    Root,
    /// Chromium and its driver.
    Browser,
    /// Debian's cron.
    Cron,
    /// The program `systemd-analyze`.
    Systemd,
    /// The programs of a Postgres server.
    Postgres,
    /// The programs of a MariaDB server.
    MariaDb,
    /// The server of MySQL, and the client of MariaDB.
    MySql,
    /// The program `pgbouncer`.
    PgBouncer,
    /// The program `promtool` of Prometheus.
    Promtool,
}

/// Whether the current test may run. If not, the test must return, and counts as left out.
///
/// ```
/// use tenure_testkit::{Need, needs};
///
/// if !needs(Need::Namespaces) {
///     return;
/// }
/// ```
///
/// # Panics
/// In [`Suite::All`], if the host lacks it.
#[must_use = "the test must return if this is false"]
pub fn needs(need: Need) -> bool {
    if Suite::current() == Suite::Basic && !need.is_basic() {
        leave_out(need);
        return false;
    }
    if need.is_met() {
        return true;
    }
    // No package could give the code for other systems what only Linux has.
    if need.is_only_on_linux() && !IS_LINUX {
        leave_out(Need::Linux);
        return false;
    }
    assert!(Suite::current() != Suite::All, "no test may be skipped, and this one needs: {need}");
    leave_out(need);
    false
}

/// The test harness has no result for a test that is left out, so xtask counts them in a file.
fn leave_out(lacking: Need) {
    let test = thread::current();
    let test = test.name().unwrap_or("a test");
    let Some(path) = env::var_os("TENURE_TEST_LEFT_OUT") else {
        // The harness hides what `eprintln!` writes in a test that passes.
        let notice = format!("\n*** SKIPPED {test}, which needs: {lacking} ***\n");
        return io::stderr().write_all(notice.as_bytes()).expect("write to standard error");
    };
    let program = env::args().next().unwrap_or_default();
    // One write, so that the lines of several threads do not mix.
    let line = format!("{program} {test}\t{lacking}\n");
    let file = OpenOptions::new().create(true).append(true).open(path);
    file.and_then(|mut file| file.write_all(line.as_bytes())).expect("note a test as left out");
}

impl Need {
    /// Whether [`Suite::Basic`] permits it. That suite ignores what else a host has, so that it
    /// runs the same tests for everybody.
    fn is_basic(self) -> bool {
        match self {
            Self::Server(kind) => kind == ServerKind::any(),
            other => matches!(other, Self::Linux | Self::EmbeddedStore | Self::ClockShim),
        }
    }

    fn is_only_on_linux(self) -> bool {
        matches!(self, Self::Linux | Self::EmbeddedStore | Self::ClockShim | Self::Namespaces)
    }

    fn is_met(self) -> bool {
        match self {
            Self::SeveralServers | Self::LongRun | Self::PromptHost => true,
            // Under Wine, a test program for Linux starts the servers.
            Self::Server(kind) => cfg!(windows) || kind.binary().is_ok(),
            Self::Twemproxy => cfg!(windows) || is_installed("nutcracker"),
            Self::Linux | Self::EmbeddedStore => IS_LINUX,
            Self::ClockShim => cfg!(target_os = "linux"),
            Self::Namespaces => IS_LINUX && *HAS_NAMESPACES,
            Self::Root => is_root(),
            Self::Browser => is_installed("chromedriver"),
            Self::Cron => Path::new("/usr/sbin/cron").is_file(),
            Self::Systemd => is_installed("systemd-analyze"),
            Self::Postgres => postgres_dir().is_some(),
            Self::MariaDb => {
                ["mariadbd", "mariadb-install-db", "mariadb"].into_iter().all(is_installed)
            }
            Self::MySql => mysql_server().is_some() && is_installed("mariadb"),
            Self::PgBouncer => is_installed("pgbouncer"),
            Self::Promtool => is_installed("promtool"),
        }
    }
}

impl fmt::Display for Need {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Server(kind) => kind.name(),
            Self::SeveralServers => "several servers",
            Self::Twemproxy => "twemproxy (Debian's nutcracker)",
            Self::LongRun => "a long run",
            Self::PromptHost => "a host that never pauses",
            Self::Linux | Self::EmbeddedStore | Self::ClockShim => "Linux",
            Self::Namespaces => "namespaces (root, or the permission to create user namespaces)",
            Self::Root => "root",
            Self::Browser => "a browser (Debian's chromium and chromium-driver)",
            Self::Cron => "cron (Debian's cron)",
            Self::Systemd => "systemd-analyze (Debian's systemd)",
            Self::Postgres => "PostgreSQL (Debian's postgresql)",
            Self::MariaDb => "MariaDB (Debian's mariadb-server)",
            Self::MySql => {
                "MySQL (conda-forge's mysql-server; `cargo xtask build:stacks` installs it)"
            }
            Self::PgBouncer => "PgBouncer (Debian's pgbouncer)",
            Self::Promtool => "promtool (Debian's prometheus)",
        })
    }
}

/// The directory with the programs of Postgres, if any. Debian has one for each version.
#[must_use]
pub fn postgres_dir() -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let versions = Path::new("/usr/lib/postgresql").read_dir().into_iter().flatten().flatten();
    let mut dirs =
        versions.map(|version| version.path().join("bin")).chain(env::split_paths(&path));
    dirs.find(|dir| ["initdb", "pg_ctl", "psql"].iter().all(|name| dir.join(name).is_file()))
}

/// Not from `PATH`, where `mysqld` is often a link to MariaDB.
pub(crate) fn mysql_server() -> Option<PathBuf> {
    let installed = || crate::workspace_dir().join("target/servers/mysql/bin/mysqld");
    let program = env::var_os("TENURE_TEST_MYSQLD").map_or_else(installed, PathBuf::from);
    program.is_file().then_some(program)
}

fn is_installed(program: &str) -> bool {
    find_program(program).is_some()
}

pub(crate) fn find_program(program: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    // Debian's directory for daemons is not in everybody's `PATH`.
    let dirs = env::split_paths(&path).chain(["/usr/sbin".into()]);
    dirs.map(|dir| dir.join(program)).find(|path| path.is_file())
}

#[cfg(unix)]
pub(crate) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

#[cfg(windows)]
fn is_root() -> bool {
    false
}

/// Only an attempt tells: a container may refuse them even to root.
static HAS_NAMESPACES: LazyLock<bool> = LazyLock::new(|| {
    let mut unshare = Command::new("unshare");
    if !is_root() {
        unshare.arg("--map-root-user");
    }
    unshare.args(["--mount", "--pid", "--time", "--fork", "true"]);
    unshare.output().is_ok_and(|output| output.status.success())
});

/// `cargo xtask full:portable` builds the code for other Unix systems on Linux.
const IS_LINUX: bool = cfg!(all(target_os = "linux", not(tenure_portable)));
