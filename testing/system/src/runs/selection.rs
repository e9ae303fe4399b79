//! Chooses the clients and the versions of the server with which a run tries its plans.

use tenure_testkit::ServerKind::{self, Redis70, Redis88, Valkey91};

use super::run::Plan;
use crate::holders::Client;

/// How many cases each plan has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Selection {
    /// Short cases of the clients that the plan names for CI, on one version of the server.
    Ci,
    /// One case for each engine. Python, Node.js and the command contain the engine of Rust.
    Full,
    /// Each client with each version, to repeat or to investigate a case.
    All,
}

impl Selection {
    /// Whether the cases have all their faults and checks.
    pub(super) fn is_full(self) -> bool {
        self != Self::Ci
    }

    /// Whether storms, crowds and other repetitions go on for minutes.
    pub(super) fn is_long(self) -> bool {
        self == Self::All
    }

    pub(super) fn clients(self, plan: &Plan) -> Vec<Client> {
        let is_engine = |client: &Client| matches!(client, Client::Rust | Client::Go);
        match self {
            Self::Ci => plan.in_ci.to_vec(),
            Self::Full => plan.clients.iter().copied().filter(is_engine).collect(),
            Self::All => plan.clients.to_vec(),
        }
    }

    /// The versions for one client. A plan that names its versions is about their differences, so
    /// the full run keeps all of them. For other plans, the next `turn` has the next version.
    pub(super) fn kinds(self, named: Option<&[ServerKind]>, turn: u64) -> Vec<ServerKind> {
        let kinds = named.unwrap_or(&KINDS).iter().copied();
        match self {
            Self::Ci => kinds.take(1).collect(),
            Self::Full if named.is_none() => {
                let position = usize::try_from(turn % KINDS.len() as u64).unwrap_or_default();
                kinds.skip(position).take(1).collect()
            }
            Self::Full | Self::All => kinds.collect(),
        }
    }
}

const KINDS: [ServerKind; 3] = [Valkey91, Redis88, Redis70];
