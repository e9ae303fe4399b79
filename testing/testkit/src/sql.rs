//! Private SQL servers.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use rustix::process::{Pid, Signal, kill_process};

use crate::host::{find_program, is_root, mysql_server, postgres_dir};
use crate::server::{PORTS_TO_TRY, free_port};
use crate::spawner::{NOBODY, OUTPUT, Program, spawn};
use crate::wait::poll;
use crate::{PATIENCE, TempDir};

/// A SQL database system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SqlKind {
    /// PostgreSQL.
    Postgres,
    /// MariaDB, which speaks MySQL's protocol and dialect.
    MariaDb,
    /// MySQL itself. The tests reach it with the client of MariaDB.
    MySql,
}

impl SqlKind {
    fn package(self) -> &'static str {
        match self {
            Self::Postgres => "Debian's postgresql",
            Self::MariaDb => "Debian's mariadb-server",
            Self::MySql => "conda-forge's mysql-server, with `cargo xtask build:stacks --install`",
        }
    }

    fn program(self, name: &str) -> PathBuf {
        let found = match self {
            Self::Postgres => postgres_dir().map(|dir| dir.join(name)),
            Self::MySql if name == "mysqld" => mysql_server(),
            Self::MariaDb | Self::MySql => find_program(name),
        };
        found.unwrap_or_else(|| panic!("{name} is missing; install {}", self.package()))
    }

    /// The program that creates the data directory.
    fn initializer(self, dir: &Path) -> Program {
        let data = dir.join("data");
        let data = data.display();
        match self {
            Self::Postgres => self.run_in(
                dir,
                "initdb",
                [format!("--pgdata={data}")],
                "--auth=trust --username=tenure --no-sync --locale=C --encoding=UTF8",
            ),
            Self::MariaDb => self.run_in(
                dir,
                "mariadb-install-db",
                ["--no-defaults".to_owned(), format!("--datadir={data}")],
                &format!("--auth-root-authentication-method=normal --skip-test-db {MARIADB}"),
            ),
            Self::MySql => self.run_in(
                dir,
                "mysqld",
                ["--no-defaults".to_owned(), format!("--datadir={data}")],
                &format!("--initialize-insecure {MYSQL}"),
            ),
        }
    }

    fn server(self, dir: &Path, port: u16) -> Program {
        let shown = dir.display();
        match self {
            Self::Postgres => self.run_in(
                dir,
                "postgres",
                [format!("-D{shown}/data"), format!("-k{shown}")],
                &format!("-h 127.0.0.1 -p {port} {POSTGRES}"),
            ),
            Self::MariaDb => self.run_in(
                dir,
                "mariadbd",
                [
                    "--no-defaults".to_owned(),
                    format!("--datadir={shown}/data"),
                    format!("--socket={shown}/socket"),
                ],
                &format!("--bind-address=127.0.0.1 --port={port} {MARIADB}"),
            ),
            Self::MySql => self.run_in(
                dir,
                "mysqld",
                [
                    "--no-defaults".to_owned(),
                    format!("--datadir={shown}/data"),
                    format!("--socket={shown}/socket"),
                ],
                &format!("--bind-address=127.0.0.1 --port={port} --mysqlx=OFF {MYSQL}"),
            ),
        }
    }

    /// `first` are arguments that may contain spaces, and spaces separate the `others`.
    fn run_in(
        self,
        dir: &Path,
        name: &str,
        first: impl IntoIterator<Item = String>,
        others: &str,
    ) -> Program {
        let others = others.split_whitespace().map(OsString::from);
        Program {
            binary: self.program(name),
            args: first.into_iter().map(OsString::from).chain(others).collect(),
            // At its start, MariaDB deletes the temporary tables of all servers in this directory.
            variables: vec![("TMPDIR", dir.into())],
            dir: dir.to_owned(),
            has_own_session: false,
            // Its program is in the checkout, which another user may be unable to read.
            refuses_root: self != Self::MySql,
        }
    }
}

/// A server on a port of 127.0.0.1, with the empty database `tenure`. Dropping it ends the server.
///
/// The user `tenure` has no password, and may create databases and users.
#[derive(Debug)]
pub struct SqlServer {
    kind: SqlKind,
    port: u16,
    process: Child,
    dir: TempDir,
}

impl SqlServer {
    /// Starts a server, which takes a few seconds.
    ///
    /// # Panics
    /// If the programs are missing, or the server does not start.
    #[must_use]
    pub fn start(kind: SqlKind) -> Self {
        let dir = TempDir::new();
        if is_root() {
            chown(dir.path(), Some(NOBODY), Some(NOBODY)).expect("give a directory away");
        }
        let status = spawn(kind.initializer(dir.path())).and_then(|mut child| child.wait());
        let status = status.expect("create the data directory");
        assert!(status.success(), "{kind:?} has no data directory: {}", output(&dir));

        let port = free_port();
        let process = spawn(kind.server(dir.path(), port)).expect("start a SQL server");
        let mut server = Self { kind, port, process, dir };
        server.wait_until_ready();
        let setup = match kind {
            SqlKind::Postgres => "CREATE DATABASE tenure",
            SqlKind::MariaDb | SqlKind::MySql => {
                "CREATE DATABASE tenure; CREATE USER tenure; \
                 GRANT ALL ON *.* TO tenure WITH GRANT OPTION"
            }
        };
        server.administer(setup).expect("create the database");
        server
    }

    /// The database system.
    #[must_use]
    pub fn kind(&self) -> SqlKind {
        self.kind
    }

    /// The port on 127.0.0.1.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }

    /// `postgresql://tenure@127.0.0.1:PORT/tenure`, or the same with `mysql://`.
    #[must_use]
    pub fn url(&self) -> String {
        let scheme = match self.kind {
            SqlKind::Postgres => "postgresql",
            SqlKind::MariaDb | SqlKind::MySql => "mysql",
        };
        format!("{scheme}://tenure@127.0.0.1:{}/tenure", self.port)
    }

    /// Runs statements in a new session of the server's own client. Returns the rows of all, each
    /// as its columns, with `NULL` for a null. No value may contain a tab or a line break.
    ///
    /// # Panics
    /// If a statement fails.
    #[track_caller]
    #[expect(clippy::must_use_candidate, reason = "many statements have no rows")]
    pub fn query(&self, sql: &str) -> Vec<Vec<String>> {
        self.try_query(sql).unwrap_or_else(|message| panic!("{sql}: {message}"))
    }

    /// The same for statements that may fail.
    ///
    /// # Errors
    /// The client's message about the first statement that failed.
    pub fn try_query(&self, sql: &str) -> Result<Vec<Vec<String>>, String> {
        let mut client = self.client("tenure", "tenure", sql);
        rows_of(client.arg("--host=127.0.0.1"))
    }

    /// Runs statements before the database `tenure` exists. Uses the Unix socket, where no other
    /// server can answer.
    fn administer(&self, sql: &str) -> Result<Vec<Vec<String>>, String> {
        let dir = self.dir.path();
        match self.kind {
            SqlKind::Postgres => {
                rows_of(self.client("tenure", "postgres", sql).arg("--host").arg(dir))
            }
            SqlKind::MariaDb | SqlKind::MySql => {
                let mut client = self.client("root", "mysql", sql);
                rows_of(client.arg("--protocol=socket").arg("--socket").arg(dir.join("socket")))
            }
        }
    }

    fn client(&self, user: &str, database: &str, sql: &str) -> Command {
        let mut client;
        match self.kind {
            SqlKind::Postgres => {
                client = Command::new(self.kind.program("psql"));
                client.args(["--no-psqlrc", "--quiet", "--no-align", "--tuples-only"]);
                client.args(["--field-separator=\t", "--pset=null=NULL"]);
                client.args(["--username", user, "--dbname", database, "--command", sql]);
            }
            SqlKind::MariaDb | SqlKind::MySql => {
                client = Command::new(self.kind.program("mariadb"));
                client.args(["--no-defaults", "--batch", "--raw", "--skip-column-names"]);
                client.arg("--default-character-set=utf8mb4");
                client.args(["--user", user, "--database", database, "--execute", sql]);
            }
        }
        // Variables such as `PGOPTIONS` belong to the user's own databases.
        client.env_clear().arg(format!("--port={}", self.port));
        client
    }

    fn wait_until_ready(&mut self) {
        for _ in 0..PORTS_TO_TRY {
            let is_ready = poll(PATIENCE, || {
                if self.has_ended() {
                    return Some(false);
                }
                self.administer("SELECT 1").is_ok().then_some(true)
            });
            match is_ready {
                Some(true) => return,
                None => break,
                // Another process may have taken the port after we had found it free.
                Some(false) => self.port = free_port(),
            }
            let program = self.kind.server(self.dir.path(), self.port);
            self.process = spawn(program).expect("start a SQL server");
        }
        panic!("{:?} has not started: {}", self.kind, output(&self.dir));
    }

    fn has_ended(&mut self) -> bool {
        self.process.try_wait().is_ok_and(|status| status.is_some())
    }
}

impl Drop for SqlServer {
    fn drop(&mut self) {
        if self.has_ended() {
            return;
        }
        let signal = match self.kind {
            // Its immediate shutdown also ends its child processes and frees its shared memory.
            SqlKind::Postgres => Signal::QUIT,
            SqlKind::MariaDb | SqlKind::MySql => Signal::KILL,
        };
        // The process was not waited for yet, so its id cannot belong to another one.
        kill_process(Pid::from_child(&self.process), signal).ok();
        drop(self.process.wait());
    }
}

fn rows_of(client: &mut Command) -> Result<Vec<Vec<String>>, String> {
    let ran = client.output().expect("run the client of a SQL server");
    if !ran.status.success() {
        return Err(String::from_utf8_lossy(&ran.stderr).trim().to_owned());
    }
    let rows = String::from_utf8_lossy(&ran.stdout);
    Ok(rows.lines().map(|row| row.split('\t').map(str::to_owned).collect()).collect())
}

fn output(dir: &TempDir) -> String {
    fs::read_to_string(dir.path().join(OUTPUT)).unwrap_or_default()
}

/// Small and without syncs. A killed server leaves no shared memory in `/dev/shm`.
const POSTGRES: &str = "--fsync=off --synchronous_commit=off --full_page_writes=off \
    --shared_buffers=16MB --max_wal_size=64MB --min_wal_size=32MB --jit=off \
    --dynamic_shared_memory_type=mmap";

/// Small and without syncs. A host has a limited number of contexts for native asynchronous I/O.
const MARIADB: &str = "--skip-name-resolve --character-set-server=utf8mb4 \
    --innodb-flush-log-at-trx-commit=0 --innodb-flush-method=nosync --innodb-doublewrite=0 \
    --innodb-use-native-aio=0 --innodb-buffer-pool-size=16M --innodb-log-file-size=8M \
    --key-buffer-size=1M --aria-pagecache-buffer-size=4M";

/// The same for MySQL. It ignores `--user` unless root runs it.
const MYSQL: &str = "--user=root --skip-name-resolve --skip-log-bin --performance-schema=OFF \
    --innodb-flush-log-at-trx-commit=0 --innodb-flush-method=nosync --innodb-doublewrite=OFF \
    --innodb-use-native-aio=0 --innodb-buffer-pool-size=16M --innodb-redo-log-capacity=16M \
    --tls-version= --auto-generate-certs=OFF";
