//! Where a case runs, and how it calls the library.

use std::{
    fmt::Debug,
    sync::Mutex,
    thread::{self, Scope, ScopedJoinHandle},
    time::Duration,
};

use tenure::{
    Inspection,
    error::{AcquireError, ConfigError, NodeErrorKind},
    inspect::{Level, NodeReport},
};
use tenure_testkit::{Restriction, Server, ServerKind, eventually, unique_key};

use super::{
    stage::{self, Stage},
    subject::{Client, Guard, Lock, Way},
};
use crate::LIMIT;

/// The store behind the client.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Store {
    Memory,
    #[cfg(all(feature = "sqlite", unix))]
    File,
    Server(ServerKind),
    /// A server behind a proxy that refuses some of its commands.
    Refusing(Restriction),
    /// A server behind twemproxy.
    Twemproxy,
    /// Three servers behind twemproxy, which sends a script to the server of its first key.
    Sharded,
    /// A cluster of one shard, which refuses a script with keys of two slots.
    Cluster,
    /// A cluster of three primaries, at an address of this form.
    Shards(Form),
    /// A primary with two replicas, which sentinels name. So many must acknowledge each grant.
    Sentinel(u32),
    /// This many servers of all kinds, which vote.
    Quorum(usize),
    /// One, two or three of these servers, over TLS.
    #[cfg(feature = "tls")]
    Tls(usize),
}

/// The address of a cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Form {
    /// `redis://` with one of its nodes.
    Node,
    /// `redis-cluster://` with all of them.
    Seeds,
    /// The same with `?replicas=1`.
    Acknowledged,
}

/// How a lock came to its holder. After a hand-over, its key has a short TTL at first.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Grant {
    Free,
    HandedOver,
}

impl Grant {
    pub(crate) const ALL: [Self; 2] = [Self::Free, Self::HandedOver];
}

/// A store, a way to call the library, and a key that no other case uses.
#[derive(Debug)]
pub(crate) struct Place {
    pub(crate) store: Store,
    pub(crate) way: Way,
    pub(crate) key: String,
    /// They live until the case ends: a client that is dropped has only a moment for its last
    /// requests, and a table in memory ends with its last client.
    clients: Mutex<Vec<Client>>,
    stage: Stage,
}

impl Place {
    pub(crate) fn new(store: Store, way: Way) -> Self {
        let key = unique_key("contract");
        Self { store, way, key, clients: Mutex::default(), stage: Stage::default() }
    }

    /// A new client, with its own connection and thread.
    pub(crate) fn client(&self) -> Client {
        self.connect(self.way)
    }

    /// A new client whose waits can be dropped, whatever the way of this place is.
    pub(crate) fn async_client(&self) -> tenure::Client {
        let Client::Async(client) = self.connect(Way::Async) else { unreachable!("it is async") };
        client
    }

    fn connect(&self, way: Way) -> Client {
        let client = Client::connect(way, &self.address());
        self.clients.lock().unwrap().push(client.clone());
        client
    }

    pub(crate) fn address(&self) -> String {
        match self.store {
            // The table exists while a client has it open, and no other case knows its name.
            Store::Memory => format!("memory://{}", self.key),
            #[cfg(all(feature = "sqlite", unix))]
            Store::File => format!("file://{}/{}.db", stores().display(), self.key),
            store => self.stage.address(store),
        }
    }

    /// Waits until every server has finished all requests of the lock's client. The client got its
    /// reply from a majority.
    pub(crate) fn all_catch_up(&self, lock: &Lock) {
        if self.voters().is_some() {
            let reports = || lock.nodes().unwrap();
            eventually(LIMIT, "all servers have caught up", || {
                let mut troubles = reports().into_iter().filter_map(|report| report.trouble);
                troubles.all(|trouble| trouble.kind() != NodeErrorKind::TimedOut)
            });
        }
    }

    /// The server to inspect without the library. `None` for the table in memory, a file, and
    /// several servers.
    pub(crate) fn server(&self) -> Option<&'static Server> {
        stage::server(self.store)
    }

    /// The number of servers that vote, if there are several.
    pub(crate) fn voters(&self) -> Option<usize> {
        match self.store {
            Store::Quorum(nodes) => Some(nodes),
            #[cfg(feature = "tls")]
            Store::Tls(nodes) if nodes > 1 => Some(nodes),
            _ => None,
        }
    }

    /// Acquires the lock, which is free or is handed over by another client.
    pub(crate) fn acquire(&self, grant: Grant, lock: &Lock) -> Guard {
        match grant {
            Grant::Free => lock.acquire_within(LIMIT).unwrap(),
            Grant::HandedOver => {
                let other = self.client().lock(lock.key().unwrap().as_bytes());
                let guard = other.acquire_within(LIMIT).unwrap();
                self.acquire_after(lock, || guard.release().unwrap())
            }
        }
    }

    /// Waits for the lock, and has its holder release it. Where waiters have a queue, that happens
    /// once this one is in it.
    pub(crate) fn acquire_after(&self, lock: &Lock, release: impl FnOnce()) -> Guard {
        let has_queue = self.has_queue(lock);
        thread::scope(|scope| {
            let waiter = scope.spawn(|| lock.acquire_within(LIMIT).unwrap());
            if has_queue {
                eventually(LIMIT, "it waits", || lock.inspect().unwrap().waiting == Some(1));
            }
            release();
            waiter.join().unwrap()
        })
    }

    /// Whether waiters are served in the order of their arrival.
    pub(crate) fn has_queue(&self, lock: &Lock) -> bool {
        let is_notified = |report: &NodeReport| report.level != Some(Level::C);
        self.voters().is_none() && lock.nodes().unwrap().iter().all(is_notified)
    }

    /// Starts a thread that waits for the lock. Where waiters have a queue, returns once the thread
    /// is in it, or has ended.
    pub(crate) fn enqueue<'scope, T: Send + 'scope>(
        &self,
        scope: &'scope Scope<'scope, '_>,
        lock: &Lock,
        wait: impl FnOnce() -> T + Send + 'scope,
    ) -> ScopedJoinHandle<'scope, T> {
        let waiting = || lock.inspect().unwrap().waiting;
        let before = waiting();
        let waiter = scope.spawn(wait);
        if self.has_queue(lock) {
            eventually(LIMIT, "it waits", || waiting() > before || waiter.is_finished());
        }
        waiter
    }

    /// Whether this place offers no shares. If so, checks that it refuses this one as bad input.
    pub(crate) fn refuses_shares(&self, share: &Lock) -> bool {
        let is_quorum = self.voters().is_some();
        if is_quorum {
            assert_eq!(refused_setting(share.try_acquire()), "the number of servers");
        }
        is_quorum
    }

    pub(crate) fn inspect(&self) -> Inspection {
        self.client().lock(&self.key).inspect().unwrap()
    }

    pub(crate) fn is_held(&self) -> bool {
        self.inspect().held.is_some()
    }

    /// Waits until nobody holds the lock. With several servers, waits until none of them has a key
    /// of it.
    pub(crate) fn becomes_free(&self) {
        let lock = self.client().lock(&self.key);
        let is_nowhere = |nodes| {
            stage::voters(nodes).iter().all(|server| server.cmd(&["EXISTS", &self.key]).int() == 0)
        };
        eventually(LIMIT, "the lock is free", || match self.voters() {
            Some(nodes) => is_nowhere(nodes),
            None => lock.inspect().unwrap().held.is_none(),
        });
    }

    /// Lets the key expire now, once the servers have all requests of the lock's client. Where the
    /// case cannot reach the key, a forced release stands in for that.
    pub(crate) fn expire(&self, lock: &Lock) {
        self.all_catch_up(lock);
        let servers = self.voters().map_or_else(|| Vec::from_iter(self.server()), stage::voters);
        if servers.is_empty() {
            lock.force_release().unwrap().expect("somebody holds the lock");
        }
        for server in servers {
            let reply = server.cmd(&["PEXPIRE", &self.key, "0"]);
            assert!(reply.error().is_none(), "{reply:?}");
        }
        self.becomes_free();
    }

    /// The remaining TTL of the key, which must exist and expire.
    pub(crate) fn ttl_left(&self) -> Duration {
        self.inspect().held.expect("somebody holds the lock").ttl_left.get().expect("it has a TTL")
    }
}

/// The directory of the stores in files, which lives as long as the tests.
#[cfg(all(feature = "sqlite", unix))]
fn stores() -> &'static std::path::Path {
    static STORES: std::sync::OnceLock<tenure_testkit::TempDir> = std::sync::OnceLock::new();
    STORES.get_or_init(tenure_testkit::TempDir::new).path()
}

/// The name of the setting that an acquisition refuses as bad input.
pub(crate) fn refused_setting<T: Debug>(result: Result<T, AcquireError>) -> &'static str {
    match result {
        Err(AcquireError::Config { error: ConfigError::Setting { setting, .. }, .. }) => setting,
        other => panic!("not a bad setting: {other:?}"),
    }
}
