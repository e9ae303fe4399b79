//! The client processes of a run. `testing/drivers/README.md` describes what they read and write.
#![expect(clippy::expect_used, clippy::missing_panics_doc, reason = "trouble fails the run")]
#![expect(clippy::exhaustive_enums, clippy::exhaustive_structs, reason = "plans name them")]

mod command;
mod counters;
mod fenced_counter;
mod rust;
mod workload;

use std::env;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use tenure_testkit::workspace_dir;

pub use self::counters::Counters;
use self::rust::Settings;
pub use self::workload::{SALES_BEFORE_LULL, TAG, Workload};
use crate::history::micros;
use crate::toolchains::{
    build_go_program, ensure_node_package, go_program, go_race_program, node_program,
};
use crate::{Trouble, installed};

/// One of tenure's clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Client {
    /// The library, or the program that `TENURE_HOLDER` names.
    Rust,
    /// The package's API for asyncio, in `TENURE_PYTHON`.
    Python,
    /// The Go module, or that of the last release if `TENURE_GO_RELEASE` is set.
    Go,
    /// The Node.js package, in `TENURE_NODE_PACKAGE`.
    Node,
    /// `tenure run`, of the program in `TENURE_COMMAND`.
    Command,
}

impl Client {
    /// All of them.
    pub const ALL: [Self; 5] = [Self::Rust, Self::Python, Self::Go, Self::Node, Self::Command];

    /// As in the names of runs.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Rust => "rust",
            Self::Python => "python",
            Self::Go => "go",
            Self::Node => "node",
            Self::Command => "command",
        }
    }

    /// Builds or finds the holder, so that no build keeps the host busy during a run.
    ///
    /// # Errors
    /// If Go, or the package for Python or Node.js, is missing.
    pub fn prepare(self) -> Result<(), Trouble> {
        match self {
            Self::Go => build_go_program(),
            Self::Python => installed::ensure_python_package(),
            Self::Node => ensure_node_package(),
            Self::Rust | Self::Command => Ok(()),
        }
    }
}

/// A client process. It waits for [`Workload::order`], and finishes when its input ends.
#[derive(Debug)]
pub struct Holder<'a> {
    /// Its language.
    pub client: Client,
    /// The program of the last release's Go client, if that replaces `client`.
    pub released: Option<&'a Path>,
    /// Its number in the history.
    pub number: usize,
    /// The address of the servers, as the library reads it.
    pub url: &'a str,
    /// The TTL of all locks.
    pub ttl: Duration,
    /// The file of a [`Recorder`](crate::history::Recorder).
    pub history: &'a Path,
    /// What the locks protect.
    pub counters: &'a Counters,
    /// The directory for the reports of Go's race detector, if the holder runs under it.
    pub races: Option<&'a Path>,
}

impl Holder<'_> {
    /// The command that starts the process.
    ///
    /// # Errors
    /// If this program does not know its own path, or the counters have no port.
    pub fn command(&self) -> Result<Command, Trouble> {
        let client = if self.released.is_some() { Client::Go } else { self.client };
        let mut command = match (client, self.released, env::var_os("TENURE_HOLDER")) {
            (_, Some(program), _) => Command::new(program),
            (Client::Rust, _, Some(program)) => Command::new(program),
            (Client::Rust | Client::Command, ..) => Command::new(env::current_exe()?),
            (Client::Python, ..) => Command::new(installed::python()?),
            (Client::Go, ..) if self.races.is_some() => Command::new(go_race_program()),
            (Client::Go, ..) => Command::new(go_program()),
            (Client::Node, ..) => node_program("holder.js"),
        };
        if client == Client::Python {
            command.arg(workspace_dir().join("testing/drivers/python/holder.py"));
        }
        if let Some(directory) = self.races {
            // An exit code would miss the races of a holder that is killed.
            command.env("GORACE", format!("exitcode=0 log_path='{}/race'", directory.display()));
        }
        let settings = Settings {
            number: self.number,
            url: self.url.to_owned(),
            ttl: micros(self.ttl),
            history: self.history.display().to_string(),
            counters: self.counters.server.port().ok_or("the counters have no port")?,
            script: self.counters.script.clone(),
            guarded_ports: self.counters.guarded_ports.clone(),
        };
        command.args(["hold", client.name(), &serde_json::to_string(&settings)?]);
        Ok(command)
    }
}

/// Makes this process the holder of the client with this name.
pub fn hold(client: &str) {
    if client == Client::Command.name() { command::main() } else { rust::main() }
}
