//! Many simultaneous faults for waiters, for a long time.
//!
//! Eight processes hold, wait and give up, while they are killed, stopped and disconnected, and
//! their server loses its scripts, pauses and restarts. Afterwards the test compares their records.

use std::{
    collections::BTreeMap,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use rustix::process::Signal;
use tenure::{AcquireError, Client, LockGuard, LockOptions, blocking};
use tenure_testkit::{Server, ServerKind, TempDir, eventually, scale};

use super::{Belief, Dice, History, Visitor, now};
use crate::{
    LIMIT, ms,
    program::Program,
    secs,
    wait::line::{Line, figure, nothing_is_left, queue},
};

const PROCESSES: usize = 8;
const TASKS: usize = 2;
const TTL: Duration = ms(1_500);
/// No waiter is this late: of the sixteen in the queue a few are dead or stopped, and each costs a
/// lease and a provisional grant.
const LOST: Duration = secs(25);
const KEY: &str = "k";

#[test]
fn under_random_faults_holds_never_overlap_and_no_waiter_is_lost() {
    let server = Server::builder(ServerKind::Redis70).durable().start();
    let directory = TempDir::new();
    let log = directory.path().join("log");
    let faults = Chaos::begin(&server, &log).rage(secs(scale(30, 1_800) as u64));

    // A waiter that comes now is served, and in order.
    let client = blocking::Client::connect(&server.url()).unwrap();
    let guard = client.lock(KEY).acquire_within(LIMIT).unwrap();
    let mut line = Line::before(client.lock(KEY));
    (0..5).for_each(|_| line.join(&client.lock(KEY)));
    guard.release().unwrap();
    line.was_served_in_order();

    let history = History::read(&log);
    history.agrees();
    let holds = history.holds();
    let given_up = history.given_up();
    let what = format!("chaos: {holds} holds, {given_up} given up, {faults:?}; longest wait");
    figure(&what, history.longest_wait(), LOST);
    assert!(holds > 100, "too few holds");
    eventually(LIMIT, "nothing is left", || nothing_is_left(&server, KEY));
    let keys = server.cmd(&["KEYS", "*"]);
    let expected = [format!("{{{KEY}}}:tenure.fence"), queue(KEY)];
    for key in keys.array() {
        let key = key.text().unwrap();
        assert!(expected.iter().any(|expected| expected == key), "{key} is left");
        assert!(server.cmd(&["PTTL", key]).int() > 0, "{key} has no end");
    }
}

/// The processes, and their faults.
struct Chaos<'a> {
    server: &'a Server,
    log: &'a Path,
    processes: Vec<Program>,
    dice: Dice,
    faults: BTreeMap<&'static str, usize>,
}

impl<'a> Chaos<'a> {
    fn begin(server: &'a Server, log: &'a Path) -> Self {
        let mut dice = Dice::new(super::seed());
        let processes =
            (0..PROCESSES).map(|place| process(server, log, place, &mut dice)).collect();
        Self { server, log, processes, dice, faults: BTreeMap::new() }
    }

    /// Injects one fault after another, and then ends all remaining processes.
    fn rage(mut self, long: Duration) -> BTreeMap<&'static str, usize> {
        let began = Instant::now();
        while began.elapsed() < long {
            let fault = self.fault();
            *self.faults.entry(fault).or_default() += 1;
            thread::sleep(ms(self.dice.below(120)));
        }
        self.processes.iter_mut().for_each(|process| process.send("end"));
        self.processes.into_iter().for_each(Program::end_well);
        self.faults
    }

    fn fault(&mut self) -> &'static str {
        let Self { server, log, processes, dice, .. } = self;
        let whom = dice.index(PROCESSES);
        match dice.below(100) {
            0..8 => {
                // A killed holder costs its lease, and a killed waiter nothing.
                processes[whom] = process(server, log, whom, dice);
                "killed"
            }
            8..30 => {
                processes[whom].signal(Signal::STOP);
                thread::sleep(ms(dice.below(600)));
                processes[whom].signal(Signal::CONT);
                "stopped"
            }
            30..75 => {
                // One of the subscribed connections, which belong to waiters.
                let list = server.cmd(&["CLIENT", "LIST", "TYPE", "pubsub"]);
                let ids: Vec<_> = list.text().unwrap().lines().filter_map(id_of).collect();
                if let Some(id) = ids.get(whom % ids.len().max(1)) {
                    server.cmd(&["CLIENT", "KILL", "ID", id]);
                }
                "cut off"
            }
            75..85 => {
                server.cmd(&["SCRIPT", "FLUSH"]);
                "scripts flushed"
            }
            85..95 => {
                server.cmd(&["CLIENT", "PAUSE", &dice.below(400).to_string(), "ALL"]);
                "paused"
            }
            _ => {
                server.kill();
                thread::sleep(ms(dice.below(200)));
                server.start_again();
                "restarted"
            }
        }
    }
}

fn id_of(client: &str) -> Option<&str> {
    client.strip_prefix("id=")?.split(' ').next()
}

fn process(server: &Server, log: &Path, place: usize, dice: &mut Dice) -> Program {
    super::start("come and go in chaos", &server.url(), log, place, dice.below(u64::MAX))
}

/// One of the processes.
pub(super) fn come_and_go() {
    super::come_and_go(TASKS, visit);
}

async fn visit(client: Client, mut visitor: Visitor) {
    let lock = client.lock(KEY).with_options(LockOptions::new().ttl(TTL));
    while !visitor.is_over() {
        let called = now();
        let dice = &mut visitor.dice;
        // A third of all waits are cancelled: the future is dropped.
        let patience = if dice.below(3) == 0 { ms(dice.below(300)) } else { LOST * 2 };
        let long_ns = dice.below(8_000_000);
        match tokio::time::timeout(patience, lock.acquire_within(LOST)).await {
            Ok(Ok(guard)) => hold(visitor.journal.held(KEY, called, &guard), guard, long_ns).await,
            // The server is down, or a stop has used up the lease. The caller tries again.
            Ok(Err(AcquireError::NoQuorum(_))) => tokio::time::sleep(ms(5)).await,
            Ok(Err(error)) => visitor.journal.lost(KEY, called, &error),
            Err(_) => visitor.journal.given_up(),
        }
    }
}

/// Holds the lock while the lease is valid, at most for the planned time.
async fn hold(mut belief: Belief<'_>, guard: LockGuard, long_ns: u64) {
    let end = now() + long_ns;
    while belief.check(&guard).is_some() && now() < end {
        tokio::time::sleep(ms(1)).await;
    }
    belief.end();
    // An expired lease returns an error here, as it should.
    drop(guard.release().await);
}
