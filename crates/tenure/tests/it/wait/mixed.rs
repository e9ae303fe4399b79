//! Clients of other libraries poll for the lock while ours queue for it.

use std::{
    sync::atomic::{AtomicBool, AtomicU32, Ordering},
    thread,
    time::{Duration, Instant},
};

use tenure::{OtherLibraries, blocking::Client};
use tenure_testkit::{Clock, Server, ServerKind, eventually, raised_at_the_end, unique_key};

use crate::{
    LIMIT, by_hand, ms, secs,
    servers::{any, exists, shared},
};

/// Clients of both kinds, which take the lock again and again.
struct Contest<'a> {
    server: &'a Server,
    others: OtherLibraries,
    key: String,
    /// Ours. Each has its own connection, as in separate processes.
    clients: [Client; 3],
    is_over: AtomicBool,
    is_held: AtomicBool,
    ours: AtomicU32,
    theirs: AtomicU32,
}

impl<'a> Contest<'a> {
    fn new(server: &'a Server) -> Self {
        Self {
            server,
            others: OtherLibraries::Unknown,
            key: unique_key("mixed"),
            clients: [(); 3].map(|()| Client::connect(&server.url()).unwrap()),
            is_over: AtomicBool::new(false),
            is_held: AtomicBool::new(false),
            ours: AtomicU32::new(0),
            theirs: AtomicU32::new(0),
        }
    }

    /// Holds the lock for a moment, alone.
    fn hold(&self, holds: &AtomicU32) {
        assert!(!self.is_held.swap(true, Ordering::SeqCst), "two clients hold the lock");
        thread::sleep(ms(2));
        self.is_held.store(false, Ordering::SeqCst);
        holds.fetch_add(1, Ordering::Relaxed);
    }

    fn queue(&self, client: &Client) {
        let lock = client.lock(&self.key).other_libraries(self.others);
        while !self.is_over.load(Ordering::SeqCst) {
            let guard = lock.acquire().unwrap();
            self.hold(&self.ours);
            guard.release().unwrap();
        }
    }

    /// As most libraries do: at once after a release, and after a pause if the lock is held.
    fn poll(&self, token: &str, pause: Duration) {
        while !self.is_over.load(Ordering::SeqCst) {
            if by_hand::set(self.server, &self.key, token).is_ok() {
                self.hold(&self.theirs);
                assert_eq!(by_hand::release(self.server, &self.key, token), 1);
            } else {
                thread::sleep(pause);
            }
        }
    }
}

/// They also exclude each other. Without turns for the others, each side that has the lock keeps
/// it.
#[test]
fn other_libraries_and_our_queue_both_get_the_lock() {
    for kind in ServerKind::ALL {
        let contest = Contest::new(shared(kind));
        thread::scope(|scope| {
            let _over = raised_at_the_end(&contest.is_over);
            for (client, token) in contest.clients.iter().zip(["one", "two", "three"]) {
                scope.spawn(|| contest.queue(client));
                scope.spawn(|| contest.poll(token, ms(100)));
            }
            for (side, holds) in [("ours", &contest.ours), ("theirs", &contest.theirs)] {
                // On a busy host, theirs win most races for a lock that they have released.
                eventually(LIMIT * 3, side, || holds.load(Ordering::Relaxed) >= 10);
            }
        });
    }
}

/// No client of another library has held the lock yet, and it is never free.
#[test]
fn a_library_that_is_known_to_be_present_gets_turns_from_the_start() {
    let contest = Contest { others: OtherLibraries::Present, ..Contest::new(any()) };
    let lock = contest.clients[0].lock(&contest.key).other_libraries(contest.others);
    let first = lock.acquire().unwrap();
    thread::scope(|scope| {
        let _over = raised_at_the_end(&contest.is_over);
        for client in &contest.clients {
            scope.spawn(|| contest.queue(client));
        }
        eventually(LIMIT, "three wait", || lock.inspect().unwrap().waiting == Some(3));
        first.release().unwrap();
        scope.spawn(|| contest.poll("theirs", ms(5)));
        eventually(secs(15), "theirs", || contest.theirs.load(Ordering::Relaxed) > 0);
    });
}

/// Each hold is by a new client, as with the command, and each has a successor in the queue. The
/// server's clock passes a second with each.
#[test]
fn a_queue_pauses_for_unseen_libraries_only_after_twenty_seconds() {
    for (others, expected) in [(OtherLibraries::Unknown, 1), (OtherLibraries::Absent, 0)] {
        let clock = Clock::new();
        let server = Server::builder(ServerKind::Redis70).clock(clock.clone()).start();
        let lock = || {
            let lock = Client::connect(&server.url()).unwrap().lock("busy").ttl(secs(60));
            lock.min_validity(secs(1)).other_libraries(others)
        };
        let observer = lock();
        let mut monitor = server.monitor();
        let mut holder = lock().acquire().unwrap();
        let began = Instant::now();
        let mut pauses = Vec::new();
        for second in 0..24 {
            let next = lock();
            let next = thread::spawn(move || next.acquire().unwrap());
            eventually(LIMIT, "it waits", || observer.inspect().unwrap().waiting == Some(1));
            holder.release().unwrap();
            holder = next.join().unwrap();
            if monitor.so_far().iter().any(|line| line.contains("\"DEL\" \"busy\"")) {
                pauses.push(secs(second) + began.elapsed());
            }
            clock.advance(secs(1));
        }
        assert!(pauses.iter().all(|at| *at >= secs(20)), "{others:?}: {pauses:?}");
        assert_eq!(pauses.len().min(1), expected, "{others:?}: {pauses:?}");
    }
}

/// The lock stays free for other libraries, and none of them takes it.
#[test]
fn a_turn_that_no_other_library_takes_ends() {
    for kind in ServerKind::ALL {
        let server = shared(kind);
        let key = unique_key("left-free");
        let client = Client::connect(&server.url()).unwrap();
        assert!(by_hand::set(server, &key, "theirs").is_ok());
        let lock = client.lock(&key);
        // One more than are served before their turn.
        let waiters: Vec<_> = (1..=3)
            .map(|number| {
                let waiting = lock.clone();
                let waiter = thread::spawn(move || waiting.acquire_within(secs(30)));
                eventually(LIMIT, "it waits", || lock.inspect().unwrap().waiting == Some(number));
                waiter
            })
            .collect();
        let mut monitor = server.monitor();
        assert_eq!(by_hand::release(server, &key, "theirs"), 1);
        let mut left_free = 0;
        for waiter in waiters {
            waiter.join().unwrap().unwrap().release().unwrap();
        }
        for line in monitor.so_far() {
            left_free += usize::from(line.contains(&format!("\"DEL\" \"{key}\"")));
        }
        // By the other library, for its turn, and at the end.
        assert_eq!(left_free, 3, "{kind}");
        assert!(!exists(server, &key), "{kind}");
    }
}
