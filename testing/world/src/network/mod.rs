//! The network: addresses, connections, and the faults of each route.

mod agenda;
mod connection;
mod faults;
mod latency;
pub(crate) mod socket;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

pub use self::faults::Gated;
use self::{
    agenda::Agenda,
    connection::{Connection, InTransit, State},
    faults::Fate,
};
pub(crate) use self::{
    agenda::Event,
    connection::Packet,
    faults::{Faults, Gate},
    latency::{Latency, Tail},
};
use crate::{random::mixed, time::Nanos};

/// Identifies a connection, for both of its ends.
pub(crate) type ConnectionId = usize;

/// An end of a connection, by its index among those of its kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Peer {
    Client(usize),
    Server(usize),
    Proxy(usize),
    /// Stands for an address at which nobody listens.
    Nobody,
}

impl Peer {
    const fn number(self) -> u64 {
        match self {
            Self::Client(index) | Self::Server(index) => index as u64,
            Self::Proxy(index) => 500 + index as u64,
            Self::Nobody => 999,
        }
    }
}

/// Who connects, and to whom.
pub(crate) type RouteId = (Peer, Peer);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    ToServer,
    ToClient,
}

/// A host's name and a port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Address {
    pub(crate) host: String,
    pub(crate) port: u16,
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

#[derive(Debug)]
pub(crate) struct Network {
    pub(crate) agenda: Agenda,
    /// What a paused client writes leaves its host at this time.
    pub(crate) paused_until: BTreeMap<Peer, Nanos>,
    pub(crate) latency: Latency,
    /// Where new connections to each address lead.
    pub(crate) listeners: BTreeMap<Address, Peer>,
    /// All connections, including closed ones.
    pub(crate) connections: Vec<Connection>,
    routes: BTreeMap<RouteId, RouteState>,
    /// The peers that nothing reaches or leaves.
    unplugged: BTreeSet<Peer>,
    /// How late the replies and pushes of slow servers are, on all their routes.
    pub(crate) slowness: BTreeMap<Peer, Nanos>,
}

#[derive(Debug, Default)]
struct RouteState {
    faults: Faults,
    connections: Vec<ConnectionId>,
}

impl Network {
    pub(crate) fn new(latency: Latency) -> Self {
        Self {
            agenda: Agenda::default(),
            latency,
            listeners: BTreeMap::new(),
            connections: Vec::new(),
            routes: BTreeMap::new(),
            unplugged: BTreeSet::new(),
            slowness: BTreeMap::new(),
            paused_until: BTreeMap::new(),
        }
    }

    pub(crate) fn connect(&mut self, from: Peer, address: &Address) -> ConnectionId {
        let to = self.listeners.get(address).copied().unwrap_or(Peer::Nobody);
        let id = self.connections.len();
        let route = self.routes.entry((from, to)).or_default();
        self.connections.push(Connection::new(from, to, route.connections.len() as u64));
        route.connections.push(id);
        self.send(id, Direction::ToServer, Packet::Open);
        id
    }

    /// Closes a connection for the side that opened it. What that side has sent still arrives.
    pub(crate) fn close(&mut self, id: ConnectionId) {
        if self.connections[id].is_in_use() {
            self.connections[id].state = State::Closed;
            self.send(id, Direction::ToServer, Packet::Close);
        }
    }

    pub(crate) fn send(&mut self, id: ConnectionId, direction: Direction, packet: Packet) {
        self.send_after(0, id, direction, packet);
    }

    /// Sends a packet that arrives this long after the one before it, or after its usual time.
    pub(crate) fn send_after(
        &mut self,
        pause: Nanos,
        id: ConnectionId,
        direction: Direction,
        packet: Packet,
    ) {
        let sent = self.agenda.now();
        let connection = &mut self.connections[id];
        connection.packets += 1;
        let faults = &self.routes[&(connection.from, connection.to)].faults;
        let route = connection.from.number() * 1_000 + connection.to.number();
        let identity = [route, connection.nth, connection.packets];
        let travel = self.latency.of(identity);
        let slowness = match direction {
            Direction::ToClient => self.slowness.get(&connection.to).copied().unwrap_or(0),
            Direction::ToServer => 0,
        };
        let delay = faults.delay(direction, mixed(0, identity)) + slowness;
        let delay = if packet.has_data() { delay } else { 0 };
        let leaves = match self.paused_until.get(&connection.from) {
            Some(end) if direction == Direction::ToServer => sent.max(*end),
            _ => sent,
        };
        let pipe = connection.pipe(direction);
        // TCP keeps the order.
        let due = (leaves.max(faults.stalled_until) + travel + delay)
            .max(pipe.back().map_or(0, |last| last.due))
            + pause;
        pipe.push_back(InTransit { packet, sent, due });
        self.agenda.add(due, Event::Delivery(id, direction));
    }

    /// Takes the next packet that has arrived, with the time at which it was sent.
    pub(crate) fn take_arrived(
        &mut self,
        id: ConnectionId,
        direction: Direction,
    ) -> Option<(Packet, Nanos)> {
        loop {
            let fate = self.fate_of_next(id, direction)?;
            if fate == Fate::Hold {
                return None;
            }
            let connection = &mut self.connections[id];
            let InTransit { packet, sent, .. } = connection.pipe(direction).pop_front()?;
            match fate {
                Fate::Deliver => return Some((packet, sent)),
                Fate::Swallow => connection.has_lost_data = true,
                Fate::Cut => self.cut(id),
                Fate::Refuse => self.send(id, Direction::ToClient, Packet::Refused),
                Fate::Drop | Fate::Hold => {}
            }
        }
    }

    /// `None` if no packet is due.
    fn fate_of_next(&mut self, id: ConnectionId, direction: Direction) -> Option<Fate> {
        let connection = &mut self.connections[id];
        let route = (connection.from, connection.to);
        let is_unplugged = self.unplugged.contains(&route.0) || self.unplugged.contains(&route.1);
        let is_held = is_unplugged || connection.is_half_open;
        let is_silenced = connection.is_silenced;
        let is_forgotten = connection.is_forgotten;
        let next = connection.pipe(direction).front()?;
        if next.due > self.agenda.now() {
            return None;
        }
        if is_held {
            return Some(Fate::Hold);
        }
        if is_forgotten {
            return Some(if direction == Direction::ToServer { Fate::Cut } else { Fate::Drop });
        }
        if is_silenced {
            return Some(Fate::Swallow);
        }
        Some(self.routes.get_mut(&route)?.faults.fate_of(&next.packet))
    }

    pub(crate) fn faults(&mut self, route: RouteId) -> &mut Faults {
        &mut self.routes.entry(route).or_default().faults
    }

    /// All connections that were ever opened on a route.
    pub(crate) fn all_on(&self, route: RouteId) -> Vec<ConnectionId> {
        self.routes.get(&route).map(|route| route.connections.clone()).unwrap_or_default()
    }

    /// The connections on a route that their client uses.
    pub(crate) fn in_use_on(&self, route: RouteId) -> Vec<ConnectionId> {
        let mut connections = self.all_on(route);
        connections.retain(|id| self.connections[*id].is_in_use());
        connections
    }

    /// The number of writes with scripts that have not reached the server.
    pub(crate) fn scripts_in_transit(&self, route: RouteId) -> usize {
        let has_script = |bytes: &&[u8]| bytes.windows(6).any(|part| part == b"\r\nEVAL");
        let count =
            |id: usize| self.connections[id].requests_in_transit().filter(has_script).count();
        self.all_on(route).into_iter().map(count).sum()
    }

    /// Resets both ends of a connection, and drops what is in transit.
    pub(crate) fn cut(&mut self, id: ConnectionId) {
        let connection = &mut self.connections[id];
        connection.pipe(Direction::ToServer).clear();
        connection.is_silenced = false;
        connection.is_forgotten = false;
        connection.is_half_open = false;
        connection.has_lost_data = false;
        self.cut_late(id, self.agenda.now());
    }

    /// Resets the client's end. What it has sent arrives at `until`, and the server then notices
    /// the end.
    pub(crate) fn cut_late(&mut self, id: ConnectionId, until: Nanos) {
        self.connections[id].reset();
        self.send(id, Direction::ToServer, Packet::Close);
        for late in self.connections[id].pipe(Direction::ToServer) {
            late.due = late.due.max(until);
        }
        self.agenda.add(until, Event::Delivery(id, Direction::ToServer));
    }

    /// Resets the client's end, and holds back what it has sent.
    pub(crate) fn half_open(&mut self, id: ConnectionId) {
        self.connections[id].reset();
        self.connections[id].is_half_open = true;
    }

    /// Lets the first write arrive that a half-open connection has held back, and drops the rest.
    pub(crate) fn deliver_late(&mut self, id: ConnectionId) {
        if std::mem::take(&mut self.connections[id].is_half_open) {
            // The server's end stays open until the route is healed.
            self.connections[id].has_lost_data = true;
            self.connections[id].pipe(Direction::ToServer).truncate(1);
            self.hurry(id);
        }
    }

    pub(crate) fn silence(&mut self, id: ConnectionId) {
        self.connections[id].is_silenced = true;
    }

    pub(crate) fn forget(&mut self, id: ConnectionId) {
        self.connections[id].is_forgotten = true;
    }

    /// Ends the faults of a route.
    pub(crate) fn heal(&mut self, route: RouteId) {
        *self.faults(route) = Faults::default();
        for id in self.all_on(route) {
            let connection = &mut self.connections[id];
            connection.is_silenced = false;
            if connection.has_lost_data || connection.is_half_open {
                self.cut(id);
            } else {
                self.hurry(id);
            }
        }
    }

    pub(crate) fn is_unplugged(&self, peer: Peer) -> bool {
        self.unplugged.contains(&peer)
    }

    pub(crate) fn unplug(&mut self, peer: Peer) {
        self.unplugged.insert(peer);
    }

    pub(crate) fn plug_in(&mut self, peer: Peer) {
        self.unplugged.remove(&peer);
        for id in 0..self.connections.len() {
            if self.connections[id].from == peer || self.connections[id].to == peer {
                self.hurry(id);
            }
        }
    }

    /// Lets everything arrive now that is in transit on a connection.
    fn hurry(&mut self, id: ConnectionId) {
        let now = self.agenda.now();
        for direction in [Direction::ToServer, Direction::ToClient] {
            let pipe = self.connections[id].pipe(direction);
            if !pipe.is_empty() {
                pipe.iter_mut().for_each(|it| it.due = now);
                self.agenda.add(now, Event::Delivery(id, direction));
            }
        }
    }
}
