//! Closing a client waits for the replies to its releases, and counts those that are missing.

use tenure::{
    Client, LockOptions, LossReason,
    error::{AcquireError, ErrorKind, ReleaseError},
    job::{Once, Period},
};
use tenure_world::{Server, Setup, World};

use crate::{LONG, in_each, ms, secs};

/// The engine sees the release of a dropped guard and the close at the same moment.
///
/// Reproduces: a close right after a release found the release not yet started, and ended the
/// engine before it was sent. The key stayed for its TTL, but `close` reported that everything was
/// answered.
#[test]
fn a_close_right_after_a_release_waits_for_it() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
    alice.route_to(&server).delay(ms(10));

    drop(guard);
    world.finish(Client::clone(&alice).close()).unwrap();

    assert!(!server.exists("k"));
}

/// The engine sees the record and the close at the same moment. The record may have to be repeated.
#[test]
fn a_close_does_not_overtake_the_record_of_a_job() {
    for (releases, is_cut) in [(true, false), (true, true), (false, false), (false, true)] {
        in_each([Setup::Server, Setup::AcknowledgedCluster, Setup::Quorum(3)], |world, at| {
            let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, at.url()));
            let period = Period::named("today").retries(1);
            let once = world.finish(alice.lock("job").once(&period)).unwrap();
            let Once::Due(run) = once else { panic!("it is not due: {once:?}") };
            if is_cut {
                at.routes_of(&alice, "job").iter().for_each(tenure_world::Route::forget);
            }

            alice.stop();
            let _success = world.start(run.succeed());
            world.advance(ms(1));
            let client = Client::clone(&alice);
            let closing = world.start(async move {
                if releases { client.shutdown().await } else { client.close().await }
            });
            world.advance(ms(1));
            alice.go_on();
            world.finish(closing).unwrap();

            let once = world.finish(bob.lock("job").once(&period));
            assert!(matches!(once, Ok(Once::Done(_))), "{releases}, {is_cut}: {once:?}");
            assert!(!releases || at.servers_of("job").iter().all(|it| !it.exists("job")));
        });
    }
}

/// Missing replies are counted, not ignored.
#[test]
fn close_reports_how_many_releases_are_unanswered() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guards = ["a", "b", "c"].map(|key| world.finish(alice.lock(key).acquire()).unwrap());

    alice.route_to(&server).black_hole();
    drop(guards);

    assert_eq!(world.finish(Client::clone(&alice).close()).unwrap_err().unanswered, 3);
}

/// Remaining futures report the end of the client, and none of them hangs.
#[test]
fn after_close_every_handle_returns_engine_stopped() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(LONG);
    let guard = world.finish(lock.acquire()).unwrap();
    let waiting = lock.clone();
    let waiter = world.start(async move { waiting.acquire().await });
    let lease = guard.lease();
    let lost = world.start(async move { lease.lost().await });
    world.until("she also waits", || server.waiters("k").len() == 1);

    world.finish(Client::clone(&alice).close()).unwrap();

    assert!(matches!(world.finish(waiter), Err(AcquireError::EngineStopped { .. })));
    assert_eq!(world.finish(lost), LossReason::EngineStopped);
    assert_eq!(guard.valid_for(), None);
    assert_eq!(guard.ensure_held().unwrap_err().reason, LossReason::EngineStopped);
    assert!(matches!(world.finish(lock.try_acquire()), Err(AcquireError::EngineStopped { .. })));
    assert!(matches!(world.finish(guard.release()), Err(ReleaseError::EngineStopped { .. })));
    assert!(world.finish(lock.inspect()).is_err());
    world.finish(Client::clone(&alice).close()).unwrap();
    assert!(server.exists("k"), "a held lock keeps its TTL");
}

/// In the other order, the release would hand the lock to her own waiter.
#[test]
fn a_shutdown_ends_the_waits_and_then_releases_the_leases() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let lock = alice.lock("k").ttl(LONG);
    let guard = world.finish(lock.acquire()).unwrap();
    let hers = alice.start(async move { lock.acquire().await });
    world.until("she also waits", || server.waiters("k").len() == 1);
    let lock = bob.lock("k");
    let his = bob.start(async move { lock.acquire().await });
    world.until("he waits behind her", || server.waiters("k").len() == 2);

    world.finish(alice.shutdown()).unwrap();

    assert_eq!(guard.ensure_held().unwrap_err().reason, LossReason::Released);
    assert_eq!(world.finish(hers).unwrap_err().kind(), ErrorKind::Closed);
    world.within(ms(10), "he has the lock", || his.is_finished());
    assert!(world.finish(his).is_ok());
    assert!(!alice.is_running());
}

#[test]
fn a_shutdown_frees_every_server_of_a_quorum_and_serves_a_minimum_hold() {
    let world = World::new();
    let servers = [world.server(), world.server(), world.server()];
    let alice = world.client("alice", &servers.each_ref().map(Server::url).join(","));
    world.finish(alice.open_new(LONG)).unwrap();
    let _plain = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
    let _job = world.finish(alice.lock("job").ttl(LONG).min_hold(secs(5)).acquire()).unwrap();

    world.finish(alice.shutdown()).unwrap();

    assert!(servers.iter().all(|server| !server.exists("k")));
    assert!(servers.iter().all(|server| (1..=5_100).contains(&server.pttl("job"))));
}

#[test]
fn a_restarted_client_has_the_prefix_and_the_options_of_the_closed_one() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let closed = alice.with_prefix("shop:").with_options(LockOptions::new().ttl(LONG));
    world.finish(closed.shutdown()).unwrap();

    let restarted = world.finish(alice.start(async move { closed.restart() })).unwrap();
    let _guard = world.finish(restarted.lock("k").acquire()).unwrap();

    assert!(server.pttl("shop:k") > 30_000);
    assert!(!alice.is_running());
}

#[test]
fn a_lease_extends_without_its_guard_but_not_after_the_release() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("k").acquire()).unwrap();
    let lease = guard.lease();

    world.finish(lease.extend(LONG)).unwrap();
    assert!(server.pttl("k") > 30_000);
    world.finish(guard.release()).unwrap();

    assert_eq!(world.finish(lease.extend(LONG)).unwrap_err().kind(), ErrorKind::Lost);
    assert_eq!(world.finish(lease.revalidate()).unwrap_err().kind(), ErrorKind::Lost);
    assert!(!server.exists("k"));
}

#[test]
fn each_failure_of_an_acquisition_has_its_kind() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let kind = |key| world.finish(alice.lock(key).acquire_within(secs(1))).unwrap_err().kind();
    let _guard = world.finish(alice.lock("held").acquire()).unwrap();
    server.cmd(&["HSET", "data", "field", "value"]);

    assert_eq!(kind("held"), ErrorKind::Busy);
    assert_eq!(kind(""), ErrorKind::Invalid);
    assert_eq!(kind("data"), ErrorKind::Invalid);
    server.kill();
    assert_eq!(kind("free"), ErrorKind::Unavailable);
    assert_eq!(world.finish(alice.shutdown()).unwrap_err().kind(), ErrorKind::Unavailable);
    assert_eq!(kind("free"), ErrorKind::Closed);
}
