//! A command of an earlier attempt or connection must not arrive after its undo.

use tenure::{Lock, error::NodeErrorKind};
use tenure_world::{Deployment, Instead, Route, Server, Setup, World};

use super::{close, connected, has, hold, node_error};
use crate::{LONG, in_each, ms, secs};

/// The server was stopped when it got the request, so the outcome is unknown. When it continues, it
/// sets the key, and the client deletes the key again. After two time-outs, a client that cannot
/// connect again has given up the connection, and the undo uses another one.
#[test]
fn a_key_set_after_the_time_out_is_removed() {
    for keys in [&["a"][..], &["a", "b"]] {
        let world = World::new();
        let server = world.server();
        let alice = connected(&world, "alice", &server.url());

        server.freeze();
        alice.route_to(&server).refuse();
        let start = |key| {
            let lock = alice.lock(key).ttl(LONG);
            alice.start(async move { lock.try_acquire().await })
        };
        for late in keys.iter().map(start).collect::<Vec<_>>() {
            assert_eq!(node_error(world.finish(late)).kind(), NodeErrorKind::TimedOut);
        }
        alice.route_to(&server).heal();
        server.thaw();

        let was_granted = |key| server.exists(format!("{{{key}}}:tenure.fence"));
        assert!(keys.iter().all(was_granted), "there were keys to delete");
        world.advance(secs(1));
        assert!(keys.iter().all(|key| !server.exists(key)));
    }
}

/// The release of an attempt that timed out never affects the key of the next attempt, since each
/// has its own token.
#[test]
fn the_late_release_of_an_attempt_leaves_the_next_attempt_alone() {
    for start in [World::client, connected] {
        let world = World::new();
        let server = world.server();
        let alice = start(&world, "alice", &server.url());
        let lock = alice.lock("k").ttl(LONG);
        server.freeze();
        let late = world.finish(lock.acquire_within(ms(60)));
        assert_eq!(node_error(late).kind(), NodeErrorKind::TimedOut);
        server.thaw();

        let guard = world.finish(lock.acquire()).unwrap();

        world.throughout(secs(5), "the key is hers", || has(&server, &guard));
        let token = guard.detach();
        close(&world, &alice).unwrap();
        let bob = world.client("bob", &server.url());
        let resumed = world.finish(bob.lock("k").resume(token)).unwrap().unwrap();
        world.finish(resumed.release()).unwrap();
    }
}

/// The connection breaks when the server gets an acquisition, and so do the next `kills` that try
/// to kill it. `meanwhile` happens before the client connects again. Returns the kills and
/// releases that follow.
fn after_a_break(
    world: &World,
    server: &Server,
    mut kills: usize,
    meanwhile: fn(&Server),
) -> Vec<&'static str> {
    server.intercept(move |it| {
        if it.command == "client|kill" && kills > 0 {
            kills -= 1;
            return Some(Instead::HangUp);
        }
        it.runs("acquire").then_some(Instead::HangUp)
    });
    let alice = world.client("alice", &server.url());
    let broken = world.finish(alice.lock("k").ttl(LONG).try_acquire());
    assert_eq!(node_error(broken).kind(), NodeErrorKind::Disconnected);
    let attempt = server.take_received().into_iter().find(|it| it.runs("acquire")).unwrap();
    let token = attempt.arguments.get(1).unwrap();
    meanwhile(server);

    world.advance(secs(10));
    close(world, &alice).unwrap();
    let mut steps = Vec::new();
    for received in server.take_received() {
        if received.command == "client|kill" {
            steps.push("kill");
        }
        if received.runs("release") {
            assert!(received.mentions(token), "another token: {received}");
            steps.push("release");
        }
    }
    steps
}

/// A connection id is meaningless in another run of the server: it could belong to another client.
#[test]
fn no_connection_is_killed_after_the_server_restarted() {
    let world = World::new();

    assert_eq!(after_a_break(&world, &world.server(), 0, Server::restart), ["release"]);
}

/// First the old connections are killed, then the attempt is undone. After that, nothing is left to
/// do.
#[test]
fn the_old_connection_is_killed_once_while_the_server_runs() {
    let world = World::new();

    assert_eq!(after_a_break(&world, &world.server(), 0, |_| ()), ["kill", "release"]);
}

/// A user that cannot see the run id cannot kill connections either, so the client undoes the
/// attempt a second time, later.
#[test]
fn where_the_old_connection_cannot_be_killed_an_undo_is_repeated() {
    let cases: [(_, &[_]); 2] =
        [("info", &["release", "release"]), ("client|kill", &["kill", "release", "release"])];
    for (denied, steps) in cases {
        let world = World::new();
        let server = world.server();
        server.deny(denied);

        assert_eq!(after_a_break(&world, &server, 0, |_| ()), steps, "without {denied}");
    }
}

/// The connection that should kill the old ones broke, so the next one has to do it.
///
/// Reproduces: the client forgot which connections to kill when it wrote the command, not when it
/// got the reply. Commands of the old connection could then arrive after their undo.
#[test]
fn a_kill_of_the_old_connection_that_failed_is_repeated() {
    let world = World::new();

    assert_eq!(
        after_a_break(&world, &world.server(), 2, |_| ()),
        ["kill", "kill", "kill", "release"]
    );
}

#[test]
fn a_steal_that_arrives_after_its_undo_takes_no_lock() {
    in_each([Setup::Server, Setup::Quorum(3)], |world, at| {
        force_arrives_late(world, at, async |lock| lock.steal().await.is_ok());
    });
}

#[test]
fn a_force_release_that_arrives_after_its_undo_deletes_no_lock() {
    in_each([Setup::Server, Setup::Quorum(3)], |world, at| {
        force_arrives_late(world, at, async |lock| lock.force_release().await.is_ok());
    });
}

/// The bytes of the call are in connections that have ended, and the servers do not allow killing
/// any.
fn force_arrives_late(
    world: &World,
    at: &Deployment,
    force: impl AsyncFnOnce(Lock) -> bool + 'static,
) {
    const QUEUE: &str = "{k}:tenure.queue";
    let servers = at.servers_of("k");
    servers.iter().for_each(|server| server.deny("client|kill"));
    let alice = connected(world, "alice", at.url());
    let routes = at.routes_of(&alice, "k");
    routes.iter().for_each(|route| route.delay_requests(LONG));
    let forcing = alice.start(force(alice.lock("k").ttl(LONG)));
    world.until("it is on its way", || routes.iter().all(|it| it.scripts_on_the_way() > 0));
    for route in &routes {
        route.half_open();
        route.delay_requests(ms(0));
    }
    assert!(!world.finish(forcing), "whether it was done is unknown");
    world.until("a tombstone says that it is undone", || servers.iter().all(|it| it.exists(QUEUE)));
    let bob = world.client("bob", at.url());
    let guard = hold(world, &bob.lock("k").ttl(LONG));

    let before: Vec<_> = servers.iter().map(Server::scripts).collect();
    routes.iter().for_each(Route::deliver_late);
    world.advance(ms(0));

    for (server, before) in servers.iter().zip(before) {
        assert_eq!(server.scripts(), before + 1, "the late command has arrived");
    }
    world.throughout(secs(3), "bob holds the lock", || {
        guard.ensure_held().is_ok() && servers.iter().all(|it| has(it, &guard))
    });
    world.finish(guard.release()).unwrap();
    assert!(servers.iter().all(|server| server.pttl(QUEUE) > 0), "tombstones end");
}
