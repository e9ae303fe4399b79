//! A process with a client of the library.

use std::{ops::Deref, rc::Rc, time::Duration};

use tenure::options::ClientBuilder;

use super::{Proxy, Route, Server};
use crate::{Task, World, network::Peer, process::Process, time::nanos, world::WorldState};

/// A process on a host of its own, with one [`tenure::Client`], to which it dereferences.
#[derive(Clone, Debug)]
pub struct Client {
    world: Rc<WorldState>,
    pub(crate) process: Rc<Process>,
    client: tenure::Client,
}

impl World {
    /// Starts a process with a client for this address, which connects at its first request.
    /// `name` is its label, and its name in the story.
    #[must_use]
    pub fn client(&self, name: &str, address: &str) -> Client {
        self.client_from(name, tenure::Client::builder().address(address))
    }

    /// Like [`World::client`], with the settings of a builder.
    #[must_use]
    pub fn client_from(&self, name: &str, builder: ClientBuilder) -> Client {
        self.drifting_client(name, builder, 0)
    }

    pub(crate) fn drifting_client(
        &self,
        name: &str,
        builder: ClientBuilder,
        drift_ppm: i64,
    ) -> Client {
        let process = self.state.add_process(name, drift_ppm);
        let _host = process.enter();
        let client = builder.connect().expect("a valid address");
        Client { world: Rc::clone(&self.state), process, client }
    }
}

impl Client {
    /// Like [`World::start`], but the future is stopped and killed with this process.
    pub fn start<T: 'static>(&self, future: impl Future<Output = T> + 'static) -> Task<T> {
        Task::spawn(&self.process, future)
    }

    /// Stops the process, as SIGSTOP does. Its connections stay open, and its clocks run.
    pub fn stop(&self) {
        self.tell("is stopped");
        self.process.is_stopped.set(true);
    }

    /// Lets a stopped process go on.
    pub fn go_on(&self) {
        self.tell("goes on");
        self.process.is_stopped.set(false);
        self.process.host.ring();
    }

    /// Pauses the process for this long in the middle of its code, after so many further steps. A
    /// saturated host does that, and so does a garbage collector.
    pub fn pause_at_step(&self, step: usize, span: Duration) {
        self.tell(&format!("will be paused for {span:?} at step {step}"));
        self.process.host.plan_pause(step, nanos(span));
    }

    /// Whether the process has reached the step of [`Client::pause_at_step`]. If not, it will not
    /// be paused.
    #[must_use]
    pub fn has_paused(&self) -> bool {
        !self.process.host.cancel_pause()
    }

    /// Kills the process. Its host closes its connections.
    pub fn kill(&self) {
        self.tell("is killed");
        self.process.kill();
    }

    /// Cuts its host off from the network. The servers do not notice.
    pub fn unplug(&self) {
        self.tell("is unplugged");
        self.world.network.borrow_mut().unplug(self.peer());
    }

    /// Connects its host again. What was sent meanwhile arrives.
    pub fn plug_in(&self) {
        self.tell("is plugged in");
        self.world.network.borrow_mut().plug_in(self.peer());
    }

    /// Steps the wall clock of its host, forward or back. The lease clock does not change.
    pub fn step_clock_ms(&self, ms: i64) {
        self.tell(&format!("has its clock stepped by {ms} ms"));
        let ahead_us = &self.process.host.ahead_us;
        ahead_us.set(ahead_us.get() + ms * 1_000);
    }

    /// The network between this client and a server.
    #[must_use]
    pub fn route_to(&self, server: &Server) -> Route {
        self.route(Peer::Server(server.id), &server.name())
    }

    /// The network between this client and a proxy.
    #[must_use]
    pub fn route_to_proxy(&self, proxy: &Proxy) -> Route {
        self.route(Peer::Proxy(proxy.index), "the proxy")
    }

    fn route(&self, to: Peer, name: &str) -> Route {
        let name = format!("{} ↔ {name}", self.process.host.name);
        Route::new(&self.world, (self.peer(), to), name)
    }

    fn peer(&self) -> Peer {
        self.process.host.peer()
    }

    fn tell(&self, words: &str) {
        self.world.story.tell(|| format!("** {} {words}", self.process.host.name));
    }
}

impl Deref for Client {
    type Target = tenure::Client;

    fn deref(&self) -> &tenure::Client {
        &self.client
    }
}
