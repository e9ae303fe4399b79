//! Installs the packages by the README's own lines. The other suites test the results.
//!
//! The builds have the features that users get, but no optimization. They share `target/debug` with
//! the tests, so SQLite and the cryptography are not compiled again.

mod holder;
pub(crate) mod readme;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use self::holder::hold_a_lock;
use crate::command::{CommandFailure, cargo, root, run, run_quietly};
use crate::install::{self, servers};
use crate::invocation::Invocation;

/// The variables by which tests find the packages, and their paths from the root of the workspace.
pub(crate) const VARIABLES: [(&str, &str); 3] = [
    ("TENURE_COMMAND", "target/installed/command/bin/tenure"),
    ("TENURE_PYTHON", "target/python/bin/python"),
    ("TENURE_NODE_PACKAGE", NODE_APPLICATION),
];

/// The virtual environment with the package, and with the tools and libraries of its tests.
pub(crate) const PYTHON_ENVIRONMENT: &str = "target/python";

/// The package's tests are an application that has it installed.
pub(crate) const NODE_APPLICATION: &str = "bindings/node/test";

pub(crate) fn command(_: Invocation<'_>) -> Result<(), CommandFailure> {
    let line = readme::command(readme::COMMAND)?;
    cargo_install(&line, &emptied("target/installed/command"))
}

pub(crate) fn command_from_git(_: Invocation<'_>) -> Result<(), CommandFailure> {
    let line = with_snapshot(&readme::command(readme::COMMAND_FROM_GIT)?)?;
    cargo_install(&line, &emptied("target/installed/git"))
}

fn cargo_install(line: &str, prefix: &Path) -> Result<(), CommandFailure> {
    let mut install = cargo(&arguments(line));
    install.args(["--debug", "--root"]).arg(prefix);
    // The result must not replace `target/debug/tenure`, which a test may be using.
    install.args(["--target-dir", "target/installing"]);
    install.env("CARGO_BUILD_BUILD_DIR", root().join("target"));
    run(&mut install)?;
    let mut holder = Command::new(prefix.join("bin/tenure"));
    holder.args(["run", "--wait", "60s", "demo", "--", "sh", "-c", "echo \"$TENURE_TOKEN\"; cat"]);
    check(holder)
}

pub(crate) fn python(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    const HOLDER: &str = "\
import os, sys, tenure
with tenure.Client(os.environ['TENURE_SERVERS']).lock('demo').acquire(wait=60) as guard:
    print(guard.token, flush=True)
    sys.stdin.read()";
    install::python(invocation.options)?;
    let environment = emptied(PYTHON_ENVIRONMENT);
    run_quietly(Command::new("python3").args(["-m", "venv"]).arg(&environment))?;
    let pip = || {
        let mut pip = Command::new(environment.join("bin/pip"));
        pip.current_dir(root());
        pip
    };
    let mut install = pip();
    // The wheel stays on this host, so it need not be small.
    install.env("MATURIN_PEP517_ARGS", "--profile dev --compression-method stored");
    run(install.args(arguments(&readme::command(readme::PYTHON)?)))?;
    let mut holder = Command::new(environment.join("bin/python"));
    holder.args(["-I", "-c", HOLDER]);
    check(holder)?;

    let mut tools = pip();
    // Most modules are never imported, and compiling them all takes longer than installing them.
    tools.args(["install", "--quiet", "--no-compile", "--no-deps"]);
    run(tools.args(["--requirement", "bindings/python/requirements-dev.txt"]))
}

pub(crate) fn node(_: Invocation<'_>) -> Result<(), CommandFailure> {
    let application = root().join(NODE_APPLICATION);
    emptied(&format!("{NODE_APPLICATION}/node_modules"));
    let mut npm = Command::new("npm");
    npm.args(arguments(&with_snapshot(&readme::command(readme::NODE)?)?));
    npm.args(["--no-save", "--prefer-offline", "--no-audit", "--no-fund"]);
    // The clone that npm makes would compile all dependencies again.
    npm.env("TENURE_CARGO_ARGS", "--profile dev").env("TENURE_CARGO_WORKSPACE", root());
    run(npm.current_dir(&application))?;
    let mut node = Command::new("node");
    node.current_dir(application);
    check_node(node)
}

/// Holds a lock with the package that this command `node` finds.
pub(crate) fn check_node(mut node: Command) -> Result<(), CommandFailure> {
    const HOLDER: &str = r#"
import { text } from "node:stream/consumers";
import { Client } from "tenure";
const lock = new Client(process.env.TENURE_SERVERS).lock("demo");
const guard = await lock.acquire({ wait: 60_000 });
console.log(guard.token);
await text(process.stdin);
await guard.release();"#;
    node.args(["--input-type=module", "--eval", HOLDER]);
    check(node)
}

/// Commits the working tree to a new repository in `directory`, and returns that repository.
pub(crate) fn snapshot(directory: &Path) -> Result<PathBuf, CommandFailure> {
    snapshot_of(root(), directory)
}

/// The same for any tree.
pub(crate) fn snapshot_of(tree: &Path, directory: &Path) -> Result<PathBuf, CommandFailure> {
    let repository = directory.join("snapshot.git");
    drop(fs::remove_dir_all(&repository));
    run_quietly(Command::new("git").args(["init", "--quiet", "--bare"]).arg(&repository))?;
    let git = |args: &[&str]| {
        let mut git = Command::new("git");
        git.arg("--git-dir").arg(&repository).args(["--work-tree", "."]).current_dir(tree);
        // In a hook of git, this names the index of the clone.
        git.env_remove("GIT_INDEX_FILE");
        git.args(["-c", "user.name=xtask", "-c", "user.email=", "-c", "commit.gpgSign=false"]);
        run_quietly(git.args(args))
    };
    git(&["add", "--all"])?;
    git(&["commit", "--quiet", "--no-verify", "--message=The working tree"])?;
    Ok(repository)
}

/// Replaces `URL` in a line. The clone's own URL would give its last commit, and no later change.
fn with_snapshot(line: &str) -> Result<String, CommandFailure> {
    let repository = snapshot(&root().join("target/installed"))?;
    // The line is split at spaces.
    let url = format!("file://{}", repository.display()).replace(' ', "%20");
    Ok(line.replace("URL", &url))
}

/// Prints a line, and returns its words after the program's name.
fn arguments(line: &str) -> Vec<&str> {
    println!("{line}");
    line.split_whitespace().skip(1).collect()
}

/// Removes a directory, so that the result of an earlier install cannot be found.
pub(crate) fn emptied(path: &str) -> PathBuf {
    let directory = root().join(path);
    drop(fs::remove_dir_all(&directory));
    directory
}

fn check(holder: Command) -> Result<(), CommandFailure> {
    hold_a_lock(holder, &servers::one()?).map_err(|error| {
        CommandFailure::new(format!("the result fails to hold a lock: {error}"))
    })?;
    println!("the result has held and released a lock");
    Ok(())
}
