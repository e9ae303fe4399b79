//! Relays the bus of a cluster, so that a node can be cut off from the others but not from clients.

use std::io::{self, Read, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tenure_testkit::{Relay, Relayed, Server, ServerEndpoint};

/// A relay before the bus port of each node.
#[derive(Debug)]
pub(super) struct Bus {
    /// The id of each node, and its relay.
    relays: Vec<(String, Relay)>,
    links: Arc<Mutex<Links>>,
}

/// The connections that the relays carry.
#[derive(Debug, Default)]
struct Links {
    /// The id of the node that is cut off.
    isolated: Option<String>,
    /// The ids at both ends of each connection.
    open: Vec<([String; 2], Arc<Relayed>)>,
}

impl Bus {
    /// Starts the relays, and makes the nodes announce them.
    pub(super) fn between(nodes: &[Server]) -> Self {
        let mut bus = Self { relays: Vec::new(), links: Arc::default() };
        for node in nodes {
            let setting = node.cmd(&["CONFIG", "GET", "cluster-port"]);
            let port = setting.array().last().and_then(|port| u16::try_from(port.int()).ok());
            let port = port.expect("the port of the bus");
            let receiver = id_of(node);
            let links = Arc::clone(&bus.links);
            let carry = move |link: &Arc<Relayed>| carry(link, &receiver, &links);
            bus.relays.push((id_of(node), Relay::to(&ServerEndpoint::Tcp(port), carry)));
            bus.announce(node);
        }
        bus
    }

    /// Makes a node announce its relay. It forgets that when it restarts.
    pub(super) fn announce(&self, node: &Server) {
        let port = self.relay_of(&id_of(node)).to_string();
        assert!(node.cmd(&["CONFIG", "SET", "cluster-announce-bus-port", &port]).is_ok());
    }

    /// Whether this node has learnt of all relays. With the default timeout, that takes seconds.
    pub(super) fn is_known_to(&self, node: &Server) -> bool {
        let reply = node.cmd(&["CLUSTER", "NODES"]);
        let mut ports = reply.text().unwrap_or_default().lines().map(bus_port);
        ports.all(|port| self.relays.iter().any(|(_, relay)| Some(relay.port()) == port))
    }

    /// Ends all links from and to this node, and refuses new ones.
    pub(super) fn isolate(&self, node: &Server) {
        let id = id_of(node);
        let mut links = lock(&self.links);
        for (_, link) in links.open.iter().filter(|(ends, _)| ends.contains(&id)) {
            link.close();
        }
        links.isolated = Some(id);
    }

    /// Accepts all links again.
    pub(super) fn heal(&self) {
        lock(&self.links).isolated = None;
    }

    fn relay_of(&self, id: &str) -> u16 {
        self.relays.iter().find(|(own, _)| own == id).expect("a node of the cluster").1.port()
    }
}

fn carry(link: &Arc<Relayed>, receiver: &str, links: &Mutex<Links>) -> io::Result<()> {
    let mut header = [0; SENDER_END];
    (&link.client).read_exact(&mut header)?;
    let sender = String::from_utf8_lossy(header.split_at(SENDER_BEGIN).1).into_owned();
    let ends = [sender, receiver.to_owned()];
    let mut known = lock(links);
    if known.isolated.as_ref().is_some_and(|isolated| ends.contains(isolated)) {
        return Ok(());
    }
    known.open.push((ends, Arc::clone(link)));
    drop(known);

    let outcome = (&link.server).write_all(&header).and_then(|()| link.forward(|_| true, |_| true));
    lock(links).open.retain(|(_, open)| !Arc::ptr_eq(open, link));
    outcome
}

/// Reads a line of `CLUSTER NODES`, which begins like `ID 127.0.0.1:6379@16379`.
fn bus_port(line: &str) -> Option<u16> {
    let (_, rest) = line.split_once('@')?;
    rest.split([' ', ',']).next()?.parse().ok()
}

fn id_of(node: &Server) -> String {
    node.cmd(&["CLUSTER", "MYID"]).text().expect("the id of a node").to_owned()
}

fn lock(links: &Mutex<Links>) -> MutexGuard<'_, Links> {
    links.lock().unwrap_or_else(PoisonError::into_inner)
}

// Where the first message of a link has its sender's id: `clusterMsg` in the servers' source.
const SENDER_BEGIN: usize = 40;
const SENDER_END: usize = 80;
