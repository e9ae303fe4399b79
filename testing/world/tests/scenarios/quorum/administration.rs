//! What operators do to a server while it has a lock.

use tenure::{LossReason, error::NodeErrorKind};
use tenure_world::World;

use super::KEY;
use crate::secs;

#[test]
fn a_demoted_primary_that_accepts_writes_renews_no_lease() {
    let world = World::new();
    let server = world.server();
    server.accept_writes_as_replica();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock(KEY).ttl(secs(2)).acquire()).unwrap();
    let validity = guard.valid_for().unwrap();

    // The old primary keeps its keys, since it cannot reach the new one.
    let new_primary = world.server();
    new_primary.kill();
    server.replicate(&new_primary);

    world.within(validity, "the lease ends", || guard.valid_for().is_none());
    assert_eq!(world.finish(guard.lost()), LossReason::Expired);
    let failure = guard.renewal_failure().unwrap();
    assert_eq!(failure.errors.first().kind(), NodeErrorKind::ReadOnly, "{failure}");
}
