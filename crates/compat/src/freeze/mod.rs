//! `cargo xtask compat freeze COMMIT`: writes a program that uses every public item of a release.
//!
//! The items come from rustdoc's JSON, so none is forgotten. That format is unstable, which is why
//! the program is written once and committed.

mod items;
mod syntax;

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::Value;

use crate::build::{self, output};
use crate::package::{Package, target_dir};
use crate::releases::Release;

/// The version of rustdoc's JSON that this module reads: that of Rust 1.95.
const FORMAT_VERSION: u64 = 57;

/// Writes the release's `api.rs`, and proves that it compiles against the release.
pub(crate) fn run(release: &Release) -> Result<(), String> {
    build::released(release)?;
    let crates = documented(release)?;
    let lines = items::lines(&crates);
    let api = format!(
        "// Uses each public item of the release {commit}, one a line.\n\
         // Written by `cargo xtask compat freeze {commit}`; do not edit.\n\n\
         fn is_send(_: impl Send) {{}}\n\n{}\n",
        lines.join("\n"),
        commit = release.commit,
    );
    Package::write(release, &release.source(), &api).check()?;
    let path = release.frozen().join("api.rs");
    fs::write(&path, api).map_err(|error| format!("{}: {error}", path.display()))?;
    println!("{}: {} items", path.display(), lines.len());
    Ok(())
}

/// Rustdoc's JSON of the library, and of the core, whose types it exports.
fn documented(release: &Release) -> Result<[Value; 2], String> {
    let package = Package::write(release, &release.source(), "");
    // Set for cargo itself, the variable would make it build all dependencies again.
    let rustdoc = release.dir().join("rustdoc");
    let script = "#!/bin/sh\n\
        RUSTC_BOOTSTRAP=1 exec rustdoc -Zunstable-options --output-format json \"$@\"\n";
    fs::write(&rustdoc, script)
        .and_then(|()| fs::set_permissions(&rustdoc, fs::Permissions::from_mode(0o755)))
        .map_err(|error| format!("{}: {error}", rustdoc.display()))?;
    let mut doc = package.cargo("doc");
    output(doc.args(["--no-deps", "-p", "tenure", "-p", "tenure-core"]).env("RUSTDOC", rustdoc))?;
    let read = |name: &str| {
        let path = target_dir().join("doc").join(name);
        let text = fs::read(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        let json: Value = serde_json::from_slice(&text).map_err(|error| error.to_string())?;
        let version = &json["format_version"];
        if version != FORMAT_VERSION {
            return Err(format!(
                "rustdoc writes JSON of version {version}, and this program reads version \
                 {FORMAT_VERSION}: use Rust 1.95, or update crates/compat/src/freeze"
            ));
        }
        Ok(json)
    };
    Ok([read("tenure.json")?, read("tenure_core.json")?])
}
