//! Jobs that run by a calendar.
//!
//! The calendars are yearly and half a year away from today, so no period ends during a case.

use std::time::SystemTime;

use tenure::{
    JobState,
    error::AcquireError,
    job::{Calendar, Once, Period},
    list::ListOptions,
};

use super::{
    list::{lacks_scan, list},
    once::due,
    place::Place,
    subject::patient,
};
use crate::secs;

/// The month, from 1, that is about half a year away.
fn far_month() -> u64 {
    const AVERAGE_MONTH: u64 = 2_629_746;
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap();
    (now.as_secs() / AVERAGE_MONTH + 6) % 12 + 1
}

fn yearly(minute_and_hour: &str, zone: &str) -> Calendar {
    Calendar::new(&format!("{minute_and_hour} 1 {} *", far_month()), zone).unwrap()
}

pub(super) fn a_scheduled_time_runs_once_and_the_next_is_shown(at: &Place) {
    // The longest records must fit everywhere.
    let calendar = yearly(&format!("{}30 7", "30,".repeat(62)), "America/New_York");
    let period = Period::cron(calendar.clone());
    let options = patient().label("ü".repeat(32));
    let lock = at.client().with_prefix(&at.key).lock(":job").with_options(options);
    assert_eq!(lock.schedule().unwrap(), None);
    let run = due(lock.once(&period).unwrap());
    assert_eq!(run.scheduled(), calendar.latest(SystemTime::now()));
    assert_eq!(run.previous_calendar(), None);
    run.succeed().unwrap();
    let respelled = Period::cron(yearly("30 7", "America/New_York"));
    let Once::Done(done) = lock.once(&respelled).unwrap() else { panic!("it is not done") };
    assert!(done.period_ends_in > Some(secs(100 * 86_400)), "{done:?}");
    assert_eq!(lock.last_run().unwrap().unwrap().fencing_token, done.fencing_token);
    let schedule = lock.schedule().unwrap().unwrap();
    assert_eq!(schedule.next, calendar.next(SystemTime::now()));
    assert_eq!(schedule.missed, None);
    assert_eq!(schedule.calendar, calendar);
    if !lacks_scan(at) {
        let locks = list(&at.client().with_prefix(&at.key), ListOptions::new()).unwrap();
        let [job] = locks.as_slice() else { panic!("{locks:?}") };
        assert_eq!(job.last_run.as_ref().unwrap().fencing_token, done.fencing_token);
    }
    // The job has left its calendar.
    due(lock.once(&Period::named("release 7")).unwrap()).succeed().unwrap();
    assert_eq!(lock.schedule().unwrap(), None);
}

pub(super) fn another_calendar_is_refused_unless_it_is_forced(at: &Place) {
    let lock = at.client().lock(&at.key).with_options(patient().label("first"));
    let first = Period::cron(yearly("30 7", "UTC"));
    let second = Period::cron(yearly("30 7", "Asia/Kolkata"));
    let is_refused =
        |period: &Period| matches!(lock.once(period), Err(AcquireError::OtherCalendar { .. }));
    due(lock.once(&first).unwrap()).succeed().unwrap();
    let error = lock.once(&second).unwrap_err().to_string();
    assert!(error.contains("in Asia/Kolkata, but first last ran it as '30 7 1 "), "{error}");
    // A forced run from another zone leaves the schedule alone.
    let run = due(lock.once(&second.clone().force()).unwrap());
    assert!(run.kept_calendar().unwrap().ends_with("in UTC"));
    run.succeed().unwrap();
    assert!(is_refused(&second));
    let second = Period::cron(yearly("31 7", "UTC"));
    assert!(is_refused(&second));
    // A forced run that cannot begin changes nothing.
    due(lock.once(&second.clone().force()).unwrap()).withdraw().unwrap();
    assert!(is_refused(&second));
    at.becomes_free();
    let run = due(lock.once(&second.clone().force()).unwrap());
    assert!(run.previous_calendar().unwrap().ends_with("in UTC"));
    run.succeed().unwrap();
    let Once::Done(done) = lock.once(&second).unwrap() else { panic!("it is not done") };
    assert!(matches!(done.state, JobState::Succeeded { .. }));
    assert!(is_refused(&first));
}
