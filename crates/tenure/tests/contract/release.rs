//! Releasing: by a call, by a drop, and too late.

use std::time::Duration;

use tenure::{
    LossReason, Token,
    error::{AcquireError, Loss, ReleaseError},
};

use super::{place::Place, subject::patient};
use crate::{LIMIT, LONG, secs};

pub(super) fn a_dropped_guard_releases(at: &Place) {
    drop(at.client().lock(&at.key).acquire().unwrap());
    at.becomes_free();
}

pub(super) fn a_minimum_hold_outlasts_the_release(at: &Place) {
    let lock = at.client().lock(&at.key).with_options(patient().label("me").min_hold(LONG));
    let guard = lock.acquire().unwrap();
    let fencing_token = guard.fencing_token();
    guard.release().unwrap();
    at.all_catch_up(&lock);
    let other = at.client().lock(&at.key);
    let missed = other.acquire_within(Duration::ZERO);
    let Err(AcquireError::TimedOut { holder, .. }) = missed else { panic!("{missed:?}") };
    assert_eq!(holder.to_string(), "me, cooling down");
    at.expire(&other);
    let next = other.acquire_within(LIMIT).unwrap();
    assert!(next.fencing_token() > fencing_token);
    next.release().unwrap();
    // A release by token frees the lock at once.
    lock.release(&lock.acquire().unwrap().detach()).unwrap();
    at.becomes_free();
}

pub(super) fn a_release_after_a_takeover_names_the_new_holder_and_leaves_it_alone(at: &Place) {
    let former = at.client().lock(&at.key);
    let token = former.acquire().unwrap().detach();
    at.expire(&former);
    let lock = at.client().lock(&at.key).with_options(patient().label("next").ttl(secs(20)));
    let other = lock.acquire().unwrap();
    at.all_catch_up(&lock);
    let late = former.release(&token);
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
    let lock = client.lock(&at.key).with_options(patient().ttl(secs(60)));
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
