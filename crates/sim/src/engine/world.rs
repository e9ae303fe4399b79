//! Clients, servers and the network, with a common time.

use std::{cell::RefCell, rc::Rc};

use tenure_core::LockKey;

use super::{
    agenda::{Agenda, Happening},
    network::{Network, Wires},
    process::ClientProcess,
    program::{Claims, key_name},
    random::Draw,
    scenario::{PlannedFaultKind, Scenario},
    server::{ConnectionId, Sent, SimulatedServer},
    story,
};

/// A run in progress.
pub(super) struct EngineWorld<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) wires: Rc<RefCell<Wires>>,
    pub(super) servers: Vec<SimulatedServer>,
    pub(super) clients: Vec<ClientProcess>,
    pub(super) claims: Rc<RefCell<Claims>>,
    /// Data that has arrived at a frozen server, in order.
    stuck: Vec<Vec<(ConnectionId, u64, Vec<u8>)>>,
    /// Whether a request has reached a server after its client had stopped waiting for the answer.
    pub(super) was_late: bool,
    /// Identical for identical runs.
    pub(super) fingerprint: u64,
    pub(super) foreign: Vec<(usize, u64)>,
}

impl<'a> EngineWorld<'a> {
    pub(super) fn new(scenario: &'a Scenario, logs: bool) -> Self {
        let seed = scenario.seed;
        let clients = scenario.clients.len();
        let servers = scenario.servers;
        let network = Network::new(scenario);
        let wires = Rc::new(RefCell::new(Wires { network, agenda: Agenda::default() }));
        let claims = Claims { story: logs.then(Vec::new), ..Claims::default() };
        let mut draw = Draw::new(seed ^ 0x5e7);
        let mut server = |index| {
            let ahead_us = i64::try_from(draw.below(400_000)).expect("small") - 200_000;
            let drift_ppm = i64::try_from(draw.below(1_001)).expect("small") - 500;
            let mut server = SimulatedServer::new(index, ahead_us, drift_ppm, scenario);
            server.open(0);
            server
        };
        let mut world = Self {
            scenario,
            wires,
            servers: (0..servers).map(&mut server).collect(),
            clients: Vec::new(),
            claims: Rc::new(RefCell::new(claims)),
            stuck: vec![Vec::new(); servers],
            was_late: false,
            fingerprint: seed,
            foreign: Vec::new(),
        };
        world.clients = (0..clients)
            .map(|index| ClientProcess::start(scenario, index, &world.wires, &world.claims))
            .collect();
        for (index, fault) in scenario.faults.iter().enumerate() {
            let at = fault.at_ms * 1_000_000;
            world.wires.borrow_mut().agenda.add(at, Happening::Fault(index));
        }
        world
    }

    pub(super) fn now(&self) -> u64 {
        self.wires.borrow().agenda.now()
    }

    pub(super) fn next_at(&self) -> Option<u64> {
        self.wires.borrow().agenda.next_at()
    }

    /// Polls the clients until none has anything to do.
    pub(super) fn poll_clients(&mut self) {
        while let Some(client) = self.clients.iter_mut().find(|client| client.is_ready()) {
            client.poll();
        }
    }

    /// Advances to the next event, or to `stop`. Returns false if there is none.
    pub(super) fn advance(&mut self, stop: Option<u64>) -> bool {
        let alarms = self.clients.iter().filter(|client| client.runs());
        let alarm = alarms.filter_map(|client| client.host.alarm_at()).min();
        let Some(at) = [alarm, self.next_at(), stop].into_iter().flatten().min() else {
            return false;
        };
        self.wires.borrow_mut().agenda.advance(at);
        self.fingerprint = self.fingerprint.rotate_left(5) ^ self.now();
        for client in self.clients.iter().filter(|client| client.runs()) {
            client.host.ring();
        }
        let taken = self.wires.borrow_mut().agenda.take();
        if let Some(happening) = taken {
            self.happen(happening);
        }
        true
    }

    fn happen(&mut self, happening: Happening) {
        match happening {
            Happening::Connects(id) => {
                let link = self.wires.borrow().network.link(id);
                let server = link.borrow().server;
                let is_wanted = link.borrow().is_wanted();
                let accepts = is_wanted && !self.servers[server].is_down;
                if accepts {
                    self.servers[server].accept(id);
                }
                let now = self.now();
                self.wires.borrow_mut().agenda.add(now + 50_000, Happening::Settles(id, accepts));
            }
            Happening::Settles(id, accepts) => {
                let link = self.wires.borrow().network.link(id);
                link.borrow_mut().settle(accepts);
            }
            Happening::ReachesServer(id, sent, bytes) => self.reach_server(id, sent, bytes),
            Happening::ReachesClient(id, bytes) => {
                let link = self.wires.borrow().network.link(id);
                if link.borrow().is_open() {
                    link.borrow_mut().arrive(bytes);
                }
            }
            Happening::ServerForgets(id) => {
                let link = self.wires.borrow().network.link(id);
                let server = link.borrow().server;
                let late = link.borrow().late_until;
                if late > self.now() {
                    let again = Happening::ServerForgets(id);
                    self.wires.borrow_mut().agenda.add(late, again);
                } else {
                    self.servers[server].forget(id);
                }
            }
            Happening::Fault(index) => self.fault(self.scenario.faults[index].kind),
            Happening::ServerStarts(server) => {
                self.log(|| format!("server {server} is up again"));
                self.servers[server].is_down = false;
            }
            Happening::ServerThaws(server) => {
                self.log(|| format!("server {server} goes on"));
                self.servers[server].is_frozen = false;
                for (id, sent, bytes) in std::mem::take(&mut self.stuck[server]) {
                    self.reach_server(id, sent, bytes);
                }
            }
            Happening::ClientContinues(client) => {
                self.log(|| format!("client {client} goes on"));
                self.clients[client].is_stopped = false;
            }
            Happening::Wakes(waker) => waker.wake(),
        }
    }

    fn reach_server(&mut self, id: ConnectionId, sent: u64, bytes: Vec<u8>) {
        let link = self.wires.borrow().network.link(id);
        let server = link.borrow().server;
        let late = link.borrow().late_until;
        let now = self.now();
        if late > now {
            let again = Happening::ReachesServer(id, sent, bytes);
            return self.wires.borrow_mut().agenda.add(late, again);
        }
        if self.servers[server].is_frozen {
            return self.stuck[server].push((id, sent, bytes));
        }
        self.was_late |= now > sent + LATE_NS;
        let sent = self.servers[server].receive(now, id, &bytes);
        self.send(sent);
    }

    fn send(&self, sent: Sent) {
        for (id, bytes) in sent {
            self.wires.borrow_mut().send_to_client(id, bytes);
        }
    }

    fn fault(&mut self, kind: PlannedFaultKind) {
        let now = self.now();
        let ms = |ms: u64| now + ms * 1_000_000;
        self.log(|| story::fault(kind));
        match kind {
            PlannedFaultKind::Cut { client, server, late_ms } => {
                self.end(Some(client), Some(server), ms(late_ms));
            }
            PlannedFaultKind::Silence { client, server, ms: length } => {
                self.wires.borrow_mut().network.silence(client, server, ms(length));
            }
            PlannedFaultKind::Restart { server, down_ms, keeps } => {
                self.servers[server].stop(keeps);
                self.stuck[server].clear();
                self.end(None, Some(server), now);
                let up = Happening::ServerStarts(server);
                self.wires.borrow_mut().agenda.add(ms(down_ms), up);
            }
            PlannedFaultKind::Freeze { server, ms: length } => {
                self.servers[server].is_frozen = true;
                let thaws = Happening::ServerThaws(server);
                self.wires.borrow_mut().agenda.add(ms(length), thaws);
            }
            PlannedFaultKind::StepClock { server, ms: step } => {
                self.servers[server].step_clock(step * 1_000);
            }
            PlannedFaultKind::Pause { client, ms: length } => {
                self.clients[client].is_stopped = true;
                let continues = Happening::ClientContinues(client);
                self.wires.borrow_mut().agenda.add(ms(length), continues);
            }
            PlannedFaultKind::Crash { client } => {
                self.clients[client].kill();
                self.end(Some(client), None, now);
            }
            PlannedFaultKind::Foreign { key, ttl_ms } => {
                let name = lock_key(key);
                if self.servers[0].set_foreign(now, &name, ttl_ms) {
                    self.foreign.push((key, ms(ttl_ms)));
                }
            }
        }
    }

    /// Ends connections for their clients. The servers receive what was sent, and notice the end
    /// later.
    fn end(&self, client: Option<usize>, server: Option<usize>, late_until: u64) {
        let wires = &mut *self.wires.borrow_mut();
        for id in wires.network.between(client, server) {
            wires.network.end(id, late_until);
            wires.agenda.add(late_until + 1_000_000, Happening::ServerForgets(id));
        }
    }

    pub(super) fn log(&self, words: impl FnOnce() -> String) {
        self.claims.borrow_mut().log(self.now(), words);
    }

    /// Runs code in the context of a client.
    pub(super) fn as_client<T>(&self, client: usize, code: impl FnOnce() -> T) -> T {
        self.clients[client].enter(code)
    }
}

pub(super) fn lock_key(key: usize) -> LockKey {
    LockKey::new(key_name(key)).expect("a key")
}

/// The longest time that a client waits for the answer to a request.
const LATE_NS: u64 = 2_000_000_000;
