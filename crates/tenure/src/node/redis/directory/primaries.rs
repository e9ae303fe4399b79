//! Opens an inquiry at each primary of a node, or at each of its sentinels.

use std::{rc::Rc, sync::Arc};

use tenure_core::topology::{HostPort, SlotMap};

use super::{Directory, Finding, Sources};
use crate::{
    address::Topology,
    clock,
    error::{NodeError, NodeErrorKind},
    node::redis::{handshake::Mode, inquiry::Inquiry, socket::CONNECT_LIMIT},
    runtime::task,
};

type Inquiries = Vec<Result<Inquiry, NodeError>>;

impl Directory {
    pub(in crate::node::redis) async fn inquire_at_primaries(self: Rc<Self>) -> Inquiries {
        let inquiries = match self.address.topology {
            Topology::Single => self.inquire_at_address().await,
            Topology::Cluster(_) => self.inquire_in_cluster(None).await,
            Topology::Sentinel(_) => match self.named_primary().await {
                Ok(primary) => Ok(vec![self.inquire_at(&primary).await]),
                Err(error) => Err(error),
            },
        };
        inquiries.unwrap_or_else(|error| vec![Err(error)])
    }

    pub(in crate::node::redis) async fn inquire_at_sentinels(self: Rc<Self>) -> Inquiries {
        let Topology::Sentinel(sentinels) = &self.address.topology else { return Vec::new() };
        let Some(Sources::Sentinel(group)) = self.sources() else { return Vec::new() };
        task::all(sentinels.listed.iter().map(|sentinel| group.connect(sentinel))).await
    }

    /// The user's address may be that of one node of a cluster.
    async fn inquire_at_address(&self) -> Result<Inquiries, NodeError> {
        let inquiry = Inquiry::at_server(Arc::clone(&self.address), &self.context).await?;
        match inquiry.mode {
            Mode::Sentinel => return Err(inquiry.wrong_address()),
            Mode::Cluster if self.context.is_vote => return Err(inquiry.wrong_address()),
            Mode::Cluster => self.context.learn_cluster(),
            Mode::Standalone | Mode::Other => {}
        }
        if self.context.is_cluster() {
            return self.inquire_in_cluster(Some(inquiry)).await;
        }
        Ok(vec![Ok(inquiry)])
    }

    /// Reads the map anew, since the known one may lack a shard that this client has never used.
    async fn inquire_in_cluster(
        &self,
        at_address: Option<Inquiry>,
    ) -> Result<Inquiries, NodeError> {
        let map = Rc::new(self.fresh_map().await?);
        let primaries: Vec<_> = map.nodes().iter().filter(|node| map.is_primary(node)).collect();
        let at_shard = async |primary: &HostPort| {
            let mut inquiry = self.inquire_at(primary).await?;
            inquiry.shard = Some((primary.clone(), Rc::clone(&map)));
            Ok(inquiry)
        };
        let mut inquiries = match at_address {
            // As long as the address itself serves, its announced one need not be reachable.
            Some(only) if primaries.len() == 1 && !only.is_replica() => vec![Ok(only)],
            _ => task::all(primaries.into_iter().map(at_shard)).await,
        };
        if !map.is_complete() {
            let error = NodeError::new(&self.name(), NodeErrorKind::Down);
            inquiries.push(Err(error.with_source("some slots have no primary")));
        }
        Ok(inquiries)
    }

    async fn fresh_map(&self) -> Result<SlotMap, NodeError> {
        match self.sources() {
            Some(Sources::Cluster(reader)) => reader.read().await,
            _ => Err(NodeError::new(&self.name(), NodeErrorKind::Protocol)),
        }
    }

    /// The primary that the sentinels name. Once they have named one, the node follows them.
    async fn named_primary(&self) -> Result<HostPort, NodeError> {
        if !matches!(self.findings.latest(), Some(Ok(_))) {
            self.refresh();
            let limit = clock::now() + 2 * CONNECT_LIMIT;
            self.context.timers.timeout_at(limit, self.findings.added()).await;
        }
        match self.findings.latest() {
            Some(Ok(Finding::Primary { primary, .. })) => Ok(primary),
            Some(Err(error)) => Err(error),
            _ => Err(NodeError::new(&self.name(), NodeErrorKind::TimedOut)),
        }
    }

    fn name(&self) -> Arc<str> {
        self.address.to_string().into()
    }

    async fn inquire_at(&self, server: &HostPort) -> Result<Inquiry, NodeError> {
        let address = self.address.at(server, None);
        Inquiry::at_server(Arc::new(address), &self.context).await
    }
}
