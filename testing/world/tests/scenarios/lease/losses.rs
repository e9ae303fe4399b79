//! The holder learns of a loss in time, by its own clock if nothing else reports it, and does not
//! create the key again.

use tenure::{
    LossReason,
    error::{Loss, ReleaseError},
};
use tenure_world::{Route, Server, Setup, World};

use super::{hold, is_free, loss_of};
use crate::{LONG, in_each, ms, secs};

#[test]
fn in_an_outage_the_loss_is_reported_before_the_key_can_expire() {
    reported_in_every_outage(Setup::Server);
}

#[test]
fn in_an_outage_of_five_servers_the_loss_is_reported_before_expiry() {
    reported_in_every_outage(Setup::Quorum(5));
}

/// Three outages:
///
/// - nothing arrives and nothing is answered: the holder is notified before the key expires;
/// - renewals arrive, but their replies do not: the holder cannot know that, so its deadline stays;
/// - connections are refused: the errors come at once, and change nothing.
fn reported_in_every_outage(setup: Setup) {
    let refuse = |route: &Route| {
        route.refuse();
        route.cut();
    };
    for outage in [Route::black_hole, Route::drop_replies, refuse] {
        in_each([setup], |world, at| {
            let alice = world.client("alice", at.url());
            let servers = at.servers_of("k");
            let routes = at.routes_of(&alice, "k");
            let guard = hold(world, &alice.lock("k").ttl(secs(10)));
            let deadline = world.now() + guard.valid_for().unwrap();

            routes.iter().for_each(outage);

            assert_eq!(world.finish(guard.lost()), LossReason::Expired);
            // The signal leaves a fiftieth of the TTL to stop the work.
            assert_eq!(world.now(), deadline - ms(200));
            assert!(servers.iter().all(|server| server.pttl("k") > 200));
            assert_eq!(guard.valid_for(), None);

            routes.iter().for_each(Route::heal);
            world.throughout(secs(1), "the lease stays lost", || {
                loss_of(&guard) == Some(LossReason::Expired)
            });
            drop(guard);
            world.within(secs(1), "no key is left", || is_free(&servers, "k"));
        });
    }
}

/// Deleted, flushed or released by force: the next renewal reports the loss at the latest. The
/// client does not renew, release or create the key again.
#[test]
fn a_deleted_key_is_a_loss_and_is_not_recreated() {
    whatever_removes_it_is_a_loss(Setup::Server);
}

#[test]
fn a_key_deleted_from_a_majority_is_a_loss_and_is_not_recreated() {
    whatever_removes_it_is_a_loss(Setup::Quorum(5));
}

fn whatever_removes_it_is_a_loss(setup: Setup) {
    let delete = |_: &World, server: &Server| drop(server.cmd(&["DEL", "k"]));
    let flush = |_: &World, server: &Server| drop(server.cmd(&["FLUSHALL"]));
    let force = |world: &World, server: &Server| {
        let operator = world.client("operator", &server.url());
        assert!(world.finish(operator.lock("k").force_release()).unwrap().is_some());
    };
    for remove in [delete, flush, force] {
        in_each([setup], |world, at| {
            let alice = world.client("alice", at.url());
            let servers = at.servers_of("k");
            let (majority, _) = servers.split_at(servers.len() / 2 + 1);
            let guard = hold(world, &alice.lock("k").ttl(secs(9)));

            majority.iter().for_each(|server| remove(world, server));

            world.within(secs(3), "she learns of it", || loss_of(&guard).is_some());
            assert_eq!(world.finish(guard.lost()), LossReason::Gone);
            assert_eq!(guard.valid_for(), None);
            world.advance(ms(1));
            let scripts = || majority.iter().map(Server::scripts).sum::<usize>();
            let before = scripts();
            world.throughout(secs(8), "she sends nothing for it", || {
                scripts() == before && is_free(majority, "k")
            });
            let late = world.finish(guard.release());
            assert!(
                matches!(late, Err(ReleaseError::NotHeld(Loss { reason: LossReason::Gone, .. }))),
                "{late:?}"
            );
            world.within(ms(1), "no key is left", || is_free(&servers, "k"));
        });
    }
}

#[test]
fn a_single_server_reports_a_deleted_key_long_before_the_next_renewal() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    world.advance(secs(5));

    server.cmd(&["DEL", "k"]);

    let took = world.until("she learns of it", || loss_of(&guard) == Some(LossReason::Gone));
    assert!(took < ms(2), "{took:?}");
}

/// A user without permission for tracking has everything else.
#[test]
fn without_tracking_a_loss_is_noticed_by_the_next_renewal() {
    let world = World::new();
    let server = world.server();
    server.deny("client|tracking");
    let alice = world.client("alice", &server.url());
    let guard = hold(&world, &alice.lock("k").ttl(secs(3)));
    world.throughout(secs(5), "she holds the lock", || loss_of(&guard).is_none());

    server.cmd(&["DEL", "k"]);
    server.take_received();

    world.within(secs(1), "she learns of it", || loss_of(&guard) == Some(LossReason::Gone));
    assert!(server.has_received(|it| it.runs("renew")));
}

/// Reproduces: the server loses everything (a restart without its data, FLUSHALL), or a replica
/// takes over that never had the key. Another client gets the lock at once, and the first holder
/// must notice.
#[test]
fn a_holder_notices_that_the_server_lost_its_data() {
    let flush = |server: &Server| drop(server.cmd(&["FLUSHALL"]));
    for forget in [Server::restart_empty, flush] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let bob = world.client("bob", &server.url());
        let first = hold(&world, &alice.lock("k").ttl(secs(3)));

        forget(&server);
        let second = hold(&world, &bob.lock("k"));

        assert!(second.fencing_token() > first.fencing_token());
        world.within(secs(1), "she learns of it", || loss_of(&first).is_some());
        let reason = world.finish(first.lost());
        assert!(matches!(reason, LossReason::Taken { .. }), "{reason:?}");
        drop(first);
        world.throughout(secs(5), "bob holds the lock", || loss_of(&second).is_none());
        world.finish(second.release()).unwrap();
        assert!(world.finish(bob.lock("k").try_acquire()).unwrap().is_some());
    }
}

/// The former primary reports that it is a replica. That does not prove that the lease is valid.
#[test]
fn a_holder_notices_a_failover_that_lost_its_key() {
    let world = World::new();
    let primary = world.server();
    let replica = primary.add_replica();
    replica.set_lag(LONG);
    let alice = world.client("alice", &primary.url());
    let first = hold(&world, &alice.lock("k").ttl(secs(3)));

    replica.promote();
    primary.replicate(&replica);

    assert!(!replica.exists("k"));
    world.within(secs(3), "she learns of it", || loss_of(&first).is_some());
    let reason = world.finish(first.lost());
    assert!(matches!(reason, LossReason::Gone | LossReason::Expired), "{reason:?}");
    let bob = world.client("bob", &replica.url());
    let second = hold(&world, &bob.lock("k"));
    assert!(second.fencing_token() > first.fencing_token());
    world.finish(first.release()).unwrap_err();
    world.finish(second.release()).unwrap();
}
