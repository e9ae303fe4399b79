//! Installs packages of conda-forge. That needs curl and tar, but neither conda nor root.

use std::env;
use std::fs::{self, File};
use std::path::Path;
use std::process::{self, Command, Stdio};

use crate::command::{CommandFailure, cargo, run_quietly};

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
        let message = format!("{what} can be fetched only for Linux on x86_64: {advice}");
        return Err(CommandFailure::new(message));
    }
    // A rename makes the directory appear complete, since tests may be looking for it.
    let beside = to.with_extension(process::id().to_string());
    fs::create_dir_all(&beside).map_err(|error| CommandFailure::at(&beside, &error))?;
    let extracted = packages.iter().try_for_each(|package| extract(package, &beside));
    let extracted =
        extracted.map_err(|failure| CommandFailure::new(format!("{failure}\nOr {advice}")));
    let installed = extracted.and_then(|()| {
        // The caller has found nothing usable there. If it cannot be removed, the rename says so.
        drop(fs::remove_dir_all(to));
        fs::rename(&beside, to).map_err(|error| CommandFailure::at(to, &error))
    });
    if installed.is_err() {
        drop(fs::remove_dir_all(&beside));
    }
    installed
}

/// Downloads a package, verifies it, and places its files in a directory.
fn extract(package: &CondaPackage, to: &Path) -> Result<(), CommandFailure> {
    let CondaPackage { platform, name, sha256, files } = package;
    let archive = to.join("package.conda");
    let url = format!("https://conda.anaconda.org/conda-forge/{platform}/{name}.conda");
    println!("fetching {url}");
    run_quietly(
        Command::new("curl").args(["-fsSL", "--retry", "3", "--output"]).arg(&archive).arg(&url),
    )?;
    let sum = run_quietly(Command::new("sha256sum").arg(&archive))?;
    if !sum.starts_with(sha256) {
        return Err(CommandFailure::new(format!("{url} has an unexpected hash: {sum}")));
    }
    let at_archive = |error| CommandFailure::at(&archive, &error);
    let mut unconda = cargo(&["run", "--quiet", "--package", "unconda"]);
    unconda.stdin(File::open(&archive).map_err(at_archive)?).stdout(Stdio::piped());
    let mut unconda = unconda.spawn().map_err(at_archive)?;
    let mut tar = Command::new("tar");
    tar.args(["-xf", "-", "-C"]).arg(to).args(*files);
    tar.stdin(unconda.stdout.take().map_or_else(Stdio::null, Stdio::from));
    let extracted = run_quietly(&mut tar);
    // This closes the pipe, so that unconda ends even if tar has not read everything.
    drop(tar);
    let status = unconda.wait().map_err(at_archive)?;
    extracted?;
    if !status.success() {
        return Err(CommandFailure::new(format!("cannot decompress {url}: {status}")));
    }
    fs::remove_file(&archive).map_err(at_archive)
}
