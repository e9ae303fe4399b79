//! What the view asks of its driver, and what the driver reports back.

use std::{sync::Arc, time::Duration};

use tenure_core::topology::{Health, Hearing, HostPort, Monitored, Opinion, SlotMap};

use super::known_ids::KnownIds;
use crate::error::NodeError;

/// A cluster node or a sentinel that the client can ask where the primaries are.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::node::redis) enum Source {
    /// The one server in the user's address, which has turned out to be a node of a cluster.
    Address,
    At(HostPort),
}

#[derive(Debug)]
pub(in crate::node::redis) enum Action {
    /// Ask a source, over the open connection to it or else a new one. The view asks a source one
    /// question at a time.
    Ask(Source, Ask),
    /// Close the connection to a source, and drop its unanswered question.
    Close(Source),
    Report(Result<Finding, NodeError>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::node::redis) struct Ask {
    pub(in crate::node::redis) question: Question,
    /// The delay after which the question is also sent over a new connection, if the open one has
    /// not answered.
    pub(in crate::node::redis) reconnect_after: Option<Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::node::redis) enum Question {
    /// Only connect and log in.
    Hello,
    /// `CLUSTER SLOTS`.
    Slots,
    /// `CLUSTER INFO`.
    Standing,
    /// Which primary a sentinel names. A new connection always asks for the peers, too.
    Primary { with_peers: bool },
    /// `SENTINEL SENTINELS`.
    Peers,
}

#[derive(Debug)]
pub(in crate::node::redis) enum Event {
    Answered(Reply),
    /// The question has failed, and the connection is closed.
    Failed(NodeError),
    /// The connection has ended between two questions.
    Closed,
    /// A sentinel has announced a failover.
    Switched,
}

#[derive(Debug)]
pub(in crate::node::redis) enum Reply {
    Hello,
    Slots(SlotMap),
    /// The node's cluster state and epoch, or `None` if it does not show them.
    Standing(Option<Standing>),
    Primary {
        report: PrimaryReport,
        peers: Option<Peers>,
        /// Whether the reply came over a new connection, and so perhaps from another process than
        /// last time.
        is_new_connection: bool,
    },
    Peers(Peers),
}

/// A cluster node's state and epoch, ordered so that a greater value means a more trustworthy slot
/// map. `is_ok` is compared first, since a replica that is cut off raises its epoch with each
/// election that it loses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::node::redis) struct Standing {
    pub(in crate::node::redis) is_ok: bool,
    pub(in crate::node::redis) epoch: u64,
}

/// What one sentinel says about the primary.
#[derive(Clone, Debug)]
pub(in crate::node::redis) struct PrimaryReport {
    pub(in crate::node::redis) opinion: Opinion,
    pub(in crate::node::redis) health: Health,
    pub(in crate::node::redis) run_id: Option<String>,
    pub(in crate::node::redis) hearing: Option<Hearing>,
}

/// The other sentinels that one sentinel knows.
#[derive(Clone, Debug)]
pub(in crate::node::redis) enum Peers {
    Listed(Vec<Monitored>),
    /// The user lacks the permission to ask for them.
    Hidden,
}

/// The result of a topology refresh: a slot map or a primary. `source` names the server that
/// reported it.
#[derive(Clone, Debug)]
pub(in crate::node::redis) enum Finding {
    Slots {
        map: SlotMap,
        source: Arc<str>,
        /// Whether the source is the single server in the user's address.
        is_from_address: bool,
    },
    Primary {
        primary: HostPort,
        source: Arc<str>,
    },
}

/// The identity that a server must show before a link may use it, since its address may have been
/// reused.
#[derive(Debug)]
pub(in crate::node::redis) enum Proof {
    /// The server's slot map must contain one of these node ids.
    NodeOf {
        ids: KnownIds,
        /// Whether any node of the cluster has answered in the last round.
        is_cluster_alive: bool,
    },
    RunId(String),
}
