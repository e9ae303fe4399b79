//! Fencing numbers grow with each grant, and only then.

use tenure::{LockOptions, Renewal};

use tenure_testkit::eventually;

use super::place::Place;
use crate::{LIMIT, ms, secs};

pub(super) fn each_grant_has_a_larger_number(at: &Place) {
    let client = at.client();
    let lock = client.lock(&at.key);
    let mut numbers = Vec::new();
    for _ in 0..3 {
        let guard = lock.acquire().unwrap();
        numbers.push(guard.fencing_token());
        guard.release().unwrap();
    }
    // After an expired lease.
    let short = lock.with_options(LockOptions::new().ttl(ms(30)).renewal(Renewal::Manual));
    let short = short.acquire_within(LIMIT).unwrap();
    numbers.push(short.fencing_token());
    at.becomes_free();
    let held = lock.acquire().unwrap();
    numbers.push(held.fencing_token());
    // After a steal.
    let stolen = at.client().lock(&at.key).steal().unwrap();
    numbers.push(stolen.fencing_token());
    // After a forced release.
    lock.force_release().unwrap();
    let last = lock.acquire().unwrap();
    numbers.push(last.fencing_token());
    assert!(numbers.is_sorted_by(|a, b| a < b), "{numbers:?}");
    drop((short, held, stolen));
    last.release().unwrap();
}

pub(super) fn an_extension_and_a_resumption_keep_the_number(at: &Place) {
    let lock = at.client().lock(&at.key);
    let guard = lock.acquire().unwrap();
    let number = guard.fencing_token();
    guard.extend(secs(30)).unwrap();
    assert_eq!(guard.fencing_token(), number);
    assert_eq!(at.inspect().last_number, Some(number));
    let guard = lock.resume(guard.detach()).unwrap().expect("it is held by this token");
    assert_eq!(guard.fencing_token(), number);
    assert_eq!(at.inspect().last_number, Some(number));
    guard.release().unwrap();
    assert!(lock.acquire().unwrap().fencing_token() > number);
}

/// Each of several servers keeps it for an hour longer, which `fencing/expiry.rs` tests.
pub(super) fn the_last_number_is_forgotten_after_its_retention(at: &Place) {
    let options = LockOptions::new().ttl(ms(300)).renewal(Renewal::Manual).fence_retention(secs(1));
    let lock = at.client().lock(&at.key).with_options(options);
    let first = lock.acquire_within(LIMIT).unwrap().fencing_token();
    let is_forgotten = || lock.inspect().unwrap().last_number.is_none();
    if at.voters().is_none() {
        eventually(LIMIT, "the number is forgotten", is_forgotten);
    }
    assert!(lock.acquire_within(LIMIT).unwrap().fencing_token() > first);
}
