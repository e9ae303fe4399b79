//! The next and the missed run of a job with a calendar, for `tenure status`.

use tenure::{InspectError, Schedule, blocking::Lock};

use crate::{
    duration::{ms, seconds},
    failure::chain,
    json::Object,
    messages::one_line,
};

/// The schedule of a job, if it has a calendar, or why that is unknown.
#[derive(Debug)]
pub(super) struct JobSchedule(Result<Option<Schedule>, InspectError>);

impl JobSchedule {
    /// That of a lock without a job.
    pub(super) const NONE: Self = Self(Ok(None));

    pub(super) fn read(lock: &Lock) -> Self {
        Self(lock.schedule())
    }

    /// The lines for people.
    pub(super) fn lines(&self) -> String {
        let Schedule { calendar, next, next_in, missed, .. } = match &self.0 {
            Ok(Some(schedule)) => schedule,
            Ok(None) => return String::new(),
            Err(error) => return format!("next run: unknown: {}\n", one_line(&chain(error))),
        };
        let missed = missed.map(|time| format!("missed run: {}\n", calendar.format(time)));
        let next = next.map_or_else(|| "never".to_owned(), |time| calendar.format(time));
        let left = next_in.map(|left| format!(", in {}", seconds(left))).unwrap_or_default();
        let by = format!("'{}' in {}", calendar.expression(), calendar.zone());
        format!("{}next run: {next}{left}, by {by}\n", missed.unwrap_or_default())
    }

    /// Appends the members for programs.
    pub(super) fn append_to(&self, object: Object) -> Object {
        let Schedule { calendar, next, next_in, missed, .. } = match &self.0 {
            Ok(Some(schedule)) => schedule,
            Ok(None) => return object,
            Err(error) => return object.text("schedule_error", Some(&chain(error))),
        };
        let schedule = Object::new()
            .text("cron", Some(calendar.expression()))
            .text("tz", Some(calendar.zone()))
            .text("next", next.map(|time| calendar.format(time)).as_deref())
            .number("next_in_ms", next_in.map(ms))
            .flag("missed", missed.is_some())
            .text("missed_at", missed.map(|time| calendar.format(time)).as_deref());
        object.object("schedule", Some(schedule))
    }
}
