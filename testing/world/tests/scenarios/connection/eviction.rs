//! Servers that evict keys. `testing/eviction` has the rule for each reply to `INFO`.

use std::time::{Duration, SystemTime};

use tenure::{
    Lock,
    error::{AcquireError, NodeErrorKind},
    job::{Once, Period},
};
use tenure_world::{Deployment, Server, Setup, Trouble, World};

use super::{kind_of, node_error};
use crate::{in_each, ms, secs};

const KEY: &str = "k";
const HOUR: Duration = secs(3_600);

/// The setups whose servers answer `INFO`.
const SETUPS: [Setup; 7] = [
    Setup::Server,
    Setup::OldProtocol,
    Setup::Cluster,
    Setup::AcknowledgedCluster,
    Setup::Sentinel,
    Setup::AcknowledgedSentinel,
    Setup::Quorum(3),
];

fn report(deployment: &Deployment, used_percent: u64, evicted_keys: u64) {
    for server in deployment.servers_of(KEY) {
        server.report_eviction(used_percent, evicted_keys);
    }
}

#[track_caller]
fn is_granted(world: &World, lock: &Lock) {
    let guard = world.finish(lock.try_acquire()).unwrap().unwrap();
    world.finish(guard.release()).unwrap();
}

#[track_caller]
fn is_refused(world: &World, lock: &Lock) {
    let result = world.finish(lock.try_acquire());
    let message = result.as_ref().unwrap_err().to_string();
    for words in ["out of memory and evicts keys", "noeviction", "?eviction=accept"] {
        assert!(message.contains(words), "{message}");
    }
    assert!(node_error(result).is_retryable());
}

#[track_caller]
fn runs(world: &World, lock: &Lock, period: &Period) {
    let once = world.finish(lock.once(period)).unwrap();
    let Once::Due(run) = once else { panic!("it is not due: {once:?}") };
    world.finish(run.succeed()).unwrap();
}

#[track_caller]
fn may_have_run(result: Result<Once, AcquireError>) {
    let message = result.unwrap_err().to_string();
    for words in ["may have run", "has evicted keys", "force the job", "?eviction=accept"] {
        assert!(message.contains(words), "{message}");
    }
}

fn evict_records(server: &Server) {
    for key in server.keys().iter().filter(|key| key.contains("run.")) {
        server.cmd(&["DEL", key]);
    }
}

fn has_attempt(server: &Server) -> bool {
    server.has_received(|command| command.runs("acquire"))
}

fn advance_to_full_hour(world: &World) {
    let now = world.wall_clock().duration_since(SystemTime::UNIX_EPOCH).unwrap();
    world.advance(secs((now.as_secs() + 1).next_multiple_of(3_600)) - now);
}

#[test]
fn a_full_server_grants_no_lock_whose_key_it_has_evicted() {
    in_each(SETUPS, |world, deployment| {
        report(deployment, 10, 0);
        let alice = world.client("alice", deployment.url());
        let _holder = world.finish(alice.lock(KEY).acquire()).unwrap();
        world.advance(ms(100));
        let servers = deployment.servers_of(KEY);
        servers.iter().for_each(|server| drop(server.cmd(&["DEL", KEY])));
        alice.stop();
        report(deployment, 95, 1);

        let bob = world.client("bob", deployment.url());
        is_refused(world, &bob.lock(KEY));

        world.advance(secs(1));
        assert!(servers.iter().all(|server| !server.exists(KEY)), "the attempt has left its key");
        servers.iter().for_each(|server| drop(server.take_received()));
        is_refused(world, &bob.lock(KEY));
        world.advance(secs(30));
        is_refused(world, &bob.lock(KEY));
        assert!(!servers.iter().any(has_attempt), "a client that knows has sent an attempt");

        report(deployment, 50, 1);
        world.advance(secs(10));
        is_granted(world, &bob.lock(KEY));
    });
}

#[test]
fn a_policy_that_is_set_later_is_noticed_within_ten_seconds() {
    in_each(SETUPS, |world, deployment| {
        let alice = world.client("alice", deployment.url());
        let lock = alice.lock(KEY);
        is_granted(world, &lock);

        report(deployment, 95, 1);
        for _ in 0..19 {
            world.advance(ms(500));
            drop(world.finish(lock.try_acquire()));
        }
        world.advance(ms(600));

        is_refused(world, &lock);
    });
}

#[test]
fn a_report_names_the_evictions_without_a_trial() {
    in_each(SETUPS, |world, deployment| {
        let alice = world.client("alice", deployment.url());
        let troubles = || {
            world.advance(secs(10));
            let reports = world.finish(alice.lock(KEY).nodes()).unwrap();
            reports.iter().map(|it| Some(it.trouble.as_ref()?.kind())).collect::<Vec<_>>()
        };
        report(deployment, 95, 0);
        assert!(troubles().iter().all(Option::is_none));
        report(deployment, 95, 1);
        assert!(troubles().iter().all(|kind| *kind == Some(NodeErrorKind::OutOfMemory)));
    });
}

#[test]
fn a_client_with_a_password_writes_nothing_to_a_full_server() {
    let world = World::new();
    let server = world.server();
    server.require_password("secret");
    server.report_eviction(95, 1);
    let alice = world.client("alice", &format!("redis://:secret@{}", server.address()));
    is_refused(&world, &alice.lock(KEY));
    assert_eq!(server.scripts(), 0);
}

#[test]
fn holders_go_on_at_a_full_server_and_notice_it() {
    in_each(SETUPS, |world, deployment| {
        report(deployment, 10, 0);
        let alice = world.client("alice", deployment.url());
        let once = world.finish(alice.lock(KEY).once(&Period::named("v7"))).unwrap();
        let Once::Due(run) = once else { panic!("it is not due: {once:?}") };

        report(deployment, 95, 1);
        world.advance(secs(60));

        world.finish(run.succeed()).expect("the lease was renewed, and the result is recorded");
        assert!(deployment.servers_of(KEY).iter().all(|server| !server.exists(KEY)));
        let again = world.finish(alice.lock(KEY).once(&Period::named("v7")));
        assert!(matches!(again, Ok(Once::Done(_))), "{again:?}");
        is_refused(world, &alice.lock(KEY));
    });
}

#[test]
fn a_wait_outlasts_the_minute_after_a_burst() {
    in_each(SETUPS, |world, deployment| {
        report(deployment, 10, 0);
        let alice = world.client("alice", deployment.url());
        let lock = alice.lock(KEY);
        is_granted(world, &lock);
        report(deployment, 10, 500);
        world.advance(secs(10));

        let waiter = alice.start(async move { lock.acquire().await });

        world.throughout(secs(59), "she waits", || !waiter.is_finished());
        world.within(secs(5), "her wait is over", || waiter.is_finished());
        world.finish(waiter).unwrap().ensure_held().unwrap();
    });
}

#[test]
fn a_waiter_takes_no_hand_over_from_a_full_server() {
    let world = World::new();
    let server = world.server();
    server.report_eviction(10, 0);
    let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, &server.url()));
    let guard = world.finish(alice.lock(KEY).acquire()).unwrap();
    let lock = bob.lock(KEY);
    let waiter = bob.start(async move { lock.acquire().await });
    world.until("he waits", || server.waiters(KEY).len() == 1);
    server.report_eviction(95, 1);
    // A job makes his client look at once.
    may_have_run(world.finish(bob.lock("other").once(&Period::named("v7"))));

    world.finish(guard.release()).unwrap();

    world.throughout(secs(30), "he waits", || !waiter.is_finished());
}

#[test]
fn shares_are_refused_but_a_writer_may_downgrade() {
    let world = World::new();
    let server = world.server();
    server.report_eviction(10, 0);
    let alice = world.client("alice", &server.url());
    let prices = alice.rw_lock("prices");
    let writing = world.finish(prices.write().acquire()).unwrap();
    server.report_eviction(95, 1);
    world.advance(secs(20));

    world.finish(prices.downgrade(writing)).unwrap().ensure_held().unwrap();
    let bob = world.client("bob", &server.url());
    let read = world.finish(bob.rw_lock("prices").read().try_acquire());
    assert_eq!(kind_of(read), NodeErrorKind::OutOfMemory);
}

#[test]
fn a_quorum_does_without_the_vote_of_a_full_server_and_still_repairs_its_key() {
    let world = World::new();
    let servers = world.quorum(3);
    servers[0].report_eviction(95, 1);
    let alice = world.client("alice", &servers.url());
    is_granted(&world, &alice.lock("warm-up"));
    let guard = world.finish(alice.lock(KEY).acquire()).unwrap();
    world.within(secs(10), "the full server has the key too", || servers[0].exists(KEY));
    world.finish(guard.release()).unwrap();

    servers[1].kill();
    is_refused(&world, &alice.lock(KEY));
}

#[test]
fn a_job_without_its_record_starts_only_on_time_or_by_force() {
    in_each(SETUPS, |world, deployment| {
        report(deployment, 10, 0);
        let alice = world.client("alice", deployment.url());
        let lock = alice.lock(KEY);
        let [hourly, named] = [Period::every(HOUR), Period::named("v7")];
        advance_to_full_hour(world);
        world.advance(secs(120));
        runs(world, &lock, &hourly);
        runs(world, &lock, &named);
        let servers = deployment.servers_of(KEY);
        servers.iter().for_each(evict_records);
        report(deployment, 10, 2);
        servers.iter().for_each(|server| drop(server.take_received()));

        let began = world.now();
        may_have_run(world.finish(lock.once(&hourly)));
        may_have_run(world.finish(lock.once_within(&named, HOUR)));
        assert!(world.now() < began + secs(1), "waiting cannot bring the record back");
        assert!(!servers.iter().any(has_attempt), "the refusal has followed a write");

        world.advance(secs(61));
        runs(world, &lock, &named.force());
        advance_to_full_hour(world);
        world.advance(secs(59));
        runs(world, &lock, &hourly);
        // With a record, even a late run is certainly due.
        world.advance(HOUR + secs(600));
        runs(world, &lock, &hourly);
    });
}

#[test]
fn a_record_that_is_evicted_during_a_wait_starts_no_second_run() {
    let world = World::new();
    let server = world.server();
    server.report_eviction(10, 1);
    let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, &server.url()));
    advance_to_full_hour(&world);
    let hourly = Period::every(HOUR);
    let run = world.finish(alice.lock(KEY).once(&hourly)).unwrap();
    let lock = bob.lock(KEY);
    let waiter = bob.start(async move { lock.once_within(&hourly, HOUR).await });
    world.advance(secs(300));

    // The count stays, so that the lock itself is still granted.
    evict_records(&server);
    alice.kill();

    may_have_run(world.finish(waiter));
    drop(run);
}

#[test]
fn a_quorum_starts_a_job_if_the_servers_that_have_evicted_nothing_rule_out_a_run() {
    let world = World::new();
    let servers = world.quorum(3);
    servers[0].report_eviction(10, 1);
    servers[1].report_eviction(10, 0);
    let alice = world.client("alice", &servers.url());
    alice.route_to(&servers[2]).delay(ms(20));
    runs(&world, &alice.lock(KEY), &Period::named("v7"));

    servers[1].report_eviction(10, 1);
    may_have_run(world.finish(alice.lock(KEY).once(&Period::named("v8"))));
}

#[test]
fn a_server_that_may_evict_but_never_has_serves_locks_and_jobs() {
    in_each(SETUPS, |world, deployment| {
        report(deployment, 99, 0);
        let alice = world.client("alice", deployment.url());
        for name in ["v7", "v8"] {
            is_granted(world, &alice.lock(KEY));
            runs(world, &alice.lock(KEY), &Period::named(name));
            world.advance(secs(30));
        }
    });
}

#[test]
fn a_look_adds_no_round_trip_to_a_lock_or_a_job() {
    let times_and_looks = |may_evict: bool| {
        let world = World::new();
        let server = world.server();
        if may_evict {
            server.report_eviction(10, 0);
        }
        let alice = world.client("alice", &server.url());
        alice.route_to(&server).delay(ms(50));
        let mut round_trips = Vec::new();
        for number in 0..6 {
            let began = world.now();
            is_granted(&world, &alice.lock(KEY));
            runs(&world, &alice.lock(KEY), &Period::named(format!("v{number}")));
            round_trips.push((world.now() - began).as_millis() / 50);
            world.advance(secs(11));
        }
        let received = server.take_received();
        let looks = received.iter().filter(|it| it.command == "info" && it.arguments.is_empty());
        (round_trips, looks.count())
    };
    let (usual, looks) = times_and_looks(false);
    assert_eq!(looks, 6, "at a server that cannot evict, only each lock after 11 s has a look");
    // Each lock has a look, and so have the two reads of each job.
    assert_eq!(times_and_looks(true), (usual, 18));
}

#[test]
fn a_full_server_serves_clients_that_cannot_look_or_that_accept_eviction() {
    let serves = |world: &World, address: &str| {
        let client = world.client("alice", address);
        is_granted(world, &client.lock(KEY));
        world.advance(secs(30));
        runs(world, &client.lock(KEY), &Period::named("v7"));
    };
    in_each([Setup::Proxy], |world, deployment| {
        report(deployment, 95, 1);
        serves(world, deployment.url());
    });
    in_each([Setup::Server], |world, deployment| {
        report(deployment, 95, 1);
        deployment.servers_of(KEY)[0].deny("info");
        serves(world, deployment.url());
    });
    in_each(SETUPS, |world, deployment| {
        report(deployment, 95, 1);
        let url = deployment.url();
        let accepting = match url.contains('?') {
            true => url.replace('?', "?eviction=accept&"),
            false => format!("{url}?eviction=accept"),
        };
        serves(world, &accepting);
    });
}

#[test]
fn a_look_that_meets_a_transient_error_is_repeated() {
    let world = World::new();
    let server = world.server();
    server.report_eviction(95, 1);
    server.refuse("info", Trouble::Busy);
    let alice = world.client("alice", &server.url());
    is_granted(&world, &alice.lock(KEY));

    server.permit("info");
    world.advance(secs(1));

    is_refused(&world, &alice.lock(KEY));
}

#[test]
fn each_primary_is_judged_by_itself() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let full = cluster.primary_of(KEY);
    full.report_eviction(95, 1);
    let elsewhere =
        ["a", "b", "c"].into_iter().find(|key| cluster.primary_of(key) != full).unwrap();
    let alice = world.client("alice", &cluster.url());
    is_refused(&world, &alice.lock(KEY));
    is_granted(&world, &alice.lock(elsewhere));

    cluster.fail_over_to(&cluster.replicas_of(&full)[0]);

    world.finish(alice.lock(KEY).acquire_within(secs(15))).unwrap().ensure_held().unwrap();
}
