//! Fencing tokens grow with each grant, and only then.

use super::{place::Place, subject::patient};
use crate::secs;

pub(super) fn each_grant_has_a_larger_number(at: &Place) {
    let client = at.client();
    let lock = client.lock(&at.key);
    let mut fencing_tokens = Vec::new();
    for _ in 0..3 {
        let guard = lock.acquire().unwrap();
        fencing_tokens.push(guard.fencing_token());
        guard.release().unwrap();
    }
    // After an expired lease.
    let expired = lock.acquire().unwrap();
    fencing_tokens.push(expired.fencing_token());
    let _token = expired.detach();
    at.expire(&lock);
    let held = lock.acquire().unwrap();
    fencing_tokens.push(held.fencing_token());
    // After a steal.
    let stolen = at.client().lock(&at.key).steal().unwrap();
    fencing_tokens.push(stolen.fencing_token());
    // After a forced release.
    lock.force_release().unwrap();
    let last = lock.acquire().unwrap();
    fencing_tokens.push(last.fencing_token());
    assert!(fencing_tokens.is_sorted_by(|a, b| a < b), "{fencing_tokens:?}");
    drop((held, stolen));
    last.release().unwrap();
}

pub(super) fn an_extension_and_a_resumption_keep_the_number(at: &Place) {
    let lock = at.client().lock(&at.key).with_options(patient().ttl(secs(20)));
    let guard = lock.acquire().unwrap();
    let fencing_token = guard.fencing_token();
    guard.extend(secs(30)).unwrap();
    assert_eq!(guard.fencing_token(), fencing_token);
    assert_eq!(at.inspect().last_number, Some(fencing_token));
    let guard = lock.resume(guard.detach()).unwrap().expect("it is held by this token");
    assert_eq!(guard.fencing_token(), fencing_token);
    assert_eq!(at.inspect().last_number, Some(fencing_token));
    guard.release().unwrap();
    assert!(lock.acquire().unwrap().fencing_token() > fencing_token);
}
