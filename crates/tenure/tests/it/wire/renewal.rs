//! Waits for a renewal, in the tests that need real threads or real servers to see one.

use std::{mem, time::Duration};

use tenure::Lease;
use tenure_testkit::eventually;

use crate::{LIMIT, secs};

/// A renewal is due after 2 s, and may be almost 4 s late.
pub(crate) const RENEWED_TTL: Duration = secs(6);

/// Blocks until a renewal has extended the lease. Fails if the lease is lost first.
#[track_caller]
pub(crate) fn await_renewal(lease: &Lease) {
    let mut last = lease.valid_for();
    eventually(LIMIT, "the lease is renewed", || {
        lease.ensure_held().unwrap();
        let left = lease.valid_for();
        left > mem::replace(&mut last, left)
    });
}
