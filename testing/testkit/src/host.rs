//! Finds the programs of this host, and tells who runs the tests.

use std::env;
use std::path::{Path, PathBuf};

/// The directory with the programs of Postgres, if any. Debian has one for each version.
pub(crate) fn postgres_dir() -> Option<PathBuf> {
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

pub(crate) fn find_program(program: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    // Debian's directory for daemons is not in everybody's `PATH`.
    let dirs = env::split_paths(&path).chain(["/usr/sbin".into()]);
    dirs.map(|dir| dir.join(program)).find(|path| path.is_file())
}

pub(crate) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}
