//! `cargo xtask compat freeze`: writes a program that uses each public item of the last release.
//!
//! The items come from rustdoc's JSON, so none is forgotten. That format is unstable, which is why
//! the program is written once and committed.

mod items;
mod syntax;

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::Value;

use crate::releases::build::{self, checks_dir, output};
use crate::releases::last::{self, COMMIT};
use crate::releases::package::Package;

/// The version of rustdoc's JSON that this module reads: that of Rust 1.100.
const FORMAT_VERSION: u64 = 61;

/// Writes the release's `api.rs`, and proves that it compiles against the release.
pub(crate) fn run() -> Result<(), String> {
    let source = build::source()?;
    let lines = items::lines(&documented()?);
    let api = format!(
        "// Uses each public item of the release {COMMIT}, one a line.\n\
         // Written by `cargo xtask compat freeze`; do not edit.\n\n{}\n",
        lines.join("\n"),
    );
    Package::write(&source, &api).check()?;
    let path = last::signatures().join("api.rs");
    fs::write(&path, api).map_err(|error| format!("{}: {error}", path.display()))?;
    println!("{}: {} items", path.display(), lines.len());
    Ok(())
}

/// Rustdoc's JSON of the library, and of the core, whose types it exports.
fn documented() -> Result<[Value; 2], String> {
    let package = Package::write(&last::source(), "");
    // Set for cargo itself, the variable would make it build all dependencies again.
    let rustdoc = last::dir().join("rustdoc");
    // Without hidden items, the JSON would lack the public ones that a hidden module defines.
    let script = "#!/bin/sh\nRUSTC_BOOTSTRAP=1 exec rustdoc -Zunstable-options \
        --output-format json --document-hidden-items \"$@\"\n";
    fs::write(&rustdoc, script)
        .and_then(|()| fs::set_permissions(&rustdoc, fs::Permissions::from_mode(0o755)))
        .map_err(|error| format!("{}: {error}", rustdoc.display()))?;
    let mut doc = package.cargo("doc");
    output(doc.args(["--no-deps", "-p", "tenure", "-p", "tenure-core"]).env("RUSTDOC", rustdoc))?;
    let read = |name: &str| {
        let path = checks_dir().join("doc").join(name);
        let text = fs::read(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        let json: Value = serde_json::from_slice(&text).map_err(|error| error.to_string())?;
        let version = &json["format_version"];
        if version != FORMAT_VERSION {
            return Err(format!(
                "rustdoc writes JSON of version {version}, and this program reads version \
                 {FORMAT_VERSION}: use Rust 1.100, or update testing/system/src/releases/freeze"
            ));
        }
        Ok(json)
    };
    Ok([read("tenure.json")?, read("tenure_core.json")?])
}
