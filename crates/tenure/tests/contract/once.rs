//! Jobs that run once per period.

use std::thread;

use tenure::{
    JobState,
    error::AcquireError,
    job::{Once, Period},
};

use super::{
    place::Place,
    subject::{Run, patient},
};
use crate::{LIMIT, ms, secs};

/// A period that ends long after the test.
fn release_7() -> Period {
    Period::named("release 7")
}

pub(super) fn due(once: Once<Run>) -> Run {
    let Once::Due(run) = once else { panic!("{once:?}") };
    run
}

pub(super) fn a_job_that_succeeded_is_done_for_its_period(at: &Place) {
    let lock = at.client().lock(&at.key).with_options(patient().label("first"));
    assert_eq!(lock.last_run().unwrap(), None);
    let run = due(lock.once(&release_7()).unwrap());
    let fencing_token = run.fencing_token();
    run.succeed().unwrap();
    let other = at.client().lock(&at.key);
    let Once::Done(record) = other.once(&release_7()).unwrap() else { panic!("it is not done") };
    assert_eq!((record.fencing_token, record.attempt), (fencing_token, 1));
    assert_eq!(record.holder.to_string(), "first");
    assert!(matches!(record.state, JobState::Succeeded { .. }), "{record:?}");
    let last = other.last_run().unwrap().expect("a run");
    assert_eq!((last.fencing_token, last.state), (record.fencing_token, record.state));
    assert!(last.began_ago >= record.began_ago, "{last:?}");
    at.becomes_free();
    // Another period is independent, and so are periods of a length.
    for period in [Period::named("release 8"), Period::every(secs(86_400 * 366))] {
        due(other.once(&period).unwrap()).succeed().unwrap();
        assert!(matches!(other.once(&period).unwrap(), Once::Done(_)));
    }
    assert!(matches!(other.once(&release_7()).unwrap(), Once::Done(_)));
}

pub(super) fn a_job_that_failed_runs_again_only_if_it_may(at: &Place) {
    let lock = at.client().lock(&at.key);
    due(lock.once(&release_7()).unwrap()).fail(3).unwrap();
    let Once::Failed(record) = lock.once(&release_7()).unwrap() else { panic!("it may run") };
    assert!(matches!(record.state, JobState::Failed { code: Some(3), .. }), "{record:?}");
    let again = release_7().retries(1);
    due(lock.once(&again).unwrap()).fail(4).unwrap();
    let Once::Failed(record) = lock.once(&again).unwrap() else { panic!("it may run") };
    assert_eq!(record.attempt, 2);
}

pub(super) fn a_client_that_dies_has_failed(at: &Place) {
    let lock = at.client().lock(&at.key);
    // Dropping it has the same effect as the death of its process: a run without an end.
    drop(due(lock.once(&release_7()).unwrap()));
    at.becomes_free();
    let Once::Failed(record) = lock.once(&release_7()).unwrap() else { panic!("it may run") };
    assert_eq!(record.state, JobState::Started);
    at.becomes_free();
    due(lock.once(&release_7().retries(1)).unwrap()).succeed().unwrap();
}

/// Neither a retry nor the end of a minimum hold is necessary.
pub(super) fn a_job_that_cannot_begin_is_left_to_others(at: &Place) {
    let options = patient().min_hold(secs(60)).ttl(secs(120));
    let lock = at.client().lock(&at.key).with_options(options);
    due(lock.once(&release_7()).unwrap()).withdraw().unwrap();
    at.becomes_free();
    due(at.client().lock(&at.key).once(&release_7()).unwrap()).fail(3).unwrap();
    let Once::Failed(record) = lock.once(&release_7()).unwrap() else { panic!("it may run") };
    assert_eq!(record.attempt, 1);
}

pub(super) fn a_job_is_not_begun_while_another_runs(at: &Place) {
    let lock = at.client().lock(&at.key);
    let other = at.client().lock(&at.key);
    let run = due(lock.once(&release_7()).unwrap());
    at.all_catch_up(&lock);
    for period in [release_7(), release_7().retries(9), Period::named("release 8")] {
        let Once::Running(Some(_)) = other.once(&period).unwrap() else { panic!("{period:?}") };
    }
    run.succeed().unwrap();
}

pub(super) fn a_forced_job_runs_again_but_only_under_the_lock(at: &Place) {
    let lock = at.client().lock(&at.key);
    let forced = release_7().force();
    let run = due(lock.once(&release_7()).unwrap());
    at.all_catch_up(&lock);
    assert!(matches!(lock.once(&forced).unwrap(), Once::Running(Some(_))));
    run.succeed().unwrap();
    // A forced run that cannot begin leaves the success in place.
    due(lock.once_within(&forced, LIMIT).unwrap()).withdraw().unwrap();
    assert!(matches!(lock.once(&release_7().retries(9)).unwrap(), Once::Done(_)));
    due(lock.once_within(&forced, LIMIT).unwrap()).fail(3).unwrap();
    let Once::Failed(record) = lock.once(&release_7()).unwrap() else { panic!("it may run") };
    assert_eq!(record.attempt, 2);
    due(lock.once_within(&forced, LIMIT).unwrap()).succeed().unwrap();
}

pub(super) fn a_wait_ends_with_the_success_of_another_client(at: &Place) {
    let lock = at.client().lock(&at.key);
    let other = at.client().lock(&at.key);
    let period = release_7().retries(1);
    let run = due(lock.once(&period).unwrap());
    at.all_catch_up(&lock);
    thread::scope(|scope| {
        let waiter = at.enqueue(scope, &lock, || other.once_within(&period, LIMIT).unwrap());
        assert!(matches!(lock.once_within(&period, ms(0)).unwrap(), Once::Running(Some(_))));
        run.succeed().unwrap();
        let once = waiter.join().unwrap();
        assert!(matches!(once, Once::Done(_)), "{once:?}");
    });
}

pub(super) fn a_waiter_takes_over_only_if_a_retry_is_permitted(at: &Place) {
    let lock = at.client().lock(&at.key);
    let other = at.client().lock(&at.key);
    let period = release_7().retries(1);
    let after_the_death_of = |run: Run| {
        thread::scope(|scope| {
            let waiter = at.enqueue(scope, &lock, || other.once_within(&period, LIMIT).unwrap());
            drop(run);
            waiter.join().unwrap()
        })
    };
    let retry = due(after_the_death_of(due(lock.once(&period).unwrap())));
    let Once::Failed(record) = after_the_death_of(retry) else { panic!("it may run") };
    assert_eq!((record.attempt, record.state), (2, JobState::Started));
}

/// Their keys, and those of their records, are spread over all servers behind a proxy.
pub(super) fn each_of_many_jobs_runs_once(at: &Place) {
    let client = at.client();
    for job in 0..8 {
        let lock = client.lock(format!("{}:{job}", at.key));
        due(lock.once(&release_7()).unwrap()).succeed().unwrap();
        assert!(matches!(lock.once(&release_7()).unwrap(), Once::Done(_)), "{job}");
        assert!(lock.last_run().unwrap().is_some(), "{job}");
    }
}

pub(super) fn a_bad_period_is_refused(at: &Place) {
    let lock = at.client().lock(&at.key);
    for period in [Period::named(""), Period::every(ms(999)), release_7().keep(ms(1))] {
        let error = lock.once(&period).unwrap_err();
        assert!(matches!(error, AcquireError::Config { .. }), "{error}");
    }
}
