//! Re-entry by an owner.

use tenure::{Renewal, Wait, error::AcquireError};

use super::{members::Owner, place::Place, subject::patient};
use crate::{LIMIT, secs};

pub(super) fn an_owner_enters_again_and_its_last_guard_releases(at: &Place) {
    // An owner that waits for itself fails the case instead of hanging.
    let options = patient().ttl(secs(60)).wait(Wait::Within(LIMIT));
    let prices = at.client().with_options(options.clone()).rw_lock(&at.key);
    let lock = prices.write();
    let owner = Owner::new(at.way);
    let outer = owner.acquire(&lock).unwrap();
    assert_eq!(outer.depth(), 1);
    let short = lock.with_options(options.ttl(secs(20)).renewal(Renewal::Manual));
    let inner = owner.acquire(&short).unwrap();
    assert_eq!(inner.depth(), 2);
    assert_eq!(inner.lease().fencing_token(), outer.lease().fencing_token());
    assert!(inner.lease().valid_for().unwrap() > secs(30));
    assert!(at.ttl_left() > secs(30), "the inner TTL has shortened it");
    outer.release().unwrap();
    assert_eq!(inner.depth(), 1);
    assert!(Owner::new(at.way).try_acquire(&lock).unwrap().is_none());
    inner.release().unwrap();
    at.becomes_free();
    if at.refuses_shares(&prices.read()) {
        return;
    }

    let writing = owner.acquire(&lock).unwrap();
    owner.acquire(&prices.read()).unwrap().release().unwrap();
    assert!(prices.read().try_acquire().unwrap().is_none(), "the inner read has ended the write");
    writing.release().unwrap();

    let reading = owner.acquire(&prices.read()).unwrap();
    let upgrade = owner.acquire(&lock);
    assert!(matches!(upgrade, Err(AcquireError::WouldDeadlock { .. })), "{upgrade:?}");
    let writing = at.acquire_after(&lock, || {
        // Without an owner, this reader would wait behind the writer, which waits for the first.
        owner.acquire(&prices.read()).unwrap().release().unwrap();
        reading.release().unwrap();
    });
    writing.release().unwrap();
}
