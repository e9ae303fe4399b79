//! The network: connections, delays, and data in transit.

use std::{
    cell::RefCell,
    collections::VecDeque,
    io,
    rc::Rc,
    task::{Context, Poll, Waker},
};

use tenure::simulation::Socket;
use tokio::io::ReadBuf;

use super::{
    agenda::{Agenda, Happening},
    random::mixed,
    scenario::Scenario,
    server::ConnectionId,
};

/// All connections, including closed ones.
#[derive(Debug)]
pub(super) struct Network {
    seed: u64,
    is_slow: bool,
    /// Whether no message takes more than a few milliseconds, so that deadlines measure the clients.
    is_quick: bool,
    connections: Vec<Rc<RefCell<NetworkLink>>>,
    /// For each client and server, the time until which nothing gets through between them.
    silent_until: Vec<Vec<u64>>,
}

/// A connection, as seen by its client and the network.
#[derive(Debug)]
pub(super) struct NetworkLink {
    pub(super) client: usize,
    pub(super) server: usize,
    /// The index of the connection among those of its client to its server.
    nth: u64,
    messages: u64,
    state: LinkState,
    arrived: VecDeque<u8>,
    waker: Option<Waker>,
    /// When the last data arrives in each direction, since the order must be kept.
    last_to_server: u64,
    last_to_client: u64,
    /// When data arrives that was in transit as the connection ended.
    pub(super) late_until: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LinkState {
    Connecting,
    Open,
    /// The client knows that the connection has ended.
    Over,
    Refused,
}

impl Network {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let Scenario { seed, is_slow, servers, .. } = *scenario;
        let silent_until = vec![vec![0; servers]; scenario.clients.len()];
        let mut holds = scenario.clients.iter().flat_map(|client| &client.holds);
        let is_quick = holds.any(|hold| hold.due_ms.is_some());
        Self { seed, is_slow, is_quick, connections: Vec::new(), silent_until }
    }

    pub(super) fn link(&self, id: ConnectionId) -> Rc<RefCell<NetworkLink>> {
        Rc::clone(&self.connections[id])
    }

    /// Starts a connection for a client.
    pub(super) fn connect(
        &mut self,
        agenda: &mut Agenda,
        client: usize,
        server: usize,
    ) -> ConnectionId {
        let id = self.connections.len();
        let same = |link: &&Rc<RefCell<NetworkLink>>| {
            let link = link.borrow();
            (link.client, link.server) == (client, server)
        };
        let nth = self.connections.iter().filter(same).count() as u64;
        let link = NetworkLink {
            client,
            server,
            nth,
            messages: 0,
            state: LinkState::Connecting,
            arrived: VecDeque::new(),
            waker: None,
            last_to_server: 0,
            last_to_client: 0,
            late_until: 0,
        };
        self.connections.push(Rc::new(RefCell::new(link)));
        let at = self.arrival(agenda.now(), id);
        agenda.add(at, Happening::Connects(id));
        id
    }

    /// When data arrives that is sent now.
    fn arrival(&self, now: u64, id: ConnectionId) -> u64 {
        let mut link = self.connections[id].borrow_mut();
        link.messages += 1;
        let wire = (link.client * 16 + link.server) as u64;
        let drawn = mixed(self.seed, [wire, link.nth, link.messages]);
        let us = match drawn % 100 {
            0..30 if self.is_slow => 1_000 + drawn / 100 % 250_000,
            0..88 => 30 + drawn / 100 % 400,
            88..97 => 500 + drawn / 100 % 5_000,
            _ if self.is_quick => 5_000,
            _ => 5_000 + drawn / 100 % 120_000,
        };
        let from = now.max(self.silent_until[link.client][link.server]);
        from + us * 1_000
    }

    /// Sends data from a client.
    pub(super) fn to_server(&self, agenda: &mut Agenda, id: ConnectionId, bytes: Vec<u8>) {
        let at = self.arrival(agenda.now(), id);
        let mut link = self.connections[id].borrow_mut();
        link.last_to_server = link.last_to_server.max(at);
        let at = link.last_to_server;
        drop(link);
        let sent = agenda.now();
        agenda.add(at, Happening::ReachesServer(id, sent, bytes));
    }

    /// Sends data from a server.
    pub(super) fn to_client(&self, agenda: &mut Agenda, id: ConnectionId, bytes: Vec<u8>) {
        let at = self.arrival(agenda.now(), id);
        let mut link = self.connections[id].borrow_mut();
        link.last_to_client = link.last_to_client.max(at);
        let at = link.last_to_client;
        drop(link);
        agenda.add(at, Happening::ReachesClient(id, bytes));
    }

    /// Lets nothing through between the two until the given time.
    pub(super) fn silence(&mut self, client: usize, server: usize, until: u64) {
        let silent = &mut self.silent_until[client][server];
        *silent = (*silent).max(until);
    }

    /// The connections between a client and a server; `None` means all.
    pub(super) fn between(
        &self,
        client: Option<usize>,
        server: Option<usize>,
    ) -> Vec<ConnectionId> {
        let is_meant = |link: &NetworkLink| {
            client.is_none_or(|client| client == link.client)
                && server.is_none_or(|server| server == link.server)
                && matches!(link.state, LinkState::Open | LinkState::Connecting)
        };
        let all = self.connections.iter().enumerate();
        all.filter(|(_, link)| is_meant(&link.borrow())).map(|(id, _)| id).collect()
    }

    /// Ends a connection for the client. Data that it has sent arrives late.
    pub(super) fn end(&self, id: ConnectionId, late_until: u64) {
        let mut link = self.connections[id].borrow_mut();
        link.late_until = late_until;
        link.state = LinkState::Over;
        link.wake();
    }
}

impl NetworkLink {
    /// Records whether the server has accepted the connection.
    pub(super) fn settle(&mut self, is_accepted: bool) {
        if self.state == LinkState::Connecting {
            self.state = if is_accepted { LinkState::Open } else { LinkState::Refused };
            self.wake();
        }
    }

    /// Whether the client still receives data.
    pub(super) fn is_open(&self) -> bool {
        self.state == LinkState::Open
    }

    /// Whether the client still waits for the server to accept.
    pub(super) fn is_wanted(&self) -> bool {
        self.state == LinkState::Connecting
    }

    pub(super) fn arrive(&mut self, bytes: Vec<u8>) {
        self.arrived.extend(bytes);
        self.wake();
    }

    /// Whether the connection was accepted.
    pub(super) fn poll_connected(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.state {
            LinkState::Connecting => {
                self.waker = Some(cx.waker().clone());
                Poll::Pending
            }
            LinkState::Open => Poll::Ready(Ok(())),
            LinkState::Over => Poll::Ready(Err(io::ErrorKind::ConnectionReset.into())),
            LinkState::Refused => Poll::Ready(Err(io::ErrorKind::ConnectionRefused.into())),
        }
    }

    fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.arrived.is_empty() {
            if self.state != LinkState::Open {
                return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
            }
            self.waker = Some(cx.waker().clone());
            return Poll::Pending;
        }
        let count = self.arrived.len().min(buffer.remaining());
        for byte in self.arrived.drain(..count) {
            buffer.put_slice(&[byte]);
        }
        Poll::Ready(Ok(()))
    }

    fn wake(&mut self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}

/// A client's end of a connection.
#[derive(Debug)]
pub(super) struct SimulatedSocket {
    pub(super) id: ConnectionId,
    pub(super) link: Rc<RefCell<NetworkLink>>,
    pub(super) wires: Rc<RefCell<Wires>>,
}

/// Shared by all sockets and servers: the network and the future events.
#[derive(Debug)]
pub(super) struct Wires {
    pub(super) network: Network,
    pub(super) agenda: Agenda,
}

impl Wires {
    pub(super) fn send_to_server(&mut self, id: ConnectionId, bytes: Vec<u8>) {
        self.network.to_server(&mut self.agenda, id, bytes);
    }

    pub(super) fn send_to_client(&mut self, id: ConnectionId, bytes: Vec<u8>) {
        self.network.to_client(&mut self.agenda, id, bytes);
    }
}

impl Socket for SimulatedSocket {
    fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.link.borrow_mut().poll_read(cx, buffer)
    }

    fn poll_write(&mut self, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if !self.link.borrow().is_open() {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        self.wires.borrow_mut().send_to_server(self.id, bytes.to_vec());
        Poll::Ready(Ok(bytes.len()))
    }

    fn abort(self: Box<Self>) {}
}

/// Dropping its end closes the client's connection.
impl Drop for SimulatedSocket {
    fn drop(&mut self) {
        let mut link = self.link.borrow_mut();
        if link.state == LinkState::Open {
            link.state = LinkState::Over;
            drop(link);
            let mut wires = self.wires.borrow_mut();
            let at = wires.network.arrival(wires.agenda.now(), self.id);
            let at = at.max(self.link.borrow().last_to_server);
            wires.agenda.add(at, Happening::ServerForgets(self.id));
        }
    }
}
