//! The next and the missed run of a job.

use std::time::Duration;

/// What is known about the schedule of a job.
#[derive(Clone, Debug)]
#[cfg_attr(not(feature = "cron"), expect(dead_code, reason = "no schedule can be read"))]
pub(crate) enum JobSchedule {
    /// The last run had no schedule.
    None,
    /// The schedule cannot be read, for this reason.
    Unknown(String),
    Known(ScheduledRuns),
}

/// A job's schedule, with its next and its missed run. The times follow RFC 3339, in the schedule's
/// zone.
#[derive(Clone, Debug)]
pub(crate) struct ScheduledRuns {
    pub(crate) expression: String,
    pub(crate) zone: String,
    pub(crate) next: Option<String>,
    pub(crate) next_in: Option<Duration>,
    pub(crate) missed: Option<String>,
}

impl JobSchedule {
    #[cfg(feature = "cron")]
    pub(crate) fn of(
        read: &Result<Option<tenure::job::Schedule>, impl std::error::Error + 'static>,
    ) -> Self {
        let tenure::job::Schedule { calendar, next, next_in, missed, .. } = match read {
            Ok(Some(schedule)) => schedule,
            Ok(None) => return Self::None,
            Err(error) => return Self::Unknown(crate::failure::chain(error)),
        };
        Self::Known(ScheduledRuns {
            expression: calendar.expression().to_owned(),
            zone: calendar.zone().to_owned(),
            next: next.map(|time| calendar.format(time)),
            next_in: *next_in,
            missed: missed.map(|time| calendar.format(time)),
        })
    }

    pub(crate) const fn runs(&self) -> Option<&ScheduledRuns> {
        match self {
            Self::Known(runs) => Some(runs),
            Self::None | Self::Unknown(_) => None,
        }
    }

    pub(crate) fn error(&self) -> Option<&str> {
        match self {
            Self::Unknown(error) => Some(error),
            Self::None | Self::Known(_) => None,
        }
    }
}
