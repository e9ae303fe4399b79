//! How tests read results.

use std::error::Error as _;

use tenure::{
    LossReason,
    blocking::LockGuard,
    error::{AcquireError, NoQuorum, NodeError, NodeErrorKind},
};
use tenure_testkit::eventually;

use crate::LIMIT;

/// The node's error inside a failed acquisition.
pub(crate) fn node_error(error: &AcquireError) -> &NodeError {
    match error {
        AcquireError::NoQuorum(none) => &none.failed[0],
        other => panic!("not a node's error: {other}"),
    }
}

/// The errors of the servers, except those that had not answered when the others had decided. On a
/// busy machine that can happen to any server.
pub(crate) fn without_late(none: &NoQuorum) -> Vec<&NodeError> {
    let is_late = |error: &NodeError| {
        error.source().is_some_and(|cause| cause.to_string().contains("had already decided"))
    };
    none.failed.iter().filter(|error| !is_late(error)).collect()
}

/// The kind of error in a failed acquisition.
pub(crate) fn kind_of<T: std::fmt::Debug>(result: Result<T, AcquireError>) -> NodeErrorKind {
    node_error(&result.expect_err("it fails")).kind()
}

/// Waits until a lease is lost.
pub(crate) fn when_lost(guard: &LockGuard) -> LossReason {
    eventually(LIMIT, "the lease is lost", || guard.ensure_held().is_err());
    guard.lost()
}
