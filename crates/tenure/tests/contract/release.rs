//! Releasing: by a call, by a drop, and too late.

use std::time::{Duration, Instant};

use tenure::{AcquireError, LockOptions, Loss, LossReason, ReleaseError, Renewal, Token};

use super::place::Place;
use crate::{LIMIT, ms, secs};

pub(super) fn a_dropped_guard_releases(at: &Place) {
    // The client stays open, so its end does not cause the release.
    let client = at.client();
    let lock = client.lock(&at.key).with_options(LockOptions::new().ttl(secs(600)));
    drop(lock.acquire().unwrap());
    at.becomes_free();
    // The end of the last handle waits until the release is written.
    let other = at.client();
    let guard =
        other.lock(&at.key).with_options(LockOptions::new().ttl(secs(600))).acquire().unwrap();
    drop(other);
    drop(guard);
    at.becomes_free();
}

pub(super) fn a_minimum_hold_outlasts_the_release(at: &Place) {
    let least = ms(500);
    let client = at.client();
    let began = Instant::now();
    let lock = client.lock(&at.key).with_options(LockOptions::new().label("me").min_hold(least));
    let guard = lock.acquire().unwrap();
    let number = guard.fencing_token();
    guard.release().unwrap();
    match at.client().lock(&at.key).acquire_within(Duration::ZERO) {
        Err(AcquireError::TimedOut { holder, .. }) => {
            assert_eq!(holder.to_string(), "me, cooling down");
        }
        other => assert!(began.elapsed() >= least, "{other:?}"),
    }
    let next = at.client().lock(&at.key).acquire_within(LIMIT).unwrap();
    assert!(began.elapsed() >= least && next.fencing_token() > number);
    next.release().unwrap();
    // A release by token frees the lock at once.
    let lock = lock.with_options(LockOptions::new().ttl(secs(600)).min_hold(secs(600)));
    lock.release(&lock.acquire().unwrap().detach()).unwrap();
    at.becomes_free();
}

pub(super) fn releasing_an_expired_lease_is_reported(at: &Place) {
    let client = at.client();
    let lock = client.lock(&at.key);
    let short = lock.with_options(LockOptions::new().ttl(ms(60)).renewal(Renewal::Manual));
    let guard = short.acquire_within(LIMIT).unwrap();
    at.becomes_free();
    let late = guard.release();
    assert!(
        matches!(late, Err(ReleaseError::NotHeld(Loss { reason: LossReason::Expired, .. }))),
        "{late:?}"
    );
    lock.acquire().unwrap().release().unwrap();
}

pub(super) fn a_release_after_a_takeover_names_the_new_holder_and_leaves_it_alone(at: &Place) {
    let client = at.client();
    let short =
        client.lock(&at.key).with_options(LockOptions::new().ttl(ms(60)).renewal(Renewal::Manual));
    let held = short.acquire_within(LIMIT).unwrap();
    at.all_catch_up(&short);
    at.becomes_free();
    let lock =
        at.client().lock(&at.key).with_options(LockOptions::new().label("next").ttl(secs(20)));
    let other = lock.acquire().unwrap();
    at.all_catch_up(&lock);
    let late = held.release();
    let Err(ReleaseError::NotHeld(Loss { reason: LossReason::Taken { holder }, .. })) = late else {
        panic!("{late:?}");
    };
    assert_eq!(holder.to_string(), "next");
    assert!(at.ttl_left() > secs(10));
    assert!(at.client().lock(&at.key).try_acquire().unwrap().is_none());
    other.release().unwrap();
}

pub(super) fn a_second_release_by_token_is_neither_a_loss_nor_contention(at: &Place) {
    let client = at.client();
    let lock = client.lock(&at.key).with_options(LockOptions::new().ttl(secs(60)));
    let already = |token: &Token| {
        let again = lock.release(token);
        let is_already = matches!(again, Err(ReleaseError::AlreadyReleased { .. }));
        assert!(is_already, "{again:?}");
    };
    let token = lock.acquire().unwrap().detach();
    lock.release(&token).unwrap();
    already(&token);
    let other = lock.acquire().unwrap();
    already(&token);
    assert!(at.is_held(), "another's key was touched");
    // A late release has no effect, however often it is repeated.
    let stranger: Token = format!("{:032x}@stranger", 7).parse().unwrap();
    let held_by_another = || {
        let late = lock.release(&stranger);
        let Err(ReleaseError::NotHeld(Loss { reason, .. })) = late else { panic!("{late:?}") };
        assert!(matches!(reason, LossReason::Taken { .. }), "{reason}");
    };
    held_by_another();
    held_by_another();
    other.release().unwrap();
    at.becomes_free();
    let late = lock.release(&stranger);
    let Err(ReleaseError::NotHeld(Loss { reason, .. })) = late else { panic!("{late:?}") };
    assert_eq!(reason, LossReason::Gone);
}
