//! The world: it owns the time, and runs clients and servers in it.

use std::{
    cell::{Cell, RefCell},
    fmt,
    pin::pin,
    rc::{Rc, Weak},
    sync::Arc,
    task::{Context, Poll},
    thread,
    time::{Duration, SystemTime},
};

use tenure::simulation::Entered;

use crate::{
    datacenter::Datacenter,
    host::{SCENARIO, SimulatedHost},
    logs::{self, Logged},
    network::{Event, Latency, Network},
    process::{Process, Woken},
    story::Story,
    time::{Clock, EPOCH_US, Nanos, nanos},
};

/// Clients, servers and a network, on a clock that moves only when the scenario lets it.
///
/// Code between the calls of a scenario takes no time. If the scenario fails, the world prints its
/// story.
pub struct World {
    pub(crate) state: Rc<WorldState>,
    /// The world that this thread had before.
    outer: Weak<WorldState>,
    /// Guards read the clock, so the scenario's own code needs a host, too.
    _host: Entered,
}

pub(crate) struct WorldState {
    seed: u64,
    pub(crate) clock: Clock,
    pub(crate) story: Story,
    pub(crate) network: Rc<RefCell<Network>>,
    pub(crate) datacenter: RefCell<Datacenter>,
    processes: RefCell<Vec<Rc<Process>>>,
    /// The index of the process whose code runs.
    running: Cell<usize>,
    /// `None` if nobody will read them.
    logs: RefCell<Option<Vec<Logged>>>,
    /// Where the story plays, for the report of a failure.
    pub(crate) place: RefCell<String>,
    /// Identical for identical runs.
    pub(crate) fingerprint: Cell<u64>,
}

thread_local! {
    static CURRENT: RefCell<Weak<WorldState>> = const { RefCell::new(Weak::new()) };
}

/// The world of this thread.
pub(crate) fn current() -> Option<Rc<WorldState>> {
    CURRENT.with_borrow(Weak::upgrade)
}

/// A wait fails after this much virtual time.
const LIMIT: Duration = Duration::from_secs(15 * 60);

impl World {
    /// An empty world, in which each packet travels for 100 µs and all clocks are right.
    #[must_use]
    pub fn new() -> Self {
        Self::seeded(0)
    }

    /// Like [`World::new`], but its clients draw other tokens and delays.
    #[must_use]
    pub fn seeded(seed: u64) -> Self {
        Self::with(seed, Latency::Even, true)
    }

    pub(crate) fn with(seed: u64, latency: Latency, tells_story: bool) -> Self {
        let network = Rc::new(RefCell::new(Network::new(latency)));
        let clock = network.borrow().agenda.clock();
        let story = Story::new(clock.clone(), tells_story);
        let state = Rc::new(WorldState {
            seed,
            clock,
            datacenter: RefCell::new(Datacenter::new(Rc::clone(&network), story.clone())),
            story,
            network,
            processes: RefCell::default(),
            running: Cell::new(SCENARIO),
            logs: RefCell::default(),
            place: RefCell::default(),
            fingerprint: Cell::new(seed),
        });
        let host = state.add_process("scenario", 0).enter();
        let world = Self { outer: CURRENT.replace(Rc::downgrade(&state)), state, _host: host };
        if tells_story {
            world.keep_logs();
        }
        world
    }

    /// Keeps what the clients log from now on, even without a story.
    pub(crate) fn keep_logs(&self) {
        logs::collect(record);
        self.state.logs.borrow_mut().get_or_insert_default();
    }

    /// The time since the world began.
    #[must_use]
    pub fn now(&self) -> Duration {
        Duration::from_nanos(self.state.clock.now())
    }

    /// What a correct wall clock shows. The world begins on 2025-10-09 at 08:53:20 UTC.
    #[must_use]
    pub fn wall_clock(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_micros(EPOCH_US) + self.now()
    }

    /// Lets time pass until the future returns.
    #[track_caller]
    pub fn finish<F: IntoFuture>(&self, future: F) -> F::Output {
        let mut future = pin!(future.into_future());
        let woken = Arc::<Woken>::default();
        loop {
            let waker = woken.reset();
            if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
                return output;
            }
            self.until("the future makes progress", || woken.is_set());
        }
    }

    /// Lets this much time pass.
    pub fn advance(&self, by: Duration) {
        self.throughout(by, "", || true);
    }

    /// Lets this much time pass, and checks a condition after every event.
    #[track_caller]
    pub fn throughout(&self, span: Duration, what: &str, mut holds: impl FnMut() -> bool) {
        let end = nanos(self.now() + span);
        loop {
            self.state.run_processes();
            assert!(holds(), "at {:?} it is not true that {what}", self.now());
            if !self.state.step(end) {
                return assert!(holds(), "at the end it is not true that {what}");
            }
        }
    }

    /// Lets time pass until a condition holds, which it checks after every event. Returns how long
    /// that took.
    #[track_caller]
    pub fn until(&self, what: &str, holds: impl FnMut() -> bool) -> Duration {
        self.within(LIMIT, what, holds)
    }

    /// Like [`World::until`], but the condition must hold within this time.
    #[track_caller]
    pub fn within(&self, limit: Duration, what: &str, mut holds: impl FnMut() -> bool) -> Duration {
        let began = self.now();
        loop {
            self.state.run_processes();
            if holds() {
                return self.now() - began;
            }
            // A key may expire without any event, so no step is longer than this.
            let end = (self.now() + Duration::from_millis(10)).min(began + limit);
            assert!(self.now() < end, "after {limit:?} it is still not true that {what}");
            self.state.step(nanos(end));
        }
    }

    /// What the clients have logged so far.
    #[must_use]
    pub fn logs(&self) -> Vec<Logged> {
        self.state.logs.borrow().clone().unwrap_or_default()
    }

    /// Adds a line to the story.
    pub fn note(&self, words: &str) {
        self.state.story.tell(|| words.to_owned());
    }
}

impl WorldState {
    pub(crate) fn add_process(&self, name: &str, drift_ppm: i64) -> Rc<Process> {
        let mut processes = self.processes.borrow_mut();
        let host = SimulatedHost::new(name, processes.len(), self.seed, drift_ppm, &self.network);
        let process = Rc::new(Process::new(host));
        processes.push(Rc::clone(&process));
        process
    }

    /// The process in which the scenario's own tasks run.
    pub(crate) fn scenario(&self) -> Rc<Process> {
        Rc::clone(&self.processes.borrow()[SCENARIO])
    }

    /// Runs the processes until none has anything to do at this time.
    pub(crate) fn run_processes(&self) {
        const MAX_POLLS: usize = 1_000_000;
        for _ in 0..MAX_POLLS {
            let processes = self.processes.borrow();
            let Some(index) = processes.iter().position(|it| it.is_ready()) else { return };
            let process = Rc::clone(&processes[index]);
            drop(processes);
            self.running.set(index);
            process.poll();
            self.running.set(SCENARIO);
        }
        panic!("a client spins without letting time pass");
    }

    /// The time of the next event or alarm.
    pub(crate) fn next_at(&self) -> Option<Nanos> {
        let processes = self.processes.borrow();
        let alarms = processes.iter().filter(|it| it.runs()).filter_map(|it| it.host.alarm_at());
        alarms.chain(self.network.borrow().agenda.next_at()).min()
    }

    /// Handles the next event, unless that comes after `end`. Then it only advances to `end`, and
    /// returns false.
    pub(crate) fn step(&self, end: Nanos) -> bool {
        let Some(at) = self.next_at().filter(|at| *at <= end) else {
            self.clock.advance_to(end);
            return false;
        };
        self.clock.advance_to(at);
        self.fingerprint.set(self.fingerprint.get().rotate_left(5) ^ at);
        for process in self.processes.borrow().iter().filter(|it| it.runs()) {
            process.host.ring();
        }
        let event = self.network.borrow_mut().agenda.take_due();
        match event {
            Some(Event::Delivery(id, direction)) => self.administer(|it| it.deliver(id, direction)),
            Some(Event::Tick) => self.administer(|_| ()),
            Some(Event::Wake(waker)) => waker.wake(),
            None => {}
        }
        true
    }

    /// Changes the datacenter, and lets its servers react.
    pub(crate) fn administer<T>(&self, change: impl FnOnce(&mut Datacenter) -> T) -> T {
        let mut datacenter = self.datacenter.borrow_mut();
        let result = change(&mut datacenter);
        datacenter.work();
        result
    }
}

/// Keeps an event of the log, if this thread has a world that wants it.
fn record(event: &tracing::Event<'_>) {
    let Some(world) = current().filter(|it| it.logs.borrow().is_some()) else { return };
    let client = world.processes.borrow()[world.running.get()].host.name.clone();
    let logged = Logged::of(client, Duration::from_nanos(world.clock.now()), event);
    world.story.tell(|| logged.to_string());
    world.logs.borrow_mut().get_or_insert_default().push(logged);
}

impl Default for World {
    fn default() -> Self {
        Self::new()
    }
}

impl Drop for World {
    fn drop(&mut self) {
        const MAX_LINES: usize = 300;
        if thread::panicking() {
            let lines = self.state.story.lines();
            let skipped = lines.len().saturating_sub(MAX_LINES);
            let story = lines[skipped..].join("\n");
            let place = self.state.place.borrow();
            #[expect(clippy::print_stderr, reason = "the harness shows it with the failure")]
            {
                eprintln!("The story{place}, without its first {skipped} lines:\n{story}");
            }
        }
        // Tasks own handles of this world, which would otherwise keep it alive.
        let processes = self.state.processes.borrow().clone();
        processes.iter().for_each(|process| process.kill());
        CURRENT.set(std::mem::take(&mut self.outer));
    }
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.state.fmt(f)
    }
}

impl fmt::Debug for WorldState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("World").field("now_ns", &self.clock.now()).finish_non_exhaustive()
    }
}
