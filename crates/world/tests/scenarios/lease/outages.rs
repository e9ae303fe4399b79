//! A lease survives a slow network and short outages.

use tenure_world::{Setup, Trouble, World};

use crate::{in_each, ms, secs};

#[test]
fn a_lease_on_a_slow_network_is_renewed_three_times_per_ttl() {
    in_each([Setup::Server, Setup::Quorum(5)], |world, at| {
        let alice = world.client("alice", at.url());
        at.routes_of(&alice, "k").iter().for_each(|route| route.delay(ms(50)));
        let guard = world.finish(alice.lock("k").ttl(secs(6)).acquire()).unwrap();

        world.throughout(secs(60), "she holds the lock", || guard.ensure_held().is_ok());

        for server in at.servers_of("k") {
            let renewals = server.take_received().iter().filter(|it| it.runs("renew")).count();
            assert!((30..=35).contains(&renewals), "{renewals}");
        }
    });
}

/// Pitfall: one error ends the renewal permanently, and the holder is not notified.
#[test]
fn a_failed_renewal_does_not_end_renewal() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("k").ttl(secs(3)).acquire()).unwrap();

    server.set_trouble(Some(Trouble::NoReplicas));
    world.advance(secs(2));
    let refused = server.take_received().iter().filter(|it| it.reply.error().is_some()).count();
    assert!(refused >= 2, "{refused}");
    server.set_trouble(None);

    world.throughout(secs(10), "she holds the lock", || guard.ensure_held().is_ok());
    world.finish(guard.release()).unwrap();
}
