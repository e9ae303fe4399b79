//! Connected waiters are served in the order of arrival.

use std::{
    fs,
    path::Path,
    sync::{
        Barrier, Mutex, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

use tenure::{LockOptions, blocking::Client};
use tenure_testkit::{Server, ServerKind, TempDir, scale, unique_key};

use super::line::{self, Line};
use crate::{
    LIMIT, LONG,
    contract::{
        place::{Place, Store},
        subject::Way,
    },
    ms,
    program::Program,
    secs,
    servers::any,
};

const STORES: [Store; STORE_COUNT] = [
    Store::Memory,
    #[cfg(feature = "sqlite")]
    Store::File,
    Store::Server(ServerKind::Redis70),
    Store::Server(ServerKind::Redis88),
    Store::Server(ServerKind::Valkey91),
];
const STORE_COUNT: usize = if cfg!(feature = "sqlite") { 5 } else { 4 };

/// Runs it in every store at the same time.
fn in_each_store(test: impl Fn(&Place) + Sync) {
    thread::scope(|scope| {
        let test = &test;
        let ran: Vec<_> = STORES
            .map(|store| (store, scope.spawn(move || test(&Place::new(store, Way::Blocking)))))
            .into();
        for (store, ran) in ran {
            assert!(ran.join().is_ok(), "in {store:?}");
        }
    });
}

/// Waiters of several clients take turns: the client makes no difference.
#[test]
fn waiters_are_served_in_arrival_order() {
    in_each_store(|place| {
        let clients = [(); 4].map(|()| Client::connect(&place.address()).unwrap());
        let lock = |client: &Client| {
            client.lock(&place.key).with_options(LockOptions::new().ttl(secs(60)))
        };
        let guard = lock(&clients[0]).acquire().unwrap();
        let mut line = Line::before(lock(&clients[0]));
        for who in 0..scale(16, 100) {
            // Two of each in a row.
            line.join(&lock(&clients[who / 2 % clients.len()]));
        }
        guard.release().unwrap();
        line.was_served_in_order();
    });
}

#[test]
fn waiters_of_many_processes_are_served_in_order() {
    let address = crate::servers::shared(ServerKind::Redis88).url();
    among_processes(&address);
}

#[test]
#[cfg(feature = "sqlite")]
fn waiters_of_many_processes_at_the_store_are_served_in_order() {
    let directory = TempDir::new();
    among_processes(&format!("file://{}/locks.db", directory.path().display()));
}

fn among_processes(address: &str) {
    let directory = TempDir::new();
    let log = directory.path().join("log");
    let key = unique_key("processes");
    let lock =
        Client::connect(address).unwrap().lock(&key).with_options(LockOptions::new().ttl(secs(60)));
    let guard = lock.acquire().unwrap();
    let line = Line::before(lock);
    let start = || line::start(address, &key, secs(60), &log);
    let mut programs: Vec<_> = (0..scale(4, 16)).map(|_| start()).collect();
    let names: Vec<_> = (0..3 * programs.len()).map(|who| who.to_string()).collect();
    for (who, name) in names.iter().enumerate() {
        let of = who % programs.len();
        line.join_from(&mut programs[of], name);
    }
    guard.release().unwrap();
    programs.iter_mut().for_each(|program| program.send("end"));
    programs.into_iter().for_each(Program::end_well);
    assert_eq!(lines(&log), names);
}

fn lines(log: &Path) -> Vec<String> {
    fs::read_to_string(log).unwrap().lines().map(Into::into).collect()
}

/// Reproduces: a live waiter is removed because the hold is longer than some limit, and is never
/// notified of the release. Here the TTL that the waiters read passes several times, and they poll
/// each time.
#[test]
fn a_hold_longer_than_its_ttl_costs_no_waiter_its_place() {
    let key = unique_key("queueing");
    let holder = Client::connect(&any().url()).unwrap();
    let guard =
        holder.lock(&key).with_options(LockOptions::new().ttl(ms(2_500))).acquire().unwrap();
    let others = [(); 3].map(|()| Client::connect(&any().url()).unwrap());
    let mut line = Line::before(holder.lock(&key));
    others.iter().for_each(|other| line.join(&other.lock(&key)));
    thread::sleep(secs(scale(4, 30) as u64));
    guard.release().unwrap();
    line.was_served_in_order();
}

/// Reproduces: a clock that is six minutes off removes waiters from the queue.
#[test]
fn a_clock_step_removes_no_waiter_from_the_queue() {
    let server = Server::builder(ServerKind::Redis70).shim().start();
    let client = Client::connect(&server.url()).unwrap();
    let guard =
        client.lock("k").with_options(LockOptions::new().ttl(secs(3_600))).acquire().unwrap();
    let mut line = Line::before(client.lock("k"));
    for step_ms in [360_000, -720_000, 360_000, 0] {
        (0..2).for_each(|_| {
            line.join(&client.lock("k").with_options(LockOptions::new().ttl(secs(3_600))));
        });
        server.clock().step_ms(step_ms);
    }
    assert_eq!(line.waiting(), 8);
    guard.release().unwrap();
    line.was_served_in_order();
}

/// Reproduces: fifty callers compete, and some get the lock fourteen times as often as others.
#[test]
fn competing_callers_get_fair_shares() {
    let clients: Vec<_> = (0..10).map(|_| Client::connect(&any().url()).unwrap()).collect();
    let key = unique_key("waiting");
    let guard = clients[0].lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
    let look = clients[0].lock(&key);
    let holds = scale(400, 20_000);
    let order = Mutex::new(Vec::new());
    let share = |who: usize| {
        let lock = clients[who].lock(&key).with_options(LockOptions::new().ttl(LONG));
        loop {
            let guard = lock.acquire_within(LIMIT).unwrap();
            let mut order = order.lock().unwrap_or_else(PoisonError::into_inner);
            if order.len() == holds {
                return;
            }
            order.push(who);
            drop(order);
            guard.release().unwrap();
        }
    };
    thread::scope(|scope| {
        for who in 0..clients.len() {
            scope.spawn(move || share(who));
        }
        tenure_testkit::eventually(LIMIT, "all wait", || {
            look.inspect().unwrap().waiting == Some(10)
        });
        guard.release().unwrap();
    });
    let order = order.into_inner().unwrap();
    let shares: Vec<_> =
        (0..clients.len()).map(|who| order.iter().filter(|had| **had == who).count()).collect();
    let least = shares.iter().min().unwrap();
    let most = shares.iter().max().unwrap();
    // A busy machine may delay a thread, which then misses a turn.
    assert!(least * 3 >= most * 2, "{shares:?}");
}

/// Reproduces: callers should skip the job if the lock is busy, but all five ran it one after
/// another.
#[test]
fn callers_that_wait_run_in_turn_and_callers_that_try_do_not() {
    let key = unique_key("waiting");
    let clients = [(); 5].map(|()| Client::connect(&any().url()).unwrap());
    let start = Barrier::new(5);
    let ran = AtomicUsize::new(0);
    let inside = AtomicUsize::new(0);
    thread::scope(|scope| {
        for client in &clients {
            scope.spawn(|| {
                start.wait();
                let guard = client
                    .lock(&key)
                    .with_options(LockOptions::new().ttl(LONG))
                    .acquire_within(LIMIT)
                    .unwrap();
                assert_eq!(inside.fetch_add(1, Ordering::SeqCst), 0, "two at once");
                ran.fetch_add(1, Ordering::SeqCst);
                thread::sleep(ms(10));
                inside.fetch_sub(1, Ordering::SeqCst);
                guard.release().unwrap();
            });
        }
    });
    assert_eq!(ran.swap(0, Ordering::SeqCst), 5, "each one waits for its turn");
    thread::scope(|scope| {
        for client in &clients {
            scope.spawn(|| {
                start.wait();
                let lock = client.lock(&key).with_options(LockOptions::new().ttl(LONG));
                let tried = lock.try_acquire();
                // The job takes longer than the attempts of the others. A panic before this would
                // leave them waiting.
                start.wait();
                ran.fetch_add(tried.unwrap().is_some().into(), Ordering::SeqCst);
            });
        }
    });
    assert_eq!(ran.into_inner(), 1, "the others skip");
}
