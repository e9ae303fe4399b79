//! Runs the programs that were written against the releases, with today's packages.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::{CommandFailure, root, run};
use crate::installed::{NODE_APPLICATION, PYTHON_ENVIRONMENT};
use crate::invocation::Invocation;
use crate::{go, node, python, system};

pub(crate) fn rust(_: Invocation<'_>) -> Result<(), CommandFailure> {
    run(&mut system::command(&["releases", "programs"]))
}

pub(crate) fn python(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut pytest = python::tool(&root().join(PYTHON_ENVIRONMENT), "python");
    // `-B` keeps compiled files out of the sources.
    pytest.args(["-B", "-m", "pytest", FROZEN]).args(invocation.args);
    run_with_servers(&pytest)
}

pub(crate) fn go(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let tests_of = |release: &Path, selection: [&str; 2]| {
        let mut tests = go_in_module_of(release)?;
        tests.args(["test", "-count=1", "-vet=off", "-timeout=2m"]).args(selection);
        tests.args(invocation.args).args(go_files(release));
        Ok::<_, CommandFailure>(tests)
    };
    let mut outcome = Ok(());
    for release in releases_with("api.go")? {
        println!("{}", release.display());
        outcome = outcome.and(run_with_servers(&tests_of(&release, ["-skip", ORDER_TEST])?));
    }
    let order = tests_of(&root().join(FROZEN).join("a829bdd8"), ["-run", ORDER_TEST])?;
    let of_order = system::run_with_servers(&[], &order);
    outcome.and(of_order)
}

/// This test of a829bdd8 needs a server whose clock runs. A waiter that joins the queue late
/// backdates its ticket by that delay, and so passes earlier waiters if the clock stands still.
const ORDER_TEST: &str = "^TestWaitersGetGrowingFencingTokensInOrder$";

/// Copies each program into the application that has the package, since Node.js looks for packages
/// only above the importing file. In `node_modules`, no linter finds the copies.
pub(crate) fn node(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let copies = root().join(NODE_APPLICATION).join("node_modules/.frozen");
    drop(fs::remove_dir_all(&copies));
    run(Command::new("cp").args(["-R", FROZEN]).arg(&copies).current_dir(root()))?;
    let mut tsc = node::tool("tsc");
    tsc.args(["--strict", "--noEmit", "--skipLibCheck", "--module", "nodenext"]);
    tsc.args(["--target", "es2022", "--lib", "es2023,esnext.disposable", "--types", "node"]);
    let mut tests = Command::new("node");
    tests.args(["--test", "--test-reporter=spec", "--test-timeout=120000"]).args(invocation.args);
    for release in releases_with("api.mts")? {
        let copy = copies.join(release.file_name().unwrap_or_default());
        tsc.arg(copy.join("api.mts"));
        tests.arg(copy.join("api.test.mjs"));
    }
    for release in releases_with("programs.mts")? {
        tsc.arg(copies.join(release.file_name().unwrap_or_default()).join("programs.mts"));
    }
    let types = run(tsc.current_dir(&copies));
    let behaviour = run_with_servers(&tests);
    types.and(behaviour)
}

fn run_with_servers(tests: &Command) -> Result<(), CommandFailure> {
    system::run_with_servers(&["--frozen-clock"], tests)
}

/// The directories of the releases that have this file.
fn releases_with(file: &str) -> Result<Vec<PathBuf>, CommandFailure> {
    let frozen = root().join(FROZEN);
    let entries = fs::read_dir(&frozen).map_err(|error| CommandFailure::at(&frozen, &error))?;
    let mut releases: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
    releases.retain(|release| release.join(file).is_file());
    if releases.is_empty() {
        return Err(CommandFailure::new(format!("no release in {FROZEN} has an {file}")));
    }
    releases.sort();
    Ok(releases)
}

fn go_files(release: &Path) -> [PathBuf; 2] {
    ["api.go", "api_test.go"].map(|name| release.join(name))
}

/// A tool of Go, in a module that provides all imports of a release's program.
fn go_in_module_of(release: &Path) -> Result<Command, CommandFailure> {
    let [_, tests] = go_files(release);
    let text = fs::read_to_string(&tests).map_err(|error| CommandFailure::at(&tests, &error))?;
    let module = if text.contains("\"database/sql\"") { go::USER } else { go::GOCRON };
    Ok(go::tool("go", &root().join(module)))
}

const FROZEN: &str = "testing/system/frozen";
