//! Losing a lease, and keeping it.

use std::thread;

use tenure::{
    LossReason,
    error::{AcquireError, ExtendError, InspectError, Loss, ReleaseError, RevalidateError},
};

use super::place::Place;
use crate::secs;

pub(super) fn all_callers_that_await_the_loss_get_the_same_reason(at: &Place) {
    let guard = at.client().lock(&at.key).acquire().unwrap();
    thread::scope(|scope| {
        let waiters: Vec<_> = (0..4)
            .map(|n| {
                let lease = guard.lease();
                let guard = &guard;
                scope.spawn(move || match n % 2 {
                    0 => guard.lost(),
                    _ => smol::block_on(lease.lost()),
                })
            })
            .collect();
        at.client().lock(&at.key).force_release().unwrap();
        // The holder learns of the loss from any of its own requests.
        let refused = guard.extend(secs(20));
        assert!(
            matches!(refused, Err(ExtendError::NotHeld(Loss { reason: LossReason::Gone, .. }))),
            "{refused:?}"
        );
        for waiter in waiters {
            assert_eq!(waiter.join().unwrap(), LossReason::Gone);
        }
    });
    assert_eq!(guard.lost(), LossReason::Gone, "later callers, too");
}

pub(super) fn the_handle_of_the_work_ends_with_the_release(at: &Place) {
    let lock = at.client().lock(&at.key);
    let guard = lock.acquire().unwrap();
    let lease = guard.lease();
    assert_eq!(lease.ensure_held().map_err(|loss| loss.reason), Ok(()));
    assert_eq!(lease.fencing_token(), guard.fencing_token());
    guard.release().unwrap();
    assert_eq!(lease.ensure_held().map_err(|loss| loss.reason), Err(LossReason::Released));
    assert_eq!(lease.valid_for(), None);
    assert_eq!(smol::block_on(lease.lost()), LossReason::Released);
    let guard = lock.acquire().unwrap();
    assert_eq!(
        lease.ensure_held().map_err(|loss| loss.reason),
        Err(LossReason::Released),
        "a later lease is another"
    );
    guard.release().unwrap();
}

pub(super) fn a_closed_client_holds_nothing_and_says_so(at: &Place) {
    let witness = at.client();
    let client = at.client();
    let lock = client.lock(&at.key);
    drop(client.lock(format!("{}-dropped", at.key)).acquire().unwrap());
    let guard = lock.acquire().unwrap();
    let lease = guard.lease();
    client.close().unwrap();
    assert!(witness.lock(format!("{}-dropped", at.key)).inspect().unwrap().held.is_none());
    assert_eq!(guard.lost(), LossReason::EngineStopped);
    assert_eq!(lease.ensure_held().map_err(|loss| loss.reason), Err(LossReason::EngineStopped));
    assert_eq!(guard.valid_for(), None);
    assert!(matches!(guard.extend(secs(1)), Err(ExtendError::EngineStopped { .. })));
    assert!(matches!(guard.revalidate(), Err(RevalidateError::EngineStopped { .. })));
    assert!(matches!(lock.acquire(), Err(AcquireError::EngineStopped { .. })));
    assert!(matches!(lock.try_acquire(), Err(AcquireError::EngineStopped { .. })));
    assert!(matches!(lock.inspect(), Err(InspectError::EngineStopped { .. })));
    assert!(matches!(lock.nodes(), Err(InspectError::EngineStopped { key: Some(_), .. })));
    assert!(matches!(guard.release(), Err(ReleaseError::EngineStopped { .. })));
}
