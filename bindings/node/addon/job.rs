//! Jobs: a lock with the periods in which its job is due.

use std::time::Duration;

use napi_derive::napi;
use tenure::options::Wait;
use tenure_bridge::{self as bridge, Failure, Period, PeriodSetting, ticks};

use crate::{call::Call, terms::TERMS};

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
}

impl Job {
    pub(crate) fn new(lock: bridge::Lock, settings: JobSettings) -> Result<Self, Failure> {
        let wait = match TERMS.wait(settings.wait)? {
            Wait::Within(longest) => longest,
            Wait::Forever => Duration::MAX,
        };
        Ok(Self { lock, period: period_of(settings)?, wait })
    }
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
