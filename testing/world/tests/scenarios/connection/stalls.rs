//! A server stalls for a moment. Callers with little time fail, and the others get their answers.

use std::{error::Error as _, time::Duration};

use tenure::{
    error::NodeErrorKind,
    job::{Once, Period},
};
use tenure_world::{Client, Instead, Server, Setup, Task, World, sleep};

use super::{kind_of, node_error};
use crate::{LONG, in_each, ms, secs};

/// Longer than the last try of a wait, and shorter than any time limit of a long TTL.
const STALL: Duration = ms(600);

fn connect(world: &World, client: &Client) {
    world.finish(client.lock("warm").run(async |_| ())).unwrap();
    world.advance(secs(1));
}

/// Starts a call whose time ends during the stall.
type Hasty = fn(&Client, String) -> Task<NodeErrorKind>;

fn short_wait(client: &Client, key: String) -> Task<NodeErrorKind> {
    let lock = client.lock(key).ttl(LONG);
    client.start(async move { kind_of(lock.acquire_within(ms(100)).await) })
}

fn short_try(client: &Client, key: String) -> Task<NodeErrorKind> {
    let lock = client.lock(key).ttl(ms(200));
    client.start(async move { kind_of(lock.try_acquire().await) })
}

/// Reproduces: the timeout of a short wait ends the connection, and with it all other calls.
#[test]
fn timeouts_during_a_stall_fail_no_call_that_has_time() {
    for (hasty, count) in [(short_wait as Hasty, 1), (short_wait, 3), (short_try, 3)] {
        in_each([Setup::Server, Setup::Quorum(3)], |world, at| {
            let alice = world.client("alice", at.url());
            let lock = |key| alice.lock(key).ttl(LONG);
            let released = world.finish(lock("released").acquire()).unwrap();
            let renewed = world.finish(lock("renewed").acquire()).unwrap();
            let [tried, job, awaited] = ["tried", "job", "awaited"].map(lock);
            world.advance(secs(1));
            let servers = at.servers_of("k");

            servers.iter().for_each(Server::freeze);
            let hasty: Vec<_> = (0..count).map(|nth| hasty(&alice, format!("k{nth}"))).collect();
            let trying = alice.start(async move { tried.try_acquire().await });
            let once = alice.start(async move { job.once(&Period::named("today")).await });
            let waiting = alice.start(async move { awaited.acquire_within(secs(5)).await });
            let release = alice.start(async move { released.release().await });
            let renewal = alice.start(async move { renewed.extend(LONG).await });
            world.advance(STALL);
            assert!(hasty.iter().all(Task::is_finished));
            servers.iter().for_each(Server::thaw);

            assert!(hasty.into_iter().all(|it| world.finish(it) == NodeErrorKind::TimedOut));
            assert!(world.finish(trying).unwrap().is_some());
            assert!(matches!(world.finish(once).unwrap(), Once::Due(_)));
            drop(world.finish(waiting).unwrap());
            world.finish(release).unwrap();
            world.finish(renewal).unwrap();
            world.within(secs(1), "the attempt is undone", || {
                servers.iter().all(|server| !server.exists("k0"))
            });
        });
    }
}

/// The reply to the first attempt is late, so the second one follows it on the same connection.
#[test]
fn a_waiter_whose_attempt_times_out_keeps_the_connection_and_its_place() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, &server.url()));
    let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
    connect(&world, &bob);
    server.take_received();

    server.freeze();
    let lock = bob.lock("k").ttl(secs(1));
    let waiting = bob.start(async move { lock.acquire_within(secs(20)).await });
    world.advance(STALL);
    server.thaw();
    world.advance(ms(100));

    let attempts = server.take_received().into_iter().filter(|it| it.runs("acquire"));
    let connections: Vec<_> = attempts.map(|it| it.connection).collect();
    assert_eq!(connections, [connections[0]; 2]);
    assert_eq!(server.waiters("k").len(), 1);
    world.finish(guard.release()).unwrap();
    world.within(ms(5), "bob has the lock", || waiting.is_finished());
    world.finish(world.finish(waiting).unwrap().release()).unwrap();
}

/// The connection accepts scripts and never replies, and some caller on it always has time left.
#[test]
fn a_hung_connection_ends_under_steady_calls_whose_errors_state_their_time() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    connect(&world, &alice);
    // Without an answer to PING, the client does not take the connection for a forgotten one.
    server.intercept(|it| {
        if it.command == "ping" {
            return Some(Instead::HangUp);
        }
        (it.connection == 0 && (it.is_script() || it.command == "info")).then_some(Instead::Nothing)
    });
    let try_at = |nth: u32| {
        let lock = alice.lock(format!("k{nth}")).ttl(LONG);
        alice.start(async move {
            sleep(ms(300) * nth).await;
            lock.try_acquire().await
        })
    };

    let tries: Vec<_> = (0..9).map(try_at).collect();
    let mut results: Vec<_> = tries.into_iter().map(|it| world.finish(it)).collect();

    // The second timeout, after 2.3 s, has ended the connection. No try was sent after the first one.
    assert!(results.drain(7..).all(|result| result.unwrap().is_some()));
    let cause = |result| node_error(result).source().unwrap().to_string();
    let causes: Vec<_> = results.into_iter().map(cause).collect();
    assert!(causes[0].starts_with("no answer within 2s,"), "{causes:?}");
    assert!(causes[2].starts_with("no answer within 1.7s,"), "{causes:?}");
    assert!(causes[6].starts_with("no answer within 500ms,"), "{causes:?}");
}
