//! Opens a `PlainConnection`, a connection for plain commands, to each primary, replica or sentinel
//! of a node.

use std::{rc::Rc, sync::Arc, time::Duration};

use tenure_core::topology::{HostPort, SlotMap};

use super::{Directory, Finding};
use crate::{
    address::Topology,
    clock,
    error::{NodeError, NodeErrorKind},
    node::{
        Layout,
        redis::{handshake::Mode, plain_connection::PlainConnection, socket::CONNECT_LIMIT},
    },
    runtime::task,
};

/// How long to wait for a topology refresh. It allows `CONNECT_LIMIT` for each of three steps:
/// connecting, the handshake, and the answer.
const ROUND_LIMIT: Duration = CONNECT_LIMIT.saturating_mul(3);

type PlainConnections = Vec<Result<PlainConnection, NodeError>>;

impl Directory {
    pub(in crate::node::redis) async fn connect_at_primaries(self: Rc<Self>) -> PlainConnections {
        let plain_connections = match self.address.topology {
            Topology::Single => self.connect_at_address().await,
            Topology::Cluster(_) => self.connect_in_cluster(None).await,
            Topology::Sentinel(_) => match self.named_primary().await {
                Ok(primary) => Ok(vec![self.connect_at(&primary).await]),
                Err(error) => Err(error),
            },
        };
        plain_connections.unwrap_or_else(|error| vec![Err(error)])
    }

    pub(in crate::node::redis) async fn connect_at_listed_sentinels(
        self: Rc<Self>,
    ) -> PlainConnections {
        let Topology::Sentinel(sentinels) = &self.address.topology else { return Vec::new() };
        Rc::clone(&self).connect_at_sentinels(sentinels.listed.to_vec()).await
    }

    pub(in crate::node::redis) async fn connect_at_sentinels(
        self: Rc<Self>,
        sentinels: Vec<HostPort>,
    ) -> PlainConnections {
        let Topology::Sentinel(group) = &self.address.topology else { return Vec::new() };
        let asker = self.asker();
        let connect = |sentinel| asker.connect_to_sentinel(sentinel, group.login.as_ref());
        task::all(sentinels.iter().map(connect)).await
    }

    pub(in crate::node::redis) async fn connect_at_servers(
        self: Rc<Self>,
        servers: Vec<HostPort>,
    ) -> PlainConnections {
        task::all(servers.iter().map(|server| self.connect_at(server))).await
    }

    pub(in crate::node::redis) async fn layout(self: Rc<Self>) -> Result<Layout, NodeError> {
        match self.address.topology {
            Topology::Sentinel(_) => Ok(Layout::Primary(self.named_primary().await?)),
            Topology::Cluster(_) => Ok(Layout::Shards(self.fresh_map().await?)),
            Topology::Single => {
                self.greet_address().await?;
                if !self.context.is_cluster() {
                    return Ok(Layout::Address);
                }
                let map = self.fresh_map().await?;
                let primaries = map.nodes().iter().filter(|node| map.is_primary(node)).count();
                let is_whole = primaries == 1 && map.is_complete();
                Ok(if is_whole { Layout::Address } else { Layout::Shards(map) })
            }
        }
    }

    async fn connect_at_address(&self) -> Result<PlainConnections, NodeError> {
        let plain = self.greet_address().await?;
        if self.context.is_cluster() {
            return self.connect_in_cluster(Some(plain)).await;
        }
        Ok(vec![Ok(plain)])
    }

    /// Connects to the user's address, and records whether it is a node of a cluster. Fails for a
    /// sentinel, and for a cluster node in a quorum.
    async fn greet_address(&self) -> Result<PlainConnection, NodeError> {
        let plain = PlainConnection::at_server(Arc::clone(&self.address), &self.context).await?;
        match plain.mode {
            Mode::Sentinel => return Err(plain.wrong_address()),
            Mode::Cluster if self.context.is_vote => return Err(plain.wrong_address()),
            Mode::Cluster => self.context.learn_cluster(),
            Mode::Standalone | Mode::Other => {}
        }
        Ok(plain)
    }

    /// Connects to each primary of the cluster. Reads the slot map anew, since the known one may
    /// lack a shard that this client has never used.
    async fn connect_in_cluster(
        &self,
        at_address: Option<PlainConnection>,
    ) -> Result<PlainConnections, NodeError> {
        let map = Rc::new(self.fresh_map().await?);
        let primaries: Vec<_> = map.nodes().iter().filter(|node| map.is_primary(node)).collect();
        let at_shard = async |primary: &HostPort| {
            let mut plain = self.connect_at(primary).await?;
            plain.shard = Some((primary.clone(), Rc::clone(&map)));
            Ok(plain)
        };
        let mut plain_connections = match at_address {
            // If the user's address is the only primary, use it: the address that the node
            // announces may be unreachable.
            Some(only) if primaries.len() == 1 && !only.is_replica() => vec![Ok(only)],
            _ => task::all(primaries.into_iter().map(at_shard)).await,
        };
        if !map.is_complete() {
            plain_connections.push(Err(NodeError::of_unserved_slots(&self.name())));
        }
        Ok(plain_connections)
    }

    async fn fresh_map(&self) -> Result<SlotMap, NodeError> {
        match self.current_finding().await? {
            Finding::Slots { map, .. } => Ok(map),
            Finding::Primary { .. } => Err(NodeError::new(&self.name(), NodeErrorKind::Protocol)),
        }
    }

    async fn named_primary(&self) -> Result<HostPort, NodeError> {
        match self.current_finding().await? {
            Finding::Primary { primary, .. } => Ok(primary),
            Finding::Slots { .. } => Err(NodeError::new(&self.name(), NodeErrorKind::Protocol)),
        }
    }

    /// Returns the current topology. Waits for a refresh, unless an active client already knows the
    /// primary from sentinels, which announce each failover.
    async fn current_finding(&self) -> Result<Finding, NodeError> {
        let timed_out = || NodeError::new(&self.name(), NodeErrorKind::TimedOut);
        let driver = self.driver().ok_or_else(timed_out)?;
        if driver.admit_request() {
            if let Some(finding @ Finding::Primary { .. }) = driver.latest() {
                return Ok(finding);
            }
            driver.read_again();
        }
        let limit = clock::now() + ROUND_LIMIT;
        let outcome = self.context.timers.timeout_at(limit, self.findings.next_outcome()).await;
        outcome.ok_or_else(timed_out)??;
        driver.latest().ok_or_else(timed_out)
    }

    async fn connect_at(&self, server: &HostPort) -> Result<PlainConnection, NodeError> {
        let address = self.address.at(server, None);
        PlainConnection::at_server(Arc::new(address), &self.context).await
    }
}
