//! A release's features, metrics and events keep their names.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use tenure_testkit::workspace_dir;

use crate::releases::last;
use crate::releases::package::{described, features};
use crate::releases::versions::Versions;

pub(super) fn features_remain(_: &Versions) {
    for name in ["tenure", "tenure-cli"] {
        let old = described(&last::source(), name);
        let today = described(workspace_dir(), name);
        for (feature, enabled) in features(&old) {
            let enables = today["features"][feature].as_array();
            let enables = enables.unwrap_or_else(|| panic!("{name} has no feature {feature}"));
            assert!(enabled.is_empty() || !enables.is_empty(), "{feature} of {name} does nothing");
        }
    }
}

/// Compares the names in the sources. The tests of the library show that it emits each of its own.
pub(super) fn metrics_and_events_remain(_: &Versions) {
    let old = metrics_and_events(&last::source());
    assert!(old.contains("tenure_lost_total") && old.contains("tenure.node.restarted"), "{old:?}");
    let today = metrics_and_events(workspace_dir());
    let gone: Vec<_> = old.difference(&today).collect();
    assert!(gone.is_empty(), "the library no longer emits {gone:?}");
}

/// The same for the gauges of `tenure dashboard`, which users' alerts read.
pub(super) fn gauges_remain(_: &Versions) {
    let old = gauges(&last::source());
    assert!(old.contains("tenure_dashboard_up"), "{old:?}");
    let today = gauges(workspace_dir());
    let gone: Vec<_> = old.difference(&today).collect();
    assert!(gone.is_empty(), "the dashboard no longer serves {gone:?}");
}

fn gauges(root: &Path) -> BTreeSet<String> {
    let dashboard = root.join("crates/cli/src/dashboard");
    let read = |file| fs::read_to_string(dashboard.join(file)).expect("read the gauges");
    let source = read("metrics.rs") + &read("metrics_by_key.rs");
    source.split('"').filter(|text| text.starts_with("tenure_")).map(str::to_owned).collect()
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
