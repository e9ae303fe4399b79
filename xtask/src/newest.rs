//! Repeats tests with the newest versions of other people's packages, as a new user gets them.
//! Each works on a copy, so the pinned versions stay.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::{CommandFailure, cargo, checking_cargo, root, run, run_quietly};
use crate::installed::{self, PYTHON_ENVIRONMENT};
use crate::invocation::Invocation;
use crate::{files, go, node, python};

/// Type-checks what is published, without the lock file, and runs the example for Prometheus.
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
    run(&mut in_copy(&["check", "--all-features", "-p", "tenure", "-p", "tenure-cli"]))?;
    // `update` raises no major version, and the manual's lines must compile with the one that users get.
    let stacks = ["--manifest-path", "testing/stacks/rust/Cargo.toml"];
    for (library, features) in [("sqlx", "mysql,postgres"), ("sea-orm", "sqlx-mysql,sqlx-postgres")]
    {
        run(in_copy(&["remove", library]).args(stacks))?;
        let features = format!("--features=runtime-tokio,{features}");
        run(in_copy(&["add", library, "--no-default-features", &features]).args(stacks))?;
    }
    run(in_copy(&["check"]).args(stacks))?;
    // The second is the last exporter for the earlier version of the facade.
    for exporter in ["metrics-exporter-prometheus", "metrics-exporter-prometheus@0.18"] {
        export_metrics(exporter)?;
    }
    Ok(())
}

/// Runs the manual's example as a new program. It also compiles with an exporter that listens to
/// another version of the facade, so only its output shows that.
fn export_metrics(exporter: &str) -> Result<(), CommandFailure> {
    let program = new_directory("newest-exporter")?;
    copy(&[root().join("examples/monitoring/prometheus.rs")], &program)?;
    let manifest = program.join("Cargo.toml");
    files::write(&manifest, EXAMPLE)?;
    let in_program = |args: &[&str]| {
        let mut command = cargo(args);
        command
            .current_dir(&program)
            .env("CARGO_TARGET_DIR", root().join("target/checks/exporter"));
        command
    };
    run(in_program(&["add", "--features=metrics", "--path"]).arg(root().join("crates/tenure")))?;
    // The default features only add servers and clients for HTTP.
    run(&mut in_program(&["add", "--no-default-features", exporter]))?;
    run(&mut in_program(&["clippy", "--", "--deny=warnings"]))?;
    let exported = run_quietly(&mut in_program(&["run"]))?;
    if !exported.contains("tenure_wait_seconds_bucket{class=\"orders\",le=\"300\"} 1") {
        return Err(CommandFailure::new(format!(
            "{exporter} has exported {exported:?}; if it uses a new version of the crate metrics, \
            add that one to crates/tenure/src/event.rs"
        )));
    }
    Ok(())
}

const EXAMPLE: &str = r#"
workspace = {}
package = { name = "example", edition = "2024" }
bin = [{ name = "example", path = "prometheus.rs" }]
"#;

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
const NODE_LIBRARIES: [&str; 10] = [
    "@opentelemetry/api",
    "@opentelemetry/context-async-hooks",
    "@opentelemetry/sdk-metrics",
    "@opentelemetry/sdk-trace",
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
    let with_newest = Invocation { args: &args, ..invocation };
    let of_client = go::test::client_in_user(with_newest);
    let with_other_libraries = go::test::integration(with_newest);
    of_client.and(with_other_libraries)
}

fn new_directory(name: &str) -> Result<PathBuf, CommandFailure> {
    let directory = installed::emptied(&format!("target/{name}"));
    fs::create_dir_all(&directory).map_err(|error| CommandFailure::at(&directory, &error))?;
    Ok(directory)
}

fn copy(paths: &[PathBuf], into: &Path) -> Result<(), CommandFailure> {
    run(Command::new("cp").arg("-R").args(paths).arg(into))
}
