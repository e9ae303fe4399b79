//! Builds the programs of `testing/stacks`, and runs `fence` through their libraries. Also runs the
//! install lines for Node.js with the real package managers.
//!
//! Each variant builds in a copy of the sources, so generated code and newer versions stay there.

mod installers;
mod stand_in;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::{CommandFailure, cargo, root, run, run_quietly};
use crate::invocation::Invocation;
use crate::{go, install, installed, newest, system};

pub(crate) fn build(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    install::servers::mysql(invocation.options)?;
    let copy = copy_sources(PINNED)?;
    install::npm_packages(&copy.join("node"))?;
    generate_prisma(&copy)?;
    build_go(&copy, &[])
}

/// Takes `[WORD…]`.
pub(crate) fn test(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let install = || installers::with_stand_in(&installers::CURRENT, "target/stacks-installers");
    let fence = || run(harness(&root().join(PINNED)).args(invocation.args));
    run_selected(invocation, install, fence)
}

/// The word `installers` selects only the install lines, and other words are for the harness.
fn run_selected(
    invocation: Invocation<'_>,
    install: impl FnOnce() -> Result<(), CommandFailure>,
    fence: impl FnOnce() -> Result<(), CommandFailure>,
) -> Result<(), CommandFailure> {
    match invocation.args {
        [] => fence().and_then(|()| install()),
        [word] if word == "installers" => install(),
        _ => fence(),
    }
}

/// What takes minutes to compile: ent, the libraries for Rust, and the real package under pnpm.
/// `install:node` has the real package under npm.
pub(crate) fn with_slow_builds(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let install = || {
        installers::with_stand_in(&installers::EARLIER, "target/stacks-installers-earlier")?;
        installers::with_package("target/stacks-installers-full")
    };
    run_selected(invocation, install, || fence_with_slow_builds(invocation))
}

fn fence_with_slow_builds(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let copy = copy_sources("target/stacks-ent")?;
    let generate = ["tool", "ent", "generate", "--feature", "sql/execquery", "./ent/schema"];
    run(go::tool("go", &copy.join("go")).args(generate))?;
    build_go(&copy, &["-tags", "generated"])?;
    // The ordinary run cannot lint what it does not compile.
    run(go::tool("go", &copy.join("go")).args(["vet", "-tags", "generated", "."]))?;
    let manifest = ["--manifest-path", "testing/stacks/rust/Cargo.toml"];
    run(cargo(&["fmt", "--check"]).args(manifest))?;
    let mut clippy = cargo(&["clippy", "--locked", "--target-dir", "target/interop/seller"]);
    run(clippy.args(manifest).args(["--", "-D", "warnings"]))?;
    run(cargo(&["build", "--locked", "--target-dir", "target/interop/seller"]).args(manifest))?;
    run(harness(&copy).args(["--rust", "rust", "go"]).args(invocation.args))
}

pub(crate) fn with_newest(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let install =
        || installers::with_stand_in(&installers::NEWEST, "target/stacks-installers-newest");
    run_selected(invocation, install, || fence_with_newest(invocation))
}

fn fence_with_newest(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let copy = copy_sources("target/stacks-newest")?;
    let mut npm = Command::new("npm");
    npm.args(["install", "--ignore-scripts", "--no-audit", "--no-fund"]);
    // Unlike `latest`, this leaves out a version that needs a newer Node.js.
    unpin(&copy.join("node"))?;
    run(npm.current_dir(copy.join("node")))?;
    run(Command::new("npm").arg("ls").current_dir(copy.join("node")))?;
    generate_prisma(&copy)?;
    let newest_go = GO_LIBRARIES.map(|name| format!("{name}@latest"));
    run(go::tool("go", &copy.join("go")).arg("get").args(newest_go))?;
    build_go(&copy, &["-mod=mod"])?;
    let python = newest::python_environment("stacks-newest-python")?.join("bin/python");
    run(harness(&copy).env("TENURE_PYTHON", python).args(invocation.args))
}

const GO_LIBRARIES: [&str; 10] = [
    "github.com/go-sql-driver/mysql",
    "github.com/gogf/gf/v2",
    "github.com/jackc/pgx/v5",
    "github.com/uptrace/bun",
    "github.com/uptrace/bun/dialect/mysqldialect",
    "github.com/uptrace/bun/dialect/pgdialect",
    "github.com/zeromicro/go-zero",
    "gorm.io/driver/mysql",
    "gorm.io/driver/postgres",
    "gorm.io/gorm",
];

fn unpin(package: &Path) -> Result<(), CommandFailure> {
    let script = "const fs = require('node:fs');
        const manifest = JSON.parse(fs.readFileSync('package.json'));
        for (const name in manifest.dependencies) manifest.dependencies[name] = '*';
        fs.writeFileSync('package.json', JSON.stringify(manifest));
        fs.rmSync('package-lock.json');";
    run(Command::new("node").args(["--input-type=commonjs", "--eval", script]).current_dir(package))
}

/// The copy is as deep as the original, since its Go module finds the client by a relative path.
fn copy_sources(path: &str) -> Result<PathBuf, CommandFailure> {
    let copy = installed::emptied(path);
    fs::create_dir_all(&copy).map_err(|error| CommandFailure::at(&copy, &error))?;
    let sources = ["node", "go"].map(|language| root().join("testing/stacks").join(language));
    run(Command::new("cp").arg("-R").args(sources).arg(&copy))?;
    Ok(copy)
}

fn generate_prisma(copy: &Path) -> Result<(), CommandFailure> {
    for schema in ["postgresql.prisma", "mysql.prisma"] {
        let mut prisma = Command::new(copy.join("node/node_modules/.bin/prisma"));
        prisma.args(["generate", "--schema", schema]).current_dir(copy.join("node"));
        // Otherwise it reports its use, and downloads a program that only migrations need.
        prisma.env("CHECKPOINT_DISABLE", "1").env("PRISMA_SCHEMA_ENGINE_BINARY", "/bin/false");
        run_quietly(&mut prisma)?;
    }
    Ok(())
}

fn build_go(copy: &Path, flags: &[&str]) -> Result<(), CommandFailure> {
    run(go::tool("go", &copy.join("go")).arg("build").args(flags).args(["-o", "stacks", "."]))
}

fn harness(copy: &Path) -> Command {
    let mut harness = system::command(&["stacks"]);
    harness.env("TENURE_STACKS", copy);
    harness
}

const PINNED: &str = "target/stacks-pinned";
