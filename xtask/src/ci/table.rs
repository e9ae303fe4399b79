//! The table of suites. Nothing else says what CI runs.
//!
//! Of the suites that may start, the earliest in the table does. So builds stand before their
//! users, and long suites before short ones.
//!
//! A budget is in seconds of CPU, in a fresh clone with empty caches. It must hold on a slow host
//! whose neighbours are busy, where the same work takes up to half as long again. A search that
//! runs for a fixed time has room for four processors.

use super::pages;
use super::suite::Load::{Alone, Builds, BuildsGo, Busy, Computes, Crowds, Waits};
use super::suite::Tier::{Build, Changed, First, Gate, Merge, Ordinary, Seldom, Weekly};
use super::suite::{Paths, Suite};
use crate::install::{MARIADB, POSTGRES, PROMTOOL, TWEMPROXY};
use crate::test::built::{self, Part};
use crate::{checks, cross, deep, dependencies, go, install, installed, newest, node, page};
use crate::{compat, first_run, python, soak, stacks, system, test};

// One row a suite reads better than the five lines that rustfmt would give it.
#[rustfmt::skip]
pub(super) const SUITES: &[Suite] = &[
    // These take seconds, and find the most frequent mistakes.
    Suite { name: "check:fmt", tier: First, budget: 10, needs: &[], reads: ALL_RUST, load: Busy, run: checks::fmt },
    Suite { name: "check:tidy", tier: First, budget: 20, needs: &[], reads: &[MANUAL, FOR_CONTRIBUTORS], load: Busy, run: checks::tidy },
    Suite { name: "rust:xtask", tier: First, budget: 15, needs: &[], reads: &[], load: Builds, run: built::of_xtask },
    Suite { name: "go:fmt", tier: First, budget: 5, needs: &[], reads: &[GO, GO_TESTS, DRIVERS, STACKS], load: Busy, run: go::lint::fmt },
    Suite { name: "python:fmt", tier: First, budget: 10, needs: &[], reads: &[PYTHON, PYTHON_TESTS, CAPTURE, DRIVERS, STACKS, TUTORIAL_SHOP], load: Busy, run: python::fmt },
    Suite { name: "build:node", tier: First, budget: 20, needs: &[], reads: &[NODE], load: Busy, run: node::install_tools },
    Suite { name: "node:fmt", tier: First, budget: 10, needs: &["build:node"], reads: &[NODE_TESTS, DRIVERS, STACKS], load: Busy, run: node::fmt },
    Suite { name: "check:page", tier: First, budget: 15, needs: &[], reads: &[COMMAND], load: Busy, run: page::check },

    // The README's test command needs no preparation, as on a newcomer's host.
    Suite { name: "test", tier: Ordinary, budget: 230, needs: &[], reads: &[COMMAND, LIBRARY, TESTKIT, WORLD, COMMAND_TESTS, LIBRARY_TESTS], load: Waits, run: test::basic::run },

    // Programs of the host. `build:servers` has all, and the others spare a suite those that it
    // does not use. A suite that needs only one Redis or Valkey fetches that itself, without root.
    Suite { name: "build:servers", tier: Build, budget: 60, needs: &[], reads: &[], load: Waits, run: |it| install::all(it.options) },
    Suite { name: "build:databases", tier: Build, budget: 20, needs: &[], reads: &[], load: Waits, run: |it| install::programs(it.options, &[POSTGRES, MARIADB]) },
    Suite { name: "build:twemproxy", tier: Build, budget: 5, needs: &[], reads: &[], load: Waits, run: |it| install::programs(it.options, &[TWEMPROXY]) },
    Suite { name: "build:promtool", tier: Build, budget: 10, needs: &[], reads: &[], load: Waits, run: |it| install::programs(it.options, &[PROMTOOL]) },

    // Builds. Those named `install` run the README's lines, and the later suites test the results.
    Suite { name: "build:system", tier: Build, budget: 480, needs: &[], reads: &[LIBRARY, TESTKIT, SYSTEM], load: Builds, run: system::build },
    Suite { name: "install:command", tier: Ordinary, budget: 100, needs: &[], reads: &[LIBRARY, COMMAND, README], load: Builds, run: installed::command },
    Suite { name: "install:python", tier: Ordinary, budget: 90, needs: &[], reads: &[LIBRARY, BRIDGE, PYTHON, README], load: Builds, run: installed::python },
    Suite { name: "build:rust", tier: Build, budget: 270, needs: SERVERS, reads: &[LIBRARY, TESTKIT], load: Builds, run: built::build },
    Suite { name: "install:node", tier: Ordinary, budget: 80, needs: &["build:node"], reads: &[LIBRARY, BRIDGE, README], load: Builds, run: installed::node },
    Suite { name: "build:releases", tier: Build, budget: 55, needs: &["build:system"], reads: &[], load: Builds, run: system::build_releases },
    Suite { name: "install:git", tier: Seldom, budget: 15, needs: &["install:command"], reads: &[README], load: Builds, run: installed::command_from_git },
    Suite { name: "build:gate", tier: Build, budget: 290, needs: SERVERS, reads: &[LIBRARY, TESTKIT, SYSTEM], load: Builds, run: built::build_for_the_gate },
    Suite { name: "build:go", tier: Build, budget: 150, needs: &[], reads: &[GO], load: BuildsGo, run: go::test::build },
    Suite { name: "build:race", tier: Build, budget: 280, needs: &[], reads: &[GO], load: BuildsGo, run: go::test::build_with_race_detector },
    Suite { name: "build:integration", tier: Build, budget: 70, needs: &["build:go"], reads: &[GO_USER], load: BuildsGo, run: go::test::build_integration },
    Suite { name: "build:stacks", tier: Build, budget: 150, needs: &["build:servers", "build:go"], reads: &[STACKS], load: Busy, run: stacks::build },
    Suite { name: "build:examples", tier: Build, budget: 300, needs: &[], reads: &[LIBRARY, TESTKIT, EXAMPLES, DRIVERS], load: Busy, run: deep::build_examples },

    // Tests in real time.
    Suite { name: "go:long", tier: Ordinary, budget: 150, needs: &["build:go"], reads: &[CASES], load: Waits, run: go::test::long },
    Suite { name: "python:test", tier: Ordinary, budget: 250, needs: FOR_PYTHON, reads: &[PYTHON_TESTS, FIXTURES, pages::PYTHON], load: Waits, run: python::test },
    Suite { name: "go:test", tier: Ordinary, budget: 650, needs: &["build:system", "build:race", "build:go"], reads: &[GO_TESTS, CASES, FIXTURES, pages::GO], load: Computes, run: go::test::ordinary },
    Suite { name: "rust:library", tier: Ordinary, budget: 210, needs: RUST, reads: &[LIBRARY_TESTS, CASES, FIXTURES, pages::LIBRARY], load: Crowds, run: |it| built::run(Part::Library, it) },
    Suite { name: "rust:alone", tier: Ordinary, budget: 60, needs: RUST, reads: &[COMMAND, COMMAND_TESTS], load: Crowds, run: |it| built::run(Part::Alone, it) },
    Suite { name: "rust:command", tier: Ordinary, budget: 170, needs: RUST, reads: &[COMMAND, COMMAND_TESTS, FIXTURES, pages::COMMAND, MONITORING], load: Waits, run: |it| built::run(Part::Command, it) },
    Suite { name: "compat:command", tier: Merge, budget: 140, needs: &["build:servers", "build:releases", "install:command", "build:go"], reads: &[SYSTEM, DRIVERS], load: Waits, run: system::compat },
    Suite { name: "node:test", tier: Ordinary, budget: 110, needs: FOR_NODE, reads: &[NODE_TESTS, pages::NODE], load: Waits, run: node::test },
    Suite { name: "clients", tier: Merge, budget: 70, needs: WITH_RELEASES, reads: &[SYSTEM, DRIVERS], load: Waits, run: system::clients },
    Suite { name: "rust:lua", tier: Ordinary, budget: 120, needs: RUST, reads: &[CORE_TESTS], load: Waits, run: built::lua },
    Suite { name: "rust:unit", tier: Ordinary, budget: 50, needs: RUST, reads: &[COMMAND, BRIDGE, DEMO, SYSTEM, CASES, SEEDS, pages::UNIT], load: Waits, run: |it| built::run(Part::Unit, it) },
    Suite { name: "integration:go", tier: Merge, budget: 45, needs: FOR_GO_INTEGRATION, reads: &[GO_USER, GO_FOR_LIBRARIES, FIXTURES, MONITORING, pages::GO_INTEGRATION], load: Waits, run: go::test::integration },

    // Checks, and tests that do not depend on the clock.
    Suite { name: "check:clippy", tier: Ordinary, budget: 320, needs: &[], reads: ALL_RUST, load: Busy, run: checks::clippy },
    Suite { name: "go:lint", tier: Ordinary, budget: 170, needs: &["build:go"], reads: &[SHOP], load: Busy, run: go::lint::product },
    Suite { name: "scenarios", tier: Merge, budget: 180, needs: RUST, reads: &[LIBRARY, WORLD], load: Busy, run: test::scenarios::run },
    Suite { name: "rust:doc", tier: Ordinary, budget: 20, needs: RUST, reads: &[pages::DOC_TESTS], load: Builds, run: built::doc_tests },
    Suite { name: "python:lint", tier: Ordinary, budget: 30, needs: &["install:python"], reads: &[PYTHON_TESTS, CAPTURE, DRIVERS, SIGNATURES, STACKS, TUTORIAL_SHOP], load: Busy, run: python::lint },
    Suite { name: "node:lint", tier: Ordinary, budget: 20, needs: &["build:node"], reads: &[NODE_TESTS, DRIVERS, STACKS], load: Busy, run: node::lint },
    Suite { name: "check:scripts", tier: Ordinary, budget: 15, needs: &[], reads: &[LUA, SHELL], load: Busy, run: checks::scripts },
    Suite { name: "check:deny", tier: Ordinary, budget: 10, needs: &[], reads: &[LIBRARY, COMMAND, BRIDGE, PYTHON, NODE, DEMO, TOOLS, &["deny.toml"]], load: Busy, run: dependencies::deny },

    // The linters of the code that uses large libraries of other people.
    Suite { name: "go:lint-user", tier: Changed, budget: 60, needs: &["go:lint"], reads: &[GO_USER], load: Busy, run: |it| go::lint::module(go::USER, it) },
    Suite { name: "go:lint-drivers", tier: Changed, budget: 120, needs: &["go:lint"], reads: &[&["testing/drivers/go/"]], load: Busy, run: |it| go::lint::module(go::DRIVERS, it) },
    Suite { name: "go:lint-stacks", tier: Changed, budget: 120, needs: &["go:lint"], reads: &[&["testing/stacks/go/"]], load: Busy, run: |it| go::lint::module(go::STACKS, it) },
    Suite { name: "check:examples", tier: Changed, budget: 130, needs: &["check:clippy"], reads: &[CODE_OF_EXAMPLES], load: Busy, run: checks::examples },
    Suite { name: "check:drivers", tier: Changed, budget: 130, needs: &["check:clippy"], reads: &[CODE_OF_RUST_DRIVERS], load: Busy, run: checks::drivers },

    // The part of the release gate that `--since` also runs.
    Suite { name: "go:race", tier: Seldom, budget: 450, needs: &["build:race"], reads: &[GO], load: Computes, run: go::test::long_with_race_detector },
    Suite { name: "rust:lua-long", tier: Seldom, budget: 150, needs: RUST, reads: &[SCRIPTS_AND_MODEL, CORE_TESTS], load: Waits, run: built::long_lua },
    Suite { name: "compat:python", tier: Seldom, budget: 110, needs: FOR_PYTHON, reads: &[PYTHON, SIGNATURES], load: Waits, run: compat::python },
    Suite { name: "compat:node", tier: Seldom, budget: 25, needs: FOR_NODE, reads: &[NODE, SIGNATURES], load: Waits, run: compat::node },
    Suite { name: "compat:go", tier: Seldom, budget: 40, needs: &["build:system", "build:integration"], reads: &[GO_API, SIGNATURES], load: Busy, run: compat::go },
    Suite { name: "compat:rust", tier: Seldom, budget: 130, needs: &["build:system"], reads: &[LIBRARY, RELEASES, SIGNATURES], load: Busy, run: compat::rust },
    Suite { name: "go:loops", tier: Seldom, budget: 50, needs: &["build:go"], reads: &[GO], load: Busy, run: go::test::loops },

    // The rest of the gate.
    Suite { name: "stacks", tier: Gate, budget: 130, needs: WITH_STACKS, reads: &[MANUAL], load: Waits, run: stacks::test },
    Suite { name: "go:crowds", tier: Gate, budget: 260, needs: &["build:race"], reads: &[CASES], load: Waits, run: go::test::crowds },
    Suite { name: "rust:real", tier: Gate, budget: 25, needs: RUST, reads: &[WORLD], load: Waits, run: |it| built::run(Part::Real, it) },
    Suite { name: "full:examples", tier: Gate, budget: 20, needs: &["build:databases", "build:system", "build:examples"], reads: &[], load: Waits, run: deep::examples },
    Suite { name: "full:stacks", tier: Gate, budget: 900, needs: &["build:system", "build:stacks"], reads: &[MANUAL, NODE, BRIDGE], load: Builds, run: stacks::with_slow_builds },
    Suite { name: "rust:models", tier: Gate, budget: 500, needs: GATE, reads: &[MODELS], load: Busy, run: |it| built::run(Part::Models, it) },
    Suite { name: "rust:world", tier: Gate, budget: 550, needs: RUST, reads: &[WORLD], load: Busy, run: |it| built::run(Part::World, it) },
    Suite { name: "rust:bench", tier: Gate, budget: 10, needs: GATE, reads: &[BENCH, MANUAL, FIGURES], load: Busy, run: |it| built::run(Part::Bench, it) },
    Suite { name: "check:plain", tier: Gate, budget: 80, needs: &[], reads: &[LIBRARY, COMMAND], load: Busy, run: checks::without_features },
    Suite { name: "check:doc", tier: Gate, budget: 90, needs: &[], reads: &[LIBRARY], load: Busy, run: checks::doc },
    Suite { name: "full:first-run", tier: Gate, budget: 200, needs: &[], reads: &[LIBRARY, COMMAND, DEMO, MANUAL], load: Busy, run: first_run::run },
    Suite { name: "full:cross", tier: Gate, budget: 200, needs: &[], reads: ALL_RUST, load: Busy, run: cross::all },
    Suite { name: "full:plans", tier: Gate, budget: 1400, needs: RUST, reads: &[WORLD], load: Busy, run: soak::plans },
    Suite { name: "go:plans", tier: Gate, budget: 900, needs: &["build:go"], reads: &[GO_TESTS], load: Busy, run: go::test::search_plans },
    Suite { name: "faults", tier: Gate, budget: 750, needs: FOR_FAULTS, reads: &[DRIVERS], load: Alone, run: system::faults },
    Suite { name: "full:migration", tier: Gate, budget: 480, needs: CLIENTS, reads: &[DRIVERS], load: Alone, run: system::migration },
    Suite { name: "full:faults", tier: Gate, budget: 2500, needs: FOR_FAULTS, reads: &[DRIVERS], load: Alone, run: system::all_faults },

    // Only a change of a platform's code is likely to affect these.
    Suite { name: "full:portable", tier: Weekly, budget: 1200, needs: SERVERS, reads: ALL_RUST, load: Crowds, run: test::portable::run },
    Suite { name: "full:wine", tier: Weekly, budget: 900, needs: SERVERS, reads: &[LIBRARY, LIBRARY_TESTS, TESTKIT], load: Crowds, run: test::windows::run },

    // Other people's releases can fail these at any time.
    Suite { name: "newest:rust", tier: Weekly, budget: 500, needs: &[], reads: &[LIBRARY, COMMAND], load: Busy, run: newest::rust },
    Suite { name: "newest:python", tier: Weekly, budget: 400, needs: FOR_PYTHON, reads: &[PYTHON_TESTS, FIXTURES], load: Waits, run: newest::python },
    Suite { name: "newest:node", tier: Weekly, budget: 200, needs: FOR_NODE, reads: &[NODE_TESTS], load: Waits, run: newest::node },
    Suite { name: "newest:go", tier: Weekly, budget: 800, needs: &["build:databases", "build:promtool", "build:system", "install:command"], reads: &[GO, GO_TESTS, FIXTURES], load: Waits, run: newest::go },
    Suite { name: "newest:stacks", tier: Weekly, budget: 700, needs: WITH_STACKS, reads: &[MANUAL], load: Waits, run: stacks::with_newest },
];

/// Any change affects these suites. That is no claim to know what else a file affects.
pub(super) const READ_EVERY_FILE: [&str; 2] = ["check:tidy", "rust:xtask"];

/// The beginnings of the names of the suites that have no use for arguments.
#[rustfmt::skip]
pub(super) const WITHOUT_ARGUMENTS: &[&str] = &[
    "build:", "check:", "install:", "go:fmt", "go:lint", "node:fmt", "node:lint", "python:fmt",
    "python:lint", "compat:go", "compat:rust", "full:cross", "full:examples", "full:first-run",
    "newest:rust",
];

// What several suites need.
const SERVERS: &[&str] = &["build:servers"];
const RUST: &[&str] = &["build:rust"];
const GATE: &[&str] = &["build:gate"];
const FOR_PYTHON: &[&str] =
    &["build:databases", "build:twemproxy", "build:system", "install:command", "install:python"];
const FOR_NODE: &[&str] = &["build:databases", "build:system", "install:node"];
const FOR_GO_INTEGRATION: &[&str] =
    &["build:databases", "build:promtool", "build:system", "install:command", "build:integration"];
#[rustfmt::skip]
const CLIENTS: &[&str] = &[
    "build:servers", "build:system", "install:command", "install:python", "install:node",
    "build:go",
];
#[rustfmt::skip]
const FOR_FAULTS: &[&str] = &[
    "build:servers", "build:releases", "install:command", "install:python", "install:node",
    "build:go", "build:race",
];
const WITH_STACKS: &[&str] =
    &["build:system", "install:command", "install:python", "install:node", "build:stacks"];
#[rustfmt::skip]
const WITH_RELEASES: &[&str] = &[
    "build:servers", "build:releases", "install:command", "install:python", "install:node",
    "build:go",
];

// The product. The workspace's manifests, `xtask` and `.ci` are in no list, so they affect all.
const LIBRARY: Paths =
    &["crates/core/", "crates/tenure/", "!crates/core/tests/", "!crates/tenure/tests/"];
const COMMAND: Paths = &["crates/cli/", "!crates/cli/tests/"];
const BRIDGE: Paths = &["bindings/bridge/"];
const PYTHON: Paths = &["bindings/python/", "!bindings/python/tests/"];
const NODE: Paths = &["bindings/node/", "package.json", "!bindings/node/test/"];
const GO: Paths = &["go/"];
const GO_API: Paths = &["go/", "!go/internal/", "!go/scripts/"];
/// The parts of the Go client that are only used together with other people's libraries.
const GO_FOR_LIBRARIES: Paths =
    &["go/data_fence.go", "go/gocron/", "go/internal/sqlfence/", "go/metrics.go"];
const LUA: Paths = &["go/scripts/"];
const SCRIPTS_AND_MODEL: Paths = &["crates/core/src/script/", "crates/core/src/row/"];
const DEMO: Paths = &["examples/demo/"];

// Its tests and their tools.
const CORE_TESTS: Paths = &["crates/core/tests/"];
const LIBRARY_TESTS: Paths = &["crates/tenure/tests/", "examples/rust/"];
const COMMAND_TESTS: Paths = &["crates/cli/tests/"];
const PYTHON_TESTS: Paths =
    &["bindings/python/tests/", "examples/python/", "mypy.ini", "ruff.toml"];
const NODE_TESTS: Paths = &["bindings/node/test/", "examples/node/"];
const GO_TESTS: Paths = &["testing/go/", "examples/shop/"];
const GO_USER: Paths = &["testing/go/"];
const SHOP: Paths = &["examples/shop/"];
const BENCH: Paths = &["testing/bench/"];
const CAPTURE: Paths = &["testing/fixtures/capture.py"];
const FIXTURES: Paths =
    &["testing/fixtures/", "!testing/fixtures/README.md", "!testing/fixtures/capture.py"];
const CASES: Paths = &[
    "testing/eviction/",
    "testing/jobs/",
    "testing/overload/",
    "testing/quorum/",
    "testing/replicas/",
    "testing/replies/",
    "testing/topology/",
];
const DRIVERS: Paths = &["testing/drivers/", "!testing/drivers/README.md"];
const CODE_OF_RUST_DRIVERS: Paths =
    &["testing/drivers/rust/src/", "testing/drivers/seller/src/", "testing/drivers/seller/tests/"];
const RELEASES: Paths = &["testing/system/src/releases/", "testing/system/last-release"];
const SIGNATURES: Paths = &["testing/system/signatures/"];
const MODELS: Paths = &["testing/models/"];
const SEEDS: Paths = &["fuzz/"];
const STACKS: Paths = &["testing/stacks/", "!testing/stacks/README.md"];
const SYSTEM: Paths = &["testing/system/", "!testing/system/signatures/"];
const TESTKIT: Paths = &["testing/testkit/"];
const WORLD: Paths = &["testing/world/"];
const TOOLS: Paths = &[
    "testing/bench/Cargo.toml",
    "testing/models/Cargo.toml",
    "testing/system/Cargo.toml",
    "testing/testkit/Cargo.toml",
    "testing/world/Cargo.toml",
];

#[rustfmt::skip]
const ALL_RUST: &[Paths] = &[
    LIBRARY, COMMAND, BRIDGE, &["bindings/python/src/", "bindings/node/addon/"],
    &["bindings/python/Cargo.toml", "bindings/node/Cargo.toml"],
    CORE_TESTS, LIBRARY_TESTS, COMMAND_TESTS, BENCH, MODELS, SYSTEM, TESTKIT, WORLD, DEMO,
];

// Documents. `pages` says whose programs and tables each suite tests.
const README: Paths = &["README.md"];
const MANUAL: Paths = &["README.md", "docs/", "!docs/contributing/"];
const FIGURES: Paths = &["docs/contributing/benchmarks."];
const TUTORIAL_SHOP: Paths = &["docs/examples/shop.py"];
const SHELL: Paths = &["docs/examples/nightly.sh", "docs/examples/sentinel-failover.sh"];
const MONITORING: Paths = &["examples/monitoring/"];
const EXAMPLES: Paths = &["examples/postgres/", "examples/service/"];
const CODE_OF_EXAMPLES: Paths = &["examples/postgres/src/", "examples/service/src/"];
const FOR_CONTRIBUTORS: Paths = &[
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "GLOSSARY.md",
    "SAFETY.",
    "SECURITY.md",
    "docs/contributing/",
    "testing/drivers/README.md",
    "testing/fixtures/README.md",
    "testing/stacks/README.md",
];

#[cfg(test)]
mod tests {
    use super::{First, SUITES};
    use crate::command::root;

    #[test]
    fn names_are_unique_and_needs_stand_earlier() {
        let mut earlier = Vec::new();
        for suite in SUITES {
            assert!(!earlier.contains(&suite.name), "{} is there twice", suite.name);
            for need in suite.needs {
                assert!(earlier.contains(need), "{} needs {need}", suite.name);
            }
            earlier.push(suite.name);
        }
    }

    /// Otherwise one of them could need a suite that waits for it.
    #[test]
    fn the_first_suites_stand_first() {
        assert!(SUITES.is_sorted_by_key(|suite| suite.tier != First));
    }

    #[test]
    fn each_path_exists() {
        let paths = SUITES.iter().flat_map(|suite| suite.reads).flat_map(|paths| paths.iter());
        for path in paths.map(|path| path.trim_start_matches('!')) {
            let whole = if path.ends_with('.') { format!("{path}md") } else { path.to_owned() };
            assert!(root().join(whole).exists(), "{path}");
        }
    }
}
