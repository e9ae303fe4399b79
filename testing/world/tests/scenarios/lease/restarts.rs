//! A client that has seen its primary restart gives earlier holders a second to notice that, before
//! it gives a caller a new lock there.

use std::time::Duration;

use tenure::{Lock, LockGuard, data::cmd};
use tenure_world::{Instead, Server, Setup, World};

use super::{acquiring, connected, has, hold};
use crate::{LONG, in_each, ms, secs};

const GRACE: Duration = secs(1);

/// Enough for a reconnection and a few round trips.
const MOMENT: Duration = ms(50);

/// Takes a free lock without waiting for it. Also returns how long that has taken.
fn take(world: &World, lock: &Lock) -> (LockGuard, Duration) {
    let began = world.now();
    let guard = world.finish(lock.try_acquire()).unwrap().unwrap();
    (guard, world.now().saturating_sub(began))
}

#[track_caller]
fn assert_is_grace(took: Duration) {
    assert!((GRACE..GRACE + MOMENT).contains(&took), "{took:?}");
}

/// Restarts the server without its data, and lets its clients see their connections end.
fn restart_empty(world: &World, server: &Server) {
    server.restart_empty();
    world.advance(ms(1));
}

#[test]
fn after_an_empty_restart_the_holder_knows_its_loss_before_the_next_one_begins() {
    in_each([Setup::Server, Setup::OldProtocol, Setup::Sentinel, Setup::Cluster], |world, at| {
        let server = &at.servers_of("k")[0];
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url());
        drop(hold(world, &bob.lock("k")));
        let old = hold(world, &alice.lock("k").ttl(LONG));
        world.advance(secs(2));
        server.kill();
        world.advance(ms(600));
        server.start_empty();
        let started = world.now();

        let new = world.finish(bob.lock("k").ttl(secs(10)).acquire()).unwrap();

        assert!(old.ensure_held().is_err());
        assert!(world.now() >= started + GRACE);
        assert!(new.valid_for().unwrap() > ms(9_600), "the work begins with the full TTL");
    });
}

#[test]
fn a_restart_delays_each_kind_of_call_and_fails_none() {
    let world = World::new();
    let server = world.server();
    let bob = connected(&world, "bob", &server.url());
    restart_empty(&world, &server);
    let began = world.now();
    let [once, brief, short, stolen] = ["once", "brief", "short", "stolen"].map(|it| bob.lock(it));
    let calls = [
        bob.start(async move { once.try_acquire().await.map(Option::unwrap) }),
        bob.start(async move { brief.acquire_within(ms(100)).await }),
        bob.start(async move { short.ttl(ms(300)).acquire().await }),
        bob.start(async move { stolen.steal().await }),
    ];
    // More than flow control admits at a time.
    let crowd: Vec<_> = (0..2_000)
        .map(|number| bob.lock(format!("crowd:{number}")))
        .map(|lock| bob.start(async move { lock.try_acquire().await.map(Option::unwrap) }))
        .collect();
    world.advance(ms(200));

    world.throughout(ms(700), "a short TTL keeps its key", || server.exists("short"));
    world.advance(secs(1));

    for call in calls.into_iter().chain(crowd) {
        assert_is_grace(call.finished_at().unwrap().saturating_sub(began));
        assert!(has(&server, &world.finish(call).unwrap()));
    }
    assert!(take(&world, &bob.lock("later")).1 < MOMENT);
}

#[test]
fn a_restart_delays_a_hand_over_but_no_new_client() {
    let world = World::new();
    let server = world.server();
    let bob = connected(&world, "bob", &server.url());
    restart_empty(&world, &server);
    let carol = world.client("carol", &server.url());
    let (guard, took) = take(&world, &carol.lock("k"));
    assert!(took < MOMENT, "{took:?}");
    let began = world.now();
    let waiter = acquiring(&bob, bob.lock("k"));
    world.advance(ms(100));

    world.finish(guard.release()).unwrap();

    let _guard = world.finish(waiter).unwrap();
    assert_is_grace(world.now().saturating_sub(began));
}

#[test]
fn a_restart_delays_neither_a_holder_nor_a_refusal() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(LONG);
    let guard = hold(&world, &lock);
    server.restart();
    world.advance(ms(1));
    let began = world.now();

    world.finish(guard.extend(LONG)).unwrap();
    assert!(world.finish(lock.try_acquire()).unwrap().is_none());
    let guard = world.finish(lock.resume(guard.detach())).unwrap().unwrap();
    world.finish(guard.data().commit([cmd("SET", "{k}:stock").arg("1")])).unwrap();
    world.finish(guard.release()).unwrap();

    assert!(world.now() < began + MOMENT);
    let _guard = take(&world, &lock);
    assert_is_grace(world.now().saturating_sub(began));
}

#[test]
fn only_a_restart_that_was_just_seen_delays_a_new_lock() {
    let stories: [(&str, Story); 4] = [
        ("a broken connection", |_, server| server.kill_clients()),
        ("a hidden run_id", |_, server| {
            server.deny("info");
            server.restart_empty();
        }),
        ("a restart while the client was idle", |world, server| {
            server.restart_empty();
            world.advance(secs(2));
        }),
        ("a failover behind the address", |world, server| {
            let replica = server.add_replica();
            world.advance(secs(2));
            server.kill();
            replica.promote();
            replica.take_address_of(server);
        }),
    ];
    for (name, story) in stories {
        let world = World::new();
        let server = world.server();
        let bob = connected(&world, "bob", &server.url());

        story(&world, &server);
        world.advance(ms(1));

        let (_guard, took) = take(&world, &bob.lock("k"));
        assert!(took < MOMENT, "{name}: {took:?}");
    }
}

#[test]
fn a_postponed_grant_ends_with_its_call() {
    for is_cancelled in [true, false] {
        let world = World::new();
        let server = world.server();
        let bob = connected(&world, "bob", &server.url());
        restart_empty(&world, &server);
        let lock = bob.lock("k").ttl(LONG);
        let call = bob.start(async move { lock.try_acquire().await });
        world.advance(ms(500));
        assert!(server.exists("k"));

        if is_cancelled {
            call.cancel();
        } else {
            let mut refusal = Some(Instead::Bytes(b"-LOADING try again\r\n".to_vec()));
            server.intercept(move |command| refusal.take_if(|_| command.is_script()));
            world.finish(call).unwrap_err();
        }

        world.within(MOMENT, "the lock is free", || !server.exists("k"));
    }
}

/// Something that happens to a server.
type Story = fn(&World, &Server);
