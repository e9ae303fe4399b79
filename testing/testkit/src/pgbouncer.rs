//! PgBouncer in front of a private PostgreSQL server.

use std::fs;
use std::os::unix::fs::chown;
use std::process::Child;

use crate::host::{find_program, is_root};
use crate::server::{PORTS_TO_TRY, free_port};
use crate::spawner::{NOBODY, OUTPUT, Program, spawn};
use crate::wait::poll;
use crate::{PATIENCE, SqlServer, TempDir};

/// A pool that lends a connection for each transaction. Dropping it ends the process.
#[derive(Debug)]
pub struct PgBouncer {
    port: u16,
    process: Child,
    _dir: TempDir,
}

impl PgBouncer {
    /// Starts a pool for all databases of the server.
    ///
    /// # Panics
    /// If the program is missing, or does not start.
    #[must_use]
    pub fn before(server: &SqlServer) -> Self {
        let binary = find_program("pgbouncer").expect("install Debian's pgbouncer");
        let dir = TempDir::new();
        if is_root() {
            chown(dir.path(), Some(NOBODY), Some(NOBODY)).expect("give a directory away");
        }
        let output = || fs::read_to_string(dir.path().join(OUTPUT)).unwrap_or_default();
        // Another process may take a port after we have found it free.
        for _ in 0..PORTS_TO_TRY {
            let port = free_port();
            let settings = format!(
                "[databases]\n* = host=127.0.0.1 port={} user=tenure\n[pgbouncer]\n\
                 listen_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n\
                 auth_type = any\npool_mode = transaction\n",
                server.port()
            );
            fs::write(dir.path().join("pgbouncer.ini"), settings).expect("write the settings");
            let program = Program {
                binary: binary.clone(),
                args: vec!["pgbouncer.ini".into()],
                variables: Vec::new(),
                dir: dir.path().to_owned(),
                has_own_session: false,
                refuses_root: true,
            };
            let mut process = spawn(program).expect("start PgBouncer");
            let is_up = poll(PATIENCE, || match process.try_wait() {
                Ok(None) => output().contains("process up").then_some(true),
                _ => Some(false),
            });
            if is_up == Some(true) {
                return Self { port, process, _dir: dir };
            }
            drop(process.kill());
            drop(process.wait());
        }
        panic!("PgBouncer has not started: {}", output());
    }

    /// Like [`SqlServer::url`].
    #[must_use]
    pub fn url(&self) -> String {
        format!("postgresql://tenure@127.0.0.1:{}/tenure", self.port)
    }
}

impl Drop for PgBouncer {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}
