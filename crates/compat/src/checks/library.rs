//! Programs that were written against a release compile, and their metrics and events keep their
//! names.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use tenure_testkit::workspace_dir;

use crate::package::{Package, described, features};
use crate::versions::Versions;

pub(super) fn programs_compile(versions: &Versions) {
    let release = versions.release;
    let frozen = fs::read_to_string(release.frozen().join("api.rs")).unwrap_or_else(|error| {
        panic!("no frozen program ({error}): run `cargo xtask compat freeze {}`", release.commit)
    });
    let is_withdrawn = |line: &str| release.withdrawn.iter().any(|name| is_about(line, name));
    let lines = frozen.lines().filter(|line| !is_withdrawn(line));
    let api = lines.collect::<Vec<_>>().join("\n");
    if let Err(messages) = Package::write(release, workspace_dir(), &api).check() {
        panic!("{messages}");
    }
}

/// Whether a line of a frozen program is about this item, or about a part of it.
fn is_about(line: &str, name: &str) -> bool {
    let rest = line.strip_prefix("/* ").and_then(|line| line.strip_prefix(name));
    rest.is_some_and(|rest| rest.starts_with([' ', ':']))
}

pub(super) fn features_remain(versions: &Versions) {
    for name in ["tenure", "tenure-cli"] {
        let old = described(&versions.release.source(), name);
        let today = described(workspace_dir(), name);
        for (feature, enabled) in features(&old) {
            let enables = today["features"][feature].as_array();
            let enables = enables.unwrap_or_else(|| panic!("{name} has no feature {feature}"));
            assert!(enabled.is_empty() || !enables.is_empty(), "{feature} of {name} does nothing");
        }
    }
}

/// Compares the names in the sources. The tests of the library show that it emits each of its own.
pub(super) fn metrics_and_events_remain(versions: &Versions) {
    let old = metrics_and_events(&versions.release.source());
    assert!(old.contains("tenure_lost_total") && old.contains("tenure.node.restarted"), "{old:?}");
    let today = metrics_and_events(workspace_dir());
    let gone = old.difference(&today);
    let gone: Vec<_> =
        gone.filter(|name| !versions.release.withdrawn.contains(&&***name)).collect();
    assert!(gone.is_empty(), "the library no longer emits {gone:?}");
}

fn metrics_and_events(root: &Path) -> BTreeSet<String> {
    let path = root.join("crates/tenure/src/event.rs");
    let source = fs::read_to_string(&path).expect("read the module that emits metrics and events");
    let code = source.lines().filter(|line| !line.trim_start().starts_with("//"));
    let code: String = code.flat_map(str::split_whitespace).collect();
    let literals =
        code.split('"').filter(|text| text.starts_with("tenure_") || text.starts_with("tenure."));
    // A macro of this name makes the event and the metric's label from the kind of a warning.
    let kinds = code.split("warn!(\"").skip(1).filter_map(|call| call.split('"').next());
    literals.map(str::to_owned).chain(kinds.map(|kind| format!("tenure.node.{kind}"))).collect()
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
