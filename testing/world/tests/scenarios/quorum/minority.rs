//! A minority that is slow, hung or dead costs no lease, and little time or memory.

use std::{cell::Cell, rc::Rc, time::Duration};

use tenure::{Renewal, error::NodeErrorKind};
use tenure_world::{Client, Server, Task, World, sleep};

use super::{KEY, acquire_and_release, catch_up, copies, delete_key, set, warm_client};
use crate::{LONG, ms, secs};

#[test]
fn a_lease_that_was_won_against_a_rival_soon_survives_a_crash() {
    for (rival_stays, renewal) in
        [(ms(1), Renewal::default()), (secs(1), Renewal::default()), (ms(1), Renewal::Manual)]
    {
        let world = World::new();
        let servers = world.quorum(3);
        let lock = warm_client(&world, "alice", &servers).lock(KEY).renewal(renewal);
        set(&servers[2], KEY, "a rival's vote");
        let guard = world.finish(lock.ttl(secs(30)).acquire()).unwrap();
        world.advance(rival_stays);
        delete_key(&servers[2]);

        world.within(ms(50) + 2 * rival_stays, "it is repaired", || copies(&servers, &guard) == 3);
        catch_up(&world);
        servers[0].kill();

        world.finish(guard.extend(secs(30))).unwrap();
    }
}

#[test]
fn a_repair_does_not_extend_a_lease_that_its_holder_renews() {
    let world = World::new();
    let servers = world.quorum(3);
    let lock = warm_client(&world, "alice", &servers).lock(KEY).renewal(Renewal::Manual);
    set(&servers[2], KEY, "another's");
    let guard = world.finish(lock.ttl(secs(3)).acquire()).unwrap();

    world.advance(ms(3_100));

    assert!(guard.ensure_held().is_err());
    assert_eq!(copies(&servers, &guard), 0);
}

#[test]
fn a_key_that_an_extension_restores_lasts_as_long_as_the_others() {
    let world = World::new();
    let servers = world.quorum(3);
    let lock = warm_client(&world, "alice", &servers).lock(KEY).renewal(Renewal::Manual);
    let guard = world.finish(lock.ttl(secs(3)).acquire()).unwrap();
    catch_up(&world);
    delete_key(&servers[2]);

    world.finish(guard.extend(secs(30))).unwrap();
    world.advance(secs(20));
    servers[0].kill();

    world.finish(guard.extend(secs(30))).unwrap();
}

/// `tenure extend` exits as soon as it has resumed the lease.
#[test]
fn a_resumption_restores_a_missing_key_before_it_returns() {
    for repair in [true, false] {
        let world = World::new();
        let servers = world.quorum(3);
        let lock = |name| world.client(name, &servers.url()).lock(KEY).repair(repair);
        let token = world.finish(lock("alice").acquire()).unwrap().detach();
        catch_up(&world);
        delete_key(&servers[2]);

        let guard = world.finish(lock("bob").resume(token)).unwrap().unwrap();

        assert_eq!(servers[2].exists(KEY), repair);
        world.advance(ms(200));
        servers[0].kill();
        assert_eq!(world.finish(guard.extend(secs(30))).is_ok(), repair);
    }
}

#[test]
fn a_hung_server_delays_a_resumption_and_a_report_only_briefly() {
    let world = World::new();
    let servers = world.quorum(3);
    let lock = |name| world.client(name, &servers.url()).lock(KEY);
    let token = world.finish(lock("alice").acquire()).unwrap().detach();
    catch_up(&world);
    servers[0].freeze();
    let began = world.now();

    let _guard = world.finish(lock("bob").resume(token)).unwrap().unwrap();
    let reports = world.finish(lock("carol").nodes()).unwrap();

    assert!(world.now() - began < ms(550), "{:?}", world.now() - began);
    let kinds: Vec<_> = reports.iter().map(|it| Some(it.trouble.as_ref()?.kind())).collect();
    assert_eq!(kinds, [Some(NodeErrorKind::TimedOut), None, None]);
}

/// The holds of six contenders within four seconds. Half of them are closer to the first server, and
/// half to the second. The third has this round trip, or is dead.
fn holds_with_third_at(round_trip: Option<Duration>) -> usize {
    let world = World::new();
    let servers = world.quorum(3);
    let holds = Rc::new(Cell::new(0));
    if round_trip.is_none() {
        servers[2].kill();
    }
    for index in 0..6 {
        let client = world.client(&format!("client{index}"), &servers.url());
        set_round_trip(&client, &servers[index % 2], ms(2));
        set_round_trip(&client, &servers[1 - index % 2], ms(6));
        set_round_trip(&client, &servers[2], round_trip.unwrap_or_default());
        let lock = client.lock(KEY);
        let holds = Rc::clone(&holds);
        client.start(async move {
            while let Ok(guard) = lock.acquire_within(secs(5)).await {
                holds.update(|holds| holds + 1);
                sleep(ms(10)).await;
                guard.release().await.unwrap();
            }
        });
    }
    world.advance(secs(4));
    holds.get()
}

fn set_round_trip(client: &Client, server: &Server, round_trip: Duration) {
    client.route_to(server).delay_requests(round_trip / 2);
    client.route_to(server).delay_replies(round_trip / 2);
}

#[test]
fn a_slow_server_costs_contenders_little_more_than_a_dead_one() {
    let dead = holds_with_third_at(None);
    let slow = [ms(100), ms(700), secs(5)].map(|trip| holds_with_third_at(Some(trip)));
    assert!(dead > 50 && slow.iter().all(|slow| 2 * slow >= dead), "{slow:?} against {dead}");
}

/// A client that gave up every split vote would never get this lock.
#[test]
fn a_slow_server_decides_if_another_keeps_a_stale_key() {
    for wait in [Duration::ZERO, secs(2), LONG] {
        let world = World::new();
        let servers = world.quorum(3);
        let alice = warm_client(&world, "alice", &servers);
        set_round_trip(&alice, &servers[2], ms(700));
        set(&servers[0], KEY, "a dead client's");
        let began = world.now();

        let guard = world.finish(alice.lock(KEY).ttl(secs(30)).acquire_within(wait)).unwrap();

        assert_eq!(copies(&servers, &guard), 2);
        // The last attempt begins after about three round trips at most.
        assert!(world.now() - began < 5 * ms(700), "{:?}", world.now() - began);
    }
}

#[test]
fn close_needs_only_a_majority_for_releases_and_undos() {
    for hung in [1, 2] {
        let world = World::new();
        let servers = world.quorum(3);
        let alice = warm_client(&world, "alice", &servers);
        let guard = world.finish(alice.lock(KEY).acquire()).unwrap();
        catch_up(&world);
        servers[..hung].iter().for_each(Server::freeze);
        assert!(!matches!(world.finish(alice.lock(KEY).try_acquire()), Ok(Some(_))));
        drop(guard);
        let began = world.now();

        let closed = world.finish(tenure::Client::clone(&alice).close());

        assert_eq!(closed.is_ok(), hung == 1);
        // A hung server may only be slow, so it gets the time limit of a request.
        assert!(world.now() - began < ms(2_100));
    }
}

/// What the server receives in the end is what the client has kept for it.
#[test]
fn releases_do_not_pile_up_for_a_server_that_is_away() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = warm_client(&world, "alice", &servers);
    let lock = alice.lock(KEY);
    alice.route_to(&servers[2]).black_hole();
    (0..1_100).for_each(|_| acquire_and_release(&world, &lock));
    world.advance(secs(3));
    servers[2].take_received();

    alice.route_to(&servers[2]).heal();
    world.advance(secs(5));

    let releases = servers[2].take_received().iter().filter(|it| it.runs("release")).count();
    // The backlog has room for 1 024. Each may be sent twice, since a connection was lost.
    assert!((1_024..=2 * 1_024).contains(&releases), "{releases}");
    let guard = world.finish(lock.acquire()).unwrap();
    catch_up(&world);
    assert_eq!(copies(&servers, &guard), 3);
}

#[test]
fn a_release_that_was_refused_for_a_while_is_repeated() {
    for count in [1, 3] {
        let world = World::new();
        let servers = world.quorum(count);
        let alice = warm_client(&world, "alice", &servers);
        let guard = world.finish(alice.lock(KEY).acquire()).unwrap();
        catch_up(&world);
        for command in ["eval", "evalsha"] {
            servers.iter().for_each(|server| server.deny(command));
        }
        world.finish(guard.release()).unwrap_err();
        world.advance(secs(1));

        for command in ["eval", "evalsha"] {
            servers.iter().for_each(|server| server.permit(command));
        }

        world.within(secs(2), "the lock is free", || servers.is_free(KEY));
    }
}

#[test]
fn an_old_outage_of_distant_servers_fails_no_later_try() {
    let world = World::new();
    let servers = world.quorum(3);
    let alice = world.client("alice", &servers.url());
    servers.iter().for_each(|server| set_round_trip(&alice, server, ms(60)));
    let lock = alice.lock(KEY);
    acquire_and_release(&world, &lock);
    world.advance(secs(1));
    servers.iter().for_each(Server::kill);
    world.advance(secs(1));
    world.finish(lock.try_acquire()).unwrap_err();
    world.advance(secs(120));
    servers.iter().for_each(Server::start_again);
    world.advance(secs(10));

    assert!(world.finish(lock.try_acquire()).unwrap().is_some());
}

/// The measured round trip of a frozen server stays short. Contenders that all begin to wait for it
/// behind one key must not keep each other waiting once that key is gone.
#[test]
fn contenders_return_to_the_pace_of_the_servers_that_answer() {
    let world = World::new();
    let servers = world.quorum(3);
    let clients = ["a", "b", "c", "d", "e", "f"].map(|name| warm_client(&world, name, &servers));
    servers[2].freeze();
    set(&servers[0], KEY, "a stopped client's");
    let contenders = clients.map(|client| {
        let lock = client.lock(KEY);
        client.start(async move {
            for _ in 0..5 {
                let guard = lock.acquire().await.unwrap();
                sleep(ms(1)).await;
                guard.release().await.unwrap();
            }
        })
    });
    world.advance(ms(100));

    delete_key(&servers[0]);

    // One wait for the frozen server's vote would take half a second.
    world.within(ms(400), "all are done", || contenders.iter().all(Task::is_finished));
}
