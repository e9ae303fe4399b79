//! One address that leads to several servers, or to one that checks slots.

use std::thread;

use tenure::{
    LossReason, Renewal,
    blocking::{Client, LockGuard},
};
use tenure_testkit::{Server, ServerKind, Twemproxy, eventually, unique_key};

use crate::{
    Duration, LIMIT, ms, secs,
    servers::{self, NO_TWEMPROXY, connect},
};

const TTL: Duration = secs(6);

/// Waits until a lease would have ended without a renewal.
fn outlast_a_ttl(client: &Client) {
    let lock = client.lock(unique_key("clock")).ttl(TTL + ms(200)).renewal(Renewal::Manual);
    assert_eq!(lock.acquire_within(LIMIT).unwrap().lost(), LossReason::Expired);
}

fn hold(client: &Client, leases: usize) -> Vec<LockGuard> {
    let acquire = |_| client.lock(unique_key("lease")).ttl(TTL).acquire_within(LIMIT).unwrap();
    (0..leases).map(acquire).collect()
}

/// A script renews up to 128 leases.
#[test]
fn no_lease_is_lost_because_of_its_batch() {
    thread::scope(|scope| {
        for address in [servers::sharded(), servers::cluster().url()] {
            scope.spawn(move || {
                let clients = [2, 127, 128, 129, 1_100].map(|leases| {
                    let client = connect(&address);
                    (hold(&client, leases), client)
                });
                outlast_a_ttl(&connect(&address));
                for guard in clients.iter().flat_map(|(guards, _)| guards) {
                    guard.ensure_held().unwrap();
                }
            });
        }
    });
}

#[test]
fn a_server_that_fails_behind_a_proxy_costs_only_its_own_leases() {
    let servers = [(); 2].map(|()| Server::start(ServerKind::Redis70));
    let proxy = Twemproxy::before_all(&servers).expect(NO_TWEMPROXY);
    let client = connect(&proxy.url());
    let guards = hold(&client, 40);
    let is_on = |server, guard: &LockGuard| servers::exists(server, &guard.key().to_string());
    // The proxy sends a batch to the server of its first lease.
    let failing = servers.iter().find(|server| is_on(server, &guards[0])).unwrap();
    let (lost, kept): (Vec<_>, Vec<_>) = guards.iter().partition(|guard| is_on(failing, guard));
    failing.kill();
    lost.iter().for_each(|guard| drop(guard.lost()));
    assert!(!kept.is_empty());
    for guard in kept {
        eventually(LIMIT, "it is renewed", || guard.valid_for().unwrap() > TTL * 2 / 3);
    }
}

/// A script polls for up to 64 waiters. If it fails, each of them asks for the lock.
#[test]
fn waiters_for_locks_in_many_slots_stay_parked() {
    let server = Server::builder(ServerKind::Redis70).cluster().start();
    let holder = connect(&server.url());
    let guards: Vec<_> =
        (0..70).map(|nth| holder.lock(format!("k{nth}")).acquire().unwrap()).collect();
    let waiter = connect(&server.url());
    let mut monitor = server.monitor();
    thread::scope(|scope| {
        for nth in 0..70 {
            let lock = waiter.lock(format!("k{nth}")).label("waiter");
            scope.spawn(move || lock.acquire_within(LIMIT).unwrap().release().unwrap());
        }
        // The first poll that finds a head waiting has its key watched.
        let mut watched = std::collections::BTreeSet::new();
        monitor.lines_until(|line| {
            if !line.contains(" lua]") && line.contains("\"GETRANGE\" \"k") {
                watched.extend(line.split('"').nth(3).map(str::to_owned));
            }
            watched.len() == 70
        });
        drop(guards);
    });
}
