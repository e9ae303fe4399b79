//! Addresses of a cluster or of sentinels. Each stands for several servers, but a given lock is on
//! only one of them at a time.

use std::{fmt, sync::Arc};

use tenure_core::{Shown, topology::HostPort};

use super::{Login, ServerAddress, settings::ENCODE};
use crate::error::ConfigError;

/// Whether an address names a single server, a cluster or sentinels.
pub(crate) enum Topology {
    /// One server, which may turn out to be a node of a cluster.
    Single,
    /// A cluster, with some of its nodes.
    Cluster(Vec<HostPort>),
    /// The primary that sentinels name.
    Sentinel(Sentinels),
}

/// The sentinels in an address.
pub(crate) struct Sentinels {
    pub(crate) listed: Vec<HostPort>,
    pub(crate) master_name: String,
    /// The login for the sentinels; `None` if they have none of their own.
    pub(crate) login: Option<Arc<Login>>,
}

/// Where the address of one server in a topology comes from.
#[derive(Clone)]
pub(crate) struct Origin {
    /// The name of the address that the user has written.
    pub(crate) name: Arc<str>,
    pub(crate) source: Source,
    /// The node or sentinel that has reported this server; `None` if none is recorded, as for a
    /// server that the user has listed.
    pub(crate) announced_by: Option<Arc<str>>,
}

/// Who says which server is the primary.
#[derive(Clone, Copy)]
pub(crate) enum Source {
    Cluster,
    Sentinels,
}

impl Topology {
    /// Returns who says which servers are primaries. `Single` gives `Cluster`, since a single
    /// server refers the client to other servers only if it is a node of a cluster.
    pub(super) const fn source(&self) -> Source {
        match self {
            Self::Single | Self::Cluster(_) => Source::Cluster,
            Self::Sentinel(_) => Source::Sentinels,
        }
    }
}

impl fmt::Display for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hosts = match self {
            Self::Single => return Ok(()),
            Self::Cluster(seeds) => seeds,
            Self::Sentinel(sentinels) => {
                write!(f, "{} at ", Shown::new(&sentinels.master_name))?;
                &sentinels.listed
            }
        };
        f.write_str(&hosts.iter().map(ToString::to_string).collect::<Vec<_>>().join(","))
    }
}

/// Checks that an address may be a member of a quorum.
pub(super) fn may_vote(server: &ServerAddress) -> Result<(), ConfigError> {
    let reason = match server.topology {
        Topology::Single if matches!(server.replicas, None | Some(0)) => return Ok(()),
        Topology::Single => "`replicas` has no effect in a quorum, which needs no replicas",
        Topology::Cluster(_) => {
            "a cluster cannot be part of a quorum; write its nodes behind one scheme, and no \
             other address: `redis-cluster://h1,h2`"
        }
        Topology::Sentinel(_) => {
            "sentinels cannot be part of a quorum; write them behind one scheme, and no other \
             address: `redis-sentinel://s1,s2,s3?master_name=NAME`"
        }
    };
    Err(ConfigError::Address { reason: reason.into() })
}

/// Adds a hint with tenure's syntax to an address error, if `text` looks like another client's way
/// to write sentinels, a cluster or a connection string.
pub(super) fn with_form(error: ConfigError, text: &str) -> ConfigError {
    let ConfigError::Address { reason } = error else { return error };
    let text = text.to_ascii_lowercase();
    let mentions = |words: &[&str]| words.iter().any(|word| text.contains(word));
    if mentions(&[",password=", ",ssl=", ",abortconnect="]) {
        // This is a connection string, whose comma-separated options the parser has mistaken for
        // hosts. The parser's error would mislead, so replace it.
        let reason = format!(
            "this is a connection string of Azure or StackExchange.Redis; write \
             `rediss://:password@host:port`, or `redis://` if it has no `ssl=True`; {ENCODE}"
        );
        return ConfigError::Address { reason };
    }
    let (what, form) = if mentions(&["sentinel:", "sentinel=", "sentinelservice", "master_name"]) {
        ("sentinels", "`redis-sentinel://s1,s2,s3?master_name=NAME`")
    } else if mentions(&["cluster:", "cluster=", "node=", "addr="]) {
        ("a cluster", "`redis-cluster://h1,h2`")
    } else {
        return ConfigError::Address { reason };
    };
    if reason.contains(form) {
        return ConfigError::Address { reason };
    }
    ConfigError::Address { reason: format!("{reason}; the form for {what} is {form}") }
}
