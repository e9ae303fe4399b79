//! Builds the Rust tests, and runs their programs in parts.
//!
//! Cargo would wait for its lock while another suite compiles, and would change the features for a
//! selection of packages. So the programs run without it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::report::Report;
use super::{UNSTABLE_OPTIONS, WITH_TIMES, many_at_once};
use crate::command::{CommandFailure, cargo, root, run_quietly};
use crate::files;
use crate::invocation::Invocation;

/// A part of the test programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Alone,
    Bench,
    Command,
    Library,
    Lua,
    Models,
    /// Compares the world's servers with real ones.
    Real,
    /// All others, so that a new program cannot be forgotten.
    Unit,
    World,
    /// [`of_xtask`] runs these, since they need no other build.
    Xtask,
}

impl Part {
    /// `source` is the program's first file, from the root of the workspace.
    fn of(source: &Path) -> Self {
        let found = PARTS.iter().find(|(directory, _)| source.starts_with(directory));
        found.map_or(Self::Unit, |(_, part)| *part)
    }

    /// The suite that compiles its programs.
    fn build(self) -> &'static str {
        match self {
            Self::Bench | Self::Models => OF_THE_GATE,
            _ => ORDINARY,
        }
    }
}

/// The first row that fits decides.
const PARTS: [(&str, Part); 9] = [
    ("crates/cli/tests/alone", Part::Alone),
    ("crates/cli/tests", Part::Command),
    ("crates/core/tests", Part::Lua),
    ("crates/tenure/tests", Part::Library),
    ("testing/bench", Part::Bench),
    ("testing/models", Part::Models),
    ("testing/world/tests/real", Part::Real),
    ("testing/world", Part::World),
    ("xtask", Part::Xtask),
];

const ORDINARY: &str = "build:rust";
const OF_THE_GATE: &str = "build:gate";

/// The packages that the ordinary build leaves to that of the gate.
const FOR_THE_GATE: [&str; 2] = ["tenure-bench", "tenure-models"];

/// A command of cargo with the packages and settings of the ordinary build.
pub(crate) fn ordinary_cargo(args: &[&str]) -> Command {
    let mut command = cargo(args);
    command.args(["--profile", "test", "--workspace", "--all-features"]);
    command.args(FOR_THE_GATE.iter().flat_map(|package| ["--exclude", package]));
    command
}

pub(crate) fn build(_: Invocation<'_>) -> Result<(), CommandFailure> {
    compile(ORDINARY, ordinary_cargo(&["build", "--tests", "--examples"]))
}

pub(crate) fn build_for_the_gate(_: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut build = cargo(&["build", "--profile", "test", "--tests"]);
    build.args(FOR_THE_GATE.iter().flat_map(|package| ["--package", package]));
    compile(OF_THE_GATE, build)
}

/// Keeps cargo's list of the results.
fn compile(suite: &str, mut build: Command) -> Result<(), CommandFailure> {
    build.arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit());
    let messages = run_quietly(&mut build)?;
    files::write(&list(suite), &messages)
}

/// The suite that compiles the test program whose first file this is.
pub(crate) fn suite_that_builds(source: &str) -> &'static str {
    Part::of(Path::new(source)).build()
}

/// Runs all tests of a part.
pub(crate) fn run(part: Part, invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run_with(part, &[], invocation)
}

/// Runs the tests of the Lua scripts, except [`LONG_LUA_TESTS`].
pub(crate) fn lua(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run_with(Part::Lua, LONG_LUA_TESTS.map(|name| ["--skip", name]).as_flattened(), invocation)
}

pub(crate) fn long_lua(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run_with(Part::Lua, &LONG_LUA_TESTS, invocation)
}

/// The property tests with thousands of sequences, and the proof that they find broken scripts.
/// Each property also has a short run.
const LONG_LUA_TESTS: [&str; 2] = ["property::long::", "mutants::"];

fn run_with(part: Part, filter: &[&str], invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut programs = programs(part.build(), |source| Part::of(source) == part)?;
    for program in &mut programs {
        program.args(filter);
    }
    run_programs(programs, invocation)
}

/// Runs the tests of these programs, including those that need more than a newcomer's host has.
pub(super) fn run_programs(
    mut programs: Vec<Command>,
    invocation: Invocation<'_>,
) -> Result<(), CommandFailure> {
    for program in &mut programs {
        program.arg("--include-ignored").args(WITH_TIMES).env(UNSTABLE_OPTIONS, "1");
    }
    run_all(programs, invocation)
}

/// The command that starts the test program whose first file this is.
pub(crate) fn program(source: &str) -> Result<Command, CommandFailure> {
    let build = suite_that_builds(source);
    Ok(programs(build, |first_file| first_file == Path::new(source))?.swap_remove(0))
}

pub(crate) fn doc_tests(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut tests = ordinary_cargo(&["test", "--no-fail-fast", "--doc"]);
    // `--doc` overrides the testkit's `doctest = false`.
    tests.args(["--", "--skip", "testkit"]);
    run_all(vec![tests], invocation)
}

pub(crate) fn of_xtask(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run_all(vec![cargo(&["test", "--package", "xtask", "--"])], invocation)
}

/// The commands that start test programs, which are selected by their first file. There is at least
/// one, so that a suite cannot pass by running nothing.
fn programs(
    build: &str,
    is_wanted: impl Fn(&Path) -> bool,
) -> Result<Vec<Command>, CommandFailure> {
    let list = list(build);
    let messages = fs::read_to_string(&list).map_err(|error| CommandFailure::at(&list, &error))?;
    let mut programs: Vec<_> = messages.lines().filter_map(TestProgram::read).collect();
    programs.retain(|program| is_wanted(program.source));
    if programs.is_empty() {
        return Err(CommandFailure::new(format!("{} lists no such test program", list.display())));
    }
    programs.sort_by_key(|program| program.source);
    Ok(programs.iter().map(TestProgram::command).collect())
}

fn run_all(programs: Vec<Command>, invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut report = Report::default();
    for program in programs {
        let mut program = many_at_once(program);
        let name = Path::new(program.get_program()).file_name().unwrap_or_default();
        let name = name.display().to_string();
        report.tests(&name, program.args(invocation.args))?;
    }
    report.finish_without_ignored()
}

#[derive(Debug, PartialEq, Eq)]
struct TestProgram<'a> {
    executable: &'a Path,
    package: &'a Path,
    source: &'a Path,
}

impl<'a> TestProgram<'a> {
    /// Reads a line of cargo's JSON, if it is about a test program.
    fn read(message: &'a str) -> Option<Self> {
        let path = |name: &str| {
            let (_, rest) = message.split_once(&format!("\"{name}\":\""))?;
            rest.split('"').next().map(Path::new)
        };
        let executable = path("executable")?;
        let (_, rest) = message.split_once(r#""profile":{"#)?;
        let (profile, _) = rest.split_once('}')?;
        if !profile.contains(r#""test":true"#) {
            return None;
        }
        let source = path("src_path")?;
        let source = source.strip_prefix(root()).unwrap_or(source);
        Some(Self { executable, package: path("manifest_path")?.parent()?, source })
    }

    /// As cargo would start it.
    fn command(&self) -> Command {
        let mut command = Command::new(self.executable);
        command.current_dir(self.package).env("CARGO_MANIFEST_DIR", self.package);
        command
    }
}

fn list(build: &str) -> PathBuf {
    root().join(format!("target/{}.json", build.replace(':', "-")))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::{PARTS, Part, TestProgram};
    use crate::command::root;

    fn message(executable: &str, is_test: bool) -> String {
        let package = root().join("crates/cli");
        let package = package.display();
        format!(
            r#"{{"manifest_path":"{package}/Cargo.toml","target":{{"src_path":"{package}/src/main.rs","test":true}},"profile":{{"test":{is_test}}},"executable":{executable}}}"#
        )
    }

    #[test]
    fn only_test_programs_are_read() {
        let of_test = message(r#""/target/debug/build/tenure-cli/01/out/tenure-01""#, true);
        let program = TestProgram::read(&of_test).unwrap();
        assert_eq!(program.source, Path::new("crates/cli/src/main.rs"));
        assert_eq!(program.package, root().join("crates/cli"));
        for other in ["null", r#""/target/debug/tenure""#, r#""/target/debug/examples/threads""#] {
            assert_eq!(TestProgram::read(&message(other, false)), None);
        }
    }

    #[test]
    fn each_program_belongs_to_a_part() {
        assert_eq!(Part::of(Path::new("crates/cli/tests/alone/main.rs")), Part::Alone);
        assert_eq!(Part::of(Path::new("crates/cli/tests/it/main.rs")), Part::Command);
        assert_eq!(Part::of(Path::new("crates/new/tests/it/main.rs")), Part::Unit);
        for (directory, _) in PARTS {
            assert!(root().join(directory).is_dir(), "{directory}");
        }
    }
}
