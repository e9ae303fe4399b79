//! What a holder does with a lock is the same whether the lock was free or was handed over.

use std::time::{Duration, Instant};

use tenure::{AcquireError, LockOptions, LossReason, Once, Period, Renewal};

use super::place::{Grant, Place};
use crate::{LIMIT, ms, secs};

pub(super) fn a_detached_lease_keeps_its_ttl_after_its_client_is_closed(at: &Place) {
    // The table in memory exists as long as one of its clients.
    let next = at.client().lock(&at.key);
    for grant in Grant::ALL {
        let client = at.client();
        let lock = client.lock(&at.key).with_options(LockOptions::new().ttl(secs(30)));
        let guard = at.acquire(grant, &lock);
        let number = guard.fencing_token();
        let token = guard.detach();
        client.close().unwrap();
        assert!(at.ttl_left() > secs(2), "{grant:?}");
        let guard = next.resume(token).unwrap().expect("the token holds the lock");
        assert_eq!(guard.fencing_token(), number, "{grant:?}");
        guard.release().unwrap();
    }
}

pub(super) fn a_minimum_hold_does_not_depend_on_how_the_lock_came(at: &Place) {
    let client = at.client();
    let options = LockOptions::new().label("me").ttl(secs(30)).min_hold(secs(30));
    let lock = client.lock(&at.key).with_options(options);
    for grant in Grant::ALL {
        let guard = at.acquire(grant, &lock);
        assert!(guard.valid_for() > Some(secs(2)), "{grant:?}: a crash would cut it short");
        guard.release().unwrap();
        at.all_catch_up(&lock);
        let Err(AcquireError::TimedOut { holder, .. }) = lock.acquire_within(Duration::ZERO) else {
            panic!("{grant:?}: the lock is free");
        };
        assert_eq!(holder.to_string(), "me, cooling down");
        assert!(at.ttl_left() > secs(2), "{grant:?}");
        lock.force_release().unwrap();
    }
}

/// Renewals that are due together share a script wherever the store permits that.
pub(super) fn many_leases_are_all_renewed_and_a_loss_concerns_only_its_own(at: &Place) {
    let ttl = secs(3);
    let client = at.client();
    let lock = |nth| client.lock(format!("{}:{nth}", at.key));
    let acquire = |nth| {
        let grant = if nth < 3 { Grant::HandedOver } else { Grant::Free };
        at.acquire(grant, &lock(nth).with_options(LockOptions::new().ttl(ttl)))
    };
    let mut guards: Vec<_> = (0..20).map(acquire).collect();
    let taken = guards.remove(10);
    lock(10).force_release().unwrap();
    assert_eq!(taken.lost(), LossReason::Gone);
    // A lease that is not renewed shows when the first TTLs of the others are over.
    let unrenewed = LockOptions::new().ttl(ttl + ms(200)).renewal(Renewal::Manual);
    let began = Instant::now();
    lock(20).with_options(unrenewed).acquire_within(LIMIT).unwrap().lost();
    assert!(began.elapsed() > ttl);
    for guard in guards {
        guard.release().unwrap();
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
        let number = run.number();
        let guard = at.acquire_after(&other, || run.succeed().unwrap());
        assert!(guard.fencing_token() > number);
        assert!(matches!(job.once(&period).unwrap(), Once::Done(_)), "{grant:?}");
        guard.release().unwrap();
    }
}
