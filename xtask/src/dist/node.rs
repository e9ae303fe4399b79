//! Packs the Node.js package as one archive, with an addon for each platform.

use std::env::consts::{DLL_PREFIX, DLL_SUFFIX};
use std::path::Path;
use std::process::Command;

use super::platform::Platform;
use super::tools::{Tools, npm};
use super::{files, notices};
use crate::command::{CommandFailure, root, run, run_quietly};

/// Packs a staged copy, since the package's own directory may have an addon of the tests.
pub(super) fn pack(platforms: &[Platform], tools: &Tools) -> Result<(), CommandFailure> {
    if platforms.is_empty() {
        return Ok(());
    }
    let staged = files::stage("node")?;
    stage_javascript(&staged)?;
    // `--merge` adds the addons of other hosts to the archive.
    files::write(&staged.join(notices::FILE), &notices::of("tenure-node", &Platform::ALL)?)?;
    let addons = staged.join("addons");
    files::make_directory(&addons)?;
    for &platform in platforms {
        let built = tools.compile(platform, &["--package=tenure-node", "--lib"])?;
        let library = built.join(format!("{DLL_PREFIX}tenure_node{DLL_SUFFIX}"));
        files::copy(&library, &addons.join(platform.addon()))?;
    }
    pack_staged(&staged)
}

pub(super) fn pack_staged(staged: &Path) -> Result<(), CommandFailure> {
    // The script `prepack` would build once more, for this host alone.
    let pack = ["pack", "--ignore-scripts", "--pack-destination"];
    run_quietly(npm().args(pack).arg(files::output()).current_dir(staged)).map(drop)
}

/// Compiles the TypeScript, and copies the manifest, the README and the licences.
fn stage_javascript(staged: &Path) -> Result<(), CommandFailure> {
    let package = root().join("bindings/node");
    let install = ["ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
    run_quietly(npm().args(install).arg("--include=dev").current_dir(&package))?;
    let mut tsc = Command::new("node");
    tsc.args(["node_modules/@typescript/native/bin/tsc", "--outDir"]).arg(staged.join("dist"));
    run(tsc.current_dir(&package))?;
    for name in ["package.json", "README.md"] {
        files::copy_into(&package.join(name), staged)?;
    }
    for name in ["LICENSE-MIT", "LICENSE-APACHE"] {
        files::copy_into(&root().join(name), staged)?;
    }
    Ok(())
}
