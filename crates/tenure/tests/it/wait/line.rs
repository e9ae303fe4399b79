//! A held lock, and callers that queue for it.

use std::{
    fs::OpenOptions,
    io::Write as _,
    path::Path,
    pin::Pin,
    sync::mpsc::{Receiver, Sender, channel},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use tenure::{
    AcquireError, LockGuard, LockOptions, ReleaseError,
    blocking::{Client, Lock},
};
use tenure_testkit::{Monitor, Server, eventually, scale};

use crate::{
    LIMIT, ms,
    program::{self, Program, read_command, setting},
};

/// A waiter that can be cancelled.
pub(super) type Acquiring = Pin<Box<dyn Future<Output = Result<LockGuard, AcquireError>>>>;

/// A waiter that got the lock.
#[derive(Debug)]
pub(crate) struct Served {
    pub(crate) who: usize,
    pub(crate) number: u64,
    pub(crate) at: Instant,
}

/// The waiters. Each holds the lock only for as long as it takes to report that.
pub(crate) struct Line {
    look: Lock,
    sender: Sender<Served>,
    served: Receiver<Served>,
    waiters: Vec<JoinHandle<()>>,
}

impl Line {
    /// A queue for the lock that `look` inspects.
    pub(crate) fn before(look: Lock) -> Self {
        let (sender, served) = channel();
        Self { look, sender, served, waiters: Vec::new() }
    }

    /// The length of the queue on the server.
    pub(crate) fn waiting(&self) -> u64 {
        self.look.inspect().unwrap().waiting.unwrap()
    }

    /// Adds a waiter, and returns when it is behind all others.
    pub(crate) fn join(&mut self, lock: &Lock) {
        let before = self.waiting();
        self.ask(lock);
        self.grows_to(before + 1);
    }

    /// Adds a waiter, which may not have joined yet.
    pub(crate) fn ask(&mut self, lock: &Lock) {
        let who = self.waiters.len();
        let sender = self.sender.clone();
        let lock = lock.clone();
        self.waiters.push(thread::spawn(move || {
            let guard = lock.acquire_within(LIMIT * 6).unwrap();
            let number = guard.fencing_token().get();
            // The test may have failed in the meantime.
            drop(sender.send(Served { who, number, at: Instant::now() }));
            // Its connection may end before the reply. Then the library repeats the release by
            // itself.
            let released = guard.release();
            assert!(!matches!(released, Err(ReleaseError::NotHeld(_))), "{released:?}");
        }));
    }

    /// Adds a waiter in another process.
    pub(crate) fn join_from(&self, program: &mut Program, who: &str) {
        let before = self.waiting();
        program.send(who);
        self.grows_to(before + 1);
    }

    fn grows_to(&self, count: u64) {
        eventually(LIMIT, "it is in the queue", || self.waiting() == count);
    }

    /// The next waiter that got the lock.
    pub(crate) fn next(&self) -> Served {
        self.served.recv_timeout(LIMIT).expect("somebody has the lock")
    }

    /// All holders since then in their order, after every waiter was served.
    pub(crate) fn all(self) -> Vec<Served> {
        self.waiters.into_iter().for_each(|waiter| waiter.join().unwrap());
        drop(self.sender);
        let served: Vec<_> = self.served.into_iter().collect();
        assert!(served.is_sorted_by(|a, b| a.number < b.number), "numbers do not grow: {served:?}");
        served
    }

    /// Everybody got the lock, in the order of arrival.
    pub(crate) fn was_served_in_order(self) {
        let who: Vec<_> = self.all().iter().map(|served| served.who).collect();
        assert!(who.is_sorted_by(|a, b| a < b), "served in this order: {who:?}");
    }
}

/// A process with waiters in the queue: one for each line that it reads, until "end". Each appends
/// its line to a file when it gets the lock.
pub(crate) fn wait_in_queue() {
    let client = Client::connect(&setting("SERVER")).unwrap();
    let ttl = ms(setting("TTL_MS").parse().unwrap());
    let lock =
        client.lock(setting("KEY")).with_options(LockOptions::new().ttl(ttl).label("process"));
    let log = setting("LOG");
    let mut waiters = Vec::new();
    program::print_line("ready");
    loop {
        let line = read_command();
        if line == "end" {
            break;
        }
        let lock = lock.clone();
        let log = log.clone();
        waiters.push(thread::spawn(move || {
            let guard = lock.acquire_within(LIMIT * 6).unwrap();
            note(Path::new(&log), &line);
            guard.release().unwrap();
        }));
    }
    waiters.into_iter().for_each(|waiter| waiter.join().unwrap());
}

/// Appends a line to a file that several processes write.
fn note(log: &Path, line: &str) {
    let mut file = OpenOptions::new().create(true).append(true).open(log).unwrap();
    file.write_all(format!("{line}\n").as_bytes()).unwrap();
}

/// A process with waiters in the queue.
pub(crate) fn start(server: &str, key: &str, ttl: Duration, log: &Path) -> Program {
    let ttl = ttl.as_millis().to_string();
    let log = log.display().to_string();
    let settings = [("SERVER", server), ("KEY", key), ("TTL_MS", &ttl), ("LOG", &log)];
    let mut program = Program::start("wait in the queue", &settings);
    assert_eq!(program.receive(), "ready");
    program
}

/// The labels of all holders since then, in order.
pub(super) fn granted(monitor: &mut Monitor, key: &str) -> Vec<String> {
    let set = format!("\"SET\" \"{key}\" \"");
    let lines = monitor.so_far();
    let tokens = lines.iter().filter_map(|line| line.split_once(&set)?.1.split('"').next());
    tokens.filter_map(|token| Some(token.split_once('@')?.1.to_owned())).collect()
}

/// The key of the queue, for a lock whose name has no braces.
pub(crate) fn queue(key: &str) -> String {
    format!("{{{key}}}:tenure.queue")
}

/// The channels of the queued waiters, in order.
pub(crate) fn channels(server: &Server, key: &str) -> Vec<String> {
    let entries = server.cmd(&["ZRANGEBYSCORE", &queue(key), "-inf", "(8e15"]);
    let channel = |entry: &str| entry.split(' ').nth(1).map(str::to_owned);
    entries.array().iter().filter_map(|entry| channel(entry.text()?)).collect()
}

/// Whether the lock is free, its queue is empty, and all other keys expire.
pub(crate) fn nothing_is_left(server: &Server, key: &str) -> bool {
    let ends = |key: &str| server.cmd(&["PTTL", key]).int() != -1;
    let fence = format!("{{{key}}}:tenure.fence");
    assert!(ends(key) && ends(&queue(key)) && ends(&fence), "a key without a TTL");
    server.cmd(&["EXISTS", key]).int() == 0 && channels(server, key).is_empty()
}

/// Prints a duration. Only the soak checks it against a limit.
#[expect(clippy::print_stdout, reason = "figures are part of the output of tests")]
pub(crate) fn figure(what: &str, took: Duration, most: Duration) {
    println!("figure: {what}: {:.1} ms of {} ms", took.as_secs_f64() * 1e3, most.as_millis());
    if scale(0, 1) == 1 {
        assert!(took <= most, "{what}: {took:?}, at most {most:?}");
    }
}
