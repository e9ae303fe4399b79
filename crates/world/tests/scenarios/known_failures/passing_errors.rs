//! Errors that pass, or that say nothing about the outcome.

use tenure_world::World;

use crate::secs;

#[test]
#[should_panic(expected = "her wait has ended")]
fn an_unlimited_wait_outlasts_a_migration() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let alice = world.client("alice", &cluster.url());
    let migration = cluster.begin_migration("b", &cluster.primary_of("c"));

    let lock = alice.lock("b");
    let waiting = alice.start(async move { lock.acquire().await });
    world.advance(secs(5));
    migration.finish();

    let acquired = world.finish(waiting);
    assert!(acquired.is_ok(), "her wait has ended: {acquired:?}");
}
