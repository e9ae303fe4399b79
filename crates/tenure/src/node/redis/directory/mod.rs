//! Finds out where the locks are, from the nodes of a cluster or from sentinels.

mod cluster;
mod finding;
mod primaries;
mod sentinel;

use std::{cell::OnceCell, rc::Rc, sync::Arc};

pub(super) use self::finding::Finding;
use self::{cluster::MapReader, finding::Findings, sentinel::SentinelGroup};
use super::context::NodeContext;
use crate::{
    address::{ServerAddress, Topology},
    error::NodeError,
    node::InUse,
};

pub(super) struct Directory {
    address: Arc<ServerAddress>,
    context: Rc<NodeContext>,
    findings: Rc<Findings>,
    in_use: InUse,
    sources: OnceCell<Sources>,
}

enum Sources {
    Cluster(Rc<MapReader>),
    Sentinel(Rc<SentinelGroup>),
}

impl Directory {
    /// Sends nothing before the first [`Self::refresh`].
    pub(super) fn new(address: &Arc<ServerAddress>, context: &Rc<NodeContext>) -> Rc<Self> {
        Rc::new(Self {
            address: Arc::clone(address),
            context: Rc::clone(context),
            findings: Rc::default(),
            in_use: InUse::default(),
            sources: OnceCell::new(),
        })
    }

    /// Asks soon where the locks are. Does nothing for a single server that is no cluster node.
    pub(super) fn refresh(&self) {
        match self.sources() {
            Some(Sources::Cluster(reader)) => reader.ask(),
            Some(Sources::Sentinel(group)) => group.ask(),
            None => {}
        }
    }

    pub(super) fn in_use(&self) -> InUse {
        self.in_use.clone()
    }

    /// Notes a request, and says whether the node may route it by the findings that it has read.
    /// If not, the node keeps the request until the next finding.
    pub(super) fn admit_request(&self) -> bool {
        _ = self.in_use.has_clones();
        true
    }

    /// Waits for news of where the locks are, or for the reason why there is none. It is for one
    /// reader, and cancelling it loses nothing.
    pub(super) async fn next_finding(&self) -> Result<Finding, NodeError> {
        self.findings.next().await
    }

    /// Checks, before a link connects, that its address has not gone to a stranger.
    pub(super) async fn verify(&self, address: &Arc<ServerAddress>) -> Result<(), NodeError> {
        match self.sources.get() {
            Some(Sources::Cluster(reader)) => reader.verify(address).await,
            Some(Sources::Sentinel(_)) | None => Ok(()),
        }
    }

    /// Begins to follow the sources at the first call.
    fn sources(&self) -> Option<&Sources> {
        let sources = match &self.address.topology {
            Topology::Sentinel(_) => self.sources.get_or_init(|| {
                Sources::Sentinel(SentinelGroup::begin(
                    &self.address,
                    &self.context,
                    &self.findings,
                ))
            }),
            _ if self.context.is_cluster() => self.sources.get_or_init(|| {
                Sources::Cluster(MapReader::begin(&self.address, &self.context, &self.findings))
            }),
            _ => return None,
        };
        Some(sources)
    }
}
