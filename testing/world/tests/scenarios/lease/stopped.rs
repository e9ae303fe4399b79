//! A holder that was stopped until its lease expired.

use tenure::{LossReason, Renewal, fence::FenceGate};
use tenure_world::{Deployment, Setup, World, sleep};

use super::{has, hold, loss_of};
use crate::{in_each, ms, secs};

/// A holder that was stopped knows at its first check that it is too late. Whether it checks or
/// not, a resource that checks fencing tokens refuses it.
#[test]
fn a_holder_stopped_past_its_lease_is_notified_and_fenced_off() {
    in_each([Setup::Server], is_notified_and_fenced_off);
}

#[test]
fn a_stopped_holder_over_five_servers_is_notified_and_fenced_off() {
    in_each([Setup::Quorum(5)], is_notified_and_fenced_off);
}

fn is_notified_and_fenced_off(world: &World, at: &Deployment) {
    let gate = FenceGate::new();
    let alice = world.client("alice", at.url());
    let bob = world.client("bob", at.url());
    let first = hold(world, &alice.lock("k").ttl(secs(3)));
    gate.admit(first.fencing_token(), first.token()).unwrap();

    alice.stop();
    world.advance(secs(6));
    let second = hold(world, &bob.lock("k"));
    assert!(second.fencing_token() > first.fencing_token());
    gate.admit(second.fencing_token(), second.token()).unwrap();
    alice.go_on();

    // She checks before her engine has run.
    assert_eq!(first.valid_for(), None);
    assert!(matches!(loss_of(&first), Some(LossReason::Paused { .. })), "{first:?}");
    assert!(world.finish(first.lost()).ran_out());
    gate.admit(first.fencing_token(), first.token()).unwrap_err();

    drop(first);
    let servers = at.servers_of("k");
    world.throughout(secs(5), "bob holds the lock", || {
        loss_of(&second).is_none() && servers.iter().all(|it| has(it, &second))
    });
    world.finish(second.release()).unwrap();
}

/// No outage is blamed if the holder renewed the lease itself, and was stopped.
#[test]
fn a_stopped_holder_that_extends_its_lease_learns_of_the_pause() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = hold(&world, &alice.lock("k").ttl(ms(500)).renewal(Renewal::Manual));
    let extending = alice.start(async move {
        while guard.extend(ms(500)).await.is_ok() {
            sleep(ms(10)).await;
        }
        guard.ensure_held().unwrap_err()
    });
    world.throughout(secs(1), "she extends her lease", || !extending.is_finished());

    alice.stop();
    world.until("her key ends", || !server.exists("k"));
    alice.go_on();

    let loss = world.finish(extending).to_string();
    assert!(loss.contains("while this process was stopped or suspended"), "{loss}");
}
