//! What operators and ordinary failures do to a deployment.

use super::{impairment::Impairment, replica_events::Churn};
use crate::{Setup, random::Draw};

/// A deployment, and what is done to it.
#[derive(Clone, Debug)]
pub(super) struct Maintenance {
    pub(super) setup: Setup,
    /// The address names only the first node or sentinel.
    pub(super) has_one_seed: bool,
    /// The address has `?replicas=0`.
    pub(super) ignores_replicas: bool,
    /// The lag of each server, for writes and for news.
    pub(super) lag_ms: u64,
    pub(super) steps: Vec<Step>,
    pub(super) standby: Standby,
}

/// What clients do from before the first procedure until after the last, besides their holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standby {
    Idle,
    /// One holds a lock.
    Holding,
    /// One holds a lock, and another waits for it.
    Waiting,
}

/// A procedure, for the servers of one lock.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub(super) pause_ms: u64,
    pub(super) key: usize,
    pub(super) procedure: Procedure,
}

impl Maintenance {
    /// Whether SAFETY promises one holder at a time: no failover can lose a grant. Among changing
    /// replicas that depends on the course of the run, so `promotions.rs` judges each breach.
    pub(super) fn promises_one_holder(&self) -> bool {
        let is_acknowledged =
            matches!(self.setup, Setup::AcknowledgedCluster | Setup::AcknowledgedSentinel);
        is_acknowledged || self.has_churn() || !self.may_lose_writes()
    }

    pub(super) fn has_churn(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.procedure, Procedure::Churn(_)))
    }

    /// `?replicas=N` does not protect releases from that.
    pub(super) fn may_lose_writes(&self) -> bool {
        self.steps.iter().any(|step| step.procedure.may_lose_writes(self.lag_ms))
    }
}

/// One piece of administration. Times are in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Procedure {
    /// The primary restarts with its data, and loads it for a while.
    Restart {
        down_ms: u64,
    },
    Freeze {
        ms: u64,
    },
    Impair {
        impairment: Impairment,
        ms: u64,
        /// The connections end at its beginning, so that new ones meet it in their handshakes.
        kills_clients: bool,
    },
    /// `FAILOVER` behind one address. The old primary keeps its connections.
    Demote,
    KillClients,
    /// The next reply to each client is lost, with its connection.
    LoseReplies,
    /// A replica restarts without its data.
    RestartReplica {
        down_ms: u64,
    },
    /// `CLUSTER FAILOVER` or `SENTINEL FAILOVER`.
    FailOver {
        is_by_sentinels: bool,
    },
    /// The primary dies, a replica is promoted, and a new replica is added.
    Crash {
        noticed_ms: u64,
        loses_host: bool,
    },
    /// The slot moves to another primary, with a pause before each key.
    Migrate {
        pause_ms: u64,
    },
    /// The primary dies, and a node of another cluster gets its address.
    ReuseAddress,
    /// A successor takes over the primary's name, and the old node stays as its replica.
    MoveName,
    /// Each node is replaced by one with a new address, a shard at a time.
    ReplaceAllNodes,
    /// A replica loses contact for ever, and keeps a map that a failover makes wrong.
    StrandNode,
    /// The sentinels restart, one after the other. Then the host of the first one and of the
    /// primary dies.
    RestartSentinels,
    /// The locks move to a new server, and all but one of the sentinels are told by `MONITOR`.
    MonitorAnew,
    Churn(Churn),
}

impl Procedure {
    pub(super) fn draw(draw: &mut Draw, setup: Setup) -> Self {
        if draw.chance(35) {
            let impairment = Impairment::draw(draw);
            let ms = draw.between_ms(50, 4_000);
            return Self::Impair { impairment, ms, kills_clients: draw.chance(50) };
        }
        let mut choices = vec![
            Self::Restart { down_ms: draw.spread(4_000) },
            Self::Freeze { ms: draw.spread(6_000) },
            Self::KillClients,
            Self::LoseReplies,
        ];
        if matches!(setup, Setup::Server | Setup::OldProtocol) {
            choices.extend([Self::Demote; 2]);
        }
        let is_by_sentinels = matches!(setup, Setup::Sentinel | Setup::AcknowledgedSentinel);
        let is_cluster = matches!(setup, Setup::Cluster | Setup::AcknowledgedCluster);
        if is_by_sentinels || is_cluster {
            let crash = Self::Crash { noticed_ms: draw.spread(8_000), loses_host: draw.chance(50) };
            let fail_over = Self::FailOver { is_by_sentinels };
            choices.extend([crash, crash, fail_over, fail_over]);
            choices.push(Self::RestartReplica { down_ms: draw.spread(5_000) });
        }
        if is_cluster {
            let migrate = Self::Migrate { pause_ms: draw.spread(2_000) };
            choices.extend([migrate, migrate, migrate]);
            choices.extend([
                Self::ReuseAddress,
                Self::MoveName,
                Self::ReplaceAllNodes,
                Self::StrandNode,
            ]);
        }
        if is_by_sentinels {
            choices.push(Self::RestartSentinels);
        }
        if setup == Setup::Sentinel {
            choices.push(Self::MonitorAnew);
        }
        draw.one_of(&choices)
    }

    /// Whether a write that a primary has acknowledged may be missing at its successor.
    const fn may_lose_writes(self, lag_ms: u64) -> bool {
        match self {
            // The old primary goes on taking writes.
            Self::FailOver { is_by_sentinels } => is_by_sentinels,
            Self::MonitorAnew | Self::Churn(_) => true,
            Self::Crash { .. } | Self::ReuseAddress | Self::RestartSentinels => lag_ms > 0,
            _ => false,
        }
    }
}
