//! The error when too few of several servers reply.

use tenure::{
    Client,
    error::{ExtendError, InspectError, NodeError, NodeErrorKind, NodeErrors, ReleaseError},
};
use tenure_world::{Quorum, Server, World};

use super::{KEY, catch_up, each, failures, no_quorum, set};
use crate::LONG;

/// The first servers have granted the lock to another client, the last ones are down, and the rest
/// would grant it.
fn try_once(world: &World, servers: &Quorum, client: &Client, refusing: usize, down: usize) {
    world.note(&format!("{refusing} refuse, and {down} are down"));
    let key = format!("at {:?}", world.now());
    let up = 5 - down;
    let granting = up - refusing;
    servers[..refusing].iter().for_each(|server| set(server, &key, "another's"));

    let tried = world.finish(client.lock(&key).ttl(LONG).try_acquire());

    if refusing >= 3 {
        assert!(tried.unwrap().is_none());
    } else if granting >= 3 {
        world.finish(tried.unwrap().unwrap().release()).unwrap();
    } else {
        let none = no_quorum(tried);
        assert_eq!((none.granted, none.needed), (granting, 3));
        assert_eq!(failures(&none.failed), each(&servers[up..], NodeErrorKind::Unreachable));
    }
    catch_up(world);
}

/// The error is contention if so many servers refused that no majority is left. It is a missing
/// quorum, with the name of each server, if the missing replies could have changed the result.
#[test]
fn contention_and_outage_differ_whichever_server_refuses_or_is_down() {
    let world = World::new();
    let servers = world.quorum(5);
    let regular = world.client("regular", &servers.url());
    for down in 0..=5 {
        if down > 0 {
            servers[5 - down].kill();
        }
        for refusing in 0..=5 - down {
            let newcomer = world.client("newcomer", &servers.url());
            try_once(&world, &servers, &newcomer, refusing, down);
            try_once(&world, &servers, &regular, refusing, down);
        }
    }
}

#[test]
fn each_operation_names_every_server_that_failed() {
    let world = World::new();
    let servers = world.quorum(5);
    let alice = world.client("alice", &servers.url());
    let lock = alice.lock(KEY).ttl(LONG).max_ttl(2 * LONG);
    let guard = world.finish(lock.acquire()).unwrap();
    let killed: Vec<_> = servers[1..4].iter().map(Server::address).collect();
    let names_the_killed = |errors: NodeErrors| {
        let mut named: Vec<_> = errors.iter().map(NodeError::node).collect();
        named.sort_unstable();
        assert_eq!(named, killed);
        assert!(killed.iter().all(|name| errors.to_string().contains(name)), "{errors}");
    };

    servers[1..4].iter().for_each(Server::kill);

    let extended = world.finish(guard.extend(2 * LONG));
    let Err(ExtendError::Unconfirmed(errors)) = extended else { panic!("{extended:?}") };
    names_the_killed(errors);

    let inspected = world.finish(lock.inspect());
    let Err(InspectError::Unanswered(errors)) = inspected else { panic!("{inspected:?}") };
    names_the_killed(errors);

    let released = world.finish(lock.release(guard.token()));
    let Err(ReleaseError::Unconfirmed(errors)) = released else { panic!("{released:?}") };
    names_the_killed(errors);

    // The two remaining servers reply that the lock is free by now, which decides nothing.
    let released = world.finish(guard.release());
    let Err(ReleaseError::Unconfirmed(errors)) = released else { panic!("{released:?}") };
    names_the_killed(errors);

    let forced = world.finish(lock.force_release());
    let Err(InspectError::Unanswered(errors)) = forced else { panic!("{forced:?}") };
    names_the_killed(errors);
}
