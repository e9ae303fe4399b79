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

use super::{
    inquiry::{Finding, Inquiry, Report, most_telling},
    links::Place,
};
use crate::{
    address::{ServerAddress, Topology},
    clock,
    error::{NodeError, NodeErrorKind},
    node::redis::{greeting::Mode, shared::Surroundings},
    task,
};

/// Reads the map on demand, one read at a time.
pub(super) struct MapReader {
    address: Arc<ServerAddress>,
    surroundings: Rc<Surroundings>,
    report: Report,
    asked: Notify,
    /// The nodes in the last map.
    nodes: RefCell<Vec<HostPort>>,
    /// Each read begins at another node, since one may be cut off from the others.
    reads: Cell<usize>,
}

impl MapReader {
    pub(super) fn begin(
        address: &Arc<ServerAddress>,
        surroundings: &Rc<Surroundings>,
        report: Report,
    ) -> Rc<Self> {
        let reader = Rc::new(Self {
            address: Arc::clone(address),
            surroundings: Rc::clone(surroundings),
            report,
            asked: Notify::new(),
            nodes: RefCell::default(),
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
        let timers = &self.surroundings.timers;
        let mut must_retry = false;
        loop {
            if must_retry {
                timers.timeout_at(clock::now() + RETRY_INTERVAL, self.asked.notified()).await;
            } else {
                self.asked.notified().await;
            }
            let finding = self.read().await;
            if let Ok(Finding::Slots { map, .. }) = &finding {
                self.nodes.replace(map.nodes().to_vec());
            }
            must_retry =
                self.knows_one_node() && finding.as_ref().is_err_and(NodeError::is_retryable);
            (self.report)(finding);
            timers.sleep_until(clock::now() + MIN_INTERVAL).await;
        }
    }

    /// Whether nobody could name a successor if the node at the user's address failed.
    fn knows_one_node(&self) -> bool {
        matches!(self.address.topology, Topology::Single) && self.nodes.borrow().is_empty()
    }

    /// Asks one node after the other, without waiting long for any. The first map counts.
    pub(super) async fn read(&self) -> Result<Finding, NodeError> {
        let began = clock::now();
        let read_in_turn = |(address, turn): (Arc<ServerAddress>, u32)| {
            Box::pin(async move {
                if turn > 0 {
                    self.surroundings.timers.sleep_until(began + HEAD_START * turn).await;
                }
                self.read_at(address).await
            })
        };
        let mut reads: Vec<_> = self.sources().into_iter().zip(0..).map(read_in_turn).collect();
        let mut errors = Vec::new();
        let found = poll_fn(|cx| {
            let mut found = None;
            reads.retain_mut(|read| {
                match read.as_mut().poll(cx) {
                    Poll::Pending => return true,
                    Poll::Ready(Ok(finding)) => drop(found.get_or_insert(finding)),
                    Poll::Ready(Err(error)) => errors.push(error),
                }
                false
            });
            if found.is_some() || reads.is_empty() { Poll::Ready(found) } else { Poll::Pending }
        });
        let unreachable = || NodeError::new(&self.address.to_string().into(), NodeErrorKind::Down);
        found.await.ok_or_else(|| most_telling(errors).unwrap_or_else(unreachable))
    }

    /// The servers to ask, in order. The user's own addresses are always among them, since all
    /// nodes may have been replaced.
    fn sources(&self) -> Vec<Arc<ServerAddress>> {
        let mut nodes = self.nodes.borrow().clone();
        let first = self.reads.replace(self.reads.get() + 1).checked_rem(nodes.len());
        nodes.rotate_left(first.unwrap_or(0));
        nodes.retain(|node| Place::of(node, &self.address) != Place::Address);
        nodes.truncate(MAX_NODES);
        let mut sources = Vec::new();
        match &self.address.topology {
            Topology::Cluster(seeds) => {
                let others: Vec<_> = seeds.iter().filter(|seed| !nodes.contains(seed)).collect();
                nodes.extend(others.into_iter().cloned());
            }
            _ => sources.push(Arc::clone(&self.address)),
        }
        sources.extend(nodes.iter().map(|node| Arc::new(self.address.at(node, None))));
        sources
    }

    async fn read_at(&self, address: Arc<ServerAddress>) -> Result<Finding, NodeError> {
        let is_from_address = Arc::ptr_eq(&address, &self.address);
        let mut inquiry = Inquiry::open(Arc::clone(&address), &self.surroundings).await?;
        // Some services have a map, although they do not call themselves a cluster.
        let reply = match inquiry.ask(&[b"CLUSTER", b"SLOTS"]).await {
            Err(error) if inquiry.mode != Mode::Cluster && !error.is_retryable() => {
                return Err(inquiry.wrong_address());
            }
            reply => reply?,
        };
        let source = Arc::clone(inquiry.name());
        match SlotMap::read(&reply, address.host()) {
            None => Err(NodeError::new(&source, NodeErrorKind::Protocol)),
            Some(map) if map.nodes().is_empty() => {
                Err(NodeError::new(&source, NodeErrorKind::Down).with_source("it knows no slots"))
            }
            Some(map) => Ok(Finding::Slots { map, source, is_from_address }),
        }
    }
}

/// At most ten reads a second.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// Between reads that no request waits for. Each opens a connection.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A healthy node nearby answers within this time, so most reads ask only one.
const HEAD_START: Duration = Duration::from_millis(100);

/// If so many do not answer, the next read asks others.
const MAX_NODES: usize = 8;
