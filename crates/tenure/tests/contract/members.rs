//! What is built on the lock, as a case sees it: the same operations, async or blocking.

use std::{fmt::Debug, future::ready, time::Duration};

use smol::{block_on, channel::Receiver, future::or};
use tenure::{
    Leader, Lease, LockOptions, blocking,
    error::{AcquireError, InspectError, ReleaseError, RunError},
};

use super::subject::{Client, Guard, Lock, Way};

/// A type of the library in both ways of calling.
macro_rules! both_ways {
    ($($name:ident),+) => {
        $(#[derive(Debug)]
        pub(super) enum $name {
            Async(tenure::$name),
            Blocking(blocking::$name),
        })+
    };
}

both_ways!(Semaphore, RwLock, LockSet, LockSetGuard, Election, Observer, Owner, ReentrantGuard);

/// Methods that send nothing, and return another handle of the same way.
macro_rules! handles {
    ($of:ident: $($name:ident($($arg:ident: $type:ty),*) -> $output:ident;)+) => {
        impl $of {
            $(pub(super) fn $name(&self $(, $arg: $type)*) -> $output {
                match self {
                    Self::Async(this) => $output::Async(this.$name($($arg),*)),
                    Self::Blocking(this) => $output::Blocking(this.$name($($arg),*)),
                }
            })+
        }
    };
}

handles! { Client:
    semaphore(key: &str, limit: u32) -> Semaphore;
    rw_lock(key: &str) -> RwLock;
    lock_all(keys: &[String]) -> LockSet;
    election(key: &str) -> Election;
    with_prefix(prefix: &str) -> Self;
    with_options(options: LockOptions) -> Self;
}
handles! { Semaphore:
    with_options(options: LockOptions) -> Self;
    permit() -> Lock;
    permits(permits: u32) -> Lock;
    exclusive() -> Lock;
}
handles! { RwLock:
    read() -> Lock;
    write() -> Lock;
}
handles! { Election:
    candidate(value: &str) -> Lock;
    observe() -> Observer;
}

const ONE_WAY: &str = "a case calls the library in one way";

/// Drops a wait that cannot succeed, once the signal's sender is dropped. Only a future can be
/// dropped, so the wait is that of [`Place::async_client`](super::place::Place::async_client).
pub(super) fn cancel<T: Debug>(wait: impl Future<Output = T>, signal: &Receiver<()>) {
    let ended = block_on(or(async { Some(wait.await) }, async {
        signal.recv().await.unwrap_err();
        None
    }));
    assert!(ended.is_none(), "{ended:?}");
}

impl Semaphore {
    pub(super) fn available(&self) -> Result<u32, InspectError> {
        match self {
            Self::Async(semaphore) => block_on(semaphore.available()),
            Self::Blocking(semaphore) => semaphore.available(),
        }
    }
}

impl RwLock {
    pub(super) fn downgrade(&self, writing: Guard) -> Result<Guard, AcquireError> {
        match (self, writing) {
            (Self::Async(lock), Guard::Async(guard)) => {
                block_on(lock.downgrade(guard)).map(Guard::Async)
            }
            (Self::Blocking(lock), Guard::Blocking(guard)) => {
                lock.downgrade(guard).map(Guard::Blocking)
            }
            _ => unreachable!("{ONE_WAY}"),
        }
    }
}

impl LockSet {
    pub(super) fn of(first: Lock, second: Lock) -> Self {
        match (first, second) {
            (Lock::Async(a), Lock::Async(b)) => Self::Async(tenure::LockSet::of([a, b])),
            (Lock::Blocking(a), Lock::Blocking(b)) => Self::Blocking(blocking::LockSet::of([a, b])),
            _ => unreachable!("{ONE_WAY}"),
        }
    }

    pub(super) fn acquire_within(&self, longest: Duration) -> Result<LockSetGuard, AcquireError> {
        match self {
            Self::Async(set) => block_on(set.acquire_within(longest)).map(LockSetGuard::Async),
            Self::Blocking(set) => set.acquire_within(longest).map(LockSetGuard::Blocking),
        }
    }

    pub(super) fn try_acquire(&self) -> Result<Option<LockSetGuard>, AcquireError> {
        Ok(match self {
            Self::Async(set) => block_on(set.try_acquire())?.map(LockSetGuard::Async),
            Self::Blocking(set) => set.try_acquire()?.map(LockSetGuard::Blocking),
        })
    }
}

impl LockSetGuard {
    pub(super) fn leases(&self) -> Vec<Lease> {
        match self {
            Self::Async(guard) => guard.leases(),
            Self::Blocking(guard) => guard.leases(),
        }
    }

    pub(super) fn release(self) -> Result<(), ReleaseError> {
        match self {
            Self::Async(guard) => block_on(guard.release()),
            Self::Blocking(guard) => guard.release(),
        }
    }
}

impl Election {
    pub(super) fn campaign(&self, value: &str) -> Result<Guard, AcquireError> {
        match self {
            Self::Async(election) => block_on(election.campaign(value)).map(Guard::Async),
            Self::Blocking(election) => election.campaign(value).map(Guard::Blocking),
        }
    }

    /// The work blocks on both sides, so that one case serves both.
    pub(super) fn lead<T>(
        &self,
        value: &str,
        mut work: impl FnMut(Lease) -> T,
    ) -> Result<T, RunError<T>> {
        match self {
            Self::Async(election) => block_on(election.lead(value, |lease| ready(work(lease)))),
            Self::Blocking(election) => election.lead(value, work),
        }
    }
}

impl Observer {
    pub(super) fn next(&mut self) -> Result<Option<Leader>, InspectError> {
        match self {
            Self::Async(observer) => block_on(observer.next()),
            Self::Blocking(observer) => observer.next(),
        }
    }
}

impl Owner {
    pub(super) fn new(way: Way) -> Self {
        match way {
            Way::Async => Self::Async(tenure::Owner::new()),
            Way::Blocking => Self::Blocking(blocking::Owner::new()),
        }
    }

    pub(super) fn acquire(&self, lock: &Lock) -> Result<ReentrantGuard, AcquireError> {
        match (self, lock) {
            (Self::Async(owner), Lock::Async(lock)) => {
                block_on(owner.acquire(lock)).map(ReentrantGuard::Async)
            }
            (Self::Blocking(owner), Lock::Blocking(lock)) => {
                owner.acquire(lock).map(ReentrantGuard::Blocking)
            }
            _ => unreachable!("{ONE_WAY}"),
        }
    }

    pub(super) fn try_acquire(&self, lock: &Lock) -> Result<Option<ReentrantGuard>, AcquireError> {
        Ok(match (self, lock) {
            (Self::Async(owner), Lock::Async(lock)) => {
                block_on(owner.try_acquire(lock))?.map(ReentrantGuard::Async)
            }
            (Self::Blocking(owner), Lock::Blocking(lock)) => {
                owner.try_acquire(lock)?.map(ReentrantGuard::Blocking)
            }
            _ => unreachable!("{ONE_WAY}"),
        })
    }
}

impl ReentrantGuard {
    pub(super) fn lease(&self) -> Lease {
        match self {
            Self::Async(guard) => guard.lease(),
            Self::Blocking(guard) => guard.lease(),
        }
    }

    pub(super) fn depth(&self) -> usize {
        match self {
            Self::Async(guard) => guard.depth(),
            Self::Blocking(guard) => guard.depth(),
        }
    }

    pub(super) fn release(self) -> Result<(), ReleaseError> {
        match self {
            Self::Async(guard) => block_on(guard.release()),
            Self::Blocking(guard) => guard.release(),
        }
    }
}
