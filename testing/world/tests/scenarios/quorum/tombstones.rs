//! An outage leaves a tombstone for each failed attempt, and one script removes only 64 of them.
//!
//! Reproduces: the server's request to continue was reported as an unexpected reply, which ended
//! the wait.

use tenure::error::NodeErrorKind;
use tenure_world::{Quorum, World};

use super::{KEY, QUEUE, each, failures, no_quorum, warm_client};
use crate::{LONG, ms};

/// Leaves more expired tombstones on each server than two scripts remove.
fn bury(servers: &Quorum) {
    const BURY: &str = "for i = 1, 140 do redis.call('ZADD', KEYS[1], '8e15', '!' .. i) end";
    for server in servers.iter() {
        server.cmd(&["EVAL", BURY, "1", QUEUE]);
        assert_eq!(server.members(QUEUE).len(), 140);
    }
}

#[test]
fn an_attempt_continues_until_the_expired_tombstones_are_removed() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = warm_client(&world, "alice", &servers);
    bury(&servers);

    let guard = world.finish(alice.lock(KEY).ttl(LONG).try_acquire()).unwrap().unwrap();

    assert!(!servers[0].exists(QUEUE));
    world.finish(guard.release()).unwrap();
}

#[test]
fn an_attempt_times_out_if_there_are_too_many() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = warm_client(&world, "alice", &servers);
    bury(&servers);
    // One reply arrives within the limit, and the second does not.
    servers.routes_of(&alice).iter().for_each(|route| route.delay(ms(30)));

    let lock = alice.lock(KEY).ttl(LONG).node_limit(ms(100));
    let none = no_quorum(world.finish(lock.try_acquire()));

    assert_eq!(failures(&none.failed), each(&servers, NodeErrorKind::TimedOut));
    assert_eq!(servers[0].members(QUEUE).len(), 140 - 2 * 64);
}
