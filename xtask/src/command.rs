//! Runs other programs.

use std::env;
use std::fmt;
use std::io;
use std::panic::resume_unwind;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::thread;

/// Why a task failed.
#[derive(Debug)]
pub(crate) struct CommandFailure {
    /// The exit status of this program.
    pub(crate) code: u8,
    message: String,
}

impl CommandFailure {
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self { code: 1, message: message.into() }
    }

    /// An error with a file.
    pub(crate) fn at(path: &Path, error: &io::Error) -> Self {
        Self::new(format!("{}: {error}", path.display()))
    }

    /// Adds the name of the step that failed.
    pub(crate) fn within(&self, step: &str) -> Self {
        Self { code: self.code, message: format!("{step}: {}", self.message) }
    }
}

impl fmt::Display for CommandFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

/// A command for the cargo that runs this task, in the root of the workspace.
pub(crate) fn cargo(args: &[&str]) -> Command {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(args).current_dir(root());
    command
}

/// The same for a command that only checks the code. Cargo locks its target directory, so checks
/// have their own, and tests need not wait for them.
pub(crate) fn checking_cargo(args: &[&str]) -> Command {
    let mut command = cargo(args);
    command.env("CARGO_TARGET_DIR", root().join("target/checks"));
    command.arg("--config").arg(root().join(SETTINGS_OF_CHECKS));
    command
}

pub(crate) const SETTINGS_OF_CHECKS: &str = ".cargo/checks.toml";

/// Says what a check that passes has left out. The summary of CI repeats the line.
pub(crate) fn not_checked(what: &str) {
    println!("{NOT_CHECKED} {what}");
}

pub(crate) const NOT_CHECKED: &str = "NOT CHECKED:";

/// Keeps the testkit's cryptography out of a build of tests that lacks the feature `tls`.
pub(crate) fn without_tls(mut cargo: Command) -> Command {
    let mut flags = env::var_os("RUSTFLAGS").unwrap_or_default();
    flags.push(" --cfg tenure_without_tls");
    cargo.env("RUSTFLAGS", flags);
    cargo
}

/// Runs a program whose output is visible, and returns its exit status as the error.
pub(crate) fn run(command: &mut Command) -> Result<(), CommandFailure> {
    let shown = shown(command);
    let status =
        command.status().map_err(|e| CommandFailure::new(format!("cannot run {shown}: {e}")))?;
    succeeded(&shown, status)
}

/// The same, but prints what `filter` makes of the program's standard output, at its end.
pub(crate) fn run_filtered(
    command: &mut Command,
    filter: fn(&str) -> String,
) -> Result<(), CommandFailure> {
    let shown = shown(command);
    let out = command.stderr(Stdio::inherit()).output();
    let out = out.map_err(|e| CommandFailure::new(format!("cannot run {shown}: {e}")))?;
    print!("{}", filter(&String::from_utf8_lossy(&out.stdout)));
    succeeded(&shown, out.status)
}

fn succeeded(shown: &str, status: ExitStatus) -> Result<(), CommandFailure> {
    if status.success() {
        return Ok(());
    }
    let code = status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(1);
    Err(CommandFailure { code, message: format!("{shown}: {status}") })
}

/// Runs a program without visible output. The error contains its output if it fails.
pub(crate) fn run_quietly(command: &mut Command) -> Result<String, CommandFailure> {
    let shown = shown(command);
    let out =
        command.output().map_err(|e| CommandFailure::new(format!("cannot run {shown}: {e}")))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if out.status.success() {
        return Ok(text(&out.stdout));
    }
    let output = text(&[out.stdout, out.stderr].concat());
    Err(CommandFailure::new(format!("{shown}: {}\n{output}", out.status)))
}

/// Does `work` for both parts at the same time. Returns the first failure once both have ended.
pub(crate) fn side_by_side<T: Send>(
    [first, second]: [T; 2],
    work: impl Fn(T) -> Result<(), CommandFailure> + Sync,
) -> Result<(), CommandFailure> {
    thread::scope(|scope| {
        let other = scope.spawn(|| work(second));
        let of_first = work(first);
        let of_second = other.join().unwrap_or_else(|panic| resume_unwind(panic));
        of_first.and(of_second)
    })
}

/// The root of the workspace.
pub(crate) fn root() -> &'static Path {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.parent().unwrap_or(here)
}

fn shown(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let words: Vec<_> = words.map(|word| word.to_string_lossy()).collect();
    format!("`{}`", words.join(" "))
}
