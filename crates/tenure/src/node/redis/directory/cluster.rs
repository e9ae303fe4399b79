//! Reads the map of a cluster's slots.

use std::{
    cell::{Cell, RefCell},
    future::poll_fn,
    rc::Rc,
    sync::Arc,
    task::Poll,
    time::Duration,
};

use tenure_core::topology::{HostPort, SlotMap};
use tokio::sync::Notify;

use super::finding::{Finding, Findings, most_telling};
use crate::{
    address::{ServerAddress, Topology},
    clock,
    error::{NodeError, NodeErrorKind},
    node::redis::{context::NodeContext, handshake::Mode, inquiry::Inquiry},
    runtime::task,
};

/// Reads the map on demand and now and then, one read at a time.
pub(super) struct MapReader {
    address: Arc<ServerAddress>,
    context: Rc<NodeContext>,
    findings: Rc<Findings>,
    asked: Notify,
    /// The last map.
    known: RefCell<Option<KnownMap>>,
    /// Each read begins at another node, since one may be cut off from the others.
    reads: Cell<usize>,
}

struct KnownMap {
    map: SlotMap,
    source: Arc<ServerAddress>,
}

impl MapReader {
    pub(super) fn begin(
        address: &Arc<ServerAddress>,
        context: &Rc<NodeContext>,
        findings: &Rc<Findings>,
    ) -> Rc<Self> {
        let reader = Rc::new(Self {
            address: Arc::clone(address),
            context: Rc::clone(context),
            findings: Rc::clone(findings),
            asked: Notify::new(),
            known: RefCell::default(),
            reads: Cell::new(0),
        });
        task::spawn(Rc::clone(&reader).run());
        reader
    }

    /// Has the map read soon, by a read that begins after this call.
    pub(super) fn ask(&self) {
        self.asked.notify_one();
    }

    async fn run(self: Rc<Self>) {
        let timers = &self.context.timers;
        // The connection of the regular reads, so that each of them is one command.
        let mut kept = None;
        let mut interval = REFRESH_INTERVAL;
        loop {
            let asked = timers.timeout_at(clock::now() + interval, self.asked.notified()).await;
            let refreshed = if asked.is_none() { self.refresh(&mut kept).await } else { None };
            let read = match refreshed {
                Some(read) => Ok(read),
                None => {
                    kept = None;
                    self.read_any().await
                }
            };
            interval = match &read {
                Err(error) if !error.is_retryable() => REFUSED_INTERVAL,
                Err(_) if self.knows_one_node() => RETRY_INTERVAL,
                _ => REFRESH_INTERVAL,
            };
            self.findings.add(read.map(|read| self.adopt(read)));
            timers.sleep_until(clock::now() + MIN_INTERVAL).await;
        }
    }

    fn adopt(&self, read: KnownMap) -> Finding {
        let finding = Finding::Slots {
            map: read.map.clone(),
            source: read.source.to_string().into(),
            is_from_address: Arc::ptr_eq(&read.source, &self.address),
        };
        self.known.replace(Some(read));
        finding
    }

    /// Whether nobody could name a successor if the node at the user's address failed.
    fn knows_one_node(&self) -> bool {
        matches!(self.address.topology, Topology::Single) && self.known.borrow().is_none()
    }

    /// Asks the source of the last map again. Without that, an idle client would not notice that
    /// nodes have failed or were replaced. `None` if other nodes must be asked.
    async fn refresh(&self, kept: &mut Option<Inquiry>) -> Option<KnownMap> {
        let source = Arc::clone(&self.known.borrow().as_ref()?.source);
        let read = async {
            if kept.is_none() {
                *kept = Inquiry::open(source, &self.context).await.ok();
            }
            read_map(kept.as_mut()?).await.ok()
        };
        let limit = clock::now() + REFRESH_LIMIT;
        let read = self.context.timers.timeout_at(limit, read).await.flatten()?;
        (!self.is_foreign(&read.map)).then_some(read)
    }

    /// Reads a map, without adopting it.
    pub(super) async fn read(&self) -> Result<SlotMap, NodeError> {
        self.read_any().await.map(|read| read.map)
    }

    /// Asks one node after the other, without waiting long for any. The first map of this cluster
    /// counts. That of another one counts only from one of the user's addresses, and only if no
    /// node of this one answers: then the cluster was set up anew.
    async fn read_any(&self) -> Result<KnownMap, NodeError> {
        let began = clock::now();
        let read_in_turn = |(address, turn): (Arc<ServerAddress>, u32)| {
            Box::pin(async move {
                if turn > 0 {
                    self.context.timers.sleep_until(began + HEAD_START * turn).await;
                }
                self.read_at(address).await
            })
        };
        let mut reads: Vec<_> = self.sources().into_iter().zip(0..).map(read_in_turn).collect();
        let mut errors = Vec::new();
        let mut anew = None;
        let found = poll_fn(|cx| {
            let mut found = None;
            reads.retain_mut(|read| {
                match read.as_mut().poll(cx) {
                    Poll::Pending => return true,
                    Poll::Ready(Ok(read)) if !self.is_foreign(&read.map) => {
                        found.get_or_insert(read);
                    }
                    Poll::Ready(Ok(read)) if self.is_seed(&read.source) => anew = Some(read),
                    Poll::Ready(Ok(read)) => errors.push(of_another_cluster(&read.source)),
                    Poll::Ready(Err(error)) => errors.push(error),
                }
                false
            });
            if found.is_some() || reads.is_empty() { Poll::Ready(found) } else { Poll::Pending }
        });
        let unreachable = || NodeError::new(&self.address.to_string().into(), NodeErrorKind::Down);
        found.await.or(anew).ok_or_else(|| most_telling(errors).unwrap_or_else(unreachable))
    }

    /// Checks that an address still leads to a node of this cluster. A dead node's address may have
    /// gone to another cluster, which would grant locks that are held here.
    /// Even a new map may name that address, until the cluster has noticed the death.
    pub(super) async fn verify(&self, address: &Arc<ServerAddress>) -> Result<(), NodeError> {
        if self.known.borrow().is_none() {
            return Ok(());
        }
        match self.read_at(Arc::clone(address)).await {
            Ok(read) if self.is_foreign(&read.map) => Err(of_another_cluster(address)),
            Err(error) if error.kind() == NodeErrorKind::TimedOut => Err(error),
            // A node that shows no map grants nothing, or the link meets the same failure.
            Ok(_) | Err(_) => Ok(()),
        }
    }

    fn is_foreign(&self, map: &SlotMap) -> bool {
        self.known.borrow().as_ref().is_some_and(|known| map.is_foreign_to(&known.map))
    }

    fn is_seed(&self, source: &ServerAddress) -> bool {
        self.seeds().iter().any(|seed| seed.place == source.place)
    }

    /// The addresses that the user has written.
    fn seeds(&self) -> Vec<Arc<ServerAddress>> {
        match &self.address.topology {
            Topology::Cluster(seeds) => seeds.iter().map(|seed| self.at(seed)).collect(),
            _ => vec![Arc::clone(&self.address)],
        }
    }

    fn at(&self, node: &HostPort) -> Arc<ServerAddress> {
        Arc::new(self.address.at(node, None))
    }

    /// The servers to ask, in order. The seeds are always among them, since all nodes may have been
    /// replaced. The source of the last map comes last: that map has not worked, and a node that
    /// is cut off would give it again and again.
    fn sources(&self) -> Vec<Arc<ServerAddress>> {
        let known = self.known.borrow();
        let Some(known) = &*known else { return self.seeds() };
        let mut nodes = known.map.nodes().to_vec();
        let first = self.reads.replace(self.reads.get() + 1).checked_rem(nodes.len());
        nodes.rotate_left(first.unwrap_or(0));
        if matches!(self.address.topology, Topology::Single) {
            nodes.retain(|node| !self.address.is_at(node));
        }
        nodes.truncate(MAX_NODES);
        let mut sources: Vec<_> = nodes.iter().map(|node| self.at(node)).collect();
        let mut seeds = self.seeds();
        seeds.retain(|seed| sources.iter().all(|node| node.place != seed.place));
        // Behind one address, the nodes' own may be out of reach.
        let at = if matches!(self.address.topology, Topology::Single) { 0 } else { sources.len() };
        sources.splice(at..at, seeds);
        sources.sort_by_key(|source| source.place == known.source.place);
        sources
    }

    async fn read_at(&self, address: Arc<ServerAddress>) -> Result<KnownMap, NodeError> {
        read_map(&mut Inquiry::open(address, &self.context).await?).await
    }
}

async fn read_map(inquiry: &mut Inquiry) -> Result<KnownMap, NodeError> {
    // Some services have a map, although they do not call themselves a cluster.
    let reply = match inquiry.ask(&[b"CLUSTER", b"SLOTS"]).await {
        Err(error) if inquiry.mode != Mode::Cluster && !error.is_retryable() => {
            return Err(inquiry.wrong_address());
        }
        reply => reply?,
    };
    let source = Arc::clone(inquiry.address());
    match SlotMap::read(&reply, source.host()) {
        None => Err(NodeError::new(inquiry.name(), NodeErrorKind::Protocol)),
        Some(map) if map.nodes().is_empty() => {
            Err(NodeError::new(inquiry.name(), NodeErrorKind::Down)
                .with_source("it knows no slots"))
        }
        Some(map) => Ok(KnownMap { map, source }),
    }
}

fn of_another_cluster(address: &ServerAddress) -> NodeError {
    let error = NodeError::new(&address.to_string().into(), NodeErrorKind::Down);
    error.reworded(
        Some("now belongs to another cluster"),
        "try again once the cluster has replaced the node that had this address",
    )
}

/// Between the reads that nothing asks for. A rolling replacement takes longer for each node.
const REFRESH_INTERVAL: Duration = Duration::from_secs(10);

/// The same after a refusal, such as a missing permission.
const REFUSED_INTERVAL: Duration = Duration::from_secs(600);

/// A request that fails meanwhile waits for the next read, so a dead source must not delay that.
const REFRESH_LIMIT: Duration = Duration::from_millis(500);

/// At most ten reads a second.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// Between the attempts to read a first map. Each opens a connection.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A healthy node nearby answers within this time, so most reads ask only one.
const HEAD_START: Duration = Duration::from_millis(100);

/// If so many do not answer, the next read asks others.
const MAX_NODES: usize = 8;
