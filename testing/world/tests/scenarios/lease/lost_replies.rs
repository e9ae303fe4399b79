//! The server granted the lock, but its reply was lost.

use tenure::error::{AcquireError, NodeErrorKind};
use tenure_world::{Deployment, Route, Setup, World};

use super::{close, connected, has, hold, node_error};
use crate::{LONG, in_each, ms, secs};

/// Two handles had the same token, so the clean-up of the one that failed deleted the key of the
/// other.
///
/// Reproduces: A holds K. B requests K, the reply is lost, and B undoes its attempt.
#[test]
fn the_clean_up_of_a_failed_attempt_spares_the_holder() {
    in_each([Setup::Server], the_clean_up_spares_the_holder);
}

/// Reproduces: the clean-up of a failed attempt deletes the keys of the winner.
#[test]
fn the_clean_up_of_an_attempt_at_five_servers_spares_the_holder() {
    in_each([Setup::Quorum(5)], the_clean_up_spares_the_holder);
}

fn the_clean_up_spares_the_holder(world: &World, at: &Deployment) {
    let alice = world.client("alice", at.url());
    let guard = hold(world, &alice.lock("k").ttl(LONG));

    for resumes in [false, true] {
        let bob = connected(world, "bob", at.url());
        at.routes_of(&bob, "k").iter().for_each(|route| route.drop_next_replies_then_cut(1));
        let lock = bob.lock("k").ttl(secs(1));
        let failed = if resumes {
            // He resumes with the holder's own token, and must not undo that.
            world.finish(lock.resume(guard.token().clone()))
        } else {
            world.finish(lock.try_acquire())
        };
        assert_eq!(node_error(failed).kind(), NodeErrorKind::Disconnected);

        let servers = at.servers_of("k");
        world.throughout(secs(3), "all have her key", || servers.iter().all(|it| has(it, &guard)));
        close(world, &bob).unwrap();
    }
    world.finish(guard.release()).unwrap();
}

/// The lock was granted and the reply lost. Either the caller holds the lock or nobody does, and a
/// late command takes nothing.
#[test]
fn a_grant_whose_reply_is_lost_is_owned_or_removed() {
    let faults = [
        (Route::drop_next_replies as fn(&Route, usize), NodeErrorKind::TimedOut),
        (Route::drop_next_replies_then_cut, NodeErrorKind::Disconnected),
    ];
    for (lose, kind) in faults {
        let world = World::new();
        let server = world.server();
        let alice = connected(&world, "alice", &server.url());
        let lock = alice.lock("k").ttl(LONG).node_limit(ms(200));

        lose(&alice.route_to(&server), 1);
        assert_eq!(node_error(world.finish(lock.try_acquire())).kind(), kind);
        assert!(server.exists("k"), "it was granted");
        world.within(ms(100), "the attempt is undone", || !server.exists("k"));

        world.advance(secs(5));
        server.take_received();
        lose(&alice.route_to(&server), 1);
        let guard = world.finish(lock.acquire_within(secs(5))).unwrap();
        assert!(server.take_received().iter().filter(|it| it.runs("acquire")).count() > 1);
        world.throughout(secs(5), "the key is hers", || has(&server, &guard));
        world.finish(guard.release()).unwrap();
        assert!(!server.exists("k"));
    }
}

/// Reproduces: the servers have set the key, but their replies are lost. Nobody owns the lock until
/// the TTL ends, and the next attempt is blocked by its own keys.
#[test]
fn an_acquisition_whose_replies_are_lost_is_undone_on_every_server() {
    let world = World::new();
    let quorum = world.quorum(5);
    let alice = connected(&world, "alice", &quorum.url());
    let lock = alice.lock("k").ttl(LONG).node_limit(ms(200));

    quorum.routes_of(&alice).iter().for_each(|route| route.drop_next_replies(1));
    let failed = world.finish(lock.try_acquire());

    let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
    assert_eq!(none.granted, 0);
    let kinds: Vec<_> = none.failed.iter().map(|error| error.kind()).collect();
    assert_eq!(kinds, [NodeErrorKind::TimedOut; 5]);
    assert!(quorum.iter().all(|server| server.exists("k")), "it was granted");
    // The client gives up the silent connections, so the undo follows over new ones.
    world.within(ms(100), "the attempt is undone", || quorum.is_free("k"));
    let guard = hold(&world, &lock.max_wait(secs(5)));
    assert_eq!(quorum.having("k", guard.token().as_str()), 5);
    world.finish(guard.release()).unwrap();
}
