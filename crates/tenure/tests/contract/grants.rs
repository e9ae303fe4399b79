//! What a holder does with a lock is the same whether the lock was free or was handed over.

use std::time::Duration;

use tenure::{
    error::AcquireError,
    job::{Once, Period},
};

use super::{
    place::{Grant, Place},
    subject::patient,
};
use crate::LONG;

pub(super) fn a_detached_lease_keeps_its_ttl_after_its_client_is_closed(at: &Place) {
    let next = at.client().lock(&at.key);
    for grant in Grant::ALL {
        let client = at.client();
        let lock = client.lock(&at.key);
        let guard = at.acquire(grant, &lock);
        let fencing_token = guard.fencing_token();
        let token = guard.detach();
        client.close().unwrap();
        assert!(at.ttl_left() > LONG / 2, "{grant:?}");
        let guard = next.resume(token).unwrap().expect("the token holds the lock");
        assert_eq!(guard.fencing_token(), fencing_token, "{grant:?}");
        guard.release().unwrap();
    }
}

pub(super) fn a_minimum_hold_does_not_depend_on_how_the_lock_came(at: &Place) {
    let client = at.client();
    let options = patient().label("me").min_hold(LONG);
    let lock = client.lock(&at.key).with_options(options);
    for grant in Grant::ALL {
        let guard = at.acquire(grant, &lock);
        assert!(guard.valid_for() > Some(LONG / 2), "{grant:?}: a crash would cut it short");
        guard.release().unwrap();
        at.all_catch_up(&lock);
        let Err(AcquireError::TimedOut { holder, .. }) = lock.acquire_within(Duration::ZERO) else {
            panic!("{grant:?}: the lock is free");
        };
        assert_eq!(holder.to_string(), "me, cooling down");
        assert!(at.ttl_left() > LONG / 2, "{grant:?}");
        lock.force_release().unwrap();
    }
}

pub(super) fn a_job_hands_its_lock_over_and_stays_done(at: &Place) {
    let job = at.client().lock(&at.key);
    let other = at.client().lock(&at.key);
    for grant in Grant::ALL {
        let period = Period::named(format!("{grant:?}"));
        let guard = at.acquire(grant, &other);
        at.all_catch_up(&other);
        assert!(matches!(job.once(&period).unwrap(), Once::Running(Some(_))), "{grant:?}");
        guard.release().unwrap();
        at.becomes_free();
        let Once::Due(run) = job.once(&period).unwrap() else { panic!("{grant:?}: it is not due") };
        let fencing_token = run.fencing_token();
        let guard = at.acquire_after(&other, || run.succeed().unwrap());
        assert!(guard.fencing_token() > fencing_token);
        assert!(matches!(job.once(&period).unwrap(), Once::Done(_)), "{grant:?}");
        guard.release().unwrap();
    }
}
