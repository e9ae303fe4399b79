//! Tasks that are no part of CI, and run programs from other crates.

use std::process::Command;

use crate::command::{self, CommandFailure, cargo, root};
use crate::install::{self, InstallOptions};
use crate::{ci, go, soak, system};

/// Runs a benchmark with these arguments, except a leading `--install`.
pub(crate) fn bench(args: &[String]) -> Result<(), CommandFailure> {
    run_with_servers("tenure-bench", args)
}

/// Runs other lock libraries beside tenure with these arguments, except a leading `--install`.
pub(crate) fn interop(args: &[String]) -> Result<(), CommandFailure> {
    match args.split_last() {
        // The trials mostly wait, so they need no optimized build.
        Some((last, options)) if last == "faults" => {
            install::servers::all(InstallOptions::parse(options)?.0)?;
            system_tool(options, &["compare"])
        }
        _ => run_with_servers("tenure-system", args),
    }
}

/// Prints what works at each service: in Rust by the test `each_service_keeps_its_promises`, and
/// then in Go.
pub(crate) fn services(args: &[String]) -> Result<(), CommandFailure> {
    let (options, _) = InstallOptions::parse(args)?;
    install::go()?;
    install::servers::all(options)?;
    ci::run_suite("build:system", args)?;
    let mut test = cargo(&["test", "--quiet", "--workspace", "--all-features", "--test", "it"]);
    command::run(test.args(["--", "--nocapture", "each_service_keeps_its_promises"]))?;
    let mut go = Command::new("go");
    go.args(["test", "-count=1", "-v", "./internal/services"]).current_dir(root().join("go"));
    command::run(&mut go::test::with_services(&mut go)?)
}

/// Builds the tests, and runs the soak with these arguments, except a leading `--install`.
pub(crate) fn soak(args: &[String]) -> Result<(), CommandFailure> {
    let (_, rest) = InstallOptions::leading(args);
    let request = soak::Request::parse(rest)?;
    for build in request.builds() {
        ci::run_suite(build, args.strip_suffix(rest).unwrap_or_default())?;
    }
    soak::run(request)
}

/// Runs the simulator with these arguments.
pub(crate) fn simulate(args: &[String]) -> Result<(), CommandFailure> {
    let mut world = cargo(&["run", "--profile", "sim", "--package", "tenure-world", "--"]);
    command::run(world.args(args))
}

/// Builds `tenure-system`, with `[--install]` in `options`, and runs it.
pub(crate) fn system_tool(options: &[String], args: &[&str]) -> Result<(), CommandFailure> {
    InstallOptions::parse(options)?;
    ci::run_suite("build:system", options)?;
    command::run(&mut system::command(args))
}

fn run_with_servers(package: &str, args: &[String]) -> Result<(), CommandFailure> {
    let (options, args) = InstallOptions::leading(args);
    install::servers::all(options)?;
    let mut program = cargo(&["run", "--release", "--quiet", "--package", package, "--"]);
    command::run(program.args(args))
}
