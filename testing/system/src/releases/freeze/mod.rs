//! `cargo xtask compat freeze COMMIT`: writes a program that uses the public items that a release
//! introduced.
//!
//! The items come from rustdoc's JSON, so none is forgotten. That format is unstable, which is why
//! the program is written once and committed.

mod items;
mod syntax;

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::{fs, slice};

use serde_json::Value;

use crate::releases::build::{self, checks_dir, output};
use crate::releases::list::{RELEASES, Release};
use crate::releases::package::Package;

/// The version of rustdoc's JSON that this module reads: that of Rust 1.95.
const FORMAT_VERSION: u64 = 57;

/// Writes the release's `api.rs`, and proves that it compiles against the release.
pub(crate) fn run(release: &Release) -> Result<(), String> {
    build::extract(release)?;
    let frozen = frozen_before(release)?;
    let mut lines = items::lines(&documented(release)?, &frozen);
    lines.retain(|line| !frozen.contains(line));
    lines.retain(|line| !release.withdrawn.iter().any(|name| is_about(line, name)));
    let api = format!(
        "// Uses each public item that the release {commit} introduced, one a line.\n\
         // Written by `cargo xtask compat freeze {commit}`; do not edit.\n\n{}\n",
        lines.join("\n"),
        commit = release.commit,
    );
    Package::write(slice::from_ref(release), &release.source(), &api).check()?;
    let path = release.frozen().join("api.rs");
    fs::write(&path, api).map_err(|error| format!("{}: {error}", path.display()))?;
    println!("{}: {} items", path.display(), lines.len());
    Ok(())
}

/// The lines that are stored with earlier releases.
fn frozen_before(release: &Release) -> Result<BTreeSet<String>, String> {
    let mut lines = BTreeSet::new();
    for earlier in RELEASES.iter().take_while(|earlier| earlier.commit != release.commit) {
        lines.extend(earlier.frozen_api()?.lines().map(str::to_owned));
    }
    Ok(lines)
}

/// Whether a line of a frozen program is about this item, or about a part of it.
fn is_about(line: &str, name: &str) -> bool {
    let rest = line.strip_prefix("/* ").and_then(|line| line.strip_prefix(name));
    rest.is_some_and(|rest| rest.starts_with([' ', ':']))
}

/// Rustdoc's JSON of the library, and of the core, whose types it exports.
fn documented(release: &Release) -> Result<[Value; 2], String> {
    let package = Package::write(slice::from_ref(release), &release.source(), "");
    // Set for cargo itself, the variable would make it build all dependencies again.
    let rustdoc = release.dir().join("rustdoc");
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
                 {FORMAT_VERSION}: use Rust 1.95, or update testing/system/src/releases/freeze"
            ));
        }
        Ok(json)
    };
    Ok([read("tenure.json")?, read("tenure_core.json")?])
}

#[cfg(test)]
mod tests {
    use super::is_about;

    #[test]
    fn a_withdrawn_item_takes_its_parts_along_and_nothing_else() {
        for line in ["/* Wait */ a", "/* Wait::No */ a", "/* Wait: Send */ a"] {
            assert!(is_about(line, "Wait"), "{line}");
        }
        for line in ["/* Waiter */ a", "/* blocking::Wait */ a", "/* Lock */ Wait "] {
            assert!(!is_about(line, "Wait"), "{line}");
        }
    }
}
