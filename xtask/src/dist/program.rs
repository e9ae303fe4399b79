//! Builds the command, and stages it with its documents for the archives and the Debian package.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::platform::Platform;
use super::tools::{RELEASE, Tools};
use super::{files, glibc, notices, python};
use crate::command::{CommandFailure, cargo, root, run, run_quietly};

/// Packs the command's wheel. Returns a directory with the same program, and its documents.
pub(super) fn pack_wheel(platform: Platform, tools: &Tools) -> Result<PathBuf, CommandFailure> {
    let notices = notices::of("tenure-cli", &[platform])?;
    let wheel = python::pack_wheel("crates/cli/Cargo.toml", platform, &notices, tools)?;
    let staged = files::stage("command")?;
    files::copy_into(&files::find(&wheel, ".data")?.join("scripts/tenure"), &staged)?;
    files::write(&staged.join(notices::FILE), &notices)?;
    let package = root().join("crates/cli");
    for name in ["README.md", "LICENSE-MIT", "LICENSE-APACHE"] {
        files::copy_into(&package.join(name), &staged)?;
    }
    files::copy_files(&package.join("man"), &staged.join("man"))?;
    // Completions are the same everywhere, and only the host's own program runs here.
    let completions = files::staging().join("completions");
    if platform == Platform::HOST {
        write_completions(&staged.join("tenure"), &completions)?;
    }
    files::copy_files(&completions, &staged.join("completions"))?;
    Ok(staged)
}

fn write_completions(program: &Path, directory: &Path) -> Result<(), CommandFailure> {
    files::make_directory(directory)?;
    for (shell, name) in [("bash", "tenure"), ("zsh", "_tenure"), ("fish", "tenure.fish")] {
        let script = run_quietly(Command::new(program).args(["completions", shell]))?;
        files::write(&directory.join(name), &script)?;
    }
    Ok(())
}

/// Replaces the staged program by one that includes the host's glibc, and adds the Containerfile.
pub(super) fn make_static(staged: &Path, platform: Platform) -> Result<(), CommandFailure> {
    let target = platform.rust_target();
    let mut build = cargo(&["build", "--package=tenure-cli", "--target", &target]);
    run(build.args(RELEASE).env("RUSTFLAGS", glibc::STATIC_FLAGS))?;
    let program = root().join("target").join(target).join("release/tenure");
    let segments = run_quietly(Command::new("readelf").arg("--program-headers").arg(&program))?;
    if segments.contains("INTERP") {
        return Err(CommandFailure::new(format!("{} is not static", program.display())));
    }
    files::copy_into(&program, staged)?;
    files::copy_into(&root().join("Containerfile"), staged)?;
    let notices = staged.join(notices::FILE);
    files::write(&notices, &(files::read(&notices)? + &glibc::notice(platform)?))
}
