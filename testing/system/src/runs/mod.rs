//! Puts every client through the same faults, with real servers. A run is a setup, a client, a
//! workload, faults and rules; [`plans`] lists them. In [`shop`], all clients sell from one stock.
#![expect(clippy::expect_used, reason = "a harness reports trouble by failing the run")]

mod addresses;
mod administration;
mod bus;
mod cloud;
mod failovers;
mod failures;
mod moving_data;
mod plans;
mod run;
mod shop;
mod stage;
mod storms;

use std::time::Duration;
use std::{env, fs};

use libtest_mimic::Failed;
use tenure_testkit::{ServerKind, workspace_dir};

use self::failures::Failures;
pub(crate) use self::run::wait_until;
use self::run::{Plan, Run, secs};
use crate::history::Violation;
use crate::holders::Client;
use crate::{Trouble, cases, releases};

/// Takes `[--soak] [--family NAME] [--seconds N] [WORD…]`, and runs the cases whose names contain
/// all the words: those of CI, or all with `--soak`. Returns whether they passed.
///
/// # Errors
/// If no case matches, or the program of a client is missing.
pub fn run(args: &[String]) -> Result<bool, Trouble> {
    let is_soak = args.iter().any(|arg| arg == "--soak");
    let mut storm = if is_soak { secs(120) } else { storms::BURST };
    let mut family = None;
    let mut words = Vec::new();
    let mut args = args.iter().filter(|arg| *arg != "--soak");
    while let Some(arg) = args.next() {
        if arg == "--seconds" {
            let seconds = args.next().and_then(|seconds| seconds.parse().ok());
            storm = secs(seconds.ok_or("--seconds needs a number")?);
        } else if arg == "--family" {
            family = Some(args.next().ok_or("--family needs a name")?.as_str());
        } else {
            words.push(arg.as_str());
        }
    }
    let seed = match env::var("TENURE_SEED") {
        Ok(seed) => seed.parse().map_err(|e| format!("TENURE_SEED={seed}: {e}"))?,
        Err(_) if is_soak => getrandom::u64().map_err(|e| e.to_string())?,
        Err(_) => 1,
    };
    let mut selected = Case::all(plans::of(family), is_soak, seed, storm);
    let has_shops = family.is_none_or(|family| family == "shop");
    let mut shops = if has_shops { shop::Case::all(is_soak) } else { Vec::new() };
    let is_wanted = |name: String| words.iter().all(|word| name.contains(word));
    selected.retain(|case| is_wanted(case.name()));
    shops.retain(|case| is_wanted(case.name()));
    if selected.is_empty() && shops.is_empty() {
        return Err(format!("no case has {words:?} in its name").into());
    }
    for client in Client::ALL {
        if selected.iter().any(|case| case.client == client) {
            client.prepare()?;
        }
    }
    for commit in selected.iter().filter_map(|case| case.plan.release) {
        releases::go_program(commit)?;
    }
    println!("TENURE_SEED={seed}");
    let failures = Failures::default();
    let mut have_passed = true;
    for load in [Load::Light, Load::Heavy, Load::Crowd] {
        let group = selected.extract_if(.., |case| Load::of(&case.plan) == load);
        let trials: Vec<_> =
            group.map(|case| failures.trial(case.name(), move || case.check())).collect();
        if !trials.is_empty() {
            have_passed &= cases::run(trials, "", load.runs_per_processor())?;
        }
    }
    have_passed &= shop::run(shops, &failures)?;
    failures.print();
    Ok(have_passed)
}

/// How much processor time a plan takes. Plans of different loads never run together: a host
/// without time to spare would be a fault that no run has planned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Load {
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
            "storm" | "family_shares" | "new_addresses" | "new_addresses_silent" => Self::Heavy,
            "crowd" | "sale" => Self::Crowd,
            name if name.starts_with("overload") => Self::Crowd,
            _ => Self::Light,
        }
    }

    fn runs_per_processor(self) -> usize {
        if self == Self::Light { 3 } else { 1 }
    }
}

/// A plan for one client and one version of the server.
struct Case {
    plan: Plan,
    client: Client,
    kind: ServerKind,
    is_soak: bool,
    seed: u64,
    /// How long random faults go on.
    storm: Duration,
}

impl Case {
    fn all(plans: Vec<Plan>, is_soak: bool, seed: u64, storm: Duration) -> Vec<Self> {
        let mut cases = Vec::new();
        for mut plan in plans {
            if !is_soak {
                // Unlike the soak, CI may share its host.
                plan.limits.delay = secs(2);
            }
            let clients = if is_soak { plan.clients } else { plan.in_ci };
            let versions = if is_soak { plan.kinds.len() } else { 1 };
            for &client in clients {
                for &kind in plan.kinds.iter().take(versions) {
                    cases.push(Self { plan: plan.clone(), client, kind, is_soak, seed, storm });
                }
            }
        }
        cases
    }

    fn name(&self) -> String {
        let Self { plan, client, kind, .. } = self;
        format!("{}::{}::{}::{}", client.name(), plan.stage.name(), plan.name, kind.name())
    }

    fn check(&self) -> Result<(), Failed> {
        let name = self.name();
        let directory = workspace_dir().join("target/faults");
        fs::create_dir_all(&directory)?;
        let path = directory.join(name.replace("::", "-") + ".jsonl");
        let history = Run::record(self, &path);
        if self.is_soak {
            println!("{name}: {}", history.figures());
        }
        let verdict = judge(history.check(&self.plan.rules));
        verdict.map_err(|reason| format!("{reason}\nhistory: {}", path.display()).into())
    }
}

fn judge(mut violations: Vec<Violation>) -> Result<(), String> {
    if violations.is_empty() {
        return Ok(());
    }
    let count = violations.len();
    violations.sort_by_key(|violation| violation.rule);
    violations.dedup_by_key(|violation| violation.rule);
    let firsts: Vec<_> = violations.iter().map(ToString::to_string).collect();
    Err(format!("{count} violations; the first of each rule:\n{}", firsts.join("\n")))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Case, plans};
    use crate::history::Rule;

    /// A request times out after a quarter of the TTL.
    #[test]
    fn no_case_of_ci_blames_a_client_for_a_delay_that_it_grants_the_host() {
        for case in Case::all(plans::of(None), false, 1, Duration::ZERO) {
            let limits = case.plan.limits;
            if case.plan.rules.contains(&Rule::NoFailedCall) {
                assert!(limits.ttl / 4 >= limits.delay, "{}", case.name());
            }
        }
    }
}
