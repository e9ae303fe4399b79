//! Acquiring: at once, during a wait, and without success.

use std::thread;

use tenure::{LockOptions, Wait, error::AcquireError};

use super::{place::Place, subject::patient};
use crate::{LONG, ms};

pub(super) fn a_free_lock_is_acquired_and_a_released_one_again(at: &Place) {
    let lock = at.client().lock(&at.key);
    let guard = lock.acquire().unwrap();
    assert_eq!(guard.key().as_bytes(), at.key.as_bytes());
    assert!(at.is_held());
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    // The TTL, less the drift allowance, less the time that has passed.
    assert!(guard.valid_for().unwrap() <= LONG - LONG / 100 - ms(2));
    guard.release().unwrap();
    assert!(!at.is_held());
    lock.acquire().unwrap().release().unwrap();
    lock.try_acquire().unwrap().expect("a free lock").release().unwrap();
}

pub(super) fn a_busy_lock_is_a_result_and_not_an_error(at: &Place) {
    let guard = at.client().lock(&at.key).acquire().unwrap();
    assert!(at.client().lock(&at.key).try_acquire().unwrap().is_none());
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    guard.release().unwrap();
}

pub(super) fn a_lock_is_not_reentrant(at: &Place) {
    let client = at.client();
    let lock = client.lock(&at.key);
    let guard = lock.acquire().unwrap();
    assert!(lock.try_acquire().unwrap().is_none());
    assert!(client.lock(&at.key).try_acquire().unwrap().is_none());
    // The second attempt must not shorten the first one's lease.
    assert!(at.is_held());
    guard.release().unwrap();
}

/// The waiter has the default settings, so it may rely on the notification of a hand-over. A pause
/// of the host ends such a lease, and so the case only looks at its fencing token.
pub(super) fn a_lock_released_during_the_wait_is_acquired(at: &Place) {
    let guard = at.client().lock(&at.key).acquire().unwrap();
    let first = guard.fencing_token();
    let waiting = at.client().lock(&at.key).with_options(LockOptions::new());
    let guard = at.acquire_after(&waiting, || guard.release().unwrap());
    assert!(guard.fencing_token() > first);
}

pub(super) fn a_wait_of_zero_is_one_try(at: &Place) {
    let lock = at.client().lock(&at.key);
    let options = patient().wait(Wait::Within(ms(0)));
    let other = at.client().lock(&at.key).with_options(options);
    let guard = lock.acquire().unwrap();
    assert!(matches!(other.acquire(), Err(AcquireError::TimedOut { .. })));
    assert!(matches!(other.acquire_within(ms(0)), Err(AcquireError::TimedOut { .. })));
    guard.release().unwrap();
    other.acquire().unwrap().release().unwrap();
    other.acquire_within(ms(0)).unwrap().release().unwrap();
}

pub(super) fn an_unlimited_wait_ends_with_the_release(at: &Place) {
    let guard = at.client().lock(&at.key).acquire().unwrap();
    let waiting = at.client().lock(&at.key).with_options(patient().wait(Wait::Forever));
    thread::scope(|scope| {
        let waiter = at.enqueue(scope, &waiting, || waiting.acquire());
        assert!(!waiter.is_finished());
        guard.release().unwrap();
        waiter.join().unwrap().unwrap().release().unwrap();
    });
}

pub(super) fn a_wait_that_timed_out_names_the_holder(at: &Place) {
    let guard = at.client().lock(&at.key).with_options(patient().label("a b")).acquire().unwrap();
    let missed = at.client().lock(&at.key).acquire_within(ms(0));
    let Err(AcquireError::TimedOut { holder, .. }) = missed else { panic!("{missed:?}") };
    assert_eq!(holder.to_string(), "a b");
    assert!(!holder.is_foreign());
    guard.release().unwrap();
}
