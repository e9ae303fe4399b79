//! A server that takes long for each script, beside the lock that polls.

use std::time::Duration;

use tenure::OtherLibraries;
use tenure_world::{Route, Server, Speed, World};

use super::{
    group::{Group, LARGE, Limit, Tally, Wants},
    market::Market,
};
use crate::{ms, secs};

const SINGLE_CALLERS: Group = Group {
    clients: 60,
    callers_each: 1,
    limit: Limit::OnWait(ms(500)),
    work: ms(20),
    others: OtherLibraries::Absent,
    round_trip: ms(2),
    ..LARGE
};

/// Slows a server down under a group that is at work. Returns what the group achieves from then on.
fn slow_down(world: &World, market: &Market<'_>, script: Duration) -> Tally {
    world.advance(secs(1));
    market.set_speed(Speed::of_script(script));
    // The backlog of the first second must drain, and the clients must find their pace.
    world.advance(600 * script);
    market.measure(400 * script).remove(0)
}

fn holds_by_polling(group: Group, script: Duration) -> u32 {
    let world = World::new();
    let server = world.server();
    let mut market = Market::at(&world, &server.url());
    market.add_polling(&server, group);
    slow_down(&world, &market, script).finished
}

/// The group makes half of the holds of polling, and is back at its full rate soon after a recovery.
#[track_caller]
fn keeps_up(group: Group, script: Duration) {
    let polled = holds_by_polling(group, script);
    let world = World::new();
    let server = world.server();
    let mut market = Market::at(&world, &server.url());
    market.add(group);

    world.advance(secs(1));
    let healthy = market.measure(secs(3)).remove(0).finished;

    let slow = slow_down(&world, &market, script);
    assert!(slow.finished > polled / 2, "{polled} holds by polling, and {slow:?}");

    market.set_speed(Speed::INSTANT);
    world.advance(secs(5));
    let Tally { finished, errors, .. } = market.measure(secs(3)).remove(0);
    assert!(
        10 * finished >= 9 * healthy && errors == 0,
        "{finished} of {healthy} holds, and {errors} errors"
    );
}

#[test]
fn clients_with_one_caller_each_keep_a_slow_lock_busy() {
    keeps_up(SINGLE_CALLERS, ms(5));
}

#[test]
fn clients_with_one_caller_each_outlast_a_backlog_of_seconds() {
    keeps_up(SINGLE_CALLERS, ms(40));
}

#[test]
fn callers_whose_limits_are_invisible_keep_a_slow_lock_busy() {
    keeps_up(Group { limit: Limit::OnWaitAndWork(ms(500)), ..SINGLE_CALLERS }, ms(10));
}

#[test]
fn crowds_keep_a_slow_lock_busy() {
    keeps_up(Group { clients: 20, callers_each: 20, ..SINGLE_CALLERS }, ms(20));
}

/// The server has time for 25 holds a second.
#[test]
fn readers_use_two_thirds_of_a_slow_servers_time() {
    let world = World::new();
    let server = world.server();
    let mut market = Market::at(&world, &server.url());
    market.add(Group {
        clients: 40,
        callers_each: 2,
        wants: Wants::Read,
        period: ms(400),
        ..SINGLE_CALLERS
    });

    // In these eight seconds, the clients are still finding their pace.
    let early = slow_down(&world, &market, ms(20));
    let later = market.measure(secs(24)).remove(0);

    assert!(early.finished + later.finished > 25 * 32 * 2 / 3, "{early:?}, then {later:?}");
}

#[test]
fn a_slow_server_keeps_its_connections() {
    let world = World::new();
    let server = world.server();
    let mut market = Market::at(&world, &server.url());
    let clients = market.add(SINGLE_CALLERS);

    slow_down(&world, &market, ms(40));

    assert!(clients.iter().all(|client| client.route_to(&server).connections() > 0));
    let ended = |line: &str| line.contains("the connection to the server ended");
    assert!(!world.logs().iter().any(|log| ended(&log.to_string())));
}

/// Callers that miss and are served by turns, so that the lock is often free after a miss.
const MIXED: Group =
    Group { clients: 4, work: ms(150), limit: Limit::OnWait(ms(300)), ..SINGLE_CALLERS };

/// Each call has asked the server, and was not held back.
#[track_caller]
fn assert_every_call_asks(server: &Server, market: &Market<'_>) {
    drop(server.take_received());
    let tally = market.measure(secs(20)).remove(0);
    assert!(tally.missed > 10 && tally.finished > 50 && tally.errors == 0, "{tally:?}");
    assert!(!server.has_received(|command| command.command == "exists"), "a client has paused");
}

#[test]
fn round_trips_that_jitter_pause_no_call() {
    let world = World::new();
    let server = world.server();
    let mut market = Market::at(&world, &server.url());
    for client in market.add(Group { round_trip: ms(1), ..MIXED }) {
        client.route_to(&server).jitter(ms(99));
    }
    assert_every_call_asks(&server, &market);
}

#[test]
fn no_call_is_paused_once_a_stall_is_over() {
    let world = World::new();
    let server = world.server();
    let mut market = Market::at(&world, &server.url());
    for client in market.add(MIXED) {
        client.route_to(&server).jitter(ms(30));
    }
    world.advance(secs(1));

    server.freeze();
    world.advance(secs(3));
    server.thaw();
    world.advance(ms(300));

    assert_every_call_asks(&server, &market);
}

/// A single caller misses a held lock again and again, while its route becomes longer. Returns how
/// many of its calls fail once the lock is free.
fn failures_at_a_free_lock(lengthen: impl Fn(&Route)) -> usize {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let acquire = || {
        let lock = alice.lock("stock");
        world.finish(alice.start(async move { lock.acquire_within(secs(1)).await.map(drop) }))
    };
    server.cmd(&["SET", "stock", "somebody", "PX", "600000"]);
    acquire().unwrap_err();
    lengthen(&alice.route_to(&server));
    for _ in 0..12 {
        acquire().unwrap_err();
    }
    server.cmd(&["DEL", "stock"]);
    (0..40).take_while(|_| acquire().is_err()).count()
}

#[test]
fn a_longer_route_with_jitter_keeps_no_caller_from_a_free_lock() {
    let lengthen = |route: &Route| {
        route.delay_replies(ms(140));
        route.jitter(ms(100));
    };
    assert_eq!(failures_at_a_free_lock(lengthen), 0);
}

#[test]
fn a_constant_delay_ends_the_pause() {
    assert_eq!(failures_at_a_free_lock(|route| route.delay_replies(ms(600))), 0);
}

#[test]
fn calls_that_time_out_hold_back_no_call_that_has_time() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    world.finish(alice.lock("first").inspect()).unwrap();
    alice.route_to(&server).delay_replies(ms(600));
    let start = |key: String, wait| {
        let lock = alice.lock(key);
        alice.start(async move { lock.acquire_within(wait).await.map(drop) })
    };

    let mut with_time = Vec::new();
    let mut hasty = Vec::new();
    for number in 0..40 {
        hasty.push(start(format!("hasty:{number}"), ms(500)));
        world.advance(ms(110));
        with_time.push(start(format!("other:{number}"), ms(700)));
        world.advance(ms(140));
    }

    for call in with_time {
        world.finish(call).unwrap();
    }
}
