//! Hosts with a job's old and new schedule, or with old and new rules for its time zone, call side
//! by side.

use std::{
    collections::BTreeSet,
    iter,
    ops::ControlFlow::Continue,
    sync::Arc,
    time::{Duration, SystemTime},
};

use proptest::{prelude::*, sample::select, test_runner::RngSeed};
use tenure_core::{FencingToken, HolderLabel, JobRecord, JobState, LockKey, RecordName, Timestamp};
use tenure_testkit::{scale, soak_seed};

use super::{Schedule, call::Call};
use crate::{
    calendar::Calendar,
    engine::RecordRead,
    lock::{Period, period::unix_us},
};

/// Their times are multiples of five minutes, and some are the same.
const EXPRESSIONS: [&str; 9] = [
    "*/5 * * * *",
    "@hourly",
    "0 2 * * *",
    "0 3 * * *",
    "30 2 * * *",
    "0 9-17 * * mon-fri",
    "0 3 * * sun; 5 3 * * *",
    "0 3 * * mon",
    "0 3 1 * *",
];
const ZONES: [&str; 3] = ["UTC", "America/New_York", "Asia/Kolkata"];

/// 2027-03-10, four days before the clocks of New York change.
const FIRST_SECOND: u64 = 1_804_636_800;
const MINUTE: Duration = Duration::from_secs(60);

/// A job's record, and the scheduled times of its runs.
#[derive(Default)]
struct Job {
    stored: Option<Vec<u8>>,
    runs: Vec<SystemTime>,
}

impl Job {
    /// Runs the job if it is due. The lock makes that one step.
    fn call(&mut self, period: &Period, at: SystemTime) {
        let key = LockKey::new("job").unwrap();
        let name = RecordName::cron();
        let wall_us = unix_us(at);
        let record = self.stored.as_deref().map(|bytes| JobRecord::read(bytes).unwrap());
        let read = RecordRead {
            record,
            wall_us,
            answered: Timestamp::default(),
            is_missing_somewhere: false,
            doubt: None,
            evicted: None,
        };
        let call = Call::new(&key, period, &name, wall_us);
        let Ok(Continue(due)) = call.decide(&read) else { return };
        let token = FencingToken::new(wall_us).unwrap();
        let mut record = call.start(&due, token, HolderLabel::default());
        record.state = JobState::Succeeded { took: Duration::ZERO };
        self.runs.push(time(record.period));
        self.stored = Some(record.to_bytes());
    }
}

fn time(second: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(second)
}

fn schedule() -> impl Strategy<Value = Calendar> {
    (select(&EXPRESSIONS[..]), select(&ZONES[..]))
        .prop_map(|(expression, zone)| Calendar::new(expression, zone).unwrap())
}

fn times_after(schedule: &Calendar, after: SystemTime) -> impl Iterator<Item = SystemTime> {
    iter::successors(schedule.next(after), |time| schedule.next(*time))
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: scale(32, 2000).try_into().unwrap(),
        rng_seed: RngSeed::Fixed(0x5eed + soak_seed()),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// Two hosts get the new schedule, and two keep the old one. Each call is up to a minute early
    /// or three minutes late.
    #[test]
    fn a_change_of_schedule_loses_no_run_and_repeats_none(
        old in schedule(),
        new in schedule(),
        after_minutes in 0..7 * 1440_u32,
        delays in prop::collection::vec(0..240_u64, 5..12),
    ) {
        let changed = time(FIRST_SECOND + 1) + MINUTE * after_minutes;
        let new_times: Vec<_> = times_after(&new, changed).take(4).collect();
        let last_old = old.latest(changed).unwrap();
        // The old hosts call until the first new time, and around each later one.
        let mut old_times: BTreeSet<_> = times_after(&old, last_old - MINUTE).take(6).collect();
        for time in &new_times {
            old_times.extend(old.latest(*time));
            old_times.extend(old.next(*time));
        }
        old_times.retain(|time| *time <= new_times[3]);
        let old_period = Period::cron(old.clone());
        let new_period = Period::cron(new).was(old);
        let mut delays = delays.into_iter().map(Duration::from_secs).cycle();
        let mut calls = Vec::new();
        for _host in 0..2 {
            let of_old = old_times.iter().map(|time| (time, &old_period));
            for (time, period) in of_old.chain(new_times.iter().map(|time| (time, &new_period))) {
                calls.push((*time - MINUTE + delays.next().unwrap(), period));
            }
        }
        calls.sort_by_key(|(at, _)| *at);

        let mut job = Job::default();
        for (at, period) in calls {
            job.call(period, at);
        }

        prop_assert!(job.runs.is_sorted_by(|one, next| one < next), "repeated: {:?}", job.runs);
        let before_change = old_times.iter().filter(|time| **time < new_times[0]);
        for time in before_change.chain(&new_times) {
            prop_assert!(job.runs.contains(time), "lost: {:?} of {:?}", time, job.runs);
        }
        for run in &job.runs {
            prop_assert!(new_times.contains(run) || old_times.contains(run), "unscheduled: {:?}", run);
        }
    }
}

#[test]
fn a_late_host_with_the_old_schedule_does_not_repeat_a_time_of_both() {
    let daily = Calendar::new("@daily", "UTC").unwrap();
    let minutely = Period::cron(Calendar::new("* * * * *", "UTC").unwrap()).was(daily.clone());
    let midnight = time(FIRST_SECOND);
    let mut job = Job::default();
    job.call(&minutely, midnight);
    // The period of that run has ended by now.
    job.call(&Period::cron(daily), midnight + Duration::from_secs(40));
    assert_eq!(job.runs, [midnight]);
}

/// Two versions of one time zone's rules, by which each time is an hour earlier in the first.
const VERSIONS: [&str; 2] = ["+01:00", "UTC"];

impl Job {
    /// The record as a host with this version of the zone reads it, since the zone's name is the
    /// same in all versions.
    fn seen_in(&self, version: &str) -> Option<JobRecord> {
        let mut record = JobRecord::read(self.stored.as_deref()?).unwrap();
        Arc::make_mut(record.calendar.as_mut().unwrap()).zone = version.to_owned();
        Some(record)
    }

    fn call_in(&mut self, version: &str, expression: &str, at: SystemTime) {
        self.stored = self.seen_in(version).map(|record| record.to_bytes());
        self.call(&Period::cron(Calendar::new(expression, version).unwrap()), at);
    }
}

fn first_times(expression: &str, version: &str) -> Vec<SystemTime> {
    let calendar = Calendar::new(expression, version).unwrap();
    times_after(&calendar, time(FIRST_SECOND) + MINUTE * 30).take(6).collect()
}

#[test]
fn an_update_of_the_time_zone_skips_no_run() {
    for expression in ["0 3 1 * *", "0 3 * * *", "0 */6 * * *"] {
        for [old, new] in [VERSIONS, [VERSIONS[1], VERSIONS[0]]] {
            let mut job = Job::default();
            let before = first_times(expression, old)[0];
            job.call_in(old, expression, before);
            let after = first_times(expression, new)[1];

            let record = job.seen_in(new).unwrap();
            let schedule_at = |now| {
                Schedule::of_record(Some(&record), record.number, unix_us(now)).unwrap().unwrap()
            };
            assert_eq!(schedule_at(after - MINUTE).next, Some(after), "{expression}");
            assert_eq!(schedule_at(after - MINUTE).missed, None, "{expression}");
            let late = after + (first_times(expression, new)[2].duration_since(after).unwrap()) / 2;
            assert_eq!(schedule_at(late).missed, Some(after), "{expression}");

            job.call_in(new, expression, after);
            assert_eq!(job.runs, [before, after], "{expression} from {old} to {new}");
        }
    }
}

#[test]
fn hosts_with_two_versions_of_a_time_zone_run_each_time_once() {
    for expression in ["0 */2 * * *", "0 9,11 * * *", "0 3 * * *", "0 3 1 * *"] {
        let [early, late] = VERSIONS.map(|version| first_times(expression, version));
        // Either host may be the first to call.
        for skipped in [0, 1] {
            let of_early = early.iter().map(|at| (*at, VERSIONS[0])).skip(skipped);
            let mut calls: Vec<_> = of_early.collect();
            calls.extend(late.iter().map(|at| (*at, VERSIONS[1])));
            calls.sort_unstable();

            let mut job = Job::default();
            for (at, version) in calls {
                job.call_in(version, expression, at);
            }

            assert_eq!(job.runs.len(), late.len(), "{expression}: {:?}", job.runs);
        }
    }
}
