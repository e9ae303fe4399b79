//! Requests for several locks in one script, and when each lock needs its own.

use crate::error::{NodeError, NodeErrorKind};

/// Whether the refusal of a batch may concern only some of its locks: the user may not access one
/// of the keys, the keys are in several slots, or a proxy cannot reach the server of the first.
pub(super) fn may_concern_some(error: &NodeError) -> bool {
    use NodeErrorKind as Kind;
    matches!(error.kind(), Kind::NoPermission | Kind::WrongNode | Kind::Refused)
}
