//! The results of a release, and its repetition until a reply arrives.

use tenure::{
    LossReason, Renewal,
    error::{Loss, NodeErrorKind, ReleaseError},
};
use tenure_world::{Instead, Server, Value, World};

use super::{acquiring, close, has, hold, loss_of};
use crate::{LONG, ms, secs};

fn releases(server: &Server) -> usize {
    server.take_received().iter().filter(|it| it.runs("release")).count()
}

/// Reproduces: a release after the expiry counts as a vote against, and is retried as often as an
/// acquisition. It takes seconds, then throws, or never returns.
#[test]
fn a_release_after_expiry_takes_one_round_trip() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());

    let expired = hold(&world, &alice.lock("k").ttl(ms(60)).renewal(Renewal::Manual));
    world.until("the key ends", || !server.exists("k"));
    server.take_received();
    let late = world.finish(expired.release());
    assert!(
        matches!(late, Err(ReleaseError::NotHeld(Loss { reason: LossReason::Expired, .. }))),
        "{late:?}"
    );
    world.advance(secs(5));
    assert_eq!(server.take_received().len(), 1);

    let robbed = hold(&world, &alice.lock("k"));
    let _stolen = world.finish(bob.lock("k").steal()).unwrap();
    server.take_received();
    let late = world.finish(robbed.release());
    let Err(ReleaseError::NotHeld(Loss { reason: LossReason::Taken { holder }, .. })) = late else {
        panic!("{late:?}")
    };
    assert_eq!(holder.to_string(), "bob");
    assert_eq!(server.take_received().len(), 1);
}

/// "Not held any more" and "unknown" are different results.
#[test]
fn an_unanswered_release_is_unconfirmed_and_not_a_loss() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = hold(&world, &alice.lock("k").ttl(LONG));

    alice.route_to(&server).black_hole();
    let unsure = world.finish(guard.release());

    let Err(ReleaseError::Unconfirmed(errors)) = unsure else { panic!("{unsure:?}") };
    assert!(errors.to_string().contains(&server.address()), "{errors}");
    assert!(server.exists("k"));
    alice.route_to(&server).heal();
    world.within(secs(1), "it is released", || !server.exists("k"));
}

/// The second release of a lease is not a loss.
#[test]
fn releasing_twice_reports_already_released() {
    let world = World::new();
    let alice = world.client("alice", &world.server().url());
    let lock = alice.lock("k");
    let token = hold(&world, &lock).detach();
    let first = world.finish(lock.resume(token.clone())).unwrap().unwrap();
    let second = world.finish(lock.resume(token)).unwrap().unwrap();

    world.finish(first.release()).unwrap();
    let late = world.finish(second.release());

    assert!(matches!(late, Err(ReleaseError::AlreadyReleased { .. })), "{late:?}");
}

/// Reproduces: the connection dies before or after the server has carried out the release. The
/// caller learns that it is unconfirmed, and the library repeats it by itself.
#[test]
fn a_release_whose_connection_dies_is_repeated() {
    for was_carried_out in [false, true] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let route = alice.route_to(&server);
        let guard = hold(&world, &alice.lock("k").ttl(LONG));
        route.delay(ms(10));
        let releasing = alice.start(guard.release());

        world.advance(if was_carried_out { ms(15) } else { ms(5) });
        assert_eq!(releases(&server), usize::from(was_carried_out));
        route.cut();

        let unsure = world.finish(releasing);
        assert!(matches!(unsure, Err(ReleaseError::Unconfirmed(_))), "{unsure:?}");
        world.advance(secs(5));
        assert_eq!(releases(&server), 1);
        assert!(!server.exists("k"));
    }
}

/// The extension is carried out, but its reply is lost, so the key outlives the lease by far.
#[test]
fn a_release_is_repeated_until_an_unanswered_extension_ends() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let route = alice.route_to(&server);
    let guard = hold(&world, &alice.lock("k").ttl(ms(400)).renewal(Renewal::Manual));
    route.drop_replies();
    world.finish(guard.extend(LONG)).unwrap_err();

    route.black_hole();
    drop(guard);
    world.throughout(secs(30), "the key outlives the lease", || server.exists("k"));
    route.heal();

    world.within(secs(2), "it is released", || !server.exists("k"));
}

/// Reproduces: a reply disappears from the stream, so the client takes the next one for it. The
/// connection ends, and the pending release is never sent again.
#[test]
fn a_release_answered_by_another_reply_is_repeated() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    let fields = ["4711", "released", guard.token().as_str(), "nobody"];
    let another = Value::Array(fields.map(|field| Value::Bulk(field.into())).into());
    let mut once = Some(Instead::Reply(another));
    server.intercept(move |it| once.take_if(|_| it.runs("release")));

    let unsure = world.finish(guard.release());

    let Err(ReleaseError::Unconfirmed(errors)) = unsure else { panic!("{unsure:?}") };
    assert_eq!(errors.first().kind(), NodeErrorKind::Protocol);
    world.within(secs(1), "it is released", || !server.exists("k"));
    close(&world, &alice).unwrap();
    assert_eq!(releases(&server), 2);
    assert_eq!(alice.route_to(&server).connects(), 2);
}

/// Reproduces: the release is carried out, but its reply is lost. The repetition fails, or deletes
/// another client's lock.
#[test]
fn a_repeated_release_leaves_the_next_holder_alone() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let first = hold(&world, &alice.lock("k").ttl(LONG));
    let waiting = acquiring(&bob, bob.lock("k").ttl(LONG));
    world.until("bob waits", || server.waiters("k").len() == 1);

    alice.route_to(&server).drop_next_replies_then_cut(1);
    let unsure = world.finish(first.release());

    assert!(matches!(unsure, Err(ReleaseError::Unconfirmed(_))), "{unsure:?}");
    let second = world.finish(waiting).unwrap();
    world.throughout(secs(5), "bob holds the lock", || {
        loss_of(&second).is_none() && has(&server, &second)
    });
    assert_eq!(releases(&server), 2);
    close(&world, &alice).unwrap();
    world.finish(second.release()).unwrap();
}

/// Releases of dropped guards arrive in the end, although the server was unreachable.
#[test]
fn releases_wait_for_the_server_to_come_back() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let route = alice.route_to(&server);
    let keys: Vec<_> = (0..50).map(|index| format!("k{index}")).collect();
    let guards: Vec<_> = keys.iter().map(|key| hold(&world, &alice.lock(key).ttl(LONG))).collect();

    route.refuse();
    route.cut();
    drop(guards);
    world.advance(secs(5));
    assert!(keys.iter().all(|key| server.exists(key)));
    route.heal();

    world.within(secs(2), "all are released", || keys.iter().all(|key| !server.exists(key)));
}

/// A leaked guard is renewed, as documented, but for at most the longest hold.
#[test]
fn a_leaked_guard_is_bounded_by_max_hold() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(secs(1)).max_hold(secs(4));
    let guard = hold(&world, &lock);
    let lease = guard.lease();

    std::mem::forget(guard);

    world.throughout(ms(3_900), "it is renewed", || {
        server.exists("k") && lease.ensure_held().is_ok()
    });
    assert_eq!(world.finish(lease.lost()), LossReason::MaxHold);
    assert!(world.now() <= ms(4_001), "{:?}", world.now());
    world.within(secs(1), "its key ends", || !server.exists("k"));
    assert!(world.finish(lock.try_acquire()).unwrap().is_some());
}
