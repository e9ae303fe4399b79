//! What the answer to a renewal or a release says about a lease's key.

use tenure_core::{Holder, Release, RenewalAnswer};

use crate::{
    engine::ops::Released,
    error::{NodeError, NodeErrors},
    node::Node,
};

/// The state of a lease's key on one node.
#[derive(Clone, Debug)]
pub(in crate::engine) enum KeyState<E = NodeError> {
    /// The node has the key, or has just released it.
    Ours,
    /// The node does not have the key, or may have been without it for a time.
    Gone,
    /// Another client holds the lock.
    Other(Holder),
    /// An earlier release already released the key.
    AlreadyReleased,
    /// The state is unknown, for this reason.
    Indeterminate(E),
}

/// The key's state that decides about the lease: its state on the primary, or on a majority of a
/// quorum.
pub(in crate::engine) type Verdict = KeyState<NodeErrors>;

impl KeyState {
    pub(in crate::engine) fn of_renewal(answer: RenewalAnswer, node: &dyn Node) -> Self {
        match answer {
            RenewalAnswer::Renewed => Self::Ours,
            RenewalAnswer::Gone => Self::Gone,
            RenewalAnswer::Other(holder) => Self::Other(holder),
            RenewalAnswer::Refused(error_text) => Self::Indeterminate(node.refusal(&error_text)),
        }
    }

    pub(in crate::engine) fn of_release(answer: &Result<Released, NodeError>) -> Self {
        match answer.as_ref().map(|answer| &answer.release) {
            Ok(Release::Released(_)) => Self::Ours,
            Ok(Release::Free) => Self::Gone,
            Ok(Release::Other(holder)) => Self::Other(holder.clone()),
            Ok(Release::AlreadyReleased) => Self::AlreadyReleased,
            Err(error) => Self::Indeterminate(error.clone()),
        }
    }

    /// Whether the node says that it does not have the key.
    pub(in crate::engine) const fn is_denial(&self) -> bool {
        !matches!(self, Self::Ours | Self::Indeterminate(_))
    }

    /// The verdict, if this node alone decides.
    pub(in crate::engine) fn into_verdict(self) -> Verdict {
        match self {
            Self::Ours => Verdict::Ours,
            Self::Gone => Verdict::Gone,
            Self::Other(holder) => Verdict::Other(holder),
            Self::AlreadyReleased => Verdict::AlreadyReleased,
            Self::Indeterminate(error) => Verdict::Indeterminate(error.into()),
        }
    }
}
