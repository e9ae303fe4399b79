//! Divides the scenarios on virtual time between the README's command, every run and the gate.

use super::built;
use crate::command::CommandFailure;
use crate::invocation::Invocation;

/// Runs those that are neither [`BASIC`] nor [`CROWDS`].
pub(crate) fn run(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut scenarios = built::program("testing/world/tests/scenarios/main.rs")?;
    scenarios.args(BASIC.iter().chain(&CROWDS).flat_map(|module| ["--skip", module]));
    built::run_programs(vec![scenarios], invocation)
}

/// The modules that the README's command runs.
pub(super) const BASIC: [&str; 8] = [
    // A lock, its loss, and its queue.
    "lease::losses::",
    "lease::lost_replies::",
    "waiting::order::",
    // Guarded writes.
    "data::outcomes::",
    "data::replicas::",
    // Jobs.
    "handles::jobs::",
    // Failovers.
    "replicas::sentinels::",
    "routing::failover::",
];

/// These modules have large crowds and take long, so only the gate's `rust:world` runs them.
const CROWDS: [&str; 9] = [
    "lease::backlog::",
    "quorum::crowds::",
    "quorum::minority::",
    "quorum::other_libraries::",
    "routing::sick_shard::",
    "topology::conditions::",
    "waiting::blocked_shares::",
    "waiting::overload",
    "waiting::shapes",
];

#[cfg(test)]
mod tests {
    use super::{BASIC, CROWDS};
    use crate::command::root;

    /// A filter for a renamed module would match nothing, without an error.
    #[test]
    fn each_listed_module_of_scenarios_exists() {
        for module in BASIC.into_iter().chain(CROWDS) {
            let name = module.trim_end_matches(':').replace("::", "/");
            let path = root().join("testing/world/tests/scenarios").join(name);
            assert!(path.is_dir() || path.with_extension("rs").is_file(), "{module}");
        }
    }
}
