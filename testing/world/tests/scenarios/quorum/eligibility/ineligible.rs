//! An ineligible server gets all requests, but its replies are no votes.

use tenure::error::{ExtendError, NodeErrorKind, RevalidateError};
use tenure_world::World;

use crate::{
    LONG, ms,
    quorum::{
        FENCE, KEY, QUEUE, all_vote, becomes_free, catch_up, cause, copies, delete_key, each,
        failures, fencing::ahead, flush, no_quorum, open, set, warm_client,
    },
    secs,
};

/// A grant that did not count as a vote leaves nothing behind, even on an ineligible server.
#[test]
fn a_grant_of_an_ineligible_server_is_undone() {
    let world = World::new();
    let servers = world.quorum(3);
    servers[..2].iter().for_each(flush);
    servers[2].kill();
    let alice = world.client("alice", &servers.volatile_url());

    let none = no_quorum(world.finish(alice.lock(KEY).ttl(secs(600)).try_acquire()));

    assert_eq!(none.granted, 0);
    assert_eq!(failures(&none.failed[..2]), each(&servers[..2], NodeErrorKind::Restarted));
    // No sooner than this very lock could end.
    let why = cause(&none.failed[0]);
    assert!(why.contains("it will grant locks in 606.0 s"), "{why}");
    assert!(servers[0].exists(KEY));
    servers[2].start_again();
    becomes_free(&world, &servers);
    // The outcome is known, so no tombstone has to stop a late command.
    assert!(servers.is_free(QUEUE));
}

/// One server has a larger fencing token. One was asked to adopt it and has lost the key. The third
/// adopts it, but may have lost an earlier lock. So no majority has confirmed the fencing token.
#[test]
fn a_confirmation_of_an_ineligible_server_does_not_count() {
    for is_eligible in [false, true] {
        let world = World::new();
        let servers = world.quorum(3);
        set(&servers[0], FENCE, &ahead(&world).to_string());
        set(&servers[1], FENCE, &(ahead(&world) - 5).to_string());
        flush(&servers[2]);
        if is_eligible {
            open(&world, &servers[2]);
        }
        let alice = world.client("alice", &servers.url());
        let lock = alice.lock(KEY).ttl(secs(20));

        let attempt = alice.start(async move { lock.try_acquire().await });
        world.until("the second server has granted the lock", || servers[1].exists(KEY));
        delete_key(&servers[1]);

        let tried = world.finish(attempt);
        assert!(servers[1].has_received(|it| it.runs("confirm")));
        if is_eligible {
            assert!(tried.unwrap().is_some());
        } else {
            let failed = failures(&no_quorum(tried).failed);
            assert!(failed.contains(&(servers[2].address(), NodeErrorKind::Restarted)));
            becomes_free(&world, &servers);
        }
    }
}

/// The others could grant the lock, so the key on the ineligible server belongs to the holder, too.
#[test]
fn a_grant_of_an_ineligible_server_joins_a_lease_that_others_granted() {
    let world = World::new();
    let servers = world.quorum(3);
    flush(&servers[2]);
    let lock = world.client("alice", &servers.url()).lock(KEY).ttl(secs(3)).max_ttl(secs(3));
    let guard = world.finish(lock.acquire()).unwrap();
    catch_up(&world);
    assert_eq!(copies(&servers, &guard), 3);
    assert!(!all_vote(&world, &lock));

    // It counts once every lock that it may have lost has expired, and renewals have seen that.
    world.advance(secs(3 + 2));
    servers[0].kill();

    world.throughout(secs(6), "she holds the lock", || guard.ensure_held().is_ok());
    world.finish(guard.release()).unwrap();
    assert!(servers[1..].iter().all(|server| !server.exists(KEY)));
}

/// The outcome is known, so the release leaves no tombstone against a late command.
#[test]
fn a_lease_with_an_ineligible_grant_leaves_no_tombstone() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = warm_client(&world, "alice", &servers);
    flush(&servers[2]);
    // The third server replies before there is a majority.
    alice.route_to(&servers[0]).delay_replies(ms(300));
    let guard = world.finish(alice.lock(KEY).ttl(LONG).acquire()).unwrap();
    assert!(world.now() > ms(300));
    assert_eq!(copies(&servers, &guard), 3);

    world.finish(guard.release()).unwrap();

    becomes_free(&world, &servers);
    assert!(servers.is_free(QUEUE));
}

/// One of the three servers has the key and is eligible. One got the key again after it had lost
/// it. The third is down. For every operation on the lease, that is no majority.
#[test]
fn an_ineligible_server_cannot_renew_prove_or_resume_a_lease() {
    let world = World::new();
    let servers = world.quorum(3);
    let lock = world.client("alice", &servers.url()).lock(KEY).ttl(secs(60));
    let guard = world.finish(lock.acquire()).unwrap();
    catch_up(&world);
    flush(&servers[1]);
    world.finish(guard.revalidate()).unwrap();
    catch_up(&world);
    assert_eq!(copies(&servers, &guard), 3);
    // By now it would count, if it were eligible.
    world.finish(guard.revalidate()).unwrap();

    servers[2].kill();

    let ineligible = (servers[1].address(), NodeErrorKind::Restarted);
    let proved = world.finish(guard.revalidate());
    let Err(RevalidateError::Unconfirmed(errors)) = proved else { panic!("{proved:?}") };
    assert!(failures(errors.iter()).contains(&ineligible), "{errors}");
    let extended = world.finish(guard.extend(secs(30)));
    let Err(ExtendError::Unconfirmed(errors)) = extended else { panic!("{extended:?}") };
    assert!(failures(errors.iter()).contains(&ineligible), "{errors}");
    let none = no_quorum(world.finish(lock.resume(guard.detach())));
    assert!(failures(&none.failed).contains(&ineligible), "{none}");
}
