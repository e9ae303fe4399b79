//! Installs packages of conda-forge. Conda itself is not needed.

use std::path::Path;
use std::process::{self, Command};
use std::{env, fs, io};

use tenure_testkit::TempDir;

use super::{debian, has};
use crate::command::{CommandFailure, run_quietly};

/// A package of conda-forge, pinned by its hash.
pub(crate) struct CondaPackage {
    pub(crate) platform: &'static str,
    /// Its name, version and build.
    pub(crate) name: &'static str,
    pub(crate) sha256: &'static str,
    /// The files and directories that are needed.
    pub(crate) files: &'static [&'static str],
}

/// Makes a directory with the files of these packages. `advice` is for hosts that cannot run them.
pub(crate) fn install(
    packages: &[&CondaPackage],
    to: &Path,
    advice: &str,
) -> Result<(), CommandFailure> {
    if (env::consts::OS, env::consts::ARCH) != ("linux", "x86_64") {
        let what = to.file_name().unwrap_or_default().display();
        let message = format!("{what} can be installed only for Linux on x86_64: {advice}");
        return Err(CommandFailure::new(message));
    }
    let missing: Vec<_> = ["curl", "unzip", "zstd"].into_iter().filter(|tool| !has(tool)).collect();
    if !missing.is_empty() {
        debian::install(&missing)?;
    }
    // A rename makes the directory appear complete, since tests may be looking for it.
    let beside = to.with_extension(process::id().to_string());
    fs::create_dir_all(&beside).map_err(|error| failed(&beside, &error))?;
    let extracted = packages.iter().try_for_each(|package| extract(package, &beside));
    let installed = extracted.and_then(|()| {
        // The caller has found nothing usable there. If it cannot be removed, the rename says so.
        drop(fs::remove_dir_all(to));
        fs::rename(&beside, to).map_err(|error| failed(to, &error))
    });
    if installed.is_err() {
        drop(fs::remove_dir_all(&beside));
    }
    installed
}

/// Downloads a package, verifies it, and places its files in a directory.
fn extract(package: &CondaPackage, to: &Path) -> Result<(), CommandFailure> {
    let CondaPackage { platform, name, sha256, files } = package;
    let dir = TempDir::new();
    let archive = dir.path().join("package.zip");
    let url = format!("https://conda.anaconda.org/conda-forge/{platform}/{name}.conda");
    run_quietly(
        Command::new("curl").args(["-fsSL", "--retry", "3", "--output"]).arg(&archive).arg(&url),
    )?;
    let sum = run_quietly(Command::new("sha256sum").arg(&archive))?;
    if !sum.starts_with(sha256) {
        return Err(CommandFailure::new(format!("{url} has an unexpected hash: {sum}")));
    }
    let content = format!("pkg-{name}.tar.zst");
    run_quietly(Command::new("unzip").arg(&archive).arg(&content).arg("-d").arg(dir.path()))?;
    let mut tar = Command::new("tar");
    tar.args(["--zstd", "-xf"]).arg(dir.path().join(content)).arg("-C").arg(to).args(*files);
    run_quietly(&mut tar).map(drop)
}

fn failed(path: &Path, error: &io::Error) -> CommandFailure {
    CommandFailure::new(format!("{}: {error}", path.display()))
}
