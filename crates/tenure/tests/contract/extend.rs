//! Extending raises the TTL, never lowers it, and never creates a key.

use std::time::Duration;

use tenure::{
    LossReason, Renewal,
    error::{ConfigError, ExtendError, Loss},
};

use super::{place::Place, subject::patient};
use crate::{ms, secs};

pub(super) fn an_extension_raises_the_ttl(at: &Place) {
    let lock = at.client().lock(&at.key).with_options(patient().ttl(secs(20)).max_ttl(secs(60)));
    let guard = lock.acquire().unwrap();
    guard.extend(secs(60)).unwrap();
    at.all_catch_up(&lock);
    assert!(at.ttl_left() > secs(30) && at.ttl_left() <= secs(60));
    assert!(guard.valid_for().unwrap() > secs(30));
    assert!(guard.valid_for().unwrap() <= ms(60_000 - 602));
    guard.release().unwrap();
}

pub(super) fn an_extension_never_shortens(at: &Place) {
    let lock = at.client().lock(&at.key).with_options(patient().ttl(secs(60)));
    for renewal in [Renewal::Background, Renewal::Manual] {
        let guard = lock.with_options(lock.options().clone().renewal(renewal)).acquire().unwrap();
        guard.extend(secs(20)).unwrap();
        assert!(at.ttl_left() > secs(30));
        assert!(guard.valid_for().unwrap() > secs(30));
        guard.release().unwrap();
    }
}

pub(super) fn an_invalid_ttl_is_refused_before_anything_is_sent(at: &Place) {
    let guard = at.client().lock(&at.key).with_options(patient().ttl(secs(60))).acquire().unwrap();
    for (ttl, error_text) in [
        (Duration::ZERO, "the TTL is zero"),
        (Duration::from_micros(999), "999µs is below 1ms"),
        (ms(9), "9ms is below the minimum of 10ms"),
        (ms((1 << 53) + 1), "above the maximum of 2^53 ms"),
        (Duration::MAX, "above the maximum of 2^53 ms"),
    ] {
        let refused = guard.extend(ttl);
        let Err(ExtendError::Config { error: ConfigError::Ttl(error), .. }) = refused else {
            panic!("{ttl:?}: {refused:?}");
        };
        assert!(error.to_string().contains(error_text), "{error}");
        assert!(at.ttl_left() > secs(30), "changed by {ttl:?}");
    }
    guard.release().unwrap();
}

pub(super) fn a_lost_lease_is_neither_extended_nor_recreated(at: &Place) {
    let guard = at.client().lock(&at.key).acquire().unwrap();
    at.client().lock(&at.key).force_release().unwrap();
    for _ in 0..2 {
        let refused = guard.extend(secs(20));
        assert!(
            matches!(refused, Err(ExtendError::NotHeld(Loss { reason: LossReason::Gone, .. }))),
            "{refused:?}"
        );
        assert!(!at.is_held());
    }
    assert_eq!(guard.valid_for(), None);
}
