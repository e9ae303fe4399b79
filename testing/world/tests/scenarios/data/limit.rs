//! How many guarded calls a client has at a server.

use tenure::{LockGuard, error::ErrorKind};
use tenure_world::{Client, Task, World, timeout};

use super::{LOG, MOMENT, NOT_WRITTEN, append, get, holder, is_data, setups};
use crate::{LONG, in_each, lease::hold, ms, secs};

/// The limit that the manual states for a nearby server.
const PROMISED_CALLS: usize = 64;

fn guards(world: &World, client: &Client, count: usize) -> Vec<LockGuard> {
    (0..count).map(|index| hold(world, &client.lock(format!("{{k}}{index}")).ttl(LONG))).collect()
}

#[test]
fn a_server_has_a_limited_number_of_guarded_calls_of_one_client() {
    in_each(setups(), |world, deployment| {
        let (alice, guard) = holder(world, deployment.url(), LONG);
        let route = deployment.routes_of(&alice, "k").remove(0);
        let server = deployment.servers_of("k").remove(0);
        route.delay_replies(ms(100));
        drop(server.take_received());

        let reads: Vec<_> =
            (0..5 * PROMISED_CALLS).map(|_| world.start(get(guard.data(), LOG))).collect();

        for _ in 0..10 {
            world.advance(ms(90));
            let received = server.take_received().into_iter().filter(is_data).count();
            assert!(received <= PROMISED_CALLS, "{received} calls in less than a round trip");
        }
        assert!(reads.iter().all(Task::is_finished));
        assert!(reads.into_iter().all(|read| world.finish(read).unwrap() == "a"));
    });
}

#[test]
fn a_distant_server_gets_more_calls_for_each_millisecond_of_the_round_trip() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    alice.route_to(&server).delay_replies(ms(20));
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    world.finish(append(guard.data(), "a")).unwrap();
    drop(server.take_received());

    let reads: Vec<_> = (0..8_000).map(|_| world.start(get(guard.data(), LOG))).collect();

    let mut most = 0;
    while !reads.iter().all(Task::is_finished) {
        world.advance(ms(20));
        most = most.max(server.take_received().into_iter().filter(is_data).count());
    }
    assert_eq!(most, 20 * 32);
}

#[test]
fn the_setting_replaces_the_limit_at_any_distance() {
    for (limit, round_trip) in [(2, ms(1)), (300, ms(1)), (64, ms(20))] {
        in_each(setups(), |world, deployment| {
            let url = deployment.url();
            let separator = if url.contains('?') { '&' } else { '?' };
            let alice =
                world.client("alice", &format!("{url}{separator}max_guarded_calls={limit}"));
            let route = deployment.routes_of(&alice, "k").remove(0);
            let server = deployment.servers_of("k").remove(0);
            route.delay_replies(round_trip);
            let guard = hold(world, &alice.lock("k").ttl(LONG));
            world.finish(append(guard.data(), "a")).unwrap();
            route.delay_replies(ms(20));
            drop(server.take_received());

            let reads: Vec<_> =
                (0..6 * limit).map(|_| world.start(get(guard.data(), LOG))).collect();

            let mut most = 0;
            while !reads.iter().all(Task::is_finished) {
                world.advance(ms(20));
                most = most.max(server.take_received().into_iter().filter(is_data).count());
            }
            assert_eq!(most, limit);
        });
    }
}

#[test]
fn a_timeout_at_the_limit_names_the_setting_if_a_higher_value_helps() {
    let large_key = format!("{LOG}{}", "x".repeat(10_000));
    for (query, key, ahead, is_named) in [
        ("", LOG, 10 * PROMISED_CALLS, true),
        ("?max_guarded_calls=2", LOG, 20, true),
        ("?max_guarded_calls=4096", LOG, 7 * 4_096, false),
        ("", &large_key, 10 * PROMISED_CALLS, false),
    ] {
        let world = World::new();
        let server = world.server();
        let (alice, guard) = holder(&world, &format!("{}{query}", server.url()), LONG);
        // The calls of this holder have 5 s, and those ahead of them have longer.
        let hurried = hold(&world, &alice.lock("{k}:hurried").ttl(secs(5)));
        alice.route_to(&server).delay_replies(ms(900));
        for key in vec![key.to_owned(); ahead] {
            world.start(get(guard.data(), key));
        }
        world.advance(MOMENT);

        let error = world.finish(append(hurried.data(), "b")).unwrap_err().to_string();

        assert!(error.contains(NOT_WRITTEN), "{error}");
        assert_eq!(error.contains("raise max_guarded_calls"), is_named, "{error}");
    }
}

#[test]
fn a_busy_lock_names_the_limit_while_calls_wait_at_it() {
    for (query, calls, is_named) in [
        ("", 10 * PROMISED_CALLS, true),
        ("", PROMISED_CALLS, false),
        ("?max_guarded_calls=4096", 2 * 4_096, false),
    ] {
        // A wait of zero ends with the answer to its attempt, and a longer one by its deadline.
        for wait in [ms(0), ms(150)] {
            let world = World::new();
            let server = world.server();
            let (alice, guard) = holder(&world, &format!("{}{query}", server.url()), LONG);
            let names_limit = || {
                let error = world.finish(alice.lock("k").acquire_within(wait)).unwrap_err();
                assert_eq!(error.kind(), ErrorKind::Busy);
                error.to_string().contains("raise max_guarded_calls")
            };
            alice.route_to(&server).delay_replies(ms(100));
            for _ in 0..calls {
                world.start(get(guard.data(), LOG));
            }

            assert_eq!(names_limit(), is_named, "{calls} calls, {wait:?}");
            world.advance(secs(5));
            assert!(!names_limit());
        }
    }
}

#[test]
fn a_call_whose_script_is_missing_is_resent_ahead_of_the_queue() {
    let world = World::new();
    let server = world.server();
    let (alice, guard) = holder(&world, &server.url(), LONG);
    alice.route_to(&server).delay_replies(ms(10));
    server.cmd(&["SCRIPT", "FLUSH"]);

    let reads: Vec<_> =
        (0..20 * PROMISED_CALLS).map(|_| world.start(get(guard.data(), LOG))).collect();

    world.within(ms(50), "the first read is answered", || reads[0].is_finished());
}

#[test]
fn callers_that_leave_a_stalled_server_make_no_room_for_further_commits() {
    for stagger in [ms(0), ms(2), ms(25)] {
        let world = World::new();
        let server = world.server();
        let (alice, guard) = holder(&world, &server.url(), LONG);
        let guards = guards(&world, &alice, 3 * PROMISED_CALLS);
        // Calls that overlap leave several idle connections.
        alice.route_to(&server).delay_replies(ms(20));
        for _ in 0..100 {
            world.start(get(guard.data(), LOG));
            world.advance(ms(2));
        }
        world.advance(secs(1));

        server.freeze();
        let deadlines = (0..).map(|index| ms(100) + stagger * index);
        let commits = guards.iter().zip(deadlines);
        let commits: Vec<_> = commits
            .map(|(it, limit)| world.start(timeout(limit, append(it.data(), "b"))))
            .collect();
        world.until("all callers have left", || commits.iter().all(Task::is_finished));
        server.thaw();
        world.advance(secs(1));

        let applied = server.get(LOG).unwrap().matches('b').count();
        assert!(applied <= PROMISED_CALLS, "{applied} commits were applied");
        world.finish(get(guard.data(), LOG)).unwrap();
    }
}

#[test]
fn a_crowd_of_commits_that_wait_for_a_stalled_replica_delays_no_read() {
    let world = World::new();
    let server = world.server();
    let replica = server.add_replica();
    let (alice, guard) = holder(&world, &format!("{}?replicas=1", server.url()), LONG);
    let guards = guards(&world, &alice, 2 * PROMISED_CALLS);
    replica.freeze();

    let commits: Vec<_> = guards.iter().map(|it| world.start(append(it.data(), "b"))).collect();
    world.advance(MOMENT);
    let read = world.start(timeout(MOMENT, get(guard.data(), LOG)));

    world.finish(read).unwrap().unwrap();
    replica.thaw();
    commits.into_iter().for_each(|commit| world.finish(commit).unwrap());
}
