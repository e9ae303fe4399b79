//! Puts every client through the same faults, with real servers. A run is a setup, a client, a
//! workload, faults and rules; [`plans`] lists them. In [`shop`], all clients sell from one stock.
#![expect(clippy::expect_used, reason = "a harness reports trouble by failing the run")]

mod addresses;
mod administration;
mod bus;
mod cloud;
mod failovers;
mod failures;
mod job_failover;
mod maintenance;
mod moving_data;
mod partitions;
mod plans;
mod run;
mod selection;
mod shop;
mod stage;
mod storms;
mod wire;

use std::time::Duration;
use std::{env, fs};

use libtest_mimic::Failed;
use tenure_testkit::{ServerKind, workspace_dir};

use self::failures::Failures;
pub(crate) use self::run::wait_until;
use self::run::{Plan, Run, secs, tests_released_go};
use self::selection::Selection;
use self::stage::{Detection, Stage};
use crate::holders::Client;
use crate::toolchains::build_go_race_program;
use crate::{Trouble, cases, releases};

/// Takes `[--full] [--all] [--seconds N] [WORD…]`, and runs the cases of that [`Selection`] whose
/// names contain all the words. Returns whether they passed.
///
/// # Errors
/// If no case matches, or the program of a client is missing.
pub fn run(args: &[String]) -> Result<bool, Trouble> {
    let mut selection = Selection::Ci;
    let mut storm = None;
    let mut words = Vec::new();
    let mut args = args.iter().map(String::as_str);
    while let Some(arg) = args.next() {
        match arg {
            "--full" => selection = Selection::Full,
            "--all" => selection = Selection::All,
            "--seconds" => {
                let seconds = args.next().and_then(|seconds| seconds.parse().ok());
                storm = Some(secs(seconds.ok_or("--seconds needs a number")?));
            }
            option if option.starts_with('-') => {
                return Err(format!("unknown option {option}; use --all or --seconds N").into());
            }
            word => words.push(word),
        }
    }
    let usual_storm = if selection.is_long() { LONG_STORM } else { storms::BURST };
    let storm = storm.unwrap_or(usual_storm);
    let seed = match env::var("TENURE_SEED") {
        Ok(seed) => seed.parse().map_err(|e| format!("TENURE_SEED={seed}: {e}"))?,
        Err(_) if selection.is_full() => getrandom::u64().map_err(|e| e.to_string())?,
        Err(_) => 1,
    };
    let mut selected = Case::all(selection, seed, storm);
    let mut shops = shop::Case::all(selection, seed);
    let mut compared = shop::plain_lock::Case::all(selection, seed);
    let mut jobs = job_failover::Case::all(selection, seed);
    let is_wanted = |name: String| words.iter().all(|word| name.contains(word));
    selected.retain(|case| is_wanted(case.name()));
    shops.retain(|case| is_wanted(case.name()));
    compared.retain(|case| is_wanted(case.name()));
    jobs.retain(|case| is_wanted(case.name()));
    if selected.is_empty() && shops.is_empty() && compared.is_empty() && jobs.is_empty() {
        let advice = "with --all, each plan has a case for every client and version";
        return Err(format!("no selected case has {words:?} in its name; {advice}").into());
    }
    for client in Client::ALL {
        if selected.iter().any(|case| case.client == client || case.plan.partner == Some(client)) {
            client.prepare()?;
        }
    }
    jobs.iter().try_for_each(job_failover::Case::prepare)?;
    if selected.iter().any(Case::detects_races) {
        build_go_race_program()?;
    }
    if tests_released_go() || selected.iter().any(|case| case.plan.has_released_holders) {
        releases::go_program()?;
    }
    println!("TENURE_SEED={seed}");
    let failures = Failures::default();
    let mut have_passed = true;
    for load in [Load::Idle, Load::Light, Load::Heavy, Load::Crowd] {
        let group = selected.extract_if(.., |case| Load::of(&case.plan) == load);
        let mut trials: Vec<_> =
            group.map(|case| failures.trial(case.name(), move || case.check())).collect();
        if load == Load::Idle {
            let jobs = jobs.iter().copied();
            trials.extend(jobs.map(|case| failures.trial(case.name(), move || case.check())));
        }
        if !trials.is_empty() {
            have_passed &= cases::run(trials, "", load.runs_per_processor())?;
        }
    }
    have_passed &= shop::run(shops, compared, &failures)?;
    failures.print();
    Ok(have_passed)
}

const LONG_STORM: Duration = secs(120);

/// How much processor time a plan takes. Plans of different loads never run together: a host
/// without time to spare would be a fault that no run has planned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Load {
    /// The run waits for a minute, mostly for the servers to detect a fault.
    Idle,
    /// The run mostly waits.
    Light,
    /// Up to one processor, and its requests time out in less than a second.
    Heavy,
    /// All that it can get.
    Crowd,
}

impl Load {
    fn of(plan: &Plan) -> Self {
        match plan.name {
            "storm"
            | "storm_mixed"
            | "family_shares"
            | "new_addresses"
            | "new_addresses_silent" => Self::Heavy,
            "crowd" | "sale" => Self::Crowd,
            name if name.starts_with("overload") => Self::Crowd,
            _ if plan.detection == Detection::Default => Self::Idle,
            _ => Self::Light,
        }
    }

    fn runs_per_processor(self) -> usize {
        match self {
            Self::Idle => 4,
            Self::Light => 3,
            Self::Heavy | Self::Crowd => 1,
        }
    }
}

/// A plan for one client and one version of the server.
struct Case {
    plan: Plan,
    client: Client,
    kind: ServerKind,
    selection: Selection,
    seed: u64,
    /// How long random faults go on.
    storm: Duration,
}

impl Case {
    fn all(selection: Selection, seed: u64, storm: Duration) -> Vec<Self> {
        let mut cases = Vec::new();
        let mut turn = seed;
        for mut plan in plans::all() {
            if !selection.is_full() {
                // Unlike the full run, CI may share its host.
                plan.limits.delay = secs(2);
            }
            for client in selection.clients(&plan) {
                for kind in selection.kinds(plan.kinds, turn) {
                    cases.push(Self { plan: plan.clone(), client, kind, selection, seed, storm });
                }
                turn = turn.wrapping_add(1);
            }
        }
        cases
    }

    fn name(&self) -> String {
        let Self { plan, client, kind, .. } = self;
        format!("{}::{}::{}::{}", client.name(), plan.stage.name(), plan.name, kind.name())
    }

    /// At a quorum, the replies of several servers change one lease at the same time.
    fn detects_races(&self) -> bool {
        self.client == Client::Go && matches!(self.plan.stage, Stage::Quorum(_))
    }

    fn check(&self) -> Result<(), Failed> {
        let name = self.name();
        let directory = workspace_dir().join("target/faults");
        fs::create_dir_all(&directory)?;
        let path = directory.join(name.replace("::", "-") + ".jsonl");
        let history = Run::record(self, &path);
        if self.selection.is_full() || !history.commits.is_empty() {
            println!("{name}: {}", history.figures());
        }
        let verdict = history.judge(&self.plan.rules);
        verdict.map_err(|reason| format!("{reason}\nhistory: {}", path.display()).into())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use super::{Case, Selection, shop};
    use crate::history::Rule;

    fn names(selection: Selection, seed: u64) -> Vec<String> {
        let mut names =
            Vec::from_iter(Case::all(selection, seed, Duration::ZERO).iter().map(Case::name));
        names.extend(shop::Case::all(selection, seed).iter().map(shop::Case::name));
        names
    }

    #[test]
    fn the_full_run_has_a_plan_once_for_each_engine_unless_it_names_its_servers() {
        let names = names(Selection::Full, 7);
        let count = |part: &str| names.iter().filter(|name| name.contains(part)).count();
        assert_eq!(count("rust::cluster::failover_series::"), 1);
        assert_eq!(count("go::cluster::failover_series::"), 1);
        assert_eq!(count("::cluster::failover_series::"), 2);
        assert_eq!(count("shop::cluster::guarded::"), 1);
        assert_eq!(count("go::server::full_memory::"), 3);
    }

    #[test]
    fn three_seeds_in_a_row_give_each_engine_every_plan_with_every_server() {
        let rotated: BTreeSet<_> = (7..10).flat_map(|seed| names(Selection::Full, seed)).collect();
        let mut all = BTreeSet::from_iter(names(Selection::All, 7));
        all.retain(|name| ["rust::", "go::", "shop::"].iter().any(|start| name.starts_with(start)));
        assert_eq!(rotated, all);
    }

    /// A request times out after a quarter of the TTL.
    #[test]
    fn no_case_of_ci_blames_a_client_for_a_delay_that_it_grants_the_host() {
        for case in Case::all(Selection::Ci, 1, Duration::ZERO) {
            let limits = case.plan.limits;
            if case.plan.rules.contains(&Rule::NoFailedCall) {
                assert!(limits.ttl / 4 >= limits.delay, "{}", case.name());
            }
        }
    }
}
