//! `cargo xtask soak`: runs the random tests and the large searches until its time is over.
//!
//! A pass runs each job once. Further passes repeat the random jobs, each time with the next seed.

mod jobs;

use std::collections::BTreeSet;
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use self::jobs::{JOBS, Job};
use crate::command::{CommandFailure, run_quietly};
use crate::invocation::Invocation;
use crate::test::{built, many_at_once};
use crate::watchdog::{self, Outcome};

/// The gate's share of the soak: five minutes of random plans with new seeds. Takes `[--seed N]`.
pub(crate) fn plans(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let args = ["--minutes", "5", "plans"].map(str::to_owned);
    run(Request::parse(&[&args, invocation.args].concat())?)
}

/// Needs the [builds](Request::builds) of the request.
pub(crate) fn run(request: Request) -> Result<(), CommandFailure> {
    let Request { mut jobs, limit, mut seed } = request;
    jobs.iter().try_for_each(|job| check_filters(job))?;
    let began = Instant::now();
    let mut lines = vec!["=== soak".to_owned()];
    let mut failure = None;
    while !jobs.is_empty() && began.elapsed() < limit && failure.is_none() {
        for job in &jobs {
            let started = Instant::now();
            let verdict = run_job(job, seed, limit.saturating_sub(began.elapsed()))?;
            let seconds = started.elapsed().as_secs();
            lines.push(format!(
                "{:<10} seed {seed:<8}{seconds:>6} s  {}",
                job.name,
                verdict.text()
            ));
            if verdict == Verdict::Failed {
                failure = Some(format!("cargo xtask soak --seed {seed} {}", job.name));
            }
        }
        jobs.retain(|job| job.is_random);
        seed += 1;
    }
    println!("{}", lines.join("\n"));
    match failure {
        Some(command) => Err(CommandFailure::new(format!("a test has failed; try `{command}`"))),
        None => Ok(()),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Passed,
    Failed,
    Stopped,
    NotStarted,
}

impl Verdict {
    fn of(outcome: &Outcome) -> Self {
        // libtest goes on after a failure, so a job may have one when the time is over.
        let has_failure = outcome.output.lines().any(|line| line.ends_with("FAILED"));
        match outcome.status {
            Some(status) if status.success() => Self::Passed,
            None if !has_failure => Self::Stopped,
            _ => Self::Failed,
        }
    }

    fn text(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "FAILED",
            Self::Stopped => "stopped at the time limit, without a failure",
            Self::NotStarted => "not started, since the time was over",
        }
    }
}

fn run_job(job: &Job, seed: u64, limit: Duration) -> Result<Verdict, CommandFailure> {
    if limit.is_zero() {
        return Ok(Verdict::NotStarted);
    }
    println!("=== {}, seed {seed}", job.name);
    let mut tests = many_at_once(selected(job)?);
    // libtest would keep a failure's message until the end, which the job may not reach.
    tests.args(["--include-ignored", "--nocapture"]).args(job.filters);
    let outcome = watchdog::run_for(tests.env(SEED, seed.to_string()), limit);
    let outcome =
        outcome.map_err(|e| CommandFailure::new(format!("cannot run {}: {e}", job.name)))?;
    Ok(Verdict::of(&outcome))
}

/// Otherwise a renamed test would leave the soak in silence.
fn check_filters(job: &Job) -> Result<(), CommandFailure> {
    let names = run_quietly(selected(job)?.arg("--list"))?;
    match job.filters.iter().find(|filter| !names.contains(**filter)) {
        Some(filter) => Err(CommandFailure::new(format!(
            "{} has no test with {filter:?} in its name; correct xtask/src/soak/jobs.rs",
            job.program
        ))),
        None => Ok(()),
    }
}

fn selected(job: &Job) -> Result<Command, CommandFailure> {
    let mut program = built::program(job.program)?;
    if let Some(name) = job.except {
        program.args(["--skip", name]);
    }
    Ok(program)
}

/// The testkit reads this variable.
const SEED: &str = "TENURE_SOAK_SEED";

/// The command line.
#[derive(Debug)]
pub(crate) struct Request {
    jobs: Vec<&'static Job>,
    limit: Duration,
    seed: u64,
}

impl Request {
    /// The suites that compile the jobs' programs.
    pub(crate) fn builds(&self) -> BTreeSet<&'static str> {
        self.jobs.iter().map(|job| built::suite_that_builds(job.program)).collect()
    }

    /// Takes `[--minutes N] [--seed N] [JOB…]`.
    pub(crate) fn parse(args: &[String]) -> Result<Self, CommandFailure> {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let mut seed = now.as_secs() % MOST_SEEDS;
        let mut minutes = 60;
        let mut jobs = Vec::new();
        let mut args = args.iter();
        while let Some(arg) = args.next() {
            let mut number = |least| {
                let number = args.next().and_then(|text| text.parse().ok());
                let advice = format!("{arg} needs a number from {least} to {MOST_SEEDS}");
                let number = number.filter(|number| (least..=MOST_SEEDS).contains(number));
                number.ok_or_else(|| CommandFailure::new(advice))
            };
            match arg.as_str() {
                "--minutes" => minutes = number(1)?,
                "--seed" => seed = number(0)?,
                name => jobs.push(job_named(name)?),
            }
        }
        if jobs.is_empty() {
            jobs.extend(JOBS);
        }
        Ok(Self { jobs, limit: Duration::from_secs(60 * minutes), seed })
    }
}

fn job_named(name: &str) -> Result<&'static Job, CommandFailure> {
    JOBS.iter().find(|job| job.name == name).ok_or_else(|| {
        let names: Vec<_> = JOBS.iter().map(|job| job.name).collect();
        CommandFailure::new(format!(
            "unknown argument {name:?}\n\
             usage: cargo xtask soak [--install] [--minutes N] [--seed N] [JOB...]\n\
             the jobs are: {}",
            names.join(", ")
        ))
    })
}

/// Tests multiply the seed, which must not overflow.
const MOST_SEEDS: u64 = 1_000_000;

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::Duration;

    use super::{JOBS, Request, Verdict};
    use crate::watchdog::{self, Outcome};

    fn parse(line: &str) -> Option<Request> {
        Request::parse(&line.split_whitespace().map(str::to_owned).collect::<Vec<_>>()).ok()
    }

    #[test]
    fn names_select_jobs() {
        let request = parse("--minutes 5 lua --seed 7").unwrap();
        assert_eq!(Vec::from_iter(request.jobs.iter().map(|job| job.name)), ["lua"]);
        assert_eq!((request.limit, request.seed), (Duration::from_secs(300), 7));
        assert_eq!(parse("").unwrap().jobs.len(), JOBS.len());
    }

    #[test]
    fn a_soak_that_would_run_nothing_is_refused() {
        for line in ["--minutes 0", "--minutes", "--seed x", "modles"] {
            assert!(parse(line).is_none(), "{line}");
        }
    }

    #[test]
    fn a_failure_before_the_time_limit_counts() {
        let stopped = |output: &str| Verdict::of(&Outcome { status: None, output: output.into() });
        assert_eq!(stopped("test a ... ok\n"), Verdict::Stopped);
        assert_eq!(stopped("test a ... FAILED\ntest b ... ok\n"), Verdict::Failed);
    }

    #[test]
    fn a_job_ends_by_itself_or_at_the_time_limit() {
        let verdict = |script, limit| {
            let outcome = watchdog::run_for(Command::new("sh").args(["-c", script]), limit);
            Verdict::of(&outcome.unwrap())
        };
        let day = Duration::from_secs(86_400);
        assert_eq!(verdict("true", day), Verdict::Passed);
        assert_eq!(verdict("false", day), Verdict::Failed);
        assert_eq!(verdict("sleep 86400", Duration::ZERO), Verdict::Stopped);
    }
}
