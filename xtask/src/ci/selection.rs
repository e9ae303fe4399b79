//! Chooses the suites of a run.

use std::collections::BTreeSet;

use super::suite::{Suite, Tier};
use super::table::{READ_EVERY_FILE, SUITES, WITHOUT_ARGUMENTS};
use crate::command::CommandFailure;

/// The suites of the ordinary run. `unreleased` has the files that differ from the last release's,
/// or is `None` if any may. `changed` has those of `--since`.
pub(super) fn ordinary(unreleased: Option<&[String]>, changed: &[String]) -> Vec<&'static Suite> {
    let wanted = |suite: &&Suite| match suite.tier {
        Tier::First | Tier::Ordinary | Tier::Merge => true,
        Tier::Changed => {
            suite.claims_any(changed) || unreleased.is_none_or(|paths| suite.claims_any(paths))
        }
        Tier::Seldom => suite.claims_any(changed),
        Tier::Build | Tier::Gate | Tier::Weekly => false,
    };
    SUITES.iter().filter(wanted).collect()
}

/// The suites of the ordinary run and of the gate.
pub(super) fn full() -> Vec<&'static Suite> {
    SUITES.iter().filter(|suite| !matches!(suite.tier, Tier::Build | Tier::Weekly)).collect()
}

/// The suites and groups with these names.
pub(super) fn named(names: &[&str]) -> Result<Vec<&'static Suite>, CommandFailure> {
    if let Some(name) = names.iter().find(|name| !is_known(name)) {
        let advice = "`cargo xtask ci --list` prints the names, also with `gate` or `weekly`";
        return Err(CommandFailure::new(format!("there is no suite {name:?}; {advice}")));
    }
    Ok(SUITES.iter().filter(|suite| names.iter().any(|name| suite.answers_to(name))).collect())
}

pub(super) fn is_known(name: &str) -> bool {
    SUITES.iter().any(|suite| suite.answers_to(name))
}

pub(super) fn takes_arguments(name: &str) -> bool {
    !WITHOUT_ARGUMENTS.iter().any(|beginning| name.starts_with(beginning))
}

/// Adds the suites that these need, and puts all into the order of the table.
pub(super) fn with_needs(suites: &[&Suite]) -> Vec<&'static Suite> {
    let mut names: BTreeSet<_> = suites.iter().map(|suite| suite.name).collect();
    for suite in SUITES.iter().rev() {
        if names.contains(suite.name) {
            names.extend(suite.needs);
        }
    }
    SUITES.iter().filter(|suite| names.contains(suite.name)).collect()
}

/// The first path of which the table does not know what it affects.
pub(super) fn unclaimed(paths: &[String]) -> Option<&String> {
    paths.iter().find(|path| !SUITES.iter().any(|suite| suite.claims(path)))
}

/// Keeps the suites that a change of these files can affect, except those that it leaves to the
/// whole run. Returns the names of the latter.
pub(super) fn retain_affected(
    suites: &mut Vec<&'static Suite>,
    paths: &[String],
) -> Vec<&'static str> {
    if unclaimed(paths).is_some() {
        return Vec::new();
    }
    let reads_change = |suite: &Suite| {
        paths.iter().any(|path| READ_EVERY_FILE.contains(&suite.name) || suite.claims(path))
    };
    let mut affected = BTreeSet::new();
    for suite in SUITES {
        if reads_change(suite) || suite.needs.iter().any(|need| affected.contains(need)) {
            affected.insert(suite.name);
        }
    }
    suites.retain(|suite| affected.contains(suite.name));
    let can_wait = |suite: &Suite| matches!(suite.tier, Tier::Merge | Tier::Changed);
    let deferred = suites.extract_if(.., |suite| can_wait(suite) && !reads_change(suite));
    deferred.map(|suite| suite.name).collect()
}

#[cfg(test)]
mod tests {
    use super::{full, named, ordinary, retain_affected, with_needs};

    fn affected_by(path: &str) -> Vec<&'static str> {
        let paths = [path.to_owned()];
        let mut suites = ordinary(Some(&[]), &paths);
        retain_affected(&mut suites, &paths);
        suites.iter().map(|suite| suite.name).collect()
    }

    fn deferred_by(path: &str) -> String {
        retain_affected(&mut ordinary(Some(&[]), &[]), &[path.to_owned()]).join(" ")
    }

    #[test]
    fn a_page_without_programs_affects_only_the_suites_that_read_every_file() {
        for page in ["docs/contributing/faults.md", "docs/faq.md", "docs/zh-CN/faq.md"] {
            assert_eq!(affected_by(page), ["check:tidy", "rust:xtask"], "{page}");
        }
    }

    #[test]
    fn a_page_affects_only_the_suites_that_run_its_programs_in_both_translations() {
        for page in ["docs/node.md", "docs/zh-CN/node.md"] {
            assert_eq!(affected_by(page), ["check:tidy", "rust:xtask", "node:test"], "{page}");
        }
        assert_eq!(affected_by("README.zh-CN.md"), affected_by("README.md"));
    }

    #[test]
    fn the_go_client_affects_no_suite_of_another_language() {
        let affected = affected_by("go/lock.go").join(" ");
        assert_eq!(
            affected,
            "check:tidy rust:xtask go:fmt go:long go:test go:lint go:race compat:go go:loops"
        );
        assert_eq!(deferred_by("go/lock.go"), "compat:command clients integration:go");
    }

    #[test]
    fn a_suite_of_the_whole_run_is_kept_for_its_own_tests_programs_and_pages() {
        for (suite, path) in [
            ("clients", "testing/system/src/scenarios/mod.rs"),
            ("clients", "testing/drivers/go/main.go"),
            ("compat:command", "testing/system/src/releases/mod.rs"),
            ("compat:python", "testing/system/signatures/api.py"),
            ("integration:go", "testing/go/schedulers_test.go"),
            ("integration:go", "docs/jobs.md"),
            ("install:git", "README.md"),
        ] {
            assert!(affected_by(path).contains(&suite), "{suite}, {path}");
        }
    }

    #[test]
    fn the_lua_affects_the_suites_that_only_need_an_installed_package() {
        let script = "crates/core/src/script/lib/queue.lua";
        let affected = affected_by(script);
        let names = "rust:lua rust:lua-long test scenarios python:test node:test go:test";
        for name in names.split(' ') {
            assert!(affected.contains(&name), "{name} is not in {affected:?}");
        }
        assert!(deferred_by(script).starts_with("compat:command clients"));
    }

    #[test]
    fn a_test_of_the_library_affects_no_package() {
        let affected = affected_by("crates/tenure/tests/it/main.rs");
        assert!(affected.contains(&"rust:library"));
        assert!(!affected.contains(&"python:test"));
    }

    #[test]
    fn a_fixture_affects_the_suites_that_read_stored_data() {
        let affected = affected_by("testing/fixtures/752952ba/server.jsonl").join(" ");
        let readers = "python:test go:test rust:library rust:command integration:go";
        assert_eq!(affected, format!("check:tidy rust:xtask {readers}"));
    }

    #[test]
    fn a_file_that_no_suite_claims_affects_all() {
        for path in ["Cargo.lock", "xtask/src/main.rs", ".ci/run", "crates/new/src/lib.rs"] {
            assert_eq!(affected_by(path).len(), ordinary(Some(&[]), &[]).len(), "{path}");
        }
    }

    /// The suites that an ordinary run has beyond those of an unchanged release.
    fn added_by(unreleased: Option<&[String]>) -> Vec<&'static str> {
        let always: Vec<_> = ordinary(Some(&[]), &[]).iter().map(|suite| suite.name).collect();
        let names = ordinary(unreleased, &[]).into_iter().map(|suite| suite.name);
        names.filter(|name| !always.contains(name)).collect()
    }

    #[test]
    fn every_run_lints_the_code_that_differs_from_the_last_release() {
        for (suite, path) in [
            ("go:lint-user", "testing/go/fence_test.go"),
            ("go:lint-drivers", "testing/drivers/go/seller/main.go"),
            ("go:lint-stacks", "testing/stacks/go/clients.go"),
            ("check:examples", "examples/service/src/main.rs"),
            ("check:drivers", "testing/drivers/seller/src/main.rs"),
        ] {
            assert_eq!(added_by(Some(&[path.to_owned()])), [suite]);
            assert!(added_by(None).contains(&suite), "{suite}");
            assert!(affected_by(path).contains(&suite), "{suite}");
        }
        assert_eq!(added_by(Some(&["go/lock.go".to_owned()])), [""; 0]);
    }

    #[test]
    fn the_gate_has_each_suite_that_an_ordinary_run_may_leave_out() {
        let mut both = ordinary(Some(&[]), &[]);
        both.extend(named(&["gate"]).unwrap());
        assert_eq!(both.len(), full().len());
    }

    #[test]
    fn every_run_has_the_tests_of_each_client_and_installs_each_package() {
        let names = "test scenarios rust:library rust:command rust:alone go:test go:long python:test \
            integration:go node:test check:clippy go:lint python:lint node:lint install:command \
            install:python install:node compat:command";
        let always = ordinary(Some(&[]), &[]);
        for name in names.split(' ') {
            assert!(always.iter().any(|suite| suite.name == name), "{name}");
        }
    }

    /// Otherwise each suite could grow by a little, and the run by a lot.
    #[test]
    fn the_budgets_of_every_run_have_a_limit_together() {
        let always = with_needs(&ordinary(Some(&[]), &[]));
        let sum: u64 = always.iter().map(|suite| suite.budget).sum();
        assert!(sum <= 4_800, "{sum} s");
    }

    #[test]
    fn a_release_does_not_wait_for_other_peoples_newest_packages() {
        assert!(!named(&["newest"]).unwrap().is_empty());
        assert!(!with_needs(&full()).iter().any(|suite| suite.answers_to("newest")));
    }

    fn run_for(name: &str) -> Vec<&'static str> {
        with_needs(&named(&[name]).unwrap()).iter().map(|suite| suite.name).collect()
    }

    /// The suites that demand packages of Debian, which only root can install.
    fn programs_for(name: &str) -> Vec<&'static str> {
        let all = ["build:servers", "build:databases", "build:twemproxy", "build:promtool"];
        run_for(name).into_iter().filter(|suite| all.contains(suite)).collect()
    }

    #[test]
    fn the_suites_of_a_language_demand_only_the_programs_of_their_own_tests() {
        assert_eq!(programs_for("go"), [""; 0]);
        assert_eq!(programs_for("integration:go"), ["build:databases", "build:promtool"]);
        assert_eq!(programs_for("python"), ["build:databases", "build:twemproxy"]);
        assert_eq!(programs_for("node"), ["build:databases"]);
    }

    #[test]
    fn the_suites_with_several_versions_of_the_server_demand_all_programs() {
        let names = "rust:library clients compat:command faults stacks full:migration";
        for name in names.split(' ') {
            assert!(programs_for(name).contains(&"build:servers"), "{name}");
        }
    }

    #[test]
    fn a_suite_brings_the_needs_of_its_needs() {
        assert_eq!(run_for("rust:doc"), ["build:servers", "build:rust", "rust:doc"]);
        assert!(named(&["pyhton"]).is_err());
    }
}
