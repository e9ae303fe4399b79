//! What a client, the server and the database have done.

use std::time::{Duration, Instant};

use tenure_testkit::Server;

use super::database::Database;
use crate::Trouble;
use crate::figures::number;
use crate::process::scheduled_time;

/// The totals of one round.
#[derive(Debug, Default)]
pub(super) struct Usage {
    pub(super) time: Duration,
    pub(super) client_cpu: Duration,
    pub(super) server_cpu: Duration,
    /// The server's reads from its sockets, so commands that arrive together count once.
    pub(super) requests: f64,
    /// With those that scripts call.
    pub(super) commands: f64,
    /// To and from the server.
    pub(super) bytes: f64,
    /// The changes of the server's data.
    pub(super) writes: f64,
    pub(super) statements: f64,
    pub(super) written_rows: f64,
}

impl Usage {
    /// Does the work, and returns what it has used. `client_cpu` reads the client's total so far.
    pub(super) fn of<T>(
        server: &Server,
        database: &Database,
        client_cpu: impl Fn() -> Result<Duration, Trouble>,
        work: impl FnOnce() -> Result<T, Trouble>,
    ) -> Result<(T, Self), Trouble> {
        let mut connection = server.raw();
        let info_before = connection.cmd(&["INFO", "stats", "persistence"]);
        let statements_before = database.statements();
        let rows_before = database.written_rows();
        let client_before = client_cpu()?;
        let server_before = scheduled_time(server.pid())?;
        let began = Instant::now();
        let result = work()?;
        let time = began.elapsed();
        let server_cpu = scheduled_time(server.pid())? - server_before;
        let client_cpu = client_cpu()? - client_before;
        let info = connection.cmd(&["INFO", "stats", "persistence"]);
        let rise = |name| -> Result<f64, Trouble> {
            Ok(field(info.text(), name)? - field(info_before.text(), name)?)
        };
        let usage = Self {
            time,
            client_cpu,
            server_cpu,
            // One read and one command are those of `INFO`.
            requests: rise("total_reads_processed")? - 1.0,
            commands: rise("total_commands_processed")? - 1.0,
            bytes: rise("total_net_input_bytes")? + rise("total_net_output_bytes")?,
            writes: rise("rdb_changes_since_last_save")?,
            statements: number((database.statements() - statements_before).try_into()?)?,
            written_rows: number((database.written_rows() - rows_before).try_into()?)?,
        };
        Ok((result, usage))
    }
}

fn field(info: Option<&str>, name: &str) -> Result<f64, Trouble> {
    let mut lines = info.unwrap_or_default().lines();
    let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    Ok(value.ok_or_else(|| format!("INFO has no {name}"))?.parse()?)
}
