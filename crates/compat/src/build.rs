//! Builds the command of each release from the repository's history, and today's.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use serde_json::Value;
use tenure_testkit::workspace_dir;

use crate::releases::{RELEASES, Release, work_dir};
use crate::tool::Tool;

/// Builds a release's command, unless an earlier run has.
pub(crate) fn released(release: &Release) -> Result<Tool, String> {
    let program = release.dir().join("tenure");
    if !program.is_file() || !release.source().is_dir() {
        extract(release)?;
        let mut build = cheapest_build(&release.source(), release.features);
        build.arg("--locked");
        keep(&executable(build)?, &program)?;
    }
    Ok(Tool::new(release.commit, program))
}

/// Builds the command of the working tree.
pub(crate) fn today() -> Result<Tool, String> {
    let [.., latest] = &RELEASES;
    let mut build = cheapest_build(workspace_dir(), latest.features);
    // Cargo gives the crates of all these workspaces the same file names, and would take a
    // release's build for a fresh one of today's older files. Any setting of their own gives
    // today's crates and build scripts other names.
    for package in ["tenure-core", "tenure", "tenure-cli"] {
        build.arg("--config").arg(format!("profile.dev.package.{package}.codegen-units=15"));
    }
    let program = work_dir().join("today/tenure");
    keep(&executable(build)?, &program)?;
    Ok(Tool::new("today", program))
}

/// A build of the command without optimization or debug information. All versions share one target
/// directory and these settings, so that their common dependencies compile once.
fn cheapest_build(workspace: &Path, features: &str) -> Command {
    let mut build = cargo(workspace);
    build.args(["build", "-p", "tenure-cli", "--no-default-features", "--features", features]);
    build.args(["--config", "profile.dev.debug=false"]);
    build.args(["--config", "profile.dev.incremental=false"]);
    build.args(["--config", "profile.dev.package.tenure-core.opt-level=0"]);
    build.arg("--target-dir").arg(work_dir().join("build"));
    build
}

/// The cargo that runs this program.
pub(crate) fn cargo(dir: &Path) -> Command {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(dir);
    command
}

/// Runs a program, and returns its standard output. The error has what it wrote to standard error.
pub(crate) fn output(command: &mut Command) -> Result<String, String> {
    let output = command.output().map_err(|error| format!("cannot run {command:?}: {error}"))?;
    if !output.status.success() {
        let complaint = String::from_utf8_lossy(&output.stderr);
        return Err(format!("{command:?}: {}\n{complaint}", output.status));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn extract(release: &Release) -> Result<(), String> {
    let commit = release.commit;
    let git = || {
        let mut git = Command::new("git");
        git.current_dir(workspace_dir());
        git
    };
    if output(git().args(["cat-file", "-e", &format!("{commit}^{{commit}}")])).is_err() {
        return Err(format!(
            "the release {commit} is not in the history of this repository: the check needs a \
             full clone; in a shallow one, run `git fetch --unshallow`"
        ));
    }
    let source = release.source();
    fs::create_dir_all(&source).map_err(|error| format!("{}: {error}", source.display()))?;
    let archive = release.dir().join("source.tar");
    output(git().args(["archive", commit, "--output"]).arg(&archive))?;
    // The files get the time of now. With that of the commit, cargo would take the build of the
    // previous release in the shared target directory for a fresh one.
    output(Command::new("tar").arg("-xmf").arg(&archive).arg("-C").arg(&source))?;
    fs::remove_file(&archive).map_err(|error| format!("{}: {error}", archive.display()))
}

/// Runs a build, and returns the program that it made.
fn executable(mut build: Command) -> Result<PathBuf, String> {
    build.args(["--quiet", "--message-format", "json-render-diagnostics"]);
    let messages = output(build.stderr(Stdio::inherit()))?;
    let mut messages = messages.lines().filter_map(|line| serde_json::from_str(line).ok());
    let path = messages.find_map(|message: Value| message["executable"].as_str().map(Into::into));
    path.ok_or_else(|| format!("{build:?} made no program"))
}

/// Copies a program out of a target directory. The rename keeps half a copy from counting as built.
fn keep(built: &Path, to: &Path) -> Result<(), String> {
    let beside = to.with_extension("part");
    fs::create_dir_all(to.parent().unwrap_or(to))
        .and_then(|()| fs::copy(built, &beside))
        .and_then(|_| fs::rename(&beside, to))
        .map_err(|error| format!("{}: {error}", to.display()))
}
