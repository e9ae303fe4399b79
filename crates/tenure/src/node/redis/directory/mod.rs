//! Finds out where the locks are, from the nodes of a cluster or from sentinels.
//!
//! `view` makes all decisions, without I/O. `driver` runs the view, and sends its questions over
//! dedicated `connections`.

mod connections;
mod driver;
mod findings;
mod primaries;
mod proof;
mod questions;
mod view;

use std::{cell::OnceCell, rc::Rc, sync::Arc};

use tenure_core::{replicas::Witness, topology::HostPort};

pub(super) use self::view::Finding;
use self::{driver::Driver, findings::Findings, questions::Asker, view::View};
use super::context::NodeContext;
use crate::{
    address::{Endpoint, ServerAddress, Topology},
    clock,
    error::NodeError,
    node::{InUse, InUseCount},
};

pub(super) struct Directory {
    address: Arc<ServerAddress>,
    context: Rc<NodeContext>,
    findings: Rc<Findings>,
    in_use: InUseCount,
    driver: OnceCell<Rc<Driver>>,
}

impl Directory {
    /// Creates a directory, which sends nothing before the first request. For a single server it
    /// never sends anything, unless that server turns out to be a node of a cluster.
    pub(super) fn new(address: &Arc<ServerAddress>, context: &Rc<NodeContext>) -> Rc<Self> {
        Rc::new(Self {
            address: Arc::clone(address),
            context: Rc::clone(context),
            findings: Rc::default(),
            in_use: InUseCount::default(),
            driver: OnceCell::new(),
        })
    }

    /// Requests an early topology refresh, for example because a request has failed or was
    /// redirected. An idle client puts it off until its next request.
    pub(super) fn refresh(&self) {
        if let Some(driver) = self.driver() {
            driver.refresh();
        }
    }

    pub(super) fn in_use(&self) -> InUse {
        self.in_use.begin()
    }

    pub(super) fn is_in_use(&self) -> bool {
        self.in_use.is_in_use()
    }

    /// Records that the client has a request, and returns whether the node's routing table is
    /// recent enough for it. If not, the node holds the request back until the next topology
    /// refresh is reported.
    pub(super) fn admit_request(&self) -> bool {
        let Some(driver) = self.driver() else { return true };
        driver.admit_request() && !self.findings.has_unread()
    }

    /// Waits for the next report of where the locks are, or for the error that prevented it. Only
    /// one task may call this. It is cancel-safe.
    pub(super) async fn next_finding(&self) -> Result<Finding, NodeError> {
        self.findings.next().await
    }

    /// Checks, before a link connects, that its address has not been reused by a server of another
    /// deployment.
    pub(super) async fn verify(&self, address: &Arc<ServerAddress>) -> Result<(), NodeError> {
        let Some(driver) = self.driver.get() else { return Ok(()) };
        let Some(proof) = driver.required_proof(host_and_port(address).as_ref()) else {
            return Ok(());
        };
        let checked = proof::check(proof, address, &self.context).await;
        if checked.is_err() {
            // The expected identity may date from before a restart of the server, so wake the view
            // to refresh it. An idle client would otherwise never do so, since a release that waits
            // in the link is not a new request.
            driver.admit_request();
        }
        checked
    }

    /// What the sentinels or the cluster have lately said about the primary at this address.
    pub(super) fn witness_of(&self, address: &ServerAddress) -> Witness {
        match self.driver.get().zip(host_and_port(address)) {
            Some((driver, primary)) => driver.witness_of(&primary),
            None => Witness::Nobody,
        }
    }

    /// Returns the driver, and starts it at the first call. Returns `None` for a single server,
    /// which has no topology to discover.
    fn driver(&self) -> Option<&Rc<Driver>> {
        if matches!(self.address.topology, Topology::Single) && !self.context.is_cluster() {
            return None;
        }
        Some(self.driver.get_or_init(|| {
            let timers = &self.context.timers;
            Driver::start(self.first_view(), self.asker(), timers, &self.in_use, &self.findings)
        }))
    }

    fn first_view(&self) -> View {
        let now = clock::now();
        match &self.address.topology {
            Topology::Single => View::of_node(now, self.name(), host_and_port(&self.address)),
            Topology::Cluster(seeds) => View::of_cluster(now, self.name(), seeds),
            Topology::Sentinel(sentinels) => View::of_sentinels(now, &sentinels.listed),
        }
    }

    fn asker(&self) -> Asker {
        Asker::new(&self.address, &self.context)
    }

    fn name(&self) -> Arc<str> {
        self.address.to_string().into()
    }
}

fn host_and_port(address: &ServerAddress) -> Option<HostPort> {
    match &address.place {
        Endpoint::Tcp { host, port } => HostPort::new(host, *port),
        Endpoint::Unix(_) => None,
    }
}
