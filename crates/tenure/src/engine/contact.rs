//! Whether a client has ever reached its servers.

use std::cell::Cell;

use tenure_core::Quorum;

use crate::error::{NodeError, NodeErrorKind};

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

    /// Records a request that has failed with `errors`, and succeeded at all other nodes. It counts
    /// as contact if enough nodes have shown that their address is right.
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

/// Whether the error shows that the address is right: a server that has locks says that it cannot
/// grant them for now. A replica's refusal does not, since the address should be its primary's. Nor
/// does a grant that too few replicas acknowledge, since `?replicas=N` may ask for too many.
fn is_from_lock_server(error: &NodeError) -> bool {
    use NodeErrorKind as Kind;
    matches!(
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
