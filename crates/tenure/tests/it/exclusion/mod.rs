//! Two clients never hold a lock at the same time, whatever goes wrong.
//!
//! Most of it is chaos testing: many faults at the same time, for waiters at one server
//! ([`waiters`]) and at several ([`nodes`]). This file has the random numbers and the processes of
//! both. All processes write into one file when they believe that they hold which lock, by a shared
//! clock ([`journal`]). Afterwards the test compares these records ([`history`]).

mod file;
mod history;
mod journal;
mod nodes;
mod waiters;

use std::{
    env,
    path::Path,
    process,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use rustix::time::{ClockId, clock_gettime};
use tenure::Client;

pub(crate) use self::{
    history::History,
    journal::{Belief, Journal},
};
use crate::program::{self, Program, setting};

/// The programs that these tests start, by name.
pub(crate) const PROGRAMS: &[(&str, fn())] = &[
    ("come and go among nodes", nodes::come_and_go),
    ("come and go in chaos", waiters::come_and_go),
    ("contend", file::contend),
];

/// Pseudo-random numbers, which are the same in each run with one seed.
pub(crate) struct Dice(u64);

impl Dice {
    pub(crate) const fn new(seed: u64) -> Self {
        Self(seed)
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        // Vigna's splitmix64 accepts any seed.
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ mixed >> 31) % bound
    }

    /// A random index below `count`.
    pub(crate) fn index(&mut self, len: usize) -> usize {
        usize::try_from(self.below(len as u64)).expect("less than a length")
    }
}

/// The seed of this run, which is printed: `TENURE_SEED`, or a new one.
#[expect(clippy::print_stdout, reason = "a failure must be repeatable")]
pub(crate) fn seed() -> u64 {
    let named = env::var("TENURE_SEED").ok();
    let fresh = || now() ^ u64::from(process::id()) << 32;
    let seed = named.map_or_else(fresh, |seed| seed.parse().expect("TENURE_SEED is a number"));
    println!("TENURE_SEED={seed}");
    seed
}

/// Nanoseconds on the clock that all processes share, and that leases use.
pub(crate) fn now() -> u64 {
    #[cfg(target_os = "linux")]
    let now = clock_gettime(ClockId::Boottime);
    #[cfg(not(target_os = "linux"))]
    let now = clock_gettime(ClockId::Monotonic);
    now.tv_sec.cast_unsigned() * 1_000_000_000 + now.tv_nsec.cast_unsigned()
}

/// Starts one of the processes, with a program's name, an index and a seed.
pub(crate) fn start(name: &str, server: &str, log: &Path, place: usize, seed: u64) -> Program {
    let log = log.display().to_string();
    let place = place.to_string();
    let seed = seed.to_string();
    let settings = [("SERVER", server), ("LOG", &*log), ("PLACE", &*place), ("SEED", &*seed)];
    Program::start(name, &settings)
}

/// A caller that comes and goes.
pub(crate) struct Visitor {
    /// Its index in the process.
    pub(crate) index: usize,
    pub(crate) dice: Dice,
    pub(crate) journal: Journal,
    over: Arc<AtomicBool>,
}

impl Visitor {
    pub(crate) fn is_over(&self) -> bool {
        self.over.load(Ordering::Relaxed)
    }
}

/// One of the processes: it runs this many callers until the test asks it to end.
pub(crate) fn come_and_go<V>(visitors: usize, visit: impl Fn(Client, Visitor) -> V)
where
    V: Future<Output = ()> + Send + 'static,
{
    let runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = { runtime }.worker_threads(2).enable_time().build().unwrap();
    let client = Client::connect(&setting("SERVER")).unwrap();
    let over = Arc::new(AtomicBool::new(false));
    let mut dice = Dice::new(setting("SEED").parse().unwrap());
    let visitors: Vec<_> = (0..visitors)
        .map(|index| {
            let dice = Dice::new(dice.below(u64::MAX));
            let journal = Journal::open(Path::new(&setting("LOG")), &setting("PLACE"));
            let visitor = Visitor { index, dice, journal, over: Arc::clone(&over) };
            runtime.spawn(visit(client.clone(), visitor))
        })
        .collect();
    assert_eq!(program::read_command(), "end");
    over.store(true, Ordering::Relaxed);
    runtime.block_on(async {
        for visitor in visitors {
            visitor.await.unwrap();
        }
        // A node that has just restarted may answer later than this.
        _ = client.close().await;
    });
}
