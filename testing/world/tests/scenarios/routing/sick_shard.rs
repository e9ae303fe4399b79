//! The trouble of one shard of a cluster holds back no lock at another.

use tenure_world::{Client, Cluster, Server, Task, Trouble, World};

use super::{MOMENT, hold};
use crate::{LONG, ms, secs};

/// More callers than any limit of a client admits at once.
const CROWD: usize = 5_000;

#[derive(Clone, Copy, Debug)]
enum Sickness {
    Silent,
    RefusesWrites,
    Dead,
}

impl Sickness {
    fn begin(self, server: &Server) {
        match self {
            Self::Silent => server.freeze(),
            Self::RefusesWrites => server.set_trouble(Some(Trouble::NoReplicas)),
            Self::Dead => server.kill(),
        }
    }

    fn end(self, server: &Server) {
        match self {
            Self::Silent => server.thaw(),
            Self::RefusesWrites => server.set_trouble(None),
            Self::Dead => server.start_again(),
        }
    }
}

/// A key that is not at the primary of `k`.
fn healthy_key(cluster: &Cluster) -> String {
    let mut keys = (0..).map(|index| format!("k{index}"));
    keys.find(|key| cluster.primary_of(key) != cluster.primary_of("k")).unwrap()
}

/// Acquires, extends, inspects and releases a free lock, all without a delay.
#[track_caller]
fn assert_works(world: &World, client: &Client, key: &str) {
    let began = world.now();
    let guard = hold(world, client, key, LONG);
    world.finish(guard.extend(LONG)).unwrap();
    world.finish(client.lock(key).inspect()).unwrap();
    world.finish(guard.release()).unwrap();
    assert!(world.now() - began <= MOMENT, "it took {:?}", world.now() - began);
}

#[test]
fn a_crowd_that_waits_at_a_sick_shard_delays_no_lock_at_another() {
    for sickness in [Sickness::Silent, Sickness::RefusesWrites, Sickness::Dead] {
        let world = World::new();
        let cluster = world.cluster(3, 0);
        let sick = cluster.primary_of("k");
        let healthy = healthy_key(&cluster);
        let guard = hold(&world, &world.client("alice", &cluster.url()), "k", LONG);
        let bob = world.client("bob", &cluster.url());
        assert_works(&world, &bob, &healthy);
        // With a label of its own, each caller has an entry in the server's queue.
        let wait = |index: usize| {
            let lock = bob.lock("k").label(index.to_string());
            bob.start(async move { lock.acquire_within(secs(3)).await.is_ok() })
        };
        let waits: Vec<_> = (0..CROWD).map(wait).collect();
        world.advance(secs(1));
        assert_eq!(sick.waiters("k").len(), CROWD);

        sickness.begin(&sick);
        for _ in 0..24 {
            world.advance(ms(250));
            assert_works(&world, &bob, &healthy);
        }
        assert!(waits.iter().all(Task::is_finished), "{sickness:?}");

        sickness.end(&sick);
        world.advance(secs(2));
        world.finish(guard.release()).unwrap();
        world.advance(MOMENT);
        assert!(!sick.exists("k") && sick.waiters("k").is_empty(), "{sickness:?}");
    }
}

#[test]
fn a_crowd_at_a_silent_shard_delays_no_lock_of_a_new_client() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    cluster.primary_of("k").freeze();
    let alice = world.client("alice", &cluster.url());
    for index in 0..CROWD {
        let lock = alice.lock(format!("{{k}}{index}"));
        alice.start(async move { lock.acquire_within(LONG).await.is_ok() });
    }

    let began = world.now();
    world.finish(hold(&world, &alice, &healthy_key(&cluster), LONG).release()).unwrap();
    // The first slot map comes late, since the client waits for the silent node's answer too.
    assert!(world.now() - began <= ms(500), "it took {:?}", world.now() - began);
}

#[test]
fn unanswered_extensions_at_one_shard_delay_none_at_another() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let sick = cluster.primary_of("k");
    let alice = world.client("alice", &cluster.url());
    let healthy = healthy_key(&cluster);
    assert_works(&world, &alice, &healthy);
    let guards: Vec<_> =
        (0..CROWD).map(|index| hold(&world, &alice, &format!("{{k}}{index}"), LONG)).collect();

    sick.freeze();
    let extend = |guard: tenure::LockGuard| alice.start(async move { guard.extend(LONG).await });
    let extensions: Vec<_> = guards.into_iter().map(extend).collect();
    world.advance(MOMENT);

    assert_works(&world, &alice, &healthy);
    sick.thaw();
    extensions.into_iter().for_each(|extension| world.finish(extension).unwrap());
}
