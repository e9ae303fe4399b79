//! Replies of a server that arrive after the others have decided.

use std::{rc::Rc, time::Duration};

use tenure::{LockGuard, LossReason, error::RevalidateError};
use tenure_world::{Gated, Route, World};

use super::{KEY, QUEUE, becomes_free, catch_up, copies, delete_key, warm_client};
use crate::{LONG, ms, secs};

/// The third server's vote takes 600 ms, the first server then loses its key, and two renewals
/// follow. Returns why the lease was lost, if it was.
fn first_loses_it_after_a_slow_vote(node_limit: Duration) -> Option<LossReason> {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = warm_client(&world, "alice", &servers);
    alice.route_to(&servers[2]).delay_replies(ms(600));
    let lock = alice.lock(KEY).ttl(secs(15)).node_limit(node_limit);
    let guard = world.finish(lock.acquire()).unwrap();
    world.advance(ms(700));
    assert_eq!(copies(&servers, &guard), 3);

    delete_key(&servers[0]);
    world.advance(secs(11));

    guard.ensure_held().err().map(|loss| loss.reason)
}

/// The others may have lost their keys in between, and another client may have held the lock.
#[test]
fn a_vote_after_its_time_limit_counts_only_from_then_on() {
    assert_eq!(first_loses_it_after_a_slow_vote(ms(599)), Some(LossReason::Gone));
}

#[test]
fn a_vote_within_its_time_limit_counts_from_the_grant_on() {
    assert_eq!(first_loses_it_after_a_slow_vote(ms(601)), None);
}

#[track_caller]
fn assert_gone(proved: Result<(), RevalidateError>) {
    let Err(RevalidateError::NotHeld(loss)) = proved else { panic!("{proved:?}") };
    assert_eq!(loss.reason, LossReason::Gone);
}

/// A majority had the key at the time of the requests, but not of the replies: the third server had
/// it only then.
#[test]
fn a_key_set_between_a_proof_and_its_reply_does_not_count_yet() {
    third_comes_during(async |guard| guard.revalidate().await.unwrap());
    third_comes_during(async |guard| guard.extend(LONG).await.unwrap());
}

/// The client learns of the third server's key while it waits for the first server's reply.
fn third_comes_during(prove: impl AsyncFn(&LockGuard) + 'static) {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = warm_client(&world, "alice", &servers);
    let to_first = alice.route_to(&servers[0]);
    let to_third = alice.route_to(&servers[2]);
    to_third.hold_replies();
    let lock = alice.lock(KEY).ttl(LONG).node_limit(secs(1));
    let guard = Rc::new(world.finish(lock.acquire()).unwrap());
    // From now on the third vote is too late.
    world.advance(secs(1));

    to_first.hold_replies();
    let proving = Rc::clone(&guard);
    let proof = alice.start(async move { prove(&proving).await });
    world.until("the first server has answered", || to_first.gate_was_met());
    to_third.heal();
    catch_up(&world);
    assert!(!proof.is_finished());
    to_first.heal();
    world.finish(proof);
    delete_key(&servers[0]);

    assert_gone(world.finish(guard.revalidate()));
}

/// The holder is stopped while the third server's vote arrives, and continues after the time limit.
/// It sees the vote and the end of the limit at the same moment. By then the first server has lost
/// its key.
#[test]
fn a_late_vote_read_by_a_stopped_holder_counts_only_from_then_on() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = warm_client(&world, "alice", &servers);
    let to_third = alice.route_to(&servers[2]);
    to_third.hold_replies();
    let guard = world.finish(alice.lock(KEY).ttl(LONG).node_limit(secs(2)).acquire()).unwrap();
    world.until("the third server has voted", || to_third.gate_was_met());

    alice.stop();
    to_third.heal();
    world.advance(secs(2));
    delete_key(&servers[0]);
    alice.go_on();

    assert_gone(world.finish(guard.revalidate()));
    drop(guard);
    becomes_free(&world, &servers);
}

/// The connection ends with the third server's reply, before or after the others have decided.
#[test]
fn a_release_leaves_a_tombstone_where_a_request_may_still_arrive() {
    for slow in [0, 2] {
        let world = World::new();
        let servers = world.quorum(3);
        let alice = warm_client(&world, "alice", &servers);
        let routes = servers.routes_of(&alice);
        routes[slow].delay_replies(ms(300));
        routes[2].gate_replies(0, Gated::Cut);
        let guard = world.finish(alice.lock(KEY).ttl(LONG).acquire()).unwrap();
        world.until("the third vote is lost", || routes[2].gate_was_met());
        routes.iter().for_each(Route::heal);
        catch_up(&world);

        world.finish(guard.release()).unwrap();

        becomes_free(&world, &servers);
        let tombstones: Vec<_> = servers.iter().map(|server| server.exists(QUEUE)).collect();
        assert_eq!(tombstones, [false, false, true], "server {slow} was slow");
    }
}

/// The request for the key and the release after it are in transit when the connection ends. The
/// request arrives after the client has repeated the release over the next connection.
#[test]
fn a_request_that_arrives_after_the_release_is_undone() {
    let world = World::new();
    let servers = world.quorum(3);
    let third = &servers[2];
    // Otherwise the client would end its old connection at the server.
    third.deny("client|kill");
    let alice = warm_client(&world, "alice", &servers);
    let route = alice.route_to(third);
    route.delay_requests(secs(60));
    let guard = world.finish(alice.lock(KEY).ttl(LONG).acquire()).unwrap();
    world.finish(guard.release()).unwrap();
    assert_eq!(route.scripts_on_the_way(), 2);
    third.take_received();

    route.half_open();
    route.delay_requests(Duration::ZERO);
    world.until("she repeats the release", || third.has_received(|it| it.runs("release")));
    catch_up(&world);
    route.deliver_late();

    world.until("the request arrives", || third.has_received(|it| it.runs("acquire")));
    becomes_free(&world, &servers);
}

#[test]
fn a_node_that_grants_late_joins_the_lease() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.url());
    servers[2].freeze();
    let guard = world.finish(alice.lock(KEY).ttl(LONG).acquire()).unwrap();
    assert_eq!(copies(&servers, &guard), 2);

    servers[2].thaw();
    catch_up(&world);

    assert_eq!(copies(&servers, &guard), 3);
    world.finish(guard.release()).unwrap();
    becomes_free(&world, &servers);
}
