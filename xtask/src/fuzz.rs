//! `cargo xtask fuzz`: runs the fuzz targets with new inputs.

use std::fs;
use std::process::Command;

use crate::command::{CommandFailure, cargo, root, run as run_command, run_quietly};

/// Parses `[--seconds N] [--guided] [TARGET]`, and runs the targets whose names begin with
/// `TARGET`.
pub(crate) fn run(args: &[String]) -> Result<(), CommandFailure> {
    let mut seconds = 60;
    let mut is_guided = false;
    let mut target = "";
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        match arg.as_str() {
            "--seconds" => {
                let number = args.next().and_then(|text| text.parse().ok());
                seconds = number.ok_or_else(|| CommandFailure::new("--seconds needs a number"))?;
            }
            "--guided" => is_guided = true,
            option if option.starts_with('-') => {
                let usage = "usage: cargo xtask fuzz [--seconds N] [--guided] [TARGET]";
                return Err(CommandFailure::new(format!("unknown option {option}\n{usage}")));
            }
            name => target = name,
        }
    }
    if is_guided { guided(seconds, target) } else { random(seconds, target) }
}

/// Gives the targets random mutations of their seeds, `seconds` in total. Needs no other build
/// than the tests do.
fn random(seconds: u64, target: &str) -> Result<(), CommandFailure> {
    let tests = || cargo(&["test", "--workspace", "--all-features", "--tests", "--quiet"]);
    let names = list(tests(), target)?;
    let milliseconds = share(seconds.saturating_mul(1_000), &names);
    println!("{} targets, {milliseconds} ms each", names.len());
    run_command(
        tests()
            .args(["--", "--exact", "--nocapture", "--test-threads=1"])
            .args(&names)
            .env("BOLERO_RANDOM_TEST_TIME_MS", milliseconds.to_string())
            .env("BOLERO_RANDOM_ITERATIONS", usize::MAX.to_string()),
    )
    .inspect_err(|_| {
        eprintln!("`cargo xtask rust:unit` repeats a failure with its {SEED}, as printed above");
    })
}

/// The variable with which bolero generates one input again.
const SEED: &str = "BOLERO_RANDOM_SEED";

/// Runs the targets under libFuzzer, `seconds` in total. It keeps the inputs that reach new code
/// in `target/corpus`, and goes on from them the next time.
fn guided(seconds: u64, target: &str) -> Result<(), CommandFailure> {
    let compiler = run_quietly(Command::new("c++").arg("--version"));
    compiler.map_err(|failure| failure.within("--guided needs a C++ compiler, for libFuzzer"))?;
    let host = run_quietly(Command::new("rustc").args(["--print", "host-tuple"]))?;
    let tests = || {
        let mut tests = cargo(&["test", "--profile", "fuzz", "--all-features", "--lib", "--bins"]);
        tests.args(["-p", "tenure-core", "-p", "tenure", "-p", "tenure-cli"]);
        tests.args(["--features", "tenure-testkit/fuzz"]);
        // With an explicit target, the flags do not apply to build scripts and macros.
        tests.args(["--target", host.trim()]).env("RUSTFLAGS", COVERAGE_FLAGS.join(" "));
        tests
    };
    // The first build takes minutes, so it shows its progress.
    run_command(tests().arg("--no-run"))?;
    let names = list(tests(), target)?;
    let seconds = share(seconds, &names);
    for name in &names {
        let (_, seeds) = name.rsplit_once(PREFIX).unwrap_or_default();
        let corpus = format!("target/corpus/{seeds}");
        let made = fs::create_dir_all(root().join(&corpus));
        made.map_err(|error| CommandFailure::new(format!("{corpus}: {error}")))?;
        // Bolero splits these at spaces, so the paths are relative to the crate's directory.
        // libFuzzer writes only to the first directory.
        let arguments = format!(
            "../../{corpus} ../../fuzz/{seeds} -artifact_prefix=../../{corpus}- \
             -max_total_time={seconds} -timeout=10"
        );
        run_command(
            tests()
                .args(["--quiet", "--", "--exact", "--nocapture", name])
                .env("BOLERO_LIBFUZZER_ARGS", arguments),
        )?;
    }
    Ok(())
}

/// The flags of `cargo bolero`, without the sanitizers, which need a nightly Rust.
const COVERAGE_FLAGS: [&str; 7] = [
    "--cfg=fuzzing",
    "--cfg=fuzzing_libfuzzer",
    "-Cpasses=sancov-module",
    "-Cllvm-args=-sanitizer-coverage-inline-8bit-counters",
    "-Cllvm-args=-sanitizer-coverage-level=4",
    "-Cllvm-args=-sanitizer-coverage-pc-table",
    "-Cllvm-args=-sanitizer-coverage-trace-compares",
];

/// The name of a target's test is this, followed by the name of its directory of seeds.
const PREFIX: &str = "fuzz_";

/// The full names of the tests of the targets whose names begin with `target`.
fn list(mut tests: Command, target: &str) -> Result<Vec<String>, CommandFailure> {
    let listed = run_quietly(tests.args(["--", "--list", &format!("{PREFIX}{target}")]))?;
    let names = listed.lines().filter_map(|line| line.strip_suffix(": test"));
    let names: Vec<_> = names.map(str::to_owned).collect();
    if names.is_empty() {
        return Err(CommandFailure::new(format!("no target's name begins with {target:?}")));
    }
    Ok(names)
}

/// The time for each target. It is never 0, which libFuzzer would take for no limit.
fn share(total: u64, names: &[String]) -> u64 {
    let count = u64::try_from(names.len()).unwrap_or(u64::MAX);
    total.checked_div(count).unwrap_or_default().max(1)
}
