//! Builds the Rust tests once, with one profile and all features, and runs their programs in parts.
//!
//! Cargo would wait for its lock while another suite compiles, and would change the features for a
//! selection of packages. So the programs run without it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::many_at_once;
use super::report::Report;
use crate::command::{CommandFailure, cargo, root, run_quietly};
use crate::files;
use crate::invocation::Invocation;

/// A part of the test programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Alone,
    Command,
    Library,
    Lua,
    Models,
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
}

/// The first row that fits decides.
const PARTS: [(&str, Part); 8] = [
    ("crates/cli/tests/alone", Part::Alone),
    ("crates/cli/tests", Part::Command),
    ("crates/core/tests", Part::Lua),
    ("crates/tenure/tests", Part::Library),
    ("testing/models", Part::Models),
    ("testing/world/tests/real", Part::Lua),
    ("testing/world", Part::World),
    ("xtask", Part::Xtask),
];

/// `cargo build` for these targets, with the profile and the features of the tests.
pub(crate) fn cargo_build(targets: &[&str]) -> Command {
    let mut build = cargo(&["build", "--profile", "test", "--workspace", "--all-features"]);
    build.args(targets);
    build
}

/// Compiles the tests and the examples, and keeps cargo's list of the results.
pub(crate) fn build(_: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut build = cargo_build(&["--tests", "--examples"]);
    build.arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit());
    let messages = run_quietly(&mut build)?;
    files::write(&list(), &messages)
}

/// Runs all tests of a part, including those that need more than a newcomer's host has.
pub(crate) fn run(part: Part, invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut programs = programs(|source| Part::of(source) == part)?;
    for program in &mut programs {
        program.arg("--include-ignored");
    }
    run_all(programs, invocation)
}

/// The command that starts the test program whose first file this is.
pub(crate) fn program(source: &str) -> Result<Command, CommandFailure> {
    let program = programs(|first_file| first_file == Path::new(source))?.pop();
    program.ok_or_else(|| CommandFailure::new(format!("cargo has built no tests of {source}")))
}

pub(crate) fn doc_tests(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut tests = cargo(&["test", "--workspace", "--all-features", "--no-fail-fast", "--doc"]);
    // `--doc` overrides the testkit's `doctest = false`.
    tests.args(["--", "--skip", "testkit"]);
    run_all(vec![tests], invocation)
}

pub(crate) fn of_xtask(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run_all(vec![cargo(&["test", "--package", "xtask", "--"])], invocation)
}

/// The commands that start test programs, which are selected by their first file.
fn programs(is_wanted: impl Fn(&Path) -> bool) -> Result<Vec<Command>, CommandFailure> {
    let messages = fs::read_to_string(list());
    let messages = messages.map_err(|error| CommandFailure::at(&list(), &error))?;
    let mut programs: Vec<_> = messages.lines().filter_map(TestProgram::read).collect();
    programs.retain(|program| is_wanted(program.source));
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
        // Cargo moves other programs out of this directory.
        if !executable.parent()?.ends_with("deps") {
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

fn list() -> PathBuf {
    root().join("target/test-programs.json")
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::{PARTS, Part, TestProgram};
    use crate::command::root;

    fn message(executable: &str) -> String {
        let package = root().join("crates/cli");
        let package = package.display();
        format!(
            r#"{{"manifest_path":"{package}/Cargo.toml","target":{{"src_path":"{package}/src/main.rs"}},"executable":{executable}}}"#
        )
    }

    #[test]
    fn only_test_programs_are_read() {
        let of_test = message(r#""/target/debug/deps/tenure-01""#);
        let program = TestProgram::read(&of_test).unwrap();
        assert_eq!(program.source, Path::new("crates/cli/src/main.rs"));
        assert_eq!(program.package, root().join("crates/cli"));
        for other in ["null", r#""/target/debug/tenure""#, r#""/target/debug/examples/stock""#] {
            assert_eq!(TestProgram::read(&message(other)), None);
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
