//! A package outside of the workspace that depends on one version of the library, as a user's does.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tenure_testkit::workspace_dir;

use crate::releases::build::{FEATURES, cargo, checks_dir, output, share_dependencies};
use crate::releases::last::{self, work_dir};
use crate::releases::manual;

/// The release's signatures, its examples, and the programs in its manual and its API docs.
#[derive(Debug)]
pub(crate) struct Package {
    dir: PathBuf,
}

impl Package {
    /// Writes the package. It uses the library of the workspace at `root`, with all features that
    /// the release has. `api` has the lines of the signatures.
    pub(crate) fn write(root: &Path, api: &str) -> Self {
        let dir = work_dir().join("programs");
        // The examples of another release must not be found.
        drop(fs::remove_dir_all(&dir));
        fs::create_dir_all(dir.join("src")).expect("make a directory");
        let write = |name: &str, text: &str| fs::write(dir.join(name), text).expect("write a file");
        write("Cargo.toml", &manifest(root));
        write("src/api.rs", &format!("fn is_send(_: impl Send) {{}}\n{api}"));
        write("src/manual.rs", &manual::programs(&last::source()));
        let by_hand = last::signatures().join("by_hand.rs");
        let library = format!("mod api;\n#[path = {by_hand:?}]\nmod by_hand;\nmod manual;\n");
        write("src/lib.rs", &library);
        symlink(last::source().join("crates/tenure/examples"), dir.join("examples"))
            .expect("link the examples");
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

/// Replaces a position in the signatures with the name of the item on that line.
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
    // The release documents this one as no part of the API.
    let public = all.filter(|(name, _)| *name != "simulation");
    public.map(|(name, enables)| (name.as_str(), &**enables.as_array().expect("a list"))).collect()
}

fn manifest(root: &Path) -> String {
    let released = described(&last::source(), "tenure");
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
smol = "2"
thiserror = "2"
tokio = {{ version = "1", features = ["macros", "rt-multi-thread", "time"] }}

# The programs in the documents ask for the library's features as if they were their own.
[features]
default = ["cron"]
cron = []

[lints.rust]
irrefutable_let_patterns = "allow"
unused = "allow"

# As in the workspace, so that its builds of dependencies are used.
[profile.dev]
debug = "line-tables-only"
incremental = false
"#
    )
}
