//! What the rules judge. Nothing here knows how it was read.

use std::time::Duration;

use tenure_core::topology::SlotMap;

use super::Setup;
use crate::{
    error::NodeError,
    report::{Level, NodeReport},
};

/// A fact, or the reason why it is not known.
pub(super) type Known<T> = Result<T, String>;

/// Everything that was found out about a setup.
#[derive(Debug)]
pub(crate) struct Facts {
    pub(super) setup: Setup,
    /// How many replicas must acknowledge a grant.
    pub(super) acknowledged: u64,
    /// The warnings about the addresses, each with the name of its address.
    pub(super) warnings: Vec<(String, String)>,
    pub(crate) servers: Vec<ServerFacts>,
    pub(super) sentinels: Vec<SentinelFacts>,
    /// The slots of a cluster with several primaries, each of which needs a trial of its own.
    pub(crate) slots: Option<SlotMap>,
}

/// One voter or primary.
#[derive(Debug)]
pub(crate) struct ServerFacts {
    pub(crate) name: String,
    /// The trial of a lock; `None` if no key leads there.
    pub(crate) trial: Option<Trial>,
    /// Whether its address says `durable=yes`.
    pub(super) is_declared_durable: bool,
    /// `None` for a store or a table in memory.
    pub(super) readings: Option<Readings>,
}

/// The result of acquiring and releasing a lock.
#[derive(Debug)]
pub(crate) struct Trial {
    pub(super) trouble: Option<NodeError>,
    pub(super) level: Option<Level>,
}

/// What a server says about itself.
#[derive(Clone, Debug)]
pub(super) struct Readings {
    /// Whether it accepted the connection for these questions.
    pub(super) is_connected: bool,
    pub(super) version: Known<String>,
    pub(super) memory: Known<Memory>,
    pub(super) persistence: Known<Persistence>,
    pub(super) replicas: Known<u64>,
    /// Whether it would accept writes as a replica.
    pub(super) is_writable_replica: Known<bool>,
    /// Its refusal of `WAIT`, if grants need that command.
    pub(super) wait_refusal: Option<String>,
    /// After how long the other nodes of its cluster give it up.
    pub(super) node_timeout: Known<Duration>,
    pub(super) clock: Known<ClockOffset>,
    /// Empty without TLS.
    pub(super) certificates: Vec<Certificate>,
    pub(super) fences: Known<Fences>,
}

#[derive(Clone, Debug)]
pub(super) struct Memory {
    pub(super) used: u64,
    /// `None` without a limit.
    pub(super) max: Option<u64>,
    pub(super) policy: String,
}

/// When a write reaches the disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Persistence {
    /// With the next snapshot, if ever.
    NoLog,
    /// Later, by this `appendfsync`.
    Delayed(String),
    /// Before its reply, except while the server saves its data.
    ExceptWhileSaving,
    /// Before its reply.
    Always,
}

/// How far a server's clock is ahead of this host's.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClockOffset {
    pub(super) ms: i64,
    /// Half the round trip of the measurement.
    pub(super) error_ms: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Certificate {
    /// `server`, `client` or `authority`.
    pub(super) owner: &'static str,
    /// Zero once it has expired.
    pub(super) time_left: Known<Duration>,
}

/// An estimate of a server's fence keys.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Fences {
    pub(super) keys: u64,
    pub(super) bytes: u64,
}

/// One sentinel of the address.
#[derive(Clone, Debug)]
pub(super) enum SentinelFacts {
    /// It accepted no connection.
    Silent {
        name: String,
        reason: String,
    },
    Connected(Known<Monitoring>),
}

/// How a sentinel watches the primary.
#[derive(Clone, Copy, Debug)]
pub(super) struct Monitoring {
    pub(super) down_after: Duration,
    /// The sentinels that it knows, with itself.
    pub(super) sentinels: u64,
    /// How many must agree that the primary is down.
    pub(super) quorum: u64,
}

impl From<NodeReport> for Trial {
    fn from(report: NodeReport) -> Self {
        Self { trouble: report.trouble, level: report.level }
    }
}

impl Readings {
    /// The readings of a server that accepted no connection.
    pub(super) fn hidden(reason: &str) -> Self {
        Self {
            is_connected: false,
            version: Err(reason.into()),
            memory: Err(reason.into()),
            persistence: Err(reason.into()),
            replicas: Err(reason.into()),
            is_writable_replica: Err(reason.into()),
            wait_refusal: None,
            node_timeout: Err(reason.into()),
            clock: Err(reason.into()),
            certificates: Vec::new(),
            fences: Err(reason.into()),
        }
    }
}

impl Memory {
    /// Without a limit, no policy evicts anything.
    pub(super) fn evicts(&self) -> bool {
        self.max.is_some() && self.policy != "noeviction"
    }
}
