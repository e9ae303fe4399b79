//! Runs the command `tenure`, whether today's or a release's.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::time::Duration;
use std::{env, fmt};

use serde_json::Value;

use crate::{Clock, Process, Ran, Server};

/// No successful test of the command waits this long. Many of their leases and scripts last a
/// minute, and must not end a wait by running out.
pub const PATIENCE: Duration = Duration::from_secs(30);

/// The command of a release, or today's.
#[derive(Clone, Debug)]
pub struct Tool {
    name: &'static str,
    program: PathBuf,
}

impl Tool {
    /// The program at this path. Reports call it by the name.
    #[must_use]
    pub fn new(name: &'static str, program: PathBuf) -> Self {
        Self { name, program }
    }

    /// Today's command, which Cargo has built with the running test or program.
    #[must_use]
    pub fn built() -> &'static Self {
        static BUILT: LazyLock<Tool> = LazyLock::new(|| {
            // The variable is missing if xtask starts a test, which is five levels below the command.
            let program = env::var_os("CARGO_BIN_EXE_tenure").map(PathBuf::from).or_else(|| {
                let own = env::current_exe().ok()?;
                own.ancestors().take(6).map(|dir| dir.join("tenure")).find(|path| path.is_file())
            });
            Tool::new("today", program.expect("the command is missing: run `cargo build`"))
        });
        &BUILT
    }

    /// The path of the program.
    #[must_use]
    pub fn program(&self) -> &Path {
        &self.program
    }

    /// A subcommand, without servers.
    pub fn to(&self, subcommand: &str) -> Tenure {
        let mut command = Command::new(&self.program);
        command.arg(subcommand);
        for variable in ["TENURE_SERVERS", "TENURE_TOKEN", "TENURE_KEY", "TENURE_PREFIX"] {
            command.env_remove(variable);
        }
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        Tenure { command, input: Vec::new() }
    }

    /// The command for these servers, without its arguments.
    #[must_use]
    pub fn command(&self, servers: &str) -> Command {
        let mut command = Command::new(&self.program);
        self.prepare(&mut command, servers);
        command
    }

    /// A shell in which `tenure` is this version.
    #[must_use]
    pub fn shell(&self, servers: &str, script: &str) -> Command {
        let mut shell = Command::new("sh");
        self.prepare(shell.args(["-c", script]), servers);
        shell
    }

    /// Gives a program an environment without the user's defaults, with this version in `PATH`.
    pub fn prepare(&self, command: &mut Command, servers: &str) {
        let path = env::var_os("PATH").unwrap_or_default();
        let own = self.program.parent().map(Path::to_owned);
        let path = env::join_paths(own.into_iter().chain(env::split_paths(&path)));
        command.env_clear().env("PATH", path.expect("a valid PATH"));
        command.env("TENURE_CONFIG", "").env("TENURE_SERVERS", servers);
    }

    /// Runs the command to its end. Spaces separate the arguments.
    #[track_caller]
    #[expect(clippy::must_use_candidate, reason = "some callers only wait")]
    pub fn run(&self, servers: &str, arguments: &str) -> Ran {
        Ran::of(self.command(servers).args(arguments.split_whitespace()))
    }

    /// What `status --json` prints.
    #[track_caller]
    #[must_use]
    pub fn status(&self, servers: &str, key: &str) -> Value {
        let ran = self.run(servers, &format!("status --json {key}"));
        assert!(matches!(ran.code, Some(0 | 1)), "the state is unknown: {ran}");
        ran.json()
    }
}

impl fmt::Display for Tool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// A command line of `tenure`, which runs in a session of its own.
#[derive(Debug)]
#[must_use = "a command line does nothing until it is started"]
pub struct Tenure {
    command: Command,
    input: Vec<u8>,
}

impl Tenure {
    /// A subcommand of [`Tool::built`], without servers.
    pub fn to(subcommand: &str) -> Self {
        Tool::built().to(subcommand)
    }

    /// Adds `--server`, once per address.
    pub fn server(self, server: &Server) -> Self {
        self.args(["--server", &server.url()])
    }

    /// Names a server by option.
    pub fn url(self, url: &str) -> Self {
        self.args(["--server", url])
    }

    /// Sets a variable.
    pub fn env(mut self, name: &str, value: &str) -> Self {
        self.command.env(name, value);
        self
    }

    /// Gives it a wall clock of its own, as on another host.
    pub fn clock(mut self, clock: &Clock) -> Self {
        self.command.envs(clock.variables());
        self
    }

    /// Adds arguments.
    pub fn args<A: Into<OsString>>(mut self, args: impl IntoIterator<Item = A>) -> Self {
        self.command.args(args.into_iter().map(Into::into));
        self
    }

    /// Adds `-- sh -c SCRIPT`.
    pub fn sh(self, script: &str) -> Self {
        self.args(["--", "sh", "-c", script])
    }

    /// Sets the command's standard input.
    pub fn input(mut self, bytes: &[u8]) -> Self {
        bytes.clone_into(&mut self.input);
        self
    }

    /// Starts the tool and waits for its end.
    #[expect(clippy::must_use_candidate, reason = "some callers only wait")]
    pub fn run(self) -> Ran {
        self.start().wait()
    }

    /// Starts the tool.
    #[must_use]
    pub fn start(mut self) -> Process {
        let mut process = Process::start_in_session(&mut self.command).with_patience(PATIENCE);
        // Fails if the tool has ended without reading its input.
        _ = process.write(&self.input);
        process.close_input();
        process
    }
}
