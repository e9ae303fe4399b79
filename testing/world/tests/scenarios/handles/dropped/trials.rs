//! Drops one call at every moment, and checks what it leaves on the servers.

use std::{any::Any, cell::Cell, collections::BTreeSet, pin::Pin, time::Duration};

use tenure::{Lock, LockGuard, LockOptions, Token};
use tenure_testkit::{is_soak, scale};
use tenure_world::{Client, Gated, Route, Server, Setup, Task, World, drop_at, sleep};

use crate::{LONG, ms, secs};

/// The keys of a set. Every other call uses the last one, which a rival may want too.
pub(super) const KEYS: [&str; 3] = ["i", "j", KEY];
pub(super) const KEY: &str = "k";

/// Ten round trips: to end an open request, to connect if need be, and to undo it.
const SOON: Duration = ms(2);

/// The time limit of a request, and the pause before it is repeated.
const AFTER_A_LOST_REPLY: Duration = secs(3);

/// Long enough for a waiter to settle, and too short for it to poll.
const RIVAL_HOLDS: Duration = ms(8);

/// A call that has not begun. It owns all guards that it needs.
pub(super) struct Call(Pin<Box<dyn Future<Output = Box<dyn Any>>>>);

pub(super) fn call<T: 'static>(future: impl Future<Output = T> + 'static) -> Call {
    Call(Box::pin(async { Box::new(future.await) as Box<dyn Any> }))
}

/// A world in which alice is connected.
pub(super) struct Stage {
    /// Her keys outlast the story unless she removes them.
    pub(super) client: tenure::Client,
    alice: Client,
    url: String,
    servers: Vec<Server>,
    /// A token whose lease may remain, since the caller still has the token.
    kept: Cell<Option<Token>>,
    has_min_hold: Cell<bool>,
    pub(super) world: World,
}

impl Stage {
    fn new(setup: Setup) -> Self {
        let world = World::new();
        let deployment = world.deploy(setup);
        let url = deployment.url().to_owned();
        let alice = world.client("alice", &url);
        let client = alice.with_options(LockOptions::new().ttl(LONG));
        world.finish(client.lock(KEY).inspect()).unwrap();
        let servers = deployment.servers_of(KEY);
        Self {
            client,
            alice,
            url,
            servers,
            kept: Cell::new(None),
            has_min_hold: Cell::new(false),
            world,
        }
    }

    pub(super) fn lock(&self) -> Lock {
        self.client.lock(KEY)
    }

    pub(super) fn guard(&self) -> LockGuard {
        self.world.finish(self.lock().acquire()).unwrap()
    }

    /// The token of a detached lease, which the caller keeps whatever becomes of the call.
    pub(super) fn kept_token(&self) -> Token {
        let token = self.guard().detach();
        self.kept.set(Some(token.clone()));
        token
    }

    /// Options with a minimum hold, which only a call that returns may serve.
    pub(super) fn min_hold(&self) -> LockOptions {
        self.has_min_hold.set(true);
        self.client.options().clone().min_hold(LONG / 2)
    }

    /// Bob takes the lock for a moment: now, or as soon as alice lets him.
    fn start_rival(&self) -> (Client, Task<()>) {
        let bob = self.world.client("bob", &self.url);
        let lock = bob.lock(KEY).ttl(LONG);
        let turn = bob.start(async move {
            let guard = lock.acquire().await.unwrap();
            sleep(RIVAL_HOLDS).await;
            // She may have taken it from him.
            _ = guard.release().await;
        });
        self.world.advance(SOON);
        (bob, turn)
    }

    /// The values, shares and queue entries at all keys.
    fn traces(&self) -> Vec<String> {
        let mut traces = Vec::new();
        for server in &self.servers {
            for key in KEYS {
                traces.extend(server.holders(key));
                traces.extend(server.waiters(key));
            }
        }
        traces
    }

    fn is_free(&self) -> bool {
        self.servers.iter().all(|server| KEYS.iter().all(|key| !server.exists(key)))
    }
}

/// When the call is dropped.
#[derive(Clone, Copy, Debug)]
enum Moment {
    /// See [`drop_at`].
    Await(usize),
    /// At the first event of the nth later instant, such as the arrival of a packet.
    Step(usize),
    /// While it waits for the reply that is lost.
    Silence,
}

#[derive(Clone, Copy, Debug)]
struct Trial {
    setup: Setup,
    is_contended: bool,
    /// How many replies or notifications of each server arrive before one is lost.
    lost_reply: Option<usize>,
    moment: Moment,
}

struct Outcome {
    was_dropped: bool,
    has_lost_reply: bool,
}

/// Runs all trials of a call at one server, and at a quorum.
pub(super) fn everywhere(prepare: impl Fn(&Stage) -> Call) {
    run_all(Setup::Server, &prepare);
    run_all(Setup::Quorum(3), &prepare);
}

/// For permits and readers, which a quorum does not offer.
pub(super) fn at_one_server(prepare: impl Fn(&Stage) -> Call) {
    run_all(Setup::Server, &prepare);
}

/// All trials of all calls take over a minute, so only the soak has every combination.
fn run_all(setup: Setup, prepare: &dyn Fn(&Stage) -> Call) {
    let is_thorough = is_soak() || setup == Setup::Server;
    for is_contended in [false, true] {
        let run =
            |lost_reply, moment| Trial { setup, is_contended, lost_reply, moment }.run(prepare);
        let count_drops = |lost_reply, moment: fn(usize) -> Moment| {
            (0..).take_while(|nth| run(lost_reply, moment(*nth)).was_dropped).count()
        };
        assert!(count_drops(None, Moment::Await) >= 2, "the call never waits");
        if is_contended && !is_thorough {
            continue;
        }
        let replies =
            (0..).take_while(|nth| run(Some(*nth), Moment::Silence).has_lost_reply).count();
        assert!(replies >= 1, "no reply was lost");
        if !is_thorough {
            continue;
        }
        assert!(count_drops(None, Moment::Step) >= 1, "the call sends nothing");
        for nth in 0..scale(1, replies) {
            count_drops(Some(nth), Moment::Await);
        }
    }
}

impl Trial {
    fn run(self, prepare: &dyn Fn(&Stage) -> Call) -> Outcome {
        let stage = Stage::new(self.setup);
        let world = &stage.world;
        let call = prepare(&stage);
        world.advance(SOON);
        let rival = self.is_contended.then(|| stage.start_rival());
        world.note(&format!("{self:?}"));

        let outcome = self.interrupt(&stage, call);

        if !outcome.was_dropped && stage.has_min_hold.get() {
            return outcome;
        }
        if let Some(token) = stage.kept.take() {
            _ = world.finish(stage.lock().release(&token));
        }
        let limit = if self.lost_reply.is_some() { AFTER_A_LOST_REPLY } else { SOON };
        // Not `within`, since a request that is in transit may still leave something.
        world.advance(limit);
        let mut traces = stage.traces();
        traces.retain(|trace| trace.contains("alice"));
        assert!(traces.is_empty(), "{self:?} leaves {traces:?}");
        if let Some((_, turn)) = &rival {
            world.within(secs(1), "bob has had his turn", || turn.is_finished());
        }
        world.advance(secs(1));
        assert!(
            stage.is_free() && stage.traces().is_empty(),
            "{self:?} leaves {:?}",
            stage.traces()
        );
        outcome
    }

    /// Runs the call up to the moment, and drops it or its output.
    fn interrupt(self, stage: &Stage, Call(call): Call) -> Outcome {
        let world = &stage.world;
        let routes: Vec<_> =
            stage.servers.iter().map(|server| stage.alice.route_to(server)).collect();
        if let Some(pass) = self.lost_reply {
            // A call only goes on to its later awaits if a new connection works.
            let gated =
                if matches!(self.moment, Moment::Silence) { Gated::Swallowed } else { Gated::Cut };
            routes.iter().for_each(|route| route.gate_replies(pass, gated));
        }
        let has_lost_reply = || routes.iter().any(Route::gate_was_met);
        if let Moment::Await(point) = self.moment {
            let was_dropped = world.finish(stage.alice.start(drop_at(point, call))).is_none();
            return Outcome { was_dropped, has_lost_reply: has_lost_reply() };
        }
        let task = stage.alice.start(call);
        let mut steps = BTreeSet::new();
        world.until("the moment has come", || {
            steps.insert(world.now());
            match self.moment {
                _ if task.is_finished() => true,
                Moment::Step(nth) => steps.len() > nth + 1,
                _ => has_lost_reply(),
            }
        });
        let outcome =
            Outcome { was_dropped: !task.is_finished(), has_lost_reply: has_lost_reply() };
        task.cancel();
        if self.lost_reply.is_some() {
            // What she sends next arrives, but she does not learn that either.
            world.advance(SOON);
            routes.iter().for_each(Route::heal);
        }
        outcome
    }
}
