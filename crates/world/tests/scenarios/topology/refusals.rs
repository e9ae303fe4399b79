//! What a refused request leaves behind, and what its error says.

use tenure_world::World;

use crate::{LONG, secs};

#[test]
#[should_panic(expected = "that the replica has no key")]
fn a_refused_attempt_leaves_no_key_at_a_writable_replica() {
    let world = World::new();
    let replica = world.server().add_replica();
    replica.accept_writes_as_replica();
    let alice = world.client("alice", &replica.url());

    assert!(world.finish(alice.lock("k").ttl(LONG).try_acquire()).is_err());

    world.within(secs(5), "the replica has no key", || !replica.exists("k"));
}
