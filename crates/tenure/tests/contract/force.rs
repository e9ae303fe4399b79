//! Stealing a lock, and releasing it by force.

use tenure::{Holder, LossReason};

use super::{place::Place, subject::patient};
use crate::{LONG, secs};

pub(super) fn a_stolen_lock_is_lost_to_its_new_holder(at: &Place) {
    let old = at.client().lock(&at.key).acquire().unwrap();
    let new = at
        .client()
        .lock(&at.key)
        .with_options(patient().ttl(secs(60)).label("thief"))
        .steal()
        .unwrap();
    assert!(new.fencing_token() > old.fencing_token());
    // The holder learns of the loss from any of its own requests.
    old.extend(LONG).unwrap_err();
    let reason = old.lost();
    let LossReason::Taken { holder } = &reason else { panic!("{reason:?}") };
    assert_eq!(holder.to_string(), "thief");
    assert_eq!(old.ensure_held().map_err(|loss| loss.reason), Err(reason));
    assert_eq!(old.valid_for(), None);
    drop(old);
    assert_eq!(new.ensure_held().map_err(|loss| loss.reason), Ok(()));
    // The extension and the release of the old holder do not affect the new holder's key.
    assert!(at.ttl_left() > secs(30) && at.ttl_left() <= secs(60));
    new.release().unwrap();
    // A free lock can be stolen, too.
    at.client().lock(&at.key).steal().unwrap().release().unwrap();
}

pub(super) fn a_lock_released_by_force_is_lost_to_its_holder(at: &Place) {
    let guard = at.client().lock(&at.key).acquire().unwrap();
    at.client().lock(&at.key).force_release().unwrap();
    guard.extend(LONG).unwrap_err();
    assert_eq!(guard.lost(), LossReason::Gone);
    assert!(!at.is_held(), "made again by the extension");
}

pub(super) fn force_release_names_the_holder(at: &Place) {
    let lock = at.client().lock(&at.key).with_options(patient().label("worker 7"));
    let guard = lock.acquire().unwrap();
    let Some(Holder::Tenure(label)) = lock.force_release().unwrap() else { panic!("nobody?") };
    assert_eq!(label.to_string(), "worker 7");
    assert!(!at.is_held());
    assert_eq!(lock.force_release().unwrap(), None);
    drop(guard);
}
