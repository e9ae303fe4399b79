//! The periods of jobs, and their options by name.

use std::time::Duration;

use tenure::job::{self, Calendar};

use crate::{failure::Failure, terms::Terms};

/// When a job is due.
#[derive(Clone, Debug)]
pub struct Period {
    pub period: job::Period,
    /// The schedule, if there is one, so that another period can name it in `was`.
    calendar: Option<Calendar>,
}

/// The value of a period's option. The host has checked that it has the right type.
#[derive(Debug)]
pub enum PeriodSetting {
    /// A duration, in the host language's unit of time.
    Time(f64),
    Count(u32),
    Flag(bool),
    Period(Period),
}

impl Period {
    pub const fn every(length: Duration) -> Self {
        Self { period: job::Period::every(length), calendar: None }
    }

    pub fn named(name: String) -> Self {
        Self { period: job::Period::named(name), calendar: None }
    }

    pub fn cron(calendar: Calendar) -> Self {
        Self { period: job::Period::cron(calendar.clone()), calendar: Some(calendar) }
    }

    /// Sets the option `name`.
    pub fn with_option(
        self,
        terms: &Terms,
        name: &str,
        value: PeriodSetting,
    ) -> Result<Self, Failure> {
        use PeriodSetting::{Count, Flag, Time};

        let Self { period, calendar } = self;
        let time = |amount| terms.duration(name, amount);
        let period = match (name, value) {
            ("keep", Time(amount)) => period.keep(time(amount)?),
            ("delayed_by", Time(amount)) => period.delayed_by(time(amount)?),
            ("tolerance", Time(amount)) => period.tolerance(time(amount)?),
            ("retries", Count(retries)) => period.retries(retries),
            ("force", Flag(true)) => period.force(),
            ("force", Flag(false)) => period,
            ("was", PeriodSetting::Period(former)) => {
                period.was(former.calendar.ok_or_else(|| Failure::invalid(name, NO_SCHEDULE))?)
            }
            _ => return Err(Failure::invalid(name, "there is no such option")),
        };
        Ok(Self { period, calendar })
    }
}

const NO_SCHEDULE: &str = "it must be a period from Period.cron";
