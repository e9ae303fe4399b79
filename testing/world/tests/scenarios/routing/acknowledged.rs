//! `?replicas=N`: grants and renewals that count only once replicas have them.

use tenure::{
    LossReason,
    error::{AcquireError, NodeErrorKind},
    job::Period,
};
use tenure_world::{Server, World};

use super::{Contender, MOMENT, hold};
use crate::{LONG, ms, secs};

/// A primary with a replica, and the address that asks for it.
fn pair(world: &World) -> (Server, Server, String) {
    let primary = world.server();
    let replica = primary.add_replica();
    let url = format!("{}?replicas=1", primary.url());
    (primary, replica, url)
}

#[track_caller]
fn assert_unacknowledged(error: &AcquireError) {
    let AcquireError::NoQuorum(none) = error else { panic!("{error}") };
    assert_eq!(none.failed.first().unwrap().kind(), NodeErrorKind::NotAcknowledged, "{error}");
}

/// redisson/redisson#4822
#[test]
fn a_grant_that_no_replica_acknowledges_is_undone() {
    let world = World::new();
    let (primary, replica, url) = pair(&world);
    let alice = world.client("alice", &url);
    world.finish(hold(&world, &alice, "k", LONG).release()).unwrap();

    replica.freeze();
    for _ in 0..3 {
        assert_unacknowledged(&world.finish(alice.lock("k").ttl(LONG).try_acquire()).unwrap_err());
        world.within(MOMENT, "the grant is undone", || !primary.exists("k"));
    }

    replica.thaw();
    let guard = hold(&world, &alice, "k", LONG);
    assert_eq!(replica.holders("k"), [guard.token().as_str()]);
}

#[test]
fn no_way_to_a_lease_avoids_the_replicas() {
    let world = World::new();
    let (primary, replica, url) = pair(&world);
    let alice = world.client("alice", &url);
    let bob = world.client("bob", &(primary.url() + "?replicas=0"));
    let token = hold(&world, &bob, "k", LONG).detach();

    replica.freeze();
    let resumed = world.finish(alice.lock("k").ttl(LONG).resume(token.clone()));
    assert_unacknowledged(&resumed.unwrap_err());
    world.advance(MOMENT);
    assert_eq!(primary.holders("k"), [token.as_str()]);

    let waiter = Contender::start(&alice, alice.lock("k"));
    world.within(MOMENT, "alice waits", || primary.waiters("k").len() == 1);
    world.finish(bob.lock("k").release(&token)).unwrap();
    world.throughout(secs(3), "the hand-over does not count", || !waiter.holds());
    replica.thaw();
    world.within(secs(2), "alice has the lock", || waiter.holds());

    replica.freeze();
    let _guard = hold(&world, &bob, "other", LONG);
    assert_unacknowledged(&world.finish(alice.lock("other").steal()).unwrap_err());
}

#[test]
fn a_renewal_counts_only_if_it_is_acknowledged_and_a_release_does_not_wait() {
    let world = World::new();
    let (primary, replica, url) = pair(&world);
    let alice = world.client("alice", &url);
    let renewed = hold(&world, &alice, "a", secs(4));
    let released = hold(&world, &alice, "b", secs(4));

    replica.freeze();
    let frozen_at = world.now();

    world.finish(released.release()).unwrap();
    assert!(world.now() - frozen_at < ms(1));
    assert_eq!(world.finish(renewed.lost()), LossReason::Expired);
    assert!(world.now() - frozen_at < secs(4));
    let text = renewed.ensure_held().unwrap_err().to_string();
    assert!(text.contains("too few acknowledgements"), "{text}");
    assert!(primary.pttl("a") > 2_000, "the primary has renewed it");
}

#[test]
fn the_start_of_a_job_is_on_the_replica_before_the_job_begins() {
    let world = World::new();
    let (_, replica, url) = pair(&world);
    replica.set_lag(ms(100));
    let alice = world.client("alice", &url);

    let _run = world.finish(alice.lock("job").once(&Period::named("today"))).unwrap();

    assert!(replica.exists("{job}:tenure.run.period.today"));
    assert!(replica.exists("{job}:tenure.run.last"));
}

/// The old primary has lost a replica, so it gives no lock that the new one would lack.
#[test]
fn a_replaced_primary_grants_nothing_to_a_client_that_asks_for_all_replicas() {
    let world = World::new();
    let group = world.sentinel_group(2);
    let old = group.primary();
    let alice = world.client("alice", &format!("{}?replicas=2", old.url()));
    let bob = world.client("bob", &(old.url() + "?replicas=0"));

    group.fail_over_to(&group.replicas().remove(0));

    assert_unacknowledged(&world.finish(alice.lock("k").try_acquire()).unwrap_err());
    world.finish(hold(&world, &bob, "control", LONG).release()).unwrap();
}
