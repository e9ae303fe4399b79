//! A client's host: its clocks, alarm, randomness and connections.

use std::{
    cell::{Cell, RefCell},
    fmt,
    rc::Rc,
    task::{Context, Poll, Waker},
};

use tenure::simulation::{Connecting, Host, Running, Timestamp};

use crate::{
    network::{Address, Event, Network, Peer, socket},
    random::mixed,
    time::{Clock, EPOCH_US, Nanos},
};

/// The host of one client.
pub(crate) struct SimulatedHost {
    pub(crate) name: String,
    index: usize,
    seed: u64,
    drift_ppm: i64,
    /// How far its wall clock is ahead.
    pub(crate) ahead_us: Cell<i64>,
    clock: Clock,
    network: Rc<RefCell<Network>>,
    alarm: Cell<Option<Timestamp>>,
    has_rung: Cell<bool>,
    sleeper: RefCell<Option<Waker>>,
    drawn: Cell<u64>,
    planned_pause: Cell<Option<Pause>>,
    paused_until: Cell<Nanos>,
    /// The engines and tasks that its process has not begun to run.
    pub(crate) spawned: RefCell<Vec<Running>>,
}

/// A pause in the middle of a client's code.
#[derive(Clone, Copy)]
struct Pause {
    /// There is a step before each reading of the clock, and one after it.
    steps_left: usize,
    span: Nanos,
}

impl SimulatedHost {
    pub(crate) fn new(
        name: &str,
        index: usize,
        seed: u64,
        drift_ppm: i64,
        network: &Rc<RefCell<Network>>,
    ) -> Self {
        Self {
            name: name.to_owned(),
            index,
            seed,
            drift_ppm,
            ahead_us: Cell::new(0),
            clock: network.borrow().agenda.clock(),
            network: Rc::clone(network),
            alarm: Cell::new(None),
            has_rung: Cell::new(false),
            sleeper: RefCell::new(None),
            drawn: Cell::new(0),
            planned_pause: Cell::new(None),
            paused_until: Cell::new(0),
            spawned: RefCell::default(),
        }
    }

    pub(crate) const fn peer(&self) -> Peer {
        Peer::Client(self.index)
    }

    /// The true time at which the alarm fires.
    pub(crate) fn alarm_at(&self) -> Option<Nanos> {
        let local = self.alarm.get()?.as_nanos().saturating_sub(BOOTED_NS);
        let at = u128::from(local) * u128::from(RATE)
            / u128::from(RATE.saturating_add_signed(self.drift_ppm));
        // The division rounds down, so check the following times.
        (u64::try_from(at).ok()?..).find(|at| self.local(*at) >= local)
    }

    /// The time on the host's clock since the world began.
    fn local(&self, now: Nanos) -> u64 {
        let drift = i128::from(now) * i128::from(self.drift_ppm) / i128::from(RATE);
        u64::try_from(i128::from(now) + drift).expect("a small drift")
    }

    /// The code that is running goes on at once, but as if the pause were over: its clock is ahead,
    /// what it writes leaves later, and it cannot read what arrives meanwhile.
    pub(crate) fn plan_pause(&self, steps_left: usize, span: Nanos) {
        self.planned_pause.set(Some(Pause { steps_left, span }));
    }

    /// Returns whether a pause was still to come.
    pub(crate) fn cancel_pause(&self) -> bool {
        self.planned_pause.take().is_some()
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.clock.now() < self.paused_until.get()
    }

    fn take_step(&self) {
        let Some(Pause { steps_left, span }) = self.planned_pause.take() else { return };
        if steps_left > 0 {
            return self.plan_pause(steps_left - 1, span);
        }
        let end = self.clock.now() + span;
        self.paused_until.set(end);
        let mut network = self.network.borrow_mut();
        network.paused_until.insert(self.peer(), end);
        network.agenda.add(end, Event::Tick);
    }

    fn read_clock(&self) -> Timestamp {
        let now = self.clock.now().max(self.paused_until.get());
        Timestamp::from_nanos(BOOTED_NS + self.local(now))
    }

    /// Fires the alarm if it is due.
    pub(crate) fn ring(&self) {
        if self.alarm.get().is_some_and(|at| self.read_clock() >= at) {
            self.alarm.set(None);
            self.has_rung.set(true);
            if let Some(sleeper) = self.sleeper.take() {
                sleeper.wake();
            }
        }
    }
}

impl Host for SimulatedHost {
    fn name(&self) -> &str {
        &self.name
    }

    fn now(&self) -> Timestamp {
        self.take_step();
        let now = self.read_clock();
        self.take_step();
        now
    }

    fn wall_us(&self) -> u64 {
        (EPOCH_US + self.local(self.clock.now()) / 1_000).saturating_add_signed(self.ahead_us.get())
    }

    fn random(&self) -> u128 {
        let drawn = self.drawn.replace(self.drawn.get() + 1);
        let half = |part| u128::from(mixed(self.seed, [u64::MAX - self.index as u64, drawn, part]));
        half(0) << 64 | half(1)
    }

    fn set_alarm(&self, at: Timestamp) {
        self.alarm.set(Some(at));
    }

    fn poll_alarm(&self, cx: &mut Context<'_>) -> Poll<()> {
        if self.has_rung.take() {
            return Poll::Ready(());
        }
        self.sleeper.replace(Some(cx.waker().clone()));
        Poll::Pending
    }

    fn connect(&self, host: &str, port: u16) -> Connecting {
        let address = Address { host: host.to_owned(), port };
        socket::connect(&self.network, self.peer(), &address)
    }

    fn spawn(&self, engine: Running) {
        // A host has one alarm, so a second engine would take it from the first.
        assert!(self.index != SCENARIO, "a scenario gets its clients from `World::client`");
        self.spawned.borrow_mut().push(engine);
    }
}

impl fmt::Debug for SimulatedHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SimulatedHost({})", self.index)
    }
}

/// The index of the host on which the scenario's own code runs.
pub(crate) const SCENARIO: usize = 0;

/// Drift is given in parts per million.
const RATE: u64 = 1_000_000;

/// The host was booted some time before the world begins.
const BOOTED_NS: u64 = 1_000_000_000_000;
