//! Jobs: a lock with the periods in which its job is due.

use std::time::Duration;

use napi_derive::napi;
use tenure_bridge::{self as bridge, Failure, Period, PeriodSetting, ticks};

use crate::{
    call::Call,
    outcome::{Outcome, outcome},
    terms::TERMS,
};

/// The options of a job. TypeScript has checked their types, and that they go together.
#[napi(object, object_to_js = false)]
pub struct JobSettings {
    pub cron: Option<String>,
    pub zone: Option<String>,
    pub was: Vec<String>,
    pub tolerance: Option<f64>,
    pub every: Option<f64>,
    pub name: Option<String>,
    pub keep: Option<f64>,
    pub retries: u32,
    pub force: bool,
    pub wait: f64,
}

#[napi]
pub struct Job {
    lock: bridge::Lock,
    period: Period,
    wait: Duration,
}

#[napi]
impl Job {
    #[napi]
    pub fn once(&self) -> Call {
        self.lock.once(self.period.period.clone(), self.wait).into()
    }

    #[napi]
    pub fn scheduled_runs(&self, catch_up: f64) -> Outcome<ScheduledRuns> {
        let runs = limit("catchUp", catch_up)
            .and_then(|limit| bridge::ScheduledRuns::new(&self.lock, &self.period.period, limit));
        outcome(runs.map(ScheduledRuns))
    }
}

#[napi]
pub struct ScheduledRuns(bridge::ScheduledRuns);

#[napi]
impl ScheduledRuns {
    #[napi]
    pub fn next(&self) -> Call {
        Ok(self.0.next()).into()
    }
}

impl Job {
    pub(crate) fn new(lock: bridge::Lock, settings: JobSettings) -> Result<Self, Failure> {
        Ok(Self { lock, wait: limit("wait", settings.wait)?, period: period_of(settings)? })
    }
}

/// Converts a time limit, of which infinity means none.
fn limit(option: &str, ms: f64) -> Result<Duration, Failure> {
    if ms == f64::INFINITY { Ok(Duration::MAX) } else { TERMS.duration(option, ms) }
}

fn period_of(settings: JobSettings) -> Result<Period, Failure> {
    let zone = settings.zone.unwrap_or_default();
    let mut period = match (settings.cron, settings.every) {
        (Some(expression), _) => Period::cron(ticks::schedule(&expression, &zone)?),
        (None, Some(length)) => Period::every(TERMS.duration("every", length)?),
        (None, None) => Period::named(settings.name.unwrap_or_default()),
    };
    let mut options = vec![
        ("retries", PeriodSetting::Count(settings.retries)),
        ("force", PeriodSetting::Flag(settings.force)),
    ];
    options.extend(settings.tolerance.map(|time| ("tolerance", PeriodSetting::Time(time))));
    options.extend(settings.keep.map(|time| ("keep", PeriodSetting::Time(time))));
    for expression in &settings.was {
        let former = Period::cron(ticks::former_schedule(expression, &zone)?);
        options.push(("was", PeriodSetting::Period(former)));
    }
    for (name, value) in options {
        period = period.with_option(&TERMS, name, value)?;
    }
    period.period.check()?;
    Ok(period)
}
