//! Builds the last release's command and Go programs from the repository's history.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{self, Command};
use std::sync::{Mutex, PoisonError};
use std::{env, fs};

use tenure_testkit::workspace_dir;

use super::last::{self, COMMIT, work_dir};
use crate::Trouble;

/// The package that [`share_dependencies`] writes.
pub(super) const FEATURES: &str = "same-features";

/// The path of the release's command. It is built unless an earlier call or run has done that.
pub(crate) fn command() -> Result<PathBuf, Trouble> {
    built_once("tenure", |program| {
        fs::copy(compile_command()?, program)?;
        Ok(())
    })
}

/// The path of a program that obeys orders with the release's Go client, and that release's
/// version of go-redis.
pub(crate) fn go_program() -> Result<PathBuf, Trouble> {
    built_once("tenure-go", |program| compile_go(&go_drivers()?, "./ours", program))
}

/// The path of the release's seller in Go, for the sale under faults.
pub(crate) fn go_seller() -> Result<PathBuf, Trouble> {
    built_once("seller-go", |program| compile_go(&go_drivers()?, "./seller", program))
}

/// The paths of the Go program for jobs, with the release's client and with today's.
pub(super) fn go_job_programs() -> Result<[PathBuf; 2], Trouble> {
    let drivers = workspace_dir().join(GO_DRIVERS);
    let todays = work_dir().join("job-go");
    let released = last::dir().join("job-go");
    let _building = BUILDING.lock().unwrap_or_else(PoisonError::into_inner);
    compile_go(&drivers, "./job", &todays)?;
    compile_go(&go_drivers()?, drivers.join("job/main.go"), &released)?;
    Ok([released, todays])
}

const GO_DRIVERS: &str = "testing/drivers/go";

/// Checks run in threads, and must not build the same program at the same time.
static BUILDING: Mutex<()> = Mutex::new(());

/// The path of one of the release's programs. `build` writes it to its argument, unless it exists.
fn built_once(
    name: &str,
    build: impl FnOnce(&Path) -> Result<(), Trouble>,
) -> Result<PathBuf, Trouble> {
    let program = last::dir().join(name);
    let _building = BUILDING.lock().unwrap_or_else(PoisonError::into_inner);
    if !program.is_file() {
        // The rename keeps half a copy from counting as built.
        let part = program.with_extension("part");
        build(&part)?;
        fs::rename(part, &program)?;
    }
    Ok(program)
}

/// The module of the release's Go drivers, which has the release's client.
fn go_drivers() -> Result<PathBuf, String> {
    Ok(source()?.join(GO_DRIVERS))
}

fn compile_go(module: &Path, package: impl AsRef<OsStr>, program: &Path) -> Result<(), Trouble> {
    let mut go = Command::new("go");
    go.current_dir(module).env("CGO_ENABLED", "0");
    output(go.args(["build", "-buildvcs=false", "-o"]).arg(program).arg(package))?;
    Ok(())
}

/// Compiles only the release's own crates, without optimization or debug information.
fn compile_command() -> Result<PathBuf, Trouble> {
    let source = source()?;
    share_dependencies(&source)?;
    let mut build = cargo(&source);
    build.args(["build", "-p", "tenure-cli", "-p", FEATURES, "--bin", "tenure"]);
    // These settings also give the results other file names than those of today's crates.
    for package in ["tenure-core", "tenure", "tenure-cli"] {
        for setting in ["opt-level=0", "debug=false", "debug-assertions=false", "incremental=false"]
        {
            build.args(["--config", &format!("profile.dev.package.{package}.{setting}")]);
        }
    }
    // The libraries are in the workspace's directory, where the program must not replace today's.
    let programs = work_dir().join("build");
    output(build.env("CARGO_BUILD_BUILD_DIR", target_dir()).arg("--target-dir").arg(&programs))?;
    Ok(programs.join("debug/tenure"))
}

/// Gives another workspace today's lock file, and the package [`FEATURES`], which is never compiled.
/// A build that selects it has the same features in its dependencies as the tests have, so cargo
/// reuses their compiled libraries.
pub(super) fn share_dependencies(workspace: &Path) -> Result<(), Trouble> {
    let mut tree = cargo(workspace_dir());
    tree.args(["tree", "--workspace", "--all-features", "--depth", "1", "--edges", "normal,dev"]);
    // As in the ordinary build of the tests.
    for package in ["tenure-bench", "tenure-models"] {
        tree.args(["--exclude", package]);
    }
    let tree = output(tree.args(["--no-dedupe", "--prefix", "none", "--format", "{p} {f}"]))?;
    let mut manifest = format!("package = {{ name = {FEATURES:?}, edition = '2024' }}\n");
    // The macros decide the features of `syn`, on which most of the others depend.
    let tree = tree.replace(" (proc-macro)", "");
    for line in tree.lines().collect::<BTreeSet<_>>() {
        // The lines of the workspace's own packages also have a path.
        let [name, version, features] = line.split(' ').collect::<Vec<_>>()[..] else { continue };
        let version = version.trim_start_matches('v');
        let features: Vec<_> = features.split_terminator(',').collect();
        // A crate may be there in two versions.
        let key = format!("{name}-{}", version.replace(['.', '+'], "-"));
        manifest += &format!(
            "[dependencies.{key}]\npackage = {name:?}\nversion = {version:?}\n\
             default-features = false\nfeatures = {features:?}\n"
        );
    }
    let package = workspace.join("crates").join(FEATURES);
    fs::create_dir_all(package.join("src"))?;
    fs::write(package.join("src/main.rs"), "")?;
    fs::write(package.join("Cargo.toml"), manifest)?;
    fs::copy(workspace_dir().join("Cargo.lock"), workspace.join("Cargo.lock"))?;
    Ok(())
}

/// The target directory in which this program was built.
fn target_dir() -> PathBuf {
    let program = env::current_exe().expect("the path of this program");
    program.ancestors().nth(2).expect("a target directory").to_owned()
}

/// The target directory of the checks.
pub(super) fn checks_dir() -> PathBuf {
    target_dir().join("checks")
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

/// The directory with the release's files, which the first call writes.
pub(super) fn source() -> Result<PathBuf, String> {
    let source = last::source();
    if source.is_dir() {
        return Ok(source);
    }
    // Another suite may be extracting or reading them, so they must appear all at once.
    let part = source.with_file_name(format!("source-{}", process::id()));
    extract_to(&part)?;
    if fs::rename(&part, &source).is_err() {
        fs::remove_dir_all(&part).map_err(|error| format!("{}: {error}", part.display()))?;
    }
    Ok(source)
}

fn extract_to(source: &Path) -> Result<(), String> {
    let git = || {
        let mut git = Command::new("git");
        git.current_dir(workspace_dir());
        git
    };
    if output(git().args(["cat-file", "-e", &format!("{COMMIT}^{{commit}}")])).is_err() {
        return Err(format!(
            "the release {COMMIT} is not in the history of this repository: the check needs a \
             full clone; in a shallow one, run `git fetch --unshallow`"
        ));
    }
    fs::create_dir_all(source).map_err(|error| format!("{}: {error}", source.display()))?;
    let archive = source.with_extension("tar");
    output(git().args(["archive", COMMIT, "--output"]).arg(&archive))?;
    // The files get the time of now. With that of the commit, cargo would take the build of the
    // previous release in the shared target directory for a fresh one.
    output(Command::new("tar").arg("-xmf").arg(&archive).arg("-C").arg(source))?;
    fs::remove_file(&archive).map_err(|error| format!("{}: {error}", archive.display()))
}
