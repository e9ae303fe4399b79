//! Runs the contract for Windows under Wine, against Linux servers.
//!
//! `crates/tenure/tests/contract/windows/mod.rs` says how the two test programs work together.

use std::collections::BTreeSet;
use std::io::{self, BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::command::{self, CommandFailure, cargo, run_quietly};
use crate::install::wine;
use crate::invocation::Invocation;

/// Runs the tests, and names those of the contract that exist only on Linux.
pub(crate) fn run(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    wine::prepare(invocation.options)?;

    let mut for_windows =
        cargo(&["test", "--profile", "basic", "-p", "tenure", "--features", "cron,sqlite,tls"]);
    for_windows.args(["--target", wine::WINDOWS, "--target-dir"]).arg(wine::dir());
    let windows = build(&mut for_windows)?;
    let linux = build(&mut cargo(&["test", "--workspace", "--all-features"]))?;

    let on_linux = contract(Command::new(&linux))?;
    let on_windows = contract(wine::command(&windows))?;
    let left_out: Result<Vec<_>, _> = on_linux.difference(&on_windows).map(|t| why(t)).collect();
    let left_out = left_out?;

    let outcome = with_servers(&linux, |offer| {
        // Not `many_at_once`: one process of Wine serves all sockets, and would delay the replies.
        let mut suite = wine::command(&windows);
        suite.env("TENURE_TEST_OFFER", offer).arg("--include-ignored");
        command::run(suite.args(invocation.args))
    });
    println!("{}\n", left_out.join("\n"));
    println!(
        "the contract has {} tests on Linux: {} exist for Windows, {} are left out",
        on_linux.len(),
        on_windows.len(),
        left_out.len()
    );
    outcome
}

/// Builds the contract, and returns its program.
fn build(test: &mut Command) -> Result<PathBuf, CommandFailure> {
    test.args(["--test", "contract", "--no-run", "--message-format", "json-render-diagnostics"]);
    let messages = run_quietly(test.stderr(Stdio::inherit()))?;
    let program = messages
        .lines()
        .filter(|message| message.contains("crates/tenure/tests/contract/main.rs"))
        .find_map(|message| message.split_once(r#""executable":""#)?.1.split('"').next());
    program.map(PathBuf::from).ok_or_else(|| CommandFailure::new("cargo has named no test program"))
}

/// The names of the contract's tests in a test program.
fn contract(mut program: Command) -> Result<BTreeSet<String>, CommandFailure> {
    let list = run_quietly(program.arg("--list"))?;
    let names = list.lines().filter_map(|line| line.strip_suffix(": test"));
    Ok(names.filter(|name| !name.starts_with("windows::")).map(str::to_owned).collect())
}

/// A line that says why Windows lacks a test. No test may be missing without a reason.
fn why(test: &str) -> Result<String, CommandFailure> {
    if test.starts_with("file::") {
        return Ok(format!("left out {test}: the embedded store needs Unix"));
    }
    if test.contains("::guarded::") {
        return Ok(format!("left out {test}: it uses the servers directly, which run on Linux"));
    }
    Err(CommandFailure::new(format!("{test} is missing on Windows, and no reason is known")))
}

/// Calls `tests` with the offer of the Linux test program, which keeps its servers meanwhile.
fn with_servers(
    program: &Path,
    tests: impl FnOnce(&str) -> Result<(), CommandFailure>,
) -> Result<(), CommandFailure> {
    let failed = |error: io::Error| CommandFailure::new(format!("{}: {error}", program.display()));
    let mut host = Command::new(program);
    host.args(["--ignored", "--nocapture", "windows::host::"]).env("TENURE_TEST_HOST", "1");
    let mut host = host.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().map_err(failed)?;
    let offer = host.stdout.as_mut().and_then(|output| {
        let mut lines = BufReader::new(output).lines().map_while(Result::ok);
        lines.find_map(|line| line.strip_prefix("offer: ").map(str::to_owned))
    });
    let outcome = match offer {
        Some(offer) => tests(&offer),
        None => Err(CommandFailure::new("the servers have not started: see the failure above")),
    };
    // This closes its input, so it ends, and its servers with it.
    host.wait_with_output().map_err(failed)?;
    outcome
}

#[cfg(test)]
mod tests {
    use super::why;

    #[test]
    fn only_the_store_and_guarded_data_may_be_missing_on_windows() {
        assert!(why("file::run::a_case").unwrap().contains("needs Unix"));
        assert!(why("tls::guarded::a_case").is_ok());
        assert!(why("tls::run::a_case").is_err());
    }
}
