//! A repository that installs like this one, but whose build compiles nothing.
//!
//! It has the real manifest of the root, which is all that a package manager reads of a git URL.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::{CommandFailure, run_quietly};
use crate::files::write;
use crate::installed;

/// Makes the repository in `directory`, and returns it.
pub(super) fn create(directory: &Path) -> Result<PathBuf, CommandFailure> {
    let tree = directory.join("tree");
    write(&tree.join("package.json"), include_str!("../../../package.json"))?;
    write(&tree.join("bindings/node/package.json"), MANIFEST)?;
    write(&tree.join("bindings/node/package-lock.json"), r#"{ "lockfileVersion": 3 }"#)?;
    installed::snapshot_of(&tree, directory)
}

const MANIFEST: &str = concat!(
    r#"{ "name": "tenure", "version": ""#,
    env!("CARGO_PKG_VERSION"),
    r#"", "main": "./dist/index.js", "scripts": {
    "build": "mkdir -p dist && echo 'exports.isBuilt = true' >dist/index.js",
    "prepack": "npm run build" } }"#
);

/// Fails if the package manager has left out the build, which it may do without an error.
pub(super) fn check(mut node: Command) -> Result<(), CommandFailure> {
    run_quietly(node.args(["--eval", "assert(require('tenure').isBuilt)"])).map(drop)
}
