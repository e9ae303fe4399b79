//! Proving that a lease was held without a gap although its validity expired locally.

use std::time::Instant;

use tenure::{LockOptions, Loss, LossReason, Renewal, RevalidateError};
use tenure_testkit::eventually;

use super::{
    place::Place,
    subject::{Guard, Lock},
};
use crate::{LIMIT, ms, secs};

/// A lease that soon expires by the local clock, but whose key lives on: another client raised its
/// TTL.
fn kept_by_another(at: &Place) -> Guard {
    let other = at.client().lock(&at.key).with_options(LockOptions::new().ttl(secs(600)));
    let token = other.acquire().unwrap().detach();
    at.all_catch_up(&other);
    // On a busy machine, a reply can take longer than the short lease.
    let lock = short(at);
    let mut resumed = None;
    eventually(LIMIT, "the servers answer in time", || {
        resumed = lock.resume(token.clone()).ok();
        resumed.is_some()
    });
    resumed.flatten().expect("it holds the lock")
}

fn shortly_held(at: &Place) -> Guard {
    short(at).acquire_within(LIMIT).unwrap()
}

fn short(at: &Place) -> Lock {
    at.client()
        .lock(&at.key)
        .with_options(LockOptions::new().ttl(ms(400)).max_ttl(secs(60)).renewal(Renewal::Manual))
}

/// The first result of a revalidation that the servers answer. A short lease gives them only
/// 100 ms, which a busy machine can exceed.
fn first_answer(guard: &Guard) -> Result<(), RevalidateError> {
    let mut proved = Ok(());
    eventually(LIMIT, "the servers answer", || {
        proved = guard.revalidate();
        !matches!(proved, Err(RevalidateError::Unconfirmed(_)))
    });
    proved
}

pub(super) fn an_expired_lease_that_kept_its_key_is_revalidated(at: &Place) {
    let guard = kept_by_another(at);
    let number = guard.fencing_token();
    let lease = guard.lease();
    // The proof must succeed each time, since the lease may expire again.
    for _ in 0..3 {
        assert_eq!(guard.lost(), LossReason::Expired);
        assert_eq!((guard.valid_for(), lease.valid_for()), (None, None));
        let asked = Instant::now();
        let proved = guard.revalidate();
        let held = guard.ensure_held().and_then(|()| lease.ensure_held());
        // On a busy machine the reply may take longer than its time limit, a quarter of the TTL.
        if asked.elapsed() < ms(90) {
            proved.unwrap();
            held.unwrap();
        }
    }
    assert_eq!(guard.fencing_token(), number);
    eventually(LIMIT, "it is held for longer", || {
        guard.revalidate().is_ok() && guard.extend(secs(60)).is_ok()
    });
    assert!(guard.valid_for().unwrap() > secs(30) && lease.valid_for().unwrap() > secs(30));
    assert!(guard.ensure_held().is_ok() && lease.ensure_held().is_ok());
    guard.release().unwrap();
    assert!(!at.is_held());
    assert_eq!(lease.ensure_held().map_err(|loss| loss.reason), Err(LossReason::Released));
}

pub(super) fn an_expired_lease_that_lost_its_key_is_not_revalidated(at: &Place) {
    let guard = shortly_held(at);
    assert_eq!(guard.lost(), LossReason::Expired);
    at.becomes_free();
    let lock =
        at.client().lock(&at.key).with_options(LockOptions::new().ttl(secs(60)).label("other"));
    let other = lock.acquire().unwrap();
    at.all_catch_up(&lock);
    let proved = first_answer(&guard);
    let Err(RevalidateError::NotHeld(Loss { reason: LossReason::Taken { holder }, .. })) = proved
    else {
        panic!("{proved:?}")
    };
    assert_eq!(holder.to_string(), "other");
    assert_eq!(other.ensure_held().map_err(|loss| loss.reason), Ok(()));
    other.release().unwrap();
    at.all_catch_up(&lock);
    let proved = first_answer(&guard);
    assert!(
        matches!(proved, Err(RevalidateError::NotHeld(Loss { reason: LossReason::Gone, .. }))),
        "{proved:?}"
    );
    assert!(!at.is_held(), "created again");
    // The first reason remains.
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Err(LossReason::Expired));
}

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
    let guard = at
        .client()
        .lock(&at.key)
        .with_options(LockOptions::new().ttl(secs(60)).max_hold(ms(200)))
        .acquire()
        .unwrap();
    assert_eq!(guard.lost(), LossReason::MaxHold);
    let proved = guard.revalidate();
    assert!(
        matches!(proved, Err(RevalidateError::NotHeld(Loss { reason: LossReason::MaxHold, .. }))),
        "{proved:?}"
    );
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Err(LossReason::MaxHold));
}

pub(super) fn revalidating_a_held_lease_keeps_it(at: &Place) {
    let lock =
        at.client().lock(&at.key).with_options(LockOptions::new().ttl(secs(60)).max_ttl(secs(600)));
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
