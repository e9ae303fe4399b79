//! `cargo xtask version`: copies the workspace's version into the files that cannot inherit it.

use crate::command::CommandFailure;
use crate::files::{self, SourceFile};

/// Takes `[VERSION]`. Without one, the version in the workspace's manifest stays.
pub(crate) fn write(args: &[String]) -> Result<(), CommandFailure> {
    let sources = files::sources()?;
    let version = match args {
        [] => files::of_workspace(&sources, "version").unwrap_or_default(),
        [version] => version,
        _ => return Err(CommandFailure::new("usage: cargo xtask version [VERSION]")),
    };
    let changed = outdated(&sources, version).map_err(CommandFailure::new)?;
    for source in &changed {
        source.write()?;
        println!("{}", source.path);
    }
    println!("the version is {version}; {} files have changed", changed.len());
    Ok(())
}

/// The files that have another version, with their corrected text.
pub(crate) fn outdated(sources: &[SourceFile], version: &str) -> Result<Vec<SourceFile>, String> {
    check_series(version)?;
    let fixed = fixed_places(sources);
    for (path, before) in &fixed {
        if !sources.iter().any(|source| source.path == *path && source.text.contains(before)) {
            return Err(format!("{path} must have the version after {before:?}"));
        }
    }
    let locked = locked_members(sources);
    let mut changed = Vec::new();
    for source in sources {
        let of_file = fixed.iter().filter(|(path, _)| *path == source.path);
        let mut places: Vec<&str> = of_file.map(|(_, before)| before.as_str()).collect();
        if source.path.ends_with("Cargo.lock") {
            places.extend(locked.iter().map(String::as_str));
        }
        if source.is(&["md"]) {
            places.extend(ARCHIVES);
        }
        let mut text = source.text.clone();
        for before in places {
            text = replace_versions(&text, before, version);
        }
        if source.path == PRINTS_REQUIREMENT {
            text = replace_requirement(&text, version);
        }
        if text != source.text {
            changed.push(SourceFile { path: source.path.clone(), text });
        }
    }
    Ok(changed)
}

/// The first two numbers of the next release. Cargo takes each series for incompatible with others.
const SERIES: &str = "0.3";

/// The version that the manifests keep until the first release of [`SERIES`].
const BEFORE_SERIES: &str = "0.2.1";

fn check_series(version: &str) -> Result<(), String> {
    let patch = version.rsplit_once('.').and_then(|(_, patch)| patch.parse::<u32>().ok());
    let is_in_series = patch.is_some_and(|patch| format!("{SERIES}.{patch}") == version);
    if is_in_series || version == BEFORE_SERIES {
        return Ok(());
    }
    Err(format!(
        "the version {version:?} is not {SERIES}.N. Users' manifests ask for one series, and cargo \
         accepts no other, so a new series needs an upgrade step."
    ))
}

/// Files that must have the version, and the text before it.
fn fixed_places(sources: &[SourceFile]) -> [(&'static str, String); 9] {
    let of_npm = |indent: usize| format!("\"name\": \"tenure\",\n{:indent$}\"version\": \"", "");
    let go_module = files::go_module(sources).unwrap_or_default();
    [
        ("Cargo.toml", "[workspace.package]\nversion = \"".to_owned()),
        ("Cargo.toml", "\ntenure = { version = \"=".to_owned()),
        ("Cargo.toml", "\ntenure-core = { version = \"=".to_owned()),
        ("package.json", of_npm(2)),
        ("bindings/node/package.json", of_npm(2)),
        ("bindings/node/package-lock.json", of_npm(2)),
        ("bindings/node/package-lock.json", of_npm(6)),
        ("go/gocron/go.mod", format!("\t{go_module} v")),
        ("docs/man/tenure.1", ".SH VERSION\nv".to_owned()),
    ]
}

/// What precedes the version of each of the workspace's crates in a lock file.
fn locked_members(sources: &[SourceFile]) -> Vec<String> {
    let manifests = sources.iter().filter(|source| source.path.ends_with("/Cargo.toml"));
    let members = manifests.filter(|manifest| manifest.text.contains("\nversion.workspace = true"));
    let names = members.filter_map(|member| files::value(sources, &member.path, "name = "));
    names.map(|name| format!("name = {name}\nversion = \"")).collect()
}

/// What precedes the version in the file names of packages.
const ARCHIVES: [&str; 3] = ["tenure-", "tenure_", "tenure_cli-"];

/// Replaces each version that follows `before`.
fn replace_versions(text: &str, before: &str, version: &str) -> String {
    let mut parts = text.split(before);
    let mut replaced = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        replaced += before;
        match after_version(part) {
            Some(rest) => replaced.extend([version, rest]),
            None => replaced += part,
        }
    }
    replaced
}

/// The file whose API docs show a user's manifest.
const PRINTS_REQUIREMENT: &str = "crates/tenure/src/testing.rs";

/// Makes the manifest in `text` ask for the series of `version`.
fn replace_requirement(text: &str, version: &str) -> String {
    const BEFORE: &str = "tenure = { version = \"";
    let replaced = || {
        let (series, _) = version.rsplit_once('.')?;
        let (head, rest) = text.split_once(BEFORE)?;
        let (_, tail) = rest.split_once('"')?;
        Some(format!("{head}{BEFORE}{series}\"{tail}"))
    };
    replaced().unwrap_or_else(|| text.to_owned())
}

/// The rest of a text that begins with three numbers, separated by dots.
fn after_version(text: &str) -> Option<&str> {
    let mut rest = text;
    for separator in ["", ".", "."] {
        let number = rest.strip_prefix(separator)?;
        rest = number.strip_prefix(|c: char| c.is_ascii_digit())?;
        rest = rest.trim_start_matches(|c: char| c.is_ascii_digit());
    }
    Some(rest)
}

#[cfg(test)]
mod tests {
    use super::{
        PRINTS_REQUIREMENT, check_series, outdated, replace_requirement, replace_versions,
    };
    use crate::files;

    #[test]
    fn only_versions_after_the_given_text_are_replaced() {
        let text = "a-0.1.0.tgz, a-cli, a-1.2, b-0.1.0, a-0.1.10-x86_64";
        let replaced = "a-0.1.2.tgz, a-cli, a-1.2, b-0.1.0, a-0.1.2-x86_64";
        assert_eq!(replace_versions(text, "a-", "0.1.2"), replaced);
    }

    #[test]
    fn a_version_that_breaks_users_or_package_managers_is_refused() {
        for good in ["0.2.1", "0.3.0", "0.3.10"] {
            assert_eq!(check_series(good), Ok(()));
        }
        for bad in ["", "0.2.2", "0.4.0", "v0.3.2", "0.3", "0.3.02", "0.3.+2", "0.3.2-rc1"] {
            assert!(check_series(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_new_version_reaches_the_lock_files_of_other_workspaces_but_not_the_figures() {
        let changed = outdated(&files::sources().unwrap(), "0.3.999").unwrap();
        let has = |path: &str| changed.iter().any(|source| source.path == path);
        assert!(has("examples/service/Cargo.lock") && has("testing/drivers/seller/Cargo.lock"));
        assert!(!has("docs/contributing/benchmarks.md") && !has("examples/service/Cargo.toml"));
    }

    #[test]
    fn a_new_series_reaches_the_manifest_in_the_api_docs() {
        let sources = files::sources().unwrap();
        let docs = sources.iter().find(|source| source.path == PRINTS_REQUIREMENT).unwrap();
        let replaced = replace_requirement(&docs.text, "7.8.9");
        assert!(replaced.contains("tenure = { version = \"7.8\", features"), "{replaced}");
    }

    #[test]
    fn a_file_in_which_the_version_cannot_be_found_is_an_error() {
        let mut sources = files::sources().unwrap();
        sources.retain(|source| source.path != "go/gocron/go.mod");
        assert!(outdated(&sources, "0.3.0").unwrap_err().starts_with("go/gocron/go.mod"));
    }
}
