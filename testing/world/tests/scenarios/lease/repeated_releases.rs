//! A second release, as Python and Node.js make it, succeeds only once the lock is free.

use tenure::{
    Lease, Lock, Renewal,
    error::ErrorKind,
    job::{Once, Period},
};
use tenure_world::{Deployment, Server, Setup, World};

use crate::{LONG, in_each, ms, secs};

const SETUPS: [Setup; 2] = [Setup::Server, Setup::Quorum(3)];

/// Acquires the lock, and releases it while all its servers are down.
fn release_in_an_outage(world: &World, at: &Deployment, lock: &Lock) -> Lease {
    let guard = world.finish(lock.acquire()).unwrap();
    let lease = guard.lease();
    world.advance(ms(100));
    at.servers_of("k").iter().for_each(Server::kill);
    assert_eq!(world.finish(guard.release()).unwrap_err().kind(), ErrorKind::Unavailable);
    lease
}

fn again(world: &World, lease: &Lease) -> Result<(), ErrorKind> {
    world.finish(lease.await_release()).map_err(|error| error.kind())
}

#[test]
fn a_repeated_release_fails_until_the_servers_confirm_the_first() {
    in_each(SETUPS, |world, at| {
        let alice = world.client("alice", at.url());
        let lease = release_in_an_outage(world, at, &alice.lock("k"));

        let began = world.now();
        assert_eq!(again(world, &lease), Err(ErrorKind::Unavailable));
        assert!((began + secs(2)..began + ms(2_010)).contains(&world.now()));

        let servers = at.servers_of("k");
        let (majority, minority) = servers.split_at(servers.len() / 2 + 1);
        majority[1..].iter().for_each(Server::start_again);
        assert_eq!(again(world, &lease), Err(ErrorKind::Unavailable));
        majority[0].start_again();
        assert!(majority[0].exists("k") && minority.iter().all(|server| !server.is_up()));
        assert_eq!(again(world, &lease), Ok(()));
        assert!(majority.iter().all(|server| !server.exists("k")));
    });
}

#[test]
fn a_repeated_release_succeeds_once_the_ttl_has_passed() {
    in_each(SETUPS, |world, at| {
        let alice = world.client("alice", at.url());
        let began = world.now();
        let lock = alice.lock("k").ttl(secs(9)).renewal(Renewal::Manual);
        let lease = release_in_an_outage(world, at, &lock);

        while again(world, &lease).is_err() {
            assert!(world.now() < began + ms(9_300));
        }

        assert!((began + secs(9)..began + ms(9_300)).contains(&world.now()));
    });
}

#[test]
fn a_repeated_release_counts_the_ttl_from_the_last_extension() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(secs(9)).renewal(Renewal::Manual);
    let guard = world.finish(lock.acquire()).unwrap();
    let lease = guard.lease();
    world.advance(secs(5));
    world.finish(guard.extend(secs(20))).unwrap();
    alice.route_to(&server).black_hole();
    world.finish(guard.release()).unwrap_err();

    while again(&world, &lease).is_err() {
        assert!(world.now() < secs(26));
    }

    assert!(!server.exists("k"));
}

#[test]
fn a_release_during_the_first_waits_for_its_answer() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("k").acquire()).unwrap();
    let lease = guard.lease();
    alice.route_to(&server).delay(ms(300));
    let _first = world.start(guard.release());

    assert_eq!(again(&world, &lease), Ok(()));

    assert!(!server.exists("k"));
}

#[test]
fn a_repeated_release_after_a_close_tells_whether_the_close_has_freed_the_lock() {
    for is_back in [true, false] {
        in_each(SETUPS, |world, at| {
            let alice = world.client("alice", at.url());
            let lease = release_in_an_outage(world, at, &alice.lock("k"));
            if is_back {
                at.servers_of("k").iter().for_each(Server::start_again);
            }

            assert_eq!(world.finish(alice.shutdown()).is_ok(), is_back);

            assert_eq!(again(world, &lease).err(), (!is_back).then_some(ErrorKind::Closed));
        });
    }
}

#[test]
fn a_repeated_end_of_a_job_never_claims_a_result_that_is_not_recorded() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let once = world.finish(alice.lock("k").ttl(LONG).once(&Period::named("today"))).unwrap();
    let Once::Due(run) = once else { panic!("it is not due: {once:?}") };
    let lease = run.lease();
    server.kill();
    // Unlike a success, a failure is given up while the lease still lasts.
    assert_eq!(world.finish(run.fail(None)).unwrap_err().kind(), ErrorKind::Unavailable);
    assert_eq!(again(&world, &lease), Err(ErrorKind::Unavailable));

    server.start_again();

    assert_eq!(again(&world, &lease), Err(ErrorKind::Lost));
    assert!(!server.exists("k"));
}

/// Python ends a block like this after a close, and its process may end next.
#[test]
fn work_that_has_outlasted_a_close_can_wait_for_its_release() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
    let lease = guard.lease();
    let _running = lease.begin_work();
    world.finish(alice.shutdown()).unwrap();
    alice.route_to(&server).delay(ms(300));

    drop(guard);

    assert_eq!(again(&world, &lease), Ok(()));
    assert!(!server.exists("k"));
}
