//! Chooses between the two protocols, and answers the questions of handles that depend on that
//! choice.

use std::io;

use tenure_core::{Inspection, Quorum};

use super::{
    command::Command,
    inbox::{Commands, WeakInbox},
    primary::PrimaryProtocol,
    protocol::Answering,
    quorum::{self, QuorumProtocol},
    request::AcquireRequest,
    run_loop,
};
use crate::{address::Address, error::ConfigError};

/// The protocol of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProtocolKind {
    /// One node decides: a server, a cluster, the primary that sentinels name, or a store.
    Primary,
    /// Several nodes vote.
    Quorum(Quorum),
}

impl ProtocolKind {
    /// Chooses the protocol by the number of addresses. This is the only place that makes the
    /// choice.
    pub(super) fn of(addresses: &[Address]) -> Self {
        match Quorum::new(addresses.len()) {
            Some(quorum) if quorum != Quorum::ONE => Self::Quorum(quorum),
            _ => Self::Primary,
        }
    }

    /// Opens the nodes, and returns the loop that executes the commands with this protocol. Must be
    /// called inside the engine's runtime.
    pub(super) fn start(
        self,
        addresses: &[Address],
        inbox: WeakInbox<Command>,
        commands: Commands<Command>,
    ) -> io::Result<Answering<()>> {
        match self {
            Self::Primary => run_loop::start::<PrimaryProtocol>(addresses, inbox, commands),
            Self::Quorum(_) => run_loop::start::<QuorumProtocol>(addresses, inbox, commands),
        }
    }

    /// How many nodes there are, and how many of them must agree.
    pub(crate) const fn quorum(self) -> Quorum {
        match self {
            Self::Primary => Quorum::ONE,
            Self::Quorum(quorum) => quorum,
        }
    }

    /// Refuses a request that this protocol cannot serve, before anything is sent.
    ///
    /// # Errors
    ///
    /// [`ConfigError`] with the setting that it cannot serve.
    pub(crate) fn check(self, request: &AcquireRequest) -> Result<(), ConfigError> {
        match self {
            Self::Primary => Ok(()),
            Self::Quorum(_) => quorum::check(request),
        }
    }

    /// The state of a lock, from its state on each node that has answered. `None` if it depends on
    /// the other nodes.
    pub(crate) fn merge(self, mut inspections: Vec<Inspection>) -> Option<Inspection> {
        match self {
            Self::Primary => inspections.pop(),
            Self::Quorum(quorum) => quorum::merge_inspections(quorum, inspections),
        }
    }
}
