//! One caller of a group. Each hold checks exclusion and its fencing token.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    future::pending,
    rc::Rc,
    time::Duration,
};

use tenure::{
    FencingToken, Lease, LockOptions,
    error::{AcquireError, RunError},
};
use tenure_testkit::Rng;
use tenure_world::{Server, Speed, now, sleep, timeout};

use super::group::{Group, Limit, Tally, Wants};

/// What the callers and the scenario share.
#[derive(Default)]
pub(super) struct Board {
    pub(super) tallies: RefCell<Vec<Tally>>,
    inside: RefCell<Vec<Occupant>>,
    last_fencing_tokens: RefCell<BTreeMap<&'static str, FencingToken>>,
    /// When the youngest call that has been served began.
    youngest_served: Cell<Duration>,
    pub(super) is_over: Cell<bool>,
    callers: Cell<usize>,
    /// The speed of the server for those that poll, and when it has answered their requests so far.
    pub(super) speed: Cell<Speed>,
    busy_until: Cell<Duration>,
}

impl Board {
    pub(super) fn next_number(&self) -> usize {
        self.callers.replace(self.callers.get() + 1)
    }
}

struct Occupant {
    caller: usize,
    wants: Wants,
    /// A polling lock has none.
    lease: Option<Lease>,
}

impl Occupant {
    fn is_valid(&self) -> bool {
        self.lease.as_ref().is_none_or(|lease| lease.ensure_held().is_ok())
    }

    fn excludes(&self, other: &Self) -> bool {
        let are_readers = [self.wants, other.wants] == [Wants::Read; 2];
        let share_a_key = self.wants.keys().iter().any(|key| other.wants.keys().contains(key));
        share_a_key && !are_readers && self.is_valid() && other.is_valid()
    }
}

#[expect(clippy::large_enum_variant, reason = "a scenario has few of them")]
pub(super) enum Library {
    Tenure(tenure::Client),
    Polling(Server),
}

pub(super) struct Caller {
    number: usize,
    group: Group,
    tally: usize,
    rng: RefCell<Rng>,
    is_working: Cell<bool>,
    board: Rc<Board>,
}

impl Caller {
    pub(super) fn new(number: usize, group: Group, tally: usize, board: Rc<Board>) -> Self {
        let rng = RefCell::new(Rng::new(number as u64));
        Self { number, group, tally, rng, is_working: Cell::new(false), board }
    }

    pub(super) async fn keep_calling(self, library: Library) {
        let Group { limit, period, work, .. } = self.group;
        let first_pause = if period.is_zero() { limit.time().unwrap_or_default() } else { period };
        self.pause_up_to(first_pause).await;
        while !self.board.is_over.get() {
            let began = now();
            match &library {
                Library::Tenure(client) => self.unless_cancelled(self.call(client)).await,
                Library::Polling(server) => self.poll(server).await,
            }
            self.count(|tally| tally.calls += 1);
            // Otherwise the callers would keep the rhythm of their first calls.
            if period.is_zero() {
                self.pause_up_to(work / 2).await;
            } else {
                sleep((began + period / 2).saturating_sub(now())).await;
                self.pause_up_to(period).await;
            }
        }
    }

    /// When the next call is cancelled if it still waits.
    fn draw_cancellation(&self) -> Option<Duration> {
        let mut rng = self.rng.borrow_mut();
        if self.group.cancelled == 0 || rng.below(100) >= self.group.cancelled {
            return None;
        }
        Some(rng.up_to(self.group.limit.time()?))
    }

    async fn unless_cancelled(&self, call: impl Future<Output = ()>) {
        let Some(after) = self.draw_cancellation() else { return call.await };
        let cancellation = async {
            sleep(after).await;
            if self.is_working.get() {
                pending::<()>().await;
            }
        };
        tokio::select! {
            biased;
            () = call => {}
            () = cancellation => {}
        }
    }

    async fn call(&self, client: &tenure::Client) {
        let outcome = match self.group.limit {
            Limit::None => Some(self.run(client, LockOptions::new()).await),
            Limit::OnWait(time) => Some(self.run(client, LockOptions::new().max_wait(time)).await),
            Limit::OnWaitAndWork(time) => timeout(time, self.run(client, LockOptions::new())).await,
        };
        match outcome {
            Some(Ok(())) => {}
            None | Some(Err(RunError::Acquire(AcquireError::TimedOut { .. }))) => {
                self.count(|tally| tally.missed += 1);
            }
            Some(Err(_)) => self.count(|tally| tally.errors += 1),
        }
    }

    async fn run(&self, client: &tenure::Client, options: LockOptions) -> Result<(), RunError<()>> {
        let mut options = options.ttl(self.group.ttl).other_libraries(self.group.others);
        let began = now();
        if self.group.is_fresh {
            options = options.label(format!("call{}.{}", self.number, began.as_micros()));
        }
        let client = client.with_options(options);
        let work = |lease| self.work(began, Some(lease));
        let set = match self.group.wants {
            Wants::Lock => return client.lock("k").run(work).await,
            Wants::Second => return client.lock("l").run(work).await,
            Wants::Read => return client.rw_lock("k").read().run(work).await,
            Wants::Lead => return client.election("k").candidate("leader").run(work).await,
            Wants::Set => client.lock_all(["k".to_owned(), format!("own{}", self.number)]),
            Wants::Both => client.lock_all(["k", "l"]),
        };
        Box::pin(set.run(|mut leases| work(leases.remove(0)))).await
    }

    /// The lock of the tutorials: `SET NX`, and a pause before the next try. It has no readers.
    async fn poll(&self, server: &Server) {
        /// The mean pause is half of it.
        const LONGEST_PAUSE: Duration = Duration::from_millis(200);
        let began = now();
        let cancellation = self.draw_cancellation();
        let patience = cancellation.or_else(|| self.group.limit.time()).unwrap_or(Duration::MAX);
        let keys = self.group.wants.keys();
        let mut held = 0;
        while let Some(key) = keys.get(held) {
            if self.request(server, &["SET", key, "polling", "NX", "PX", "600000"]).await {
                held += 1;
                continue;
            }
            let left = patience.saturating_sub(now() - began).min(LONGEST_PAUSE);
            if timeout(left, self.pause_up_to(LONGEST_PAUSE)).await.is_none() {
                break;
            }
        }
        let has_missed = match self.group.limit {
            _ if held < keys.len() => cancellation.is_none(),
            Limit::OnWaitAndWork(time) => {
                timeout(time.saturating_sub(now() - began), self.work(began, None)).await.is_none()
            }
            Limit::None | Limit::OnWait(_) => {
                self.work(began, None).await;
                false
            }
        };
        self.count(|tally| tally.missed += u32::from(has_missed));
        for key in keys.iter().take(held) {
            self.request(server, &["EVAL", "return redis.call('DEL', KEYS[1])", "1", key]).await;
        }
    }

    /// Returns whether the reply is `OK`.
    async fn request(&self, server: &Server, words: &[&str]) -> bool {
        /// What a packet takes on every route of the world.
        const LATENCY: Duration = Duration::from_micros(100);
        let one_way = LATENCY + self.group.round_trip / 2;
        sleep(one_way).await;
        let cost = self.board.speed.get().time_for(words.first().unwrap().as_bytes());
        let served = self.board.busy_until.get().max(now()) + cost;
        self.board.busy_until.set(served);
        sleep(served - now()).await;
        let is_ok = server.cmd(words).is_ok();
        sleep(one_way).await;
        is_ok
    }

    /// Works under the lock, for a call that began at this time.
    async fn work(&self, began: Duration, lease: Option<Lease>) {
        let _inside = self.enter(Occupant { caller: self.number, wants: self.group.wants, lease });
        let youngest = self.board.youngest_served.get();
        self.board.youngest_served.set(youngest.max(began));
        self.count(|tally| {
            tally.overtaken += u32::from(began < youngest);
            tally.overtaken_by_peers += u32::from(began < tally.youngest_served);
            tally.youngest_served = tally.youngest_served.max(began);
            tally.longest_wait = tally.longest_wait.max(now() - began);
        });
        sleep(self.group.work).await;
        self.count(|tally| tally.finished += 1);
    }

    fn enter(&self, occupant: Occupant) -> Inside<'_> {
        let mut inside = self.board.inside.borrow_mut();
        assert!(!inside.iter().any(|other| other.excludes(&occupant)), "two callers hold the lock");
        if let Some(lease) = &occupant.lease
            && occupant.is_valid()
            && occupant.wants != Wants::Read
        {
            let token = lease.fencing_token();
            let mut last_tokens = self.board.last_fencing_tokens.borrow_mut();
            let last = last_tokens.insert(occupant.wants.keys().first().unwrap(), token);
            assert!(last < Some(token), "a stale fencing token");
        }
        self.is_working.set(true);
        inside.push(occupant);
        Inside(self)
    }

    async fn pause_up_to(&self, longest: Duration) {
        let pause = self.rng.borrow_mut().up_to(longest);
        sleep(pause).await;
    }

    fn count(&self, change: impl FnOnce(&mut Tally)) {
        change(self.board.tallies.borrow_mut().get_mut(self.tally).unwrap());
    }
}

/// Ends a hold, also if its work is cancelled.
struct Inside<'a>(&'a Caller);

impl Drop for Inside<'_> {
    fn drop(&mut self) {
        self.0.is_working.set(false);
        self.0.board.inside.borrow_mut().retain(|occupant| occupant.caller != self.0.number);
    }
}
