//! A late command of a waiter is still in an old connection, and arrives after the waiter has given
//! up over the new one. It must create neither a holder nor a waiter.

use std::{cell::RefCell, thread, time::Duration};

use smol::{block_on, future::poll_once};
use tenure::{Client, LockOptions, blocking};
use tenure_core::script;
use tenure_testkit::{Monitor, Proxy, Server, ServerKind, eventually};

use super::line::{Acquiring, channels, nothing_is_left, queue};
use crate::{
    LIMIT, LONG,
    servers::{exists, get, pttl},
};

/// When the waiter gives up.
#[derive(Clone, Copy, Debug)]
enum Gone {
    /// While it still uses the old connection.
    Before,
    /// After it has returned over the new one.
    After,
}

/// What the late command finds.
#[derive(Clone, Copy, Debug)]
enum Meets {
    AFreeLock,
    AHeldLock,
}

/// The client kills the old connection first, where that is permitted. Then nothing can arrive over
/// it.
#[test]
fn no_late_command_arrives_over_a_killed_connection() {
    each(|server, gone, meets| {
        let late = LateCommand::raise(server, gone, meets);
        let before = late.scripts();
        late.proxy.deliver_late();
        // The server has read everything on that connection before it answers the next connection's
        // command.
        server.cmd(&["PING"]);
        assert_eq!(late.scripts(), before, "it was carried out");
        late.comes_to_nothing();
    });
}

/// Where the client may not kill connections, the command arrives, and finds the tombstone.
#[test]
fn a_late_command_finds_a_tombstone() {
    each(|server, gone, meets| {
        assert!(server.cmd(&["ACL", "SETUSER", "default", "-client|kill"]).is_ok());
        let late = LateCommand::raise(server, gone, meets);
        // The client repeats the undo once, a little later. If the waiter got the lock over the new
        // connection, it also releases that, once.
        let last = if matches!((gone, meets), (Gone::After, Meets::AFreeLock)) { 1 } else { 2 };
        eventually(LIMIT, "undone permanently", || late.releases() >= last);
        let before = late.scripts();
        late.proxy.deliver_late();
        eventually(LIMIT, "the late command arrives", || late.scripts() > before);
        late.comes_to_nothing();
        let left = pttl(server, &queue(KEY));
        assert!(left > 0, "tombstones end: {left}");
    });
}

/// The same, when the command arrives right after the first undo: it has no effect, not even for a
/// moment.
#[test]
fn a_late_command_that_arrives_at_once_finds_a_tombstone() {
    each(|server, gone, meets| {
        assert!(server.cmd(&["ACL", "SETUSER", "default", "-client|kill"]).is_ok());
        let late = LateCommand::raise(server, gone, meets);
        let before = late.scripts();
        late.proxy.deliver_late();
        eventually(LIMIT, "the late command arrives", || late.scripts() > before);
        late.comes_to_nothing();
    });
}

/// Each case has its own server, and all run at the same time.
fn each(test: impl Fn(&Server, Gone, Meets) + Sync) {
    let cases = [
        (Gone::Before, Meets::AFreeLock),
        (Gone::Before, Meets::AHeldLock),
        (Gone::After, Meets::AFreeLock),
        (Gone::After, Meets::AHeldLock),
    ];
    thread::scope(|scope| {
        let test = &test;
        let kinds = [ServerKind::Redis70, ServerKind::Valkey91].iter().cycle();
        let ran: Vec<_> = cases
            .into_iter()
            .zip(kinds)
            .map(|((gone, meets), kind)| {
                scope.spawn(move || test(&Server::start(*kind), gone, meets))
            })
            .collect();
        for ((gone, meets), ran) in cases.into_iter().zip(ran) {
            assert!(ran.join().is_ok(), "gone {gone:?}, meets {meets:?}");
        }
    });
}

const KEY: &str = "k";
struct LateCommand<'a> {
    server: &'a Server,
    proxy: Proxy,
    holder: blocking::Client,
    guard: Option<blocking::LockGuard>,
    monitor: RefCell<(Monitor, Vec<String>)>,
    _waiter: Client,
}

impl<'a> LateCommand<'a> {
    /// A waiter that has given up, whose first command is still in transit.
    fn raise(server: &'a Server, gone: Gone, meets: Meets) -> Self {
        let proxy = Proxy::to(server);
        let holder = blocking::Client::connect(&server.url()).unwrap();
        let waiter = Client::connect(&proxy.url()).unwrap();
        // The client has been greeted, and is subscribed to its channel. A lock would be watched,
        // with commands of its own.
        block_on(waiter.nodes()).unwrap();
        let guard = match meets {
            Meets::AFreeLock => None,
            Meets::AHeldLock => {
                Some(holder.lock(KEY).with_options(LockOptions::new().ttl(LONG)).acquire().unwrap())
            }
        };
        proxy.delay_requests(LIMIT * 10);
        let lock = waiter.lock(KEY).with_options(LockOptions::new().ttl(LONG));
        let mut acquiring: Acquiring =
            Box::pin(async move { lock.acquire_within(LIMIT * 3).await });
        assert!(block_on(poll_once(&mut acquiring)).is_none());
        eventually(LIMIT, "its command is on its way", || proxy.scripts_on_the_way() == 1);
        let monitor = RefCell::new((server.monitor(), Vec::new()));
        let late = Self { server, proxy, holder, guard, monitor, _waiter: waiter };
        match gone {
            Gone::Before => {
                drop(acquiring);
                let on_the_way = || late.proxy.scripts_on_the_way() == 2;
                eventually(LIMIT, "its undoing is on its way, too", on_the_way);
                late.come_back();
            }
            Gone::After => {
                late.come_back();
                eventually(LIMIT, "it is back", || !late.is_clear());
                drop(acquiring);
            }
        }
        eventually(LIMIT, "it has given up", || late.releases() >= 1 && late.is_clear());
        late
    }

    /// The waiter's connection has ended, and the next one works.
    fn come_back(&self) {
        self.proxy.half_open();
        self.proxy.delay_requests(Duration::ZERO);
    }

    /// Whether the server has no data of the waiter.
    fn is_clear(&self) -> bool {
        channels(self.server, KEY).is_empty() && (self.guard.is_some() || !exists(self.server, KEY))
    }

    /// The command arrived, and had no effect.
    fn comes_to_nothing(mut self) {
        assert!(self.is_clear(), "a late command holds the lock or waits for it");
        let guard = match self.guard.take() {
            Some(guard) => {
                assert_eq!(get(self.server, KEY).text(), Some(guard.token().as_str()));
                guard
            }
            None => self.holder.lock(KEY).try_acquire().unwrap().expect("the lock is free"),
        };
        guard.release().unwrap();
        assert!(nothing_is_left(self.server, KEY));
    }

    /// The number of scripts for the lock since the waiter's command was sent.
    fn scripts(&self) -> usize {
        self.count(|line| line.contains("\"EVAL"))
    }

    fn releases(&self) -> usize {
        let release = script::ALL.iter().find(|script| script.name == "release").unwrap();
        let in_full = "local function release_as_holder";
        assert!(release.text.contains(in_full));
        self.count(|line| line.contains(release.sha1) || line.contains(in_full))
    }

    fn count(&self, what: impl Fn(&str) -> bool) -> usize {
        let (monitor, lines) = &mut *self.monitor.borrow_mut();
        lines.extend(monitor.so_far().into_iter().filter(|line| !line.contains(" lua]")));
        lines.iter().filter(|line| line.contains("\"k\"") && what(line)).count()
    }
}
