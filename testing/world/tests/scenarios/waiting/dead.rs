//! Dead waiters that are still in the queue: together they delay others by at most one grant,
//! however many they are.

use tenure::error::{AcquireError, NodeErrorKind};
use tenure_world::{Instead, Value, World};

use super::line::{
    AT_ONCE, GRANT_TTL, Line, MAX_PAUSE, QUEUE, channels, hold, is_granted_to, lock,
    nothing_is_left,
};
use crate::{ms, secs};

/// Entries of killed waiters block the queue for minutes elsewhere. This server knows that they
/// have ended, so they cost not even a provisional grant.
#[test]
fn a_killed_head_costs_nothing() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &alice);
    Line::at(&world, &server).join(&bob);
    let mut line = Line::at(&world, &server);
    line.join(&carol);

    bob.kill();
    world.advance(AT_ONCE);
    assert_eq!(server.waiters("k").len(), 2, "his entry is still there");
    drop(guard);

    world.within(AT_ONCE, "Alice has released", || !is_granted_to(&server, "alice"));
    assert!(is_granted_to(&server, "carol"));
    line.is_served_in_order();
    assert!(nothing_is_left(&server));
}

/// A frozen process looks alive. All its waiters together cost one provisional grant.
#[test]
fn a_stopped_process_costs_one_provisional_grant_however_many_its_waiters() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &alice);
    let mut line = Line::confirming(&world, &server);
    (0..8).for_each(|_| line.join(&bob));
    line.join(&carol);

    bob.stop();
    world.finish(guard.release()).unwrap();

    assert!(is_granted_to(&server, "bob"));
    assert_eq!(line.next_within(GRANT_TTL + AT_ONCE), 8);
    // He notices that all of his waiters may have been skipped.
    bob.go_on();
    assert_eq!(line.all_within(ms(50)).len(), 9);
}

#[test]
fn a_stopped_process_costs_one_provisional_grant_although_its_waiters_alternate_with_others() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &alice);
    let mut line = Line::confirming(&world, &server);
    [&bob, &carol].into_iter().cycle().take(12).for_each(|client| line.join(client));

    bob.stop();
    world.finish(guard.release()).unwrap();

    world.advance(GRANT_TTL + ms(100));
    assert_eq!(line.served(), [1, 3, 5, 7, 9, 11]);
    bob.go_on();
    assert_eq!(line.all_within(ms(50)).len(), 12);
}

/// The network has failed, and the server has not noticed.
#[test]
fn a_head_behind_a_dead_network_costs_one_provisional_grant() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &alice);
    let mut line = Line::confirming(&world, &server);
    line.join(&bob);
    line.join(&carol);

    bob.route_to(&server).black_hole();
    world.finish(guard.release()).unwrap();

    assert!(is_granted_to(&server, "bob"));
    assert_eq!(line.next_within(GRANT_TTL + AT_ONCE), 1);
    bob.route_to(&server).heal();
    assert_eq!(line.next_within(MAX_PAUSE), 0, "he is served when he is back");
}

/// The connection ends, but the process lives: the waiter gets its place back.
#[test]
fn a_head_whose_connection_ends_keeps_its_place() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &alice);
    let mut line = Line::at(&world, &server);
    line.join(&bob);
    (0..3).for_each(|_| line.join(&carol));

    for _ in 0..3 {
        let before = channels(&server);
        bob.route_to(&server).cut();
        world.within(MAX_PAUSE, "he is back", || channels(&server)[0] != before[0]);
        assert_eq!(channels(&server)[1..], before[1..]);
    }

    world.finish(guard.release()).unwrap();
    line.is_served_in_order();
}

/// The waiter was skipped during the outage. When it returns it is next, and not last.
#[test]
fn a_head_that_was_skipped_is_next_when_it_returns() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let guard = hold(&world, &alice);
    let mut line = Line::at(&world, &server);
    line.join(&bob);
    let ticket_of_the_head = || server.members(QUEUE)[0].0.to_string();
    let his_ticket = ticket_of_the_head();

    let route = bob.route_to(&server);
    route.refuse();
    route.cut();
    world.advance(AT_ONCE);
    world.finish(guard.release()).unwrap();
    assert!(nothing_is_left(&server), "he was skipped");
    let guard = hold(&world, &carol);
    (0..3).for_each(|_| line.join(&carol));
    route.heal();

    world.within(MAX_PAUSE, "he is back", || server.waiters("k").len() == 4);
    assert_eq!(ticket_of_the_head(), his_ticket);
    world.finish(guard.release()).unwrap();
    line.is_served_in_order();
}

/// A dead holder cannot hand over its lock. The queue does so when the lease has expired.
#[test]
fn a_dead_holder_is_followed_by_the_queue_in_order() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    let _guard = world.finish(lock(&alice).ttl(secs(2)).acquire()).unwrap();
    let expiry = world.now() + secs(2);
    let mut line = Line::at(&world, &server);
    (0..4).for_each(|_| line.join(&bob));

    alice.kill();

    world.throughout(expiry - world.now(), "nobody is served", || line.served().is_empty());
    line.is_served_in_order();
}

/// A server with many keys removes an expired one late, and reports it only then. The waiter's own
/// timer is exact.
#[test]
fn the_lock_of_a_dead_holder_is_acquired_among_many_expiring_keys() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    // This server looks for expired keys at each tenth of a second, so it is 90 ms late.
    let ttl = ms(2_010);
    let _guard = world.finish(lock(&alice).ttl(ttl).acquire()).unwrap();
    let expiry = world.now() + ttl;
    let mut line = Line::at(&world, &server);
    line.join(&bob);

    alice.kill();

    world.throughout(expiry - world.now(), "he waits", || line.served().is_empty());
    line.next_within(AT_ONCE);
}

/// Each request removes some, and then the client asks again at once.
#[test]
fn a_wait_ends_while_the_server_still_removes_dead_waiters() {
    let world = World::new();
    let server = world.server();
    server.intercept(|command| {
        if !command.runs("acquire") {
            return None;
        }
        let request = Value::Bulk(command.arguments[0].clone());
        Some(Instead::Reply(Value::Array(vec![request, Value::Bulk(b"more".to_vec())])))
    });
    let alice = world.client("alice", &server.url());
    alice.route_to(&server).delay(ms(5));

    let waited = world.finish(lock(&alice).acquire_within(ms(100))).unwrap_err();
    let tried = world.finish(lock(&alice).try_acquire()).unwrap_err();

    for error in [waited, tried] {
        let AcquireError::NoQuorum(none) = &error else { panic!("{error:?}") };
        assert_eq!(none.failed[0].kind(), NodeErrorKind::TimedOut);
        assert!(format!("{:?}", none.failed[0]).contains("old entries"), "{error:?}");
    }
}
