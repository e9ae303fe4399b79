//! Collects the licences of the libraries that a package links.
//!
//! The texts come from the libraries' own sources, at any depth, so those of bundled C code are
//! included. `deny.toml` says which licences are acceptable.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::files;
use super::platform::Platform;
use crate::command::{CommandFailure, cargo, root, run_quietly};

/// The name of the notices in each package.
pub(super) const FILE: &str = "THIRD-PARTY-NOTICES.txt";

/// The notices of all that a crate of the workspace links on any of the platforms.
pub(super) fn of(package: &str, platforms: &[Platform]) -> Result<String, CommandFailure> {
    let libraries = linked_libraries(package, platforms)?;
    let mut notices = String::from(INTRODUCTION);
    // Many libraries have the same text, which is shown once.
    let mut users: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for library in &libraries {
        notices += &format!("{} {}: {}\n", library.name, library.version, library.licence);
        for (title, text) in library.texts()? {
            users.entry(text).or_default().push(title);
        }
    }
    if libraries.iter().any(|library| library.name == "libsqlite3-sys") {
        notices += &section("SQLite, which libsqlite3-sys includes", SQLITE);
    }
    notices += &section("Rust's standard library", &format!("{RUST}\n\n{}", mit_terms()?));
    let mut texts: Vec<_> = users.iter().map(|(text, titles)| (titles.join("\n"), text)).collect();
    texts.sort();
    for (titles, text) in texts {
        notices += &section(&titles, text);
    }
    Ok(notices)
}

const INTRODUCTION: &str = "\
This package of tenure includes the libraries below. Their licences follow the list.

";

const SQLITE: &str = "The authors of SQLite have dedicated its code to the public domain.";

const RUST: &str = "Copyright (c) The Rust Project Contributors. Licensed as MIT OR Apache-2.0.";

pub(super) fn section(title: &str, text: &str) -> String {
    let rule = "=".repeat(80);
    format!("\n{rule}\n{title}\n{rule}\n\n{text}\n")
}

/// The MIT licence without a copyright line.
fn mit_terms() -> Result<String, CommandFailure> {
    let ours = files::read(&root().join("LICENSE-MIT"))?;
    let start = ours.find("Permission is hereby granted").unwrap_or_default();
    Ok(ours.split_at(start).1.trim_end().to_owned())
}

/// A crate from the registry.
#[derive(Debug)]
struct Library {
    name: String,
    version: String,
    /// The SPDX expression of its manifest.
    licence: String,
    source: PathBuf,
}

impl Library {
    /// The title and the text of each licence file.
    fn texts(&self) -> Result<Vec<(String, String)>, CommandFailure> {
        let mut texts = Vec::new();
        for file in licence_files(&self.source)? {
            let path = file.strip_prefix(&self.source).unwrap_or(&file);
            let text = files::read(&file)?.replace("\r\n", "\n");
            let title = format!("{} {}: {}", self.name, self.version, path.display());
            texts.push((title, text.trim_end().to_owned()));
        }
        if texts.is_empty() {
            texts.push((format!("{} {}", self.name, self.version), self.text_from_manifest()?));
        }
        Ok(texts)
    }

    /// Some crates are published without their licence file.
    fn text_from_manifest(&self) -> Result<String, CommandFailure> {
        if !self.licence.split(" OR ").any(|licence| licence == "MIT") {
            let Self { name, licence, .. } = self;
            let advice = "add the text to xtask/src/dist/notices.rs";
            return Err(CommandFailure::new(format!("{name} has no text of {licence}: {advice}")));
        }
        let manifest = files::read(&self.source.join("Cargo.toml"))?;
        let authors = authors(&manifest).unwrap_or_else(|| format!("the authors of {}", self.name));
        Ok(format!("Copyright (c) {authors}\n\n{}", mit_terms()?))
    }
}

fn authors(manifest: &str) -> Option<String> {
    let (_, rest) = manifest.split_once("\nauthors = [")?;
    let (list, _) = rest.split_once(']')?;
    let authors: Vec<_> = list.split('"').skip(1).step_by(2).collect();
    (!authors.is_empty()).then(|| authors.join(", "))
}

fn licence_files(directory: &Path) -> Result<Vec<PathBuf>, CommandFailure> {
    let mut found = Vec::new();
    for path in files::entries(directory)? {
        let name = files::name_of(&path).to_lowercase();
        if path.is_dir() {
            // libsqlite3-sys also has the source of SQLCipher, which is not compiled.
            if name != "sqlcipher" {
                found.extend(licence_files(&path)?);
            }
        } else if LICENCE_FILES.iter().any(|start| name.starts_with(start)) {
            found.push(path);
        }
    }
    Ok(found)
}

/// How the names of licence files begin.
const LICENCE_FILES: [&str; 6] =
    ["copying", "copyright", "licence", "license", "notice", "unlicense"];

/// Leaves out the workspace's own crates, and what runs only during the build.
fn linked_libraries(package: &str, platforms: &[Platform]) -> Result<Vec<Library>, CommandFailure> {
    let mut tree = cargo(&["tree", "--locked", "--package", package, "--color=never"]);
    tree.args(["--edges=normal,no-proc-macro", "--prefix=none", "--format={p}|{l}|"]);
    let mut metadata = cargo(&["metadata", "--locked", "--format-version=1"]);
    for platform in platforms {
        tree.args(["--target", &platform.rust_target()]);
        metadata.args(["--filter-platform", &platform.rust_target()]);
    }
    let tree = run_quietly(&mut tree)?;
    let sources = source_directories(&run_quietly(&mut metadata)?);
    let mut libraries = Vec::new();
    for [name, version, licence] in tree.lines().filter_map(foreign_crate).collect::<BTreeSet<_>>()
    {
        let directory = format!("{name}-{version}");
        let Some(source) = sources.iter().find(|source| source.ends_with(&directory)) else {
            return Err(CommandFailure::new(format!("cargo lists no source of {directory}")));
        };
        let [name, version, licence] = [name, version, licence].map(str::to_owned);
        libraries.push(Library { name, version, licence, source: source.clone() });
    }
    Ok(libraries)
}

/// The name, version and licence in a line of `cargo tree`, unless the crate is ours.
fn foreign_crate(line: &str) -> Option<[&str; 3]> {
    let mut fields = line.split('|');
    let (name, version) = fields.next()?.split_once(" v")?;
    let is_ours = name == "tenure" || name.starts_with("tenure-");
    (!is_ours).then_some([name, version, fields.next()?])
}

/// The directories of the manifests in the output of `cargo metadata`.
fn source_directories(json: &str) -> Vec<PathBuf> {
    let values = json.split("\"manifest_path\":\"").skip(1);
    let manifests = values.filter_map(|value| value.split('"').next());
    let manifests = manifests.map(|manifest| PathBuf::from(manifest.replace("\\\\", "\\")));
    manifests.filter_map(|manifest| manifest.parent().map(Path::to_owned)).collect()
}

#[cfg(test)]
mod tests {
    use super::{Platform, of};

    #[test]
    fn the_notices_cover_what_is_linked_and_nothing_else() {
        let notices = of("tenure-node", &[Platform::HOST]).unwrap();
        for linked in ["\nrustls ", "\nSQLite, ", "Copyright Amazon.com", "fiat/LICENSE\n"] {
            assert!(notices.contains(linked), "{linked}");
        }
        // These are ours, of the command, a macro, of a build script, of tests, and not compiled.
        for other in
            ["\ntenure-core ", "\nclap ", "\nnapi-derive ", "\ncc ", "\nmlua ", "sqlcipher"]
        {
            assert!(!notices.contains(other), "{other}");
        }
        // napi has no licence file, so it has one title beside its line in the list.
        assert_eq!(notices.matches("\nnapi ").count(), 2);
    }
}
