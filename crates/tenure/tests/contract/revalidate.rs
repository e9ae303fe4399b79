//! Asking the servers whether a lease is still held.

use tenure::{
    LossReason,
    error::{Loss, RevalidateError},
};

use super::{place::Place, subject::patient};
use crate::secs;

pub(super) fn a_lease_lost_for_another_reason_is_not_revalidated(at: &Place) {
    let lock = at.client().lock(&at.key);
    let guard = lock.acquire().unwrap();
    lock.force_release().unwrap();
    // The holder learns that from its request.
    for _ in 0..2 {
        let proved = guard.revalidate();
        assert!(
            matches!(proved, Err(RevalidateError::NotHeld(Loss { reason: LossReason::Gone, .. }))),
            "{proved:?}"
        );
        assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Err(LossReason::Gone));
        assert!(!at.is_held(), "created again");
    }
}

pub(super) fn revalidating_a_held_lease_keeps_it(at: &Place) {
    let lock = at.client().lock(&at.key).with_options(patient().ttl(secs(60)).max_ttl(secs(600)));
    let guard = lock.acquire().unwrap();
    guard.revalidate().unwrap();
    assert!(guard.valid_for().unwrap() > secs(30));
    // The call does not shorten an extended lease.
    guard.extend(secs(600)).unwrap();
    guard.revalidate().unwrap();
    assert!(guard.valid_for().unwrap() > secs(300));
    at.all_catch_up(&lock);
    assert!(at.ttl_left() > secs(300));
    guard.release().unwrap();
}
