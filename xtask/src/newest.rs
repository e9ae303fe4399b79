//! Repeats tests with the newest versions of other people's packages, as a new user gets them.
//! Each works on a copy, so the pinned versions stay.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::{CommandFailure, checking_cargo, root, run, run_quietly};
use crate::installed::{self, PYTHON_ENVIRONMENT};
use crate::invocation::Invocation;
use crate::{go, node, python};

/// Type-checks what is published, without the lock file.
pub(crate) fn rust(_: Invocation<'_>) -> Result<(), CommandFailure> {
    let copy = new_directory("newest-rust")?;
    let mut git = Command::new("git");
    run(git.args(["clone", "--quiet"]).arg(installed::snapshot(&copy)?).arg(copy.join("clone")))?;
    let in_copy = |args: &[&str]| {
        let mut command = checking_cargo(args);
        command.current_dir(copy.join("clone"));
        command.env("CARGO_TARGET_DIR", root().join("target/checks/newest"));
        // Cargo would otherwise prefer versions for the oldest supported Rust.
        command.env("CARGO_RESOLVER_INCOMPATIBLE_RUST_VERSIONS", "allow");
        command
    };
    run(&mut in_copy(&["update"]))?;
    run(&mut in_copy(&["check", "--all-features", "-p", "tenure", "-p", "tenure-cli"]))
}

pub(crate) fn python(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    python::test_in(&python_environment("newest-python")?, invocation)
}

/// Makes a virtual environment in `target`, with the installed package and the newest libraries.
pub(crate) fn python_environment(name: &str) -> Result<PathBuf, CommandFailure> {
    let environment = new_directory(name)?;
    run_quietly(Command::new("python3").args(["-m", "venv"]).arg(&environment))?;
    let requirements = "bindings/python/requirements-dev.in";
    let mut pip = python::tool(&environment, "pip");
    run(pip.args(["install", "--quiet", "--no-compile", "--requirement", requirements]))?;
    run(python::tool(&environment, "pip").arg("freeze"))?;
    let package = packages_of(&root().join(PYTHON_ENVIRONMENT))?.join("tenure");
    copy(&[package], &packages_of(&environment)?)?;
    Ok(environment)
}

fn packages_of(environment: &Path) -> Result<PathBuf, CommandFailure> {
    let code = "import sysconfig; print(sysconfig.get_path('platlib'), end='')";
    run_quietly(python::tool(environment, "python").args(["-c", code])).map(PathBuf::from)
}

pub(crate) fn node(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    // As deep as the original, since the tests find the manual by a relative path.
    let package = new_directory("newest-node")?;
    let parts = ["examples", "package.json", "test"];
    copy(&parts.map(|name| root().join(node::PACKAGE).join(name)), &package)?;
    let mut npm = Command::new("npm");
    npm.args(["install", "--save-dev", "--ignore-scripts", "--no-audit", "--no-fund"]);
    run(npm.args(NODE_LIBRARIES.map(|name| format!("{name}@latest"))).current_dir(&package))?;
    run(Command::new("npm").arg("ls").current_dir(&package))?;
    node::test_in(&package, invocation)
}

/// What users combine with the package. The tools of its build keep their versions.
const NODE_LIBRARIES: [&str; 8] = [
    "@opentelemetry/api",
    "@opentelemetry/sdk-metrics",
    "esbuild",
    "ioredis",
    "mysql2",
    "pg",
    "prom-client",
    "redis",
];

pub(crate) fn go(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let module = root().join(go::USER);
    let manifests = new_directory("newest-go")?;
    copy(&["go.mod", "go.sum"].map(|name| module.join(name)), &manifests)?;
    let manifest = format!("-modfile={}", manifests.join("go.mod").display());
    let direct = "{{if not (or .Main .Indirect .Replace)}}{{.Path}}@latest{{end}}";
    let listed = run_quietly(go::tool("go", &module).args(["list", "-m", "-f", direct, "all"]))?;
    run(go::tool("go", &module).args(["get", &manifest]).args(listed.split_whitespace()))?;
    let args = [&[manifest, "-mod=mod".to_owned()], invocation.args].concat();
    go::test_as_user(&args)
}

fn new_directory(name: &str) -> Result<PathBuf, CommandFailure> {
    let directory = installed::emptied(&format!("target/{name}"));
    fs::create_dir_all(&directory).map_err(|error| CommandFailure::at(&directory, &error))?;
    Ok(directory)
}

fn copy(paths: &[PathBuf], into: &Path) -> Result<(), CommandFailure> {
    run(Command::new("cp").arg("-R").args(paths).arg(into))
}
