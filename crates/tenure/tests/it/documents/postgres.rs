//! A private database server for one test.

use std::{
    io::Write as _,
    os::unix::{fs::chown, process::CommandExt as _},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use tenure_testkit::{Need, needs, postgres_dir};

/// A server with an empty database, on a Unix socket in its directory. Stops on drop.
pub(super) struct Postgres {
    programs: PathBuf,
    directory: PathBuf,
}

impl Postgres {
    /// Starts a server in an empty directory, or returns `None` if the test is left out.
    pub(super) fn start(directory: &Path) -> Option<Self> {
        if !needs(Need::Postgres) {
            return None;
        }
        let server = Self { programs: postgres_dir()?, directory: directory.to_owned() };
        if is_root() {
            chown(directory, Some(NOBODY), Some(NOBODY)).unwrap();
        }
        let data = directory.join("data");
        let initdb = ["--auth=trust", "--username=postgres", "--no-sync", "--locale=C", "-D"];
        succeed(server.command("initdb").args(initdb).arg(&data));
        let options = format!("-c listen_addresses= -k {}", directory.display());
        let log = directory.join("log");
        let start = ["start", "-w", "-o", &options, "-D"];
        succeed(server.command("pg_ctl").args(start).arg(&data).arg("-l").arg(log));
        Some(server)
    }

    /// Runs SQL with these variables (`name=value`), and returns the rows or the command tag.
    pub(super) fn run(&self, sql: &str, variables: &[String]) -> String {
        let mut psql = self.command("psql");
        psql.args(["-X", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-U", "postgres", "-h"]);
        psql.arg(&self.directory).args(["-f", "-"]);
        variables.iter().for_each(|variable| _ = psql.args(["-v", variable]));
        let mut psql = psql.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut input = psql.stdin.take().unwrap();
        input.write_all(sql.trim_end().trim_end_matches(';').as_bytes()).unwrap();
        input.write_all(b";\n").unwrap();
        drop(input);
        let output = psql.wait_with_output().unwrap();
        assert!(output.status.success(), "{sql}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// A program of the server, which refuses to run as root.
    fn command(&self, name: &str) -> Command {
        let mut command = Command::new(self.programs.join(name));
        command.current_dir(&self.directory).env_clear();
        if is_root() {
            command.uid(NOBODY).gid(NOBODY);
        }
        command
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        let data = self.directory.join("data");
        let stop = ["stop", "-w", "-m", "immediate", "-D"];
        succeed(self.command("pg_ctl").args(stop).arg(data));
    }
}

/// The user and group `nobody` on Linux.
const NOBODY: u32 = 65_534;

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

fn succeed(command: &mut Command) {
    let status = command.stdin(Stdio::null()).stdout(Stdio::null()).status().unwrap();
    assert!(status.success(), "{command:?}: {status}");
}
