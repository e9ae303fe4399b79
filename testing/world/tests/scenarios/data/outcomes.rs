//! A commit is applied at most once and in order, and its error says what is known.

use tenure::{Owner, error::GuardError, fence::Leases};
use tenure_world::{Instead, Trouble, Value, World, timeout};

use super::{
    BLOCKED, LOG, MOMENT, NOT_WRITTEN, UNKNOWN, append, assert_unavailable, get, holder, is_data,
    replace_replies, setups,
};
use crate::{LONG, in_each, lease::hold, ms, secs};

#[test]
fn a_commit_whose_replies_are_lost_is_resent_and_applied_once() {
    in_each(setups(), |world, deployment| {
        let (alice, guard) = holder(world, deployment.url(), LONG);
        let server = deployment.servers_of("k").remove(0);

        deployment.routes_of(&alice, "k").remove(0).drop_next_replies(1);
        world.finish(append(guard.data(), "b")).unwrap();
        replace_replies(&server, 3, Instead::HangUp);
        world.finish(append(guard.data(), "c")).unwrap();

        assert_eq!(server.get(LOG).unwrap(), "abc");
    });
}

#[test]
fn a_resend_learns_of_its_success_even_after_the_release() {
    let world = World::new();
    let server = world.server();
    let (_alice, guard) = holder(&world, &server.url(), LONG);
    replace_replies(&server, 1, Instead::Nothing);
    let commit = world.start(append(guard.data(), "b"));
    world.advance(MOMENT);

    world.finish(guard.release()).unwrap();

    world.finish(commit).unwrap();
    assert_eq!(server.get(LOG).unwrap(), "ab");
}

#[test]
fn a_commit_is_resent_only_within_a_minute() {
    for instead in [Instead::Nothing, Instead::HangUp] {
        let world = World::new();
        let server = world.server();
        let (_alice, guard) = holder(&world, &server.url(), LONG);
        replace_replies(&server, usize::MAX, instead);
        let began = world.now();

        assert_unavailable(world.finish(append(guard.data(), "b")), UNKNOWN);

        let last = server.take_received().into_iter().rfind(is_data).unwrap();
        assert!((secs(30)..secs(60) + MOMENT).contains(&(last.at - began)), "{:?}", last.at);
        assert_eq!(server.get(LOG).unwrap(), "ab");
    }
}

#[test]
fn a_client_that_was_stopped_beyond_the_receipt_does_not_resend() {
    let world = World::new();
    let server = world.server();
    let (alice, guard) = holder(&world, &server.url(), LONG);
    let route = alice.route_to(&server);
    let connects = route.connects();
    replace_replies(&server, 1, Instead::HangUp);
    let commit = alice.start(append(guard.data(), "b"));
    world.until("she connects for the resend", || route.connects() > connects);

    alice.stop();
    world.advance(secs(121));
    alice.go_on();

    assert_unavailable(world.finish(commit), UNKNOWN);
    assert_eq!(server.get(LOG).unwrap(), "ab");
}

#[test]
fn a_server_that_cannot_write_fails_a_commit_at_once_and_leaves_no_doubt() {
    for trouble in [Trouble::OutOfMemory, Trouble::CannotSave, Trouble::NoReplicas] {
        in_each(setups(), |world, deployment| {
            let (_alice, guard) = holder(world, deployment.url(), LONG);
            let server = deployment.servers_of("k").remove(0);
            server.set_trouble(Some(trouble));

            let refused = world.finish(timeout(ms(1), append(guard.data(), "b")));
            assert_unavailable(refused.unwrap(), NOT_WRITTEN);
            assert_eq!(world.finish(get(guard.data(), LOG)).unwrap(), "a");

            server.set_trouble(None);
            world.finish(append(guard.data(), "c")).unwrap();
            assert_eq!(server.get(LOG).unwrap(), "ac");
        });
    }
}

#[test]
fn a_commit_that_gets_no_connection_leaves_no_doubt() {
    let of_proxy = Instead::Reply(Value::Error("ERR Connection timed out".into()));
    for instead in [Instead::Nothing, Instead::HangUp, of_proxy] {
        let world = World::new();
        let server = world.server();
        server.require_password("secret");
        let alice = world.client("alice", &format!("redis://:secret@{}", server.address()));
        let guard = hold(&world, &alice.lock("k").ttl(secs(5)));
        let link = server.take_received().pop().unwrap().connection;
        server.intercept(move |command| (command.connection != link).then(|| instead.clone()));

        assert_unavailable(world.finish(append(guard.data(), "a")), NOT_WRITTEN);

        server.intercept(|_| None);
        world.finish(append(guard.data(), "b")).unwrap();
    }
}

#[test]
fn a_refused_resend_says_nothing_about_the_first_copy() {
    let world = World::new();
    let server = world.server();
    let (_alice, guard) = holder(&world, &server.url(), LONG);
    replace_replies(&server, 1, Instead::Nothing);
    let commit = world.start(append(guard.data(), "b"));
    world.advance(MOMENT);

    // Without GET, the second copy cannot see the receipt.
    server.deny("get");

    assert_unavailable(world.finish(commit), UNKNOWN);
}

#[test]
fn a_resend_finds_its_receipt_although_it_may_no_longer_write() {
    let world = World::new();
    let server = world.server();
    let (_alice, guard) = holder(&world, &server.url(), LONG);
    replace_replies(&server, 1, Instead::Nothing);
    let commit = world.start(append(guard.data(), "b"));
    world.advance(MOMENT);

    server.deny("set");

    world.finish(commit).unwrap();
    assert_eq!(server.get(LOG).unwrap(), "ab");
}

#[test]
fn a_commit_without_its_grant_is_refused_and_ends_the_lease() {
    in_each(setups(), |world, deployment| {
        let (_alice, guard) = holder(world, deployment.url(), LONG);
        let server = deployment.servers_of("k").remove(0);
        server.cmd(&["DEL", "k"]);

        let refused = world.finish(append(guard.data(), "b"));

        assert!(matches!(refused, Err(GuardError::Refused(_))), "{refused:?}");
        assert!(guard.ensure_held().is_err());
        assert_eq!(server.get(LOG).unwrap(), "a");
    });
}

#[test]
fn a_commit_does_not_overtake_an_earlier_one_of_its_grant() {
    let world = World::new();
    let server = world.server();
    let (alice, guard) = holder(&world, &server.url(), LONG);
    let route = alice.route_to(&server);
    route.delay_requests(secs(5));
    let slow = world.start(append(guard.data(), "b"));
    world.advance(MOMENT);
    route.delay_requests(ms(0));

    world.finish(append(guard.lease().data(), "c")).unwrap();

    world.finish(slow).unwrap();
    world.throughout(secs(6), "the late copy does nothing", || server.get(LOG).unwrap() == "abc");
}

#[test]
fn no_call_of_a_grant_follows_a_cancelled_or_unknown_commit() {
    for patience in [ms(100), LONG] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let owner = Owner::new();
        let lock = alice.lock("k");
        let outer = world.finish(owner.acquire(&lock)).unwrap();
        let [member, other] = ["{k}1", "{k}2"].map(|key| hold(&world, &alice.lock(key)));
        world.finish(append(outer.data(), "a")).unwrap();
        replace_replies(&server, usize::MAX, Instead::Nothing);

        let set = Leases::new(&[outer.lease(), member.lease()]);
        world.start(timeout(patience, append(set.data(), "b")));
        world.advance(MOMENT);
        assert_unavailable(world.finish(append(outer.data(), "queued")), BLOCKED);

        replace_replies(&server, 0, Instead::Nothing);
        let inner = world.finish(owner.acquire(&lock)).unwrap();
        let overlap = Leases::new(&[member.lease(), other.lease()]);
        for data in [outer.lease().data(), inner.data(), member.data(), overlap.data()] {
            assert_unavailable(world.finish(get(data.clone(), LOG)), BLOCKED);
            assert_unavailable(world.finish(append(data, "later")), BLOCKED);
        }
        assert_eq!(world.finish(get(other.data(), LOG)).unwrap(), "ab");

        drop((inner, outer));
        let next = hold(&world, &lock);
        assert_unavailable(world.finish(append(set.data(), "released")), BLOCKED);
        assert_eq!(world.finish(get(next.data(), LOG)).unwrap(), "ab");
    }
}

#[test]
fn a_commit_succeeds_only_once_the_replicas_have_it() {
    let world = World::new();
    let server = world.server();
    let replica = server.add_replica();
    replica.set_lag(ms(100));
    let (_alice, guard) = holder(&world, &(server.url() + "?replicas=1"), LONG);
    assert_eq!(replica.get(LOG).unwrap(), "a");

    replica.freeze();

    assert_unavailable(world.finish(append(guard.data(), "b")), "replicas have not confirmed");
    assert_unavailable(world.finish(get(guard.data(), LOG)), BLOCKED);
}
