//! A holder whose lease has expired asks whether it held the lock without a gap.

use tenure::{LockGuard, LossReason, Renewal, error::RevalidateError};
use tenure_world::{Gated, Server, World};

use super::{connected, hold, loss_of};
use crate::{ms, secs};

/// Lets the key outlive its lease on these servers, as it does where a clock is slow.
fn keep_key(servers: &[Server]) {
    for server in servers {
        assert_eq!(server.cmd(&["PEXPIRE", "k", "600000"]).int(), 1);
    }
}

fn is_lost_in_a_pause(guard: &LockGuard) -> bool {
    matches!(loss_of(guard), Some(LossReason::Paused { .. }))
}

/// A majority had the key all the time, whatever happened to the others.
#[test]
fn a_stopped_holder_whose_majority_kept_the_key_is_revalidated() {
    let world = World::new();
    let quorum = world.quorum(5);
    let alice = world.client("alice", &quorum.url());
    let guard = hold(&world, &alice.lock("k").ttl(secs(3)));
    let lease = guard.lease();
    let fencing_token = guard.fencing_token();

    alice.stop();
    keep_key(&quorum[..3]);
    world.advance(secs(4));
    assert_eq!(quorum.having("k", guard.token().as_str()), 3);
    alice.go_on();

    assert!(is_lost_in_a_pause(&guard), "{guard:?}");
    assert_eq!(guard.valid_for(), None);
    assert!(matches!(world.finish(lease.lost()), LossReason::Paused { .. }));
    world.finish(guard.revalidate()).unwrap();
    assert_eq!(guard.fencing_token(), fencing_token);
    world.throughout(secs(10), "the lease is renewed as before", || {
        guard.ensure_held().is_ok() && lease.ensure_held().is_ok()
    });
    world.finish(guard.release()).unwrap();
    world.within(ms(1), "no key is left", || quorum.is_free("k"));
}

/// A majority has lost the key, and another client held the lock in the meantime. The lock is free
/// again, but the holder must not conclude that it held it all the time.
#[test]
fn a_stopped_holder_whose_majority_lost_the_key_is_not_revalidated() {
    let world = World::new();
    let quorum = world.quorum(5);
    let alice = world.client("alice", &quorum.url());
    let bob = world.client("bob", &quorum.url());
    let guard = hold(&world, &alice.lock("k").ttl(secs(3)));

    alice.stop();
    keep_key(&quorum[..2]);
    world.advance(secs(4));
    world.finish(hold(&world, &bob.lock("k")).release()).unwrap();
    alice.go_on();

    assert!(is_lost_in_a_pause(&guard), "{guard:?}");
    let error = world.finish(guard.revalidate()).unwrap_err().to_string();
    assert!(error.contains("is no longer held: the key is gone from the server"), "{error}");
    assert!(is_lost_in_a_pause(&guard), "{guard:?}");
    drop(guard);
    world.within(ms(1), "no key is left", || quorum.is_free("k"));
}

/// Too few servers can be asked. That proves nothing, and costs nothing. When they are back, the
/// proof succeeds.
#[test]
fn too_few_replies_prove_nothing_and_change_nothing() {
    let world = World::new();
    let quorum = world.quorum(5);
    let alice = world.client("alice", &quorum.url());
    let guard = hold(&world, &alice.lock("k").ttl(secs(2)));
    keep_key(&quorum[..3]);
    quorum[..3].iter().for_each(Server::freeze);

    let unsure = world.finish(guard.revalidate());
    let Err(RevalidateError::Unconfirmed(errors)) = unsure else { panic!("{unsure:?}") };
    assert_eq!(errors.iter().count(), 3, "{errors}");
    assert_eq!(loss_of(&guard), None);

    assert_eq!(world.finish(guard.lost()), LossReason::Expired);
    let unsure = world.finish(guard.revalidate());
    assert!(matches!(unsure, Err(RevalidateError::Unconfirmed(_))), "{unsure:?}");
    assert_eq!(loss_of(&guard), Some(LossReason::Expired));

    quorum[..3].iter().for_each(Server::thaw);
    world.finish(guard.revalidate()).unwrap();
    world.finish(guard.release()).unwrap();
    world.within(ms(1), "no key is left", || quorum.is_free("k"));
}

/// The third server's reply was lost, so its request may arrive again and recreate the key. That
/// matters only after the expiry, when no other server proves the time before.
#[test]
fn a_key_that_may_be_new_proves_nothing_after_expiry() {
    let world = World::new();
    let quorum = world.quorum(3);
    let alice = connected(&world, "alice", &quorum.url());
    let third = alice.route_to(&quorum[2]);
    third.gate_replies(0, Gated::Cut);
    let guard = hold(&world, &alice.lock("k").ttl(secs(6)).renewal(Renewal::Manual));
    assert!(third.gate_was_met());
    // The third server is back, has its key, and had it at the time of the last of these requests.
    for _ in 0..3 {
        world.finish(guard.revalidate()).unwrap();
        world.advance(ms(100));
    }
    keep_key(&quorum);

    world.until("the lease runs out", || loss_of(&guard).is_some());
    quorum[0].cmd(&["DEL", "k"]);
    let refused = world.finish(guard.revalidate());

    let Err(RevalidateError::NotHeld(loss)) = refused else { panic!("{refused:?}") };
    assert_eq!(loss.reason, LossReason::Gone);
}
