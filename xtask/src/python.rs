//! Checks all Python code, and tests the installed package.

use std::path::Path;
use std::process::Command;

use crate::command::{CommandFailure, root, run, side_by_side};
use crate::install::servers;
use crate::installed::PYTHON_ENVIRONMENT;
use crate::invocation::Invocation;
use crate::{install, system};

/// Has an environment of its own, since that of the other suites needs a build of the package.
pub(crate) fn fmt(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    install::python(invocation.options)?;
    let environment = root().join("target/tools/ruff");
    run(Command::new("python3").args(["-m", "venv"]).arg(&environment))?;
    let pinned = ["--constraint", "bindings/python/requirements-dev.txt"];
    run(tool(&environment, "pip").args(["install", "--quiet", "ruff"]).args(pinned))?;
    run(tool(&environment, "ruff").args(["format", "--check"]))
}

pub(crate) fn lint(_: Invocation<'_>) -> Result<(), CommandFailure> {
    let tool = |name| tool(&root().join(PYTHON_ENVIRONMENT), name);
    run(tool("ruff").arg("check"))?;
    // This also checks the types in the signatures of the last release.
    run(&mut tool("mypy"))?;
    // Separately, since its modules have the names of the drivers'. Some of its ORMs ship no types.
    run(tool("mypy").args(["--ignore-missing-imports", "testing/stacks/python"]))
}

/// The arguments are for pytest.
pub(crate) fn test(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    test_in(&root().join(PYTHON_ENVIRONMENT), invocation)
}

/// Runs the package's own tests with the packages of a virtual environment.
pub(crate) fn test_in(
    environment: &Path,
    invocation: Invocation<'_>,
) -> Result<(), CommandFailure> {
    let run_without = |ignored: Option<&str>| {
        let mut pytest = tool(environment, "python");
        pytest.args(["-m", "pytest", "bindings/python/tests", "--durations=10"]);
        pytest.args(ignored.map(|files| format!("--ignore-glob={files}")));
        system::run_with_servers(&["--twemproxy"], pytest.args(invocation.args))
    };
    // pytest fails if a filter selects nothing in its half.
    if !invocation.args.is_empty() {
        return run_without(None);
    }
    // Otherwise both halves could fetch a server at once.
    servers::one()?;
    side_by_side(HALVES, |ignored| run_without(Some(ignored)))
}

/// Divides the files of the tests, which mostly wait, between two processes. Each ignores one half,
/// and has servers of its own. A name that matched both would not be run.
const HALVES: [&str; 2] = ["*/tests/test_[a-fw]*.py", "*/tests/test_[!a-fw]*.py"];

/// A program of an environment, in the root of the workspace, where its settings are. In the
/// package's directory, Python would import the sources instead of what is installed.
pub(crate) fn tool(environment: &Path, name: &str) -> Command {
    let mut command = Command::new(environment.join("bin").join(name));
    command.current_dir(root());
    command
}
