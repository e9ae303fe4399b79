//! A package outside of the workspace that depends on one version of the library, as a user's does.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tenure_testkit::workspace_dir;

use crate::releases::build::{FEATURES, cargo, checks_dir, output, share_dependencies};
use crate::releases::list::{Release, work_dir};

/// The frozen programs of releases, their examples and the programs in their documents.
#[derive(Debug)]
pub(crate) struct Package {
    dir: PathBuf,
}

impl Package {
    /// Writes the package. It uses the library of the workspace at `root`, with all features that
    /// the last of the releases has. `api` has their frozen lines.
    pub(crate) fn write(releases: &[Release], root: &Path, api: &str) -> Self {
        let dir = work_dir().join("programs");
        // The examples of other releases must not be found.
        drop(fs::remove_dir_all(&dir));
        fs::create_dir_all(dir.join("src")).expect("make a directory");
        let write = |name: &str, text: &str| fs::write(dir.join(name), text).expect("write a file");
        write("Cargo.toml", &manifest(releases.last().expect("a release"), root));
        write("src/api.rs", &format!("fn is_send(_: impl Send) {{}}\n{api}"));
        let mut library = "mod api;\n".to_owned();
        for release in releases {
            let name = format!("release_{}", release.commit);
            library += &format!("mod {name};\n");
            write(&format!("src/{name}.rs"), &module(release));
            let edits = if root == release.source() { &[] } else { release.edits_of_examples };
            let examples = release.source().join("crates/tenure/examples");
            copy_programs(&examples, &dir.join("examples"), &format!("{name}_"), edits);
        }
        write("src/lib.rs", &library);
        share_dependencies(&dir).expect("write a package");
        Self { dir }
    }

    /// A cargo command for the package. `cargo xtask check` has checked most dependencies.
    pub(crate) fn cargo(&self, verb: &str) -> Command {
        let mut command = cargo(&self.dir);
        command.args([verb, "--quiet", "--target-dir"]).arg(checks_dir());
        command.arg("--config").arg(workspace_dir().join(".cargo/checks.toml"));
        command
    }

    /// Compiles all programs. The error has a line for each fault.
    pub(crate) fn check(&self) -> Result<(), String> {
        let mut check = self.cargo("check");
        check.args(["--workspace", "--lib", "--examples"]);
        check.args(["--keep-going", "--message-format", "short"]);
        output(&mut check).map(drop).map_err(|messages| {
            let api = fs::read_to_string(self.dir.join("src/api.rs")).expect("read the program");
            let errors = messages.lines().filter(|line| !line.contains(": warning: "));
            errors.map(|error| with_item(error, &api) + "\n").collect()
        })
    }
}

/// Replaces a position in the frozen program with the name of the item on that line.
fn with_item(error: &str, api: &str) -> String {
    let named = || {
        let (position, message) = error.strip_prefix("src/api.rs:")?.split_once(": ")?;
        let number: usize = position.split(':').next()?.parse().ok()?;
        let (item, _) = api.lines().nth(number.checked_sub(1)?)?.split_once(" */")?;
        Some(format!("{}: {message}", item.trim_start_matches("/* ")))
    };
    named().unwrap_or_else(|| error.to_owned())
}

/// What cargo knows about one package of the workspace at `root`.
pub(crate) fn described(root: &Path, name: &str) -> Value {
    let text = output(cargo(root).args(["metadata", "--no-deps", "--format-version", "1"]));
    let metadata: Value = text.expect("read the manifests").parse().expect("JSON from cargo");
    let mut packages = metadata["packages"].as_array().into_iter().flatten();
    packages.find(|package| package["name"] == name).expect("a package of this name").clone()
}

/// The features that users may name, with what each one enables.
pub(crate) fn features(package: &Value) -> Vec<(&str, &[Value])> {
    let all = package["features"].as_object().into_iter().flatten();
    // It is documented as no part of the API.
    let public = all.filter(|(name, _)| *name != "simulation");
    public.map(|(name, enables)| (name.as_str(), &**enables.as_array().expect("a list"))).collect()
}

fn manifest(release: &Release, root: &Path) -> String {
    let released = described(&release.source(), "tenure");
    let features: Vec<_> = features(&released).into_iter().map(|(name, _)| name).collect();
    let library = root.join("crates/tenure");
    format!(
        r#"[workspace]
members = ["crates/{FEATURES}"]

[package]
name = "released-programs"
edition = "2024"

[dependencies]
tenure = {{ path = {library:?}, features = {features:?} }}
anyhow = "1"
futures-core = {{ version = "0.3", default-features = false }}
redis = {{ version = "1", default-features = false }}
rusqlite = {{ version = "*", default-features = false }}
rustls = {{ version = "0.23", default-features = false }}
serde_core = {{ version = "1", default-features = false }}
sha1_smol = "1"
thiserror = "2"
tokio = {{ version = "1", features = ["macros", "rt-multi-thread", "time"] }}

# The programs in the documents ask for the library's features as if they were their own.
[features]
default = ["cron"]
cron = []

[lints.rust]
deprecated = "allow"
irrefutable_let_patterns = "allow"
unused = "allow"

# As in the workspace, so that its builds of dependencies are used.
[profile.dev]
debug = "line-tables-only"
incremental = false
"#
    )
}

/// Copies a directory of programs, puts a prefix before their names, and replaces texts in them.
fn copy_programs(from: &Path, to: &Path, prefix: &str, edits: &[(&str, &str)]) {
    fs::create_dir_all(to).expect("make a directory");
    for entry in fs::read_dir(from).expect("list the examples").flatten() {
        let copy = to.join(format!("{prefix}{}", entry.file_name().display()));
        if entry.path().is_dir() {
            copy_programs(&entry.path(), &copy, "", edits);
            continue;
        }
        let text = fs::read_to_string(entry.path()).expect("read an example");
        let text = edits.iter().fold(text, |text, (old, new)| text.replace(old, new));
        fs::write(copy, text).expect("write an example");
    }
}

/// A release's module: its `by_hand.rs`, and a function for each program in the documents.
fn module(release: &Release) -> String {
    let by_hand = release.frozen().join("by_hand.rs");
    let mut module = format!("#[path = {by_hand:?}]\nmod by_hand;\nuse by_hand::*;\n");
    let pages = fs::read_dir(release.source().join("docs")).expect("list the documents");
    let mut pages: Vec<_> = pages.flatten().map(|entry| entry.path()).collect();
    pages.retain(|page| page.extension().is_some_and(|extension| extension == "md"));
    pages.retain(|page| !page.to_string_lossy().ends_with(".zh-CN.md"));
    pages.sort();
    pages.insert(0, release.source().join("README.md"));
    for page in pages {
        for program in programs_in(&fs::read_to_string(&page).expect("read a document")) {
            module += &format!(
                "\n// {}\nconst _: () = {{\n\
                 async fn program() -> Result<(), Box<dyn std::error::Error>> {{\n\
                 {program}Ok(())\n}}\n}};\n",
                page.display()
            );
        }
    }
    module
}

/// The blocks of Rust in a page, with the lines that rustdoc hides.
fn programs_in(page: &str) -> Vec<String> {
    let blocks = page.split("\n```rust").skip(1);
    let program = |block: &str| {
        let lines = block.lines().skip(1).take_while(|line| *line != "```");
        lines.map(|line| format!("{}\n", line.strip_prefix("# ").unwrap_or(line))).collect()
    };
    blocks.map(program).collect()
}

#[cfg(test)]
mod tests {
    use super::programs_in;

    #[test]
    fn only_the_blocks_of_rust_are_programs() {
        let page =
            "# A\n```rust,no_run\n# fn a() {}\na();\n```\n```sh\nb\n```\n```rust\nc();\n```\n";
        assert_eq!(programs_in(page), ["fn a() {}\na();\n", "c();\n"]);
    }
}
