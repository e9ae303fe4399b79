//! A sale: callers ask for the lock `k` again and again, at servers that take time for each command.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    rc::Rc,
    time::Duration,
};

use tenure::{Lock, error::AcquireError};
use tenure_world::{Client, Deployment, Server, Setup, Task, World, now, sleep, timeout};

use super::line::crowd;
use crate::{ms, secs};

/// A script then takes about a millisecond, so hundreds of callers weigh as much as tens of
/// thousands at a real server.
const COST: Duration = Duration::from_micros(100);

pub(super) const CLIENTS: usize = 4;

/// How long a caller waits before it gives up.
pub(super) const PATIENCE: Duration = ms(500);

/// The lock serves at most 50 callers a second.
pub(super) const HOLD: Duration = ms(20);

const PERMITS: u32 = 3;

/// By then all callers have arrived, and the requests of their first calls are answered.
const ONSET: Duration = secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wants {
    Lock,
    /// Each is held longer, so that the semaphore serves as many callers as the lock.
    Permit,
    /// Every other caller of a client reads.
    ReadOrWrite,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum GivesUp {
    Never,
    AtDeadline,
    ByCancelling,
}

/// Who comes to a sale.
#[derive(Clone, Copy, Debug)]
pub(super) struct Demand {
    pub(super) callers: u32,
    pub(super) wants: Wants,
    pub(super) gives_up: GivesUp,
}

/// Makes 800 calls a second.
pub(super) const CROWD: Demand =
    Demand { callers: 400, wants: Wants::Lock, gives_up: GivesUp::AtDeadline };

/// What has happened during some time.
#[derive(Debug, Default)]
pub(super) struct Figures {
    pub(super) holds: u32,
    pub(super) holds_by_client: [u32; CLIENTS],
    /// Those of the holds that were a reader's.
    pub(super) reads: u32,
    pub(super) busy: u32,
    pub(super) cancelled: u32,
    pub(super) unknown: u32,
    pub(super) failed_releases: u32,
    /// The longest call that acquired the lock.
    pub(super) longest_success: Duration,
    /// The longest call that returned an error.
    pub(super) longest_failure: Duration,
    /// The lock tokens that have newly held the lock on the server, whether or not a caller got them.
    pub(super) grants: usize,
    pub(super) scripts: usize,
    pub(super) server_time: Duration,
}

/// What the callers and the scenario share.
#[derive(Default)]
struct Board {
    figures: RefCell<Figures>,
    is_over: Cell<bool>,
}

pub(super) struct Sale {
    pub(super) clients: Vec<Client>,
    pub(super) deployment: Deployment,
    /// The server of the lock, or the first of a quorum.
    pub(super) server: Server,
    board: Rc<Board>,
    callers: Vec<Task<()>>,
    pub(super) world: World,
}

impl Sale {
    /// A new world, whose clients are connected and have no callers yet.
    pub(super) fn at(setup: Setup) -> Self {
        let world = World::new();
        let deployment = world.deploy(setup);
        let clients = crowd(&world, deployment.url(), CLIENTS);
        for client in &clients {
            let guard = world.finish(client.lock("k").acquire()).unwrap();
            world.finish(guard.release()).unwrap();
        }
        world.servers().iter().for_each(|server| server.set_cost(COST));
        let server = deployment.servers_of("k").remove(0);
        Self { clients, deployment, server, board: Rc::default(), callers: Vec::new(), world }
    }

    /// Lets the callers arrive one after the other, and returns the figures of the onset.
    pub(super) fn open(&mut self, demand: Demand) -> Figures {
        let clients = self.clients.iter().enumerate().cycle();
        for (nth, (index, client)) in (0..demand.callers).zip(clients) {
            let is_reader = demand.wants == Wants::ReadOrWrite && nth as usize / CLIENTS % 2 == 1;
            let (lock, hold) = match demand.wants {
                Wants::Lock => (client.lock("k"), HOLD),
                Wants::Permit => (client.semaphore("k", PERMITS).permits(1), HOLD * PERMITS),
                Wants::ReadOrWrite if is_reader => (client.rw_lock("k").read(), HOLD),
                Wants::ReadOrWrite => (client.rw_lock("k").write(), HOLD),
            };
            let board = Rc::clone(&self.board);
            let caller = Caller { client: index, lock, hold, is_reader, board };
            self.callers.push(client.start(async move {
                sleep(PATIENCE * nth / demand.callers).await;
                while !caller.board.is_over.get() {
                    caller.call(demand.gives_up).await;
                }
            }));
        }
        self.measure(ONSET)
    }

    /// Lets time pass, and counts the calls that end meanwhile.
    pub(super) fn measure(&self, span: Duration) -> Figures {
        self.board.figures.take();
        let scripts = self.server.scripts();
        let server_time = self.server.busy_time();
        let mut holders = BTreeSet::from_iter(self.server.holders("k"));
        let earlier_holders = holders.len();
        self.world.throughout(span, "the sale goes on", || {
            holders.extend(self.server.holders("k"));
            true
        });
        Figures {
            grants: holders.len() - earlier_holders,
            scripts: self.server.scripts() - scripts,
            server_time: self.server.busy_time() - server_time,
            ..self.board.figures.take()
        }
    }

    /// Lets each caller finish its call.
    pub(super) fn close(&self) {
        self.board.is_over.set(true);
        self.world.until("all callers have left", || self.callers.iter().all(Task::is_finished));
    }
}

struct Caller {
    client: usize,
    lock: Lock,
    hold: Duration,
    is_reader: bool,
    board: Rc<Board>,
}

impl Caller {
    async fn call(&self, gives_up: GivesUp) {
        let began = now();
        let outcome = match gives_up {
            GivesUp::Never => Some(self.lock.acquire().await),
            GivesUp::AtDeadline => Some(self.lock.acquire_within(PATIENCE).await),
            GivesUp::ByCancelling => timeout(PATIENCE, self.lock.acquire()).await,
        };
        let waited = now() - began;
        match outcome {
            Some(Ok(guard)) => {
                self.count_hold(waited);
                sleep(self.hold).await;
                if guard.release().await.is_err() {
                    self.board.figures.borrow_mut().failed_releases += 1;
                }
            }
            Some(Err(error)) => {
                self.count_error(&error, waited);
                // A caller that fails at once must not spin.
                sleep(PATIENCE.saturating_sub(waited)).await;
            }
            None => self.board.figures.borrow_mut().cancelled += 1,
        }
    }

    fn count_hold(&self, waited: Duration) {
        let mut figures = self.board.figures.borrow_mut();
        figures.holds += 1;
        *figures.holds_by_client.get_mut(self.client).unwrap() += 1;
        figures.reads += u32::from(self.is_reader);
        figures.longest_success = figures.longest_success.max(waited);
    }

    fn count_error(&self, error: &AcquireError, waited: Duration) {
        let mut figures = self.board.figures.borrow_mut();
        figures.longest_failure = figures.longest_failure.max(waited);
        if matches!(error, AcquireError::TimedOut { .. }) {
            assert!(waited >= PATIENCE, "a caller was turned away after {waited:?}");
            figures.busy += 1;
        } else {
            assert!(matches!(error, AcquireError::NoQuorum(_)), "{error}");
            figures.unknown += 1;
        }
    }
}
