//! Whether a client has ever reached its servers.

use std::cell::Cell;

use tenure_core::Quorum;

use crate::error::{NodeError, NodeErrorKind, Remedy};

/// Whether the client has ever reached its servers. Until then, a wrong address is more likely than
/// an outage, so even a wait without a limit gives up. Afterwards such a wait outlasts every
/// transient error.
#[derive(Debug, Default)]
pub(super) struct Contact(Cell<bool>);

impl Contact {
    pub(super) fn was_made(&self) -> bool {
        self.0.get()
    }

    /// Records that enough nodes have answered a request.
    pub(super) fn record_answer(&self) {
        self.0.set(true);
    }

    /// Records a request that failed at some nodes with `errors`, and succeeded at all others. The
    /// servers count as reached if enough nodes succeeded, or failed in a way that shows that their
    /// address is right.
    pub(super) fn record_errors<'a>(
        &self,
        quorum: Quorum,
        errors: impl IntoIterator<Item = &'a NodeError>,
    ) {
        let silent = errors.into_iter().filter(|error| !is_from_lock_server(error)).count();
        if quorum.nodes().saturating_sub(silent) >= quorum.needed() {
            self.record_answer();
        }
    }
}

/// Whether the error shows that the address is right: it comes from a lock server that cannot grant
/// locks for now. A replica's refusal is excluded, since the address should be the primary's. Too
/// few acknowledgements for `?replicas=N` are excluded too, since that may ask for too many.
fn is_from_lock_server(error: &NodeError) -> bool {
    use NodeErrorKind as Kind;
    error.remedy() == Remedy::AwaitReplicas
        || matches!(
            error.kind(),
            Kind::Busy
                | Kind::CannotSave
                | Kind::Down
                | Kind::Loading
                | Kind::Migrating
                | Kind::NoReplicas
                | Kind::OutOfMemory
                | Kind::TooManyClients
        )
}
