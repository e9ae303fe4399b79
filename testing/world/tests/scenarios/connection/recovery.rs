//! After temporary trouble, a client works as well as a new one.

use tenure::{LossReason, Renewal, error::NodeErrorKind};
use tenure_world::{Client, Instead, Route, Server, Setup, Trouble, World};

use super::kind_of;
use crate::{LONG, in_each, ms, secs};

const OOM: &str = "OOM command not allowed when used memory > 'maxmemory'.";
const BUSY: &str = "BUSY Redis is busy running a script.";
const NOPERM: &str = "NOPERM this user has no permissions";

fn error(error_text: &str) -> Instead {
    Instead::Bytes(format!("-{error_text}\r\n").into())
}

fn refuse(server: &Server, command: &'static str, error_text: &'static str) {
    server.intercept(move |it| it.command.starts_with(command).then(|| error(error_text)));
}

fn recover(server: &Server) {
    server.intercept(|_| None);
}

/// A planned failover behind one address: the old primary keeps its connections.
fn fail_over(world: &World, old: &Server) -> Server {
    let new = old.add_replica();
    world.advance(ms(100));
    new.promote();
    new.take_address_of(old);
    old.replicate(&new);
    new
}

/// Whether a waiter of this client is served before one that comes a little later.
fn keeps_its_turn(world: &World, url: &str, client: &Client) -> bool {
    let rival = world.client("rival", url);
    let guard = world.finish(rival.lock("k").ttl(LONG).acquire()).unwrap();
    let [first, _second] = [client, &rival].map(|client| {
        let lock = client.lock("k").ttl(LONG);
        let waiter = client.start(async move { lock.acquire().await.unwrap() });
        world.advance(ms(100));
        waiter
    });
    world.finish(guard.release()).unwrap();
    world.advance(ms(20));
    first.is_finished()
}

#[test]
fn a_client_gets_its_turn_again_after_a_refused_subscription() {
    for (error_text, pause) in [(OOM, ms(300)), (NOPERM, secs(5))] {
        in_each([Setup::Server, Setup::OldProtocol, Setup::Cluster], |world, at| {
            let server = &at.servers_of("k")[0];
            let alice = world.client("alice", at.url());
            let bob = world.client("bob", at.url());
            let guard = world.finish(bob.lock("k").ttl(LONG).acquire()).unwrap();
            refuse(server, "subscribe", error_text);
            world.finish(alice.lock("k").acquire_within(secs(12))).unwrap_err();
            recover(server);
            world.finish(guard.release()).unwrap();

            world.advance(pause);

            assert!(keeps_its_turn(world, at.url(), &alice), "{error_text}");
        });
    }
}

/// The holder's heartbeats find the refusal expired, while its new connection has run no script. So
/// they know no key with which to test notifications.
#[test]
fn a_client_that_only_held_since_a_refused_subscription_gets_its_turn_at_once() {
    for idle in [secs(2), secs(12)] {
        in_each([Setup::Server, Setup::Sentinel, Setup::Cluster], |world, at| {
            let server = &at.servers_of("k")[0];
            let alice = world.client("alice", at.url());
            let _guard = world.finish(alice.lock("{k}held").ttl(LONG).acquire()).unwrap();
            world.advance(secs(1));
            server.kill_clients();
            server.set_trouble(Some(Trouble::Busy));
            world.finish(alice.lock("k").acquire_within(secs(1))).unwrap_err();
            world.advance(secs(2));
            server.set_trouble(None);

            world.advance(idle);

            assert!(keeps_its_turn(world, at.url(), &alice), "after {idle:?}");
        });
    }
}

#[test]
fn a_client_sends_messages_again_after_a_service_has_refused_them() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let mut refusal = Some(error("ERR bad lua script, 'PUBLISH' is not supported"));
    server.intercept(move |it| refusal.take_if(|_| it.is_script()));
    world.finish(alice.lock("k").run(async |_| ())).unwrap();
    world.advance(secs(5));
    let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
    let bob = world.client("bob", &server.url());
    let lock = bob.lock("k");
    let _waiter = bob.start(async move { lock.acquire().await });
    world.advance(ms(10));

    world.finish(guard.release()).unwrap();

    assert!(server.exists("k"), "the release hands the lock over");
}

#[test]
fn a_waiter_of_a_quorum_subscribes_again_after_a_refusal() {
    in_each([Setup::Quorum(3)], |world, at| {
        let servers = at.servers_of("k");
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url());
        let _guard = world.finish(bob.lock("k").ttl(LONG).acquire()).unwrap();
        refuse(&servers[0], "subscribe", NOPERM);
        let lock = alice.lock("k");
        let _waiter = alice.start(async move { lock.acquire().await });
        world.advance(secs(1));

        recover(&servers[0]);
        world.advance(secs(6));

        assert_eq!(servers[0].cmd(&["PUBLISH", "tenure:free:k", ""]).int(), 1);
    });
}

#[test]
fn a_key_is_watched_again_after_a_refusal() {
    for (command, error_text, pause) in [
        ("client", NOPERM, secs(6)),
        ("client", BUSY, ms(500)),
        ("getrange", NOPERM, secs(6)),
        ("getrange", BUSY, ms(500)),
        ("hello", "ERR unknown command 'HELLO'", secs(6)),
    ] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        world.finish(alice.lock("k").inspect()).unwrap();
        refuse(&server, command, error_text);
        server.kill_clients();
        world.advance(ms(100));
        let guard = world.finish(alice.lock("k").ttl(secs(600)).acquire()).unwrap();
        world.advance(secs(12));
        recover(&server);
        world.advance(pause);

        server.cmd(&["DEL", "k"]);

        world.within(ms(20), &format!("{command}: {error_text}"), || guard.ensure_held().is_err());
    }
}

#[test]
fn scripts_are_sent_by_their_hash_again_after_a_refusal() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let work = || (0..3).for_each(|_| world.finish(alice.lock("k").run(async |_| ())).unwrap());
    server.deny("evalsha");
    work();
    server.permit("evalsha");
    world.advance(secs(5));
    server.take_received();

    work();

    assert!(server.has_received(|it| it.command == "evalsha"));
}

#[test]
fn requests_share_scripts_again_after_a_refused_batch() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let scripts_of_a_burst = || {
        let before = server.scripts();
        let start = |number| {
            let lock = alice.lock(format!("k{number}"));
            alice.start(async move { lock.run(async |_| ()).await })
        };
        for call in (0..8).map(start).collect::<Vec<_>>() {
            world.finish(call).unwrap();
        }
        server.scripts() - before
    };
    scripts_of_a_burst();
    let usual = scripts_of_a_burst();
    let mut refusal = Some(error("ERR not now"));
    server.intercept(move |it| refusal.take_if(|_| it.is_script()));
    assert!(scripts_of_a_burst() > usual);

    world.advance(secs(5));

    assert_eq!(scripts_of_a_burst(), usual);
}

#[test]
fn a_new_call_does_not_fail_with_an_old_error() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(secs(2));
    server.kill();
    assert_eq!(kind_of(world.finish(lock.try_acquire())), NodeErrorKind::Unreachable);
    server.start_again();
    world.advance(secs(6));

    alice.route_to(&server).partition();

    assert_eq!(kind_of(world.finish(lock.try_acquire())), NodeErrorKind::TimedOut);
}

#[test]
fn a_holder_watches_its_key_again_after_its_connection_has_ended() {
    for (end, pause) in [(Route::cut as fn(&Route), ms(50)), (Route::silence, secs(6))] {
        in_each([Setup::Server, Setup::Cluster], |world, at| {
            let alice = world.client("alice", at.url());
            let guard = world.finish(alice.lock("k").ttl(secs(600)).acquire()).unwrap();
            world.advance(secs(2));
            at.routes_of(&alice, "k").iter().for_each(end);
            world.advance(pause);

            at.servers_of("k")[0].cmd(&["DEL", "k"]);

            world.within(ms(20), "she has noticed it", || guard.ensure_held().is_err());
        });
    }
}

#[test]
fn a_holder_learns_of_an_empty_restart_within_half_a_second() {
    // Without RESP3 only a renewal finds the loss, and without renewals only the watch does.
    for (setup, renewal) in
        [(Setup::OldProtocol, Renewal::Background), (Setup::Server, Renewal::Manual)]
    {
        in_each([setup], |world, at| {
            let server = &at.servers_of("k")[0];
            let alice = world.client("alice", at.url());
            let lock = alice.lock("k").ttl(secs(600)).renewal(renewal);
            let guard = world.finish(lock.acquire()).unwrap();
            world.advance(secs(2));
            server.kill();
            world.advance(secs(10));

            server.start_empty();

            world.within(ms(500), "she has noticed it", || guard.ensure_held().is_err());
            assert_eq!(guard.ensure_held().unwrap_err().reason, LossReason::Gone);
        });
    }
}

#[test]
fn a_holder_reconnects_at_a_limited_rate_and_an_idle_client_does_not() {
    for (error_text, rate) in
        [("ERR max number of clients reached", 60..100), ("WRONGPASS no", 3..6)]
    {
        let world = World::new();
        let server = world.server();
        let holder = world.client("holder", &server.url());
        let idle = world.client("idle", &server.url());
        let _guard = world.finish(holder.lock("k").ttl(secs(600)).acquire()).unwrap();
        world.finish(idle.lock("other").run(async |_| ())).unwrap();

        refuse(&server, "hello", error_text);
        server.kill_clients();
        world.advance(secs(19));

        let connects = holder.route_to(&server).connects();
        assert!(rate.contains(&connects), "{error_text}: {connects}");
        assert_eq!(idle.route_to(&server).connects(), 1);
    }
}

#[test]
fn a_changed_key_is_checked_again_if_the_first_check_fails() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("k").ttl(secs(600)).acquire()).unwrap();
    world.advance(secs(1));
    refuse(&server, "eval", BUSY);
    server.cmd(&["DEL", "k"]);
    world.advance(secs(1));

    recover(&server);

    world.within(ms(500), "she has noticed it", || guard.ensure_held().is_err());
}

#[test]
fn waiters_leave_a_demoted_primary() {
    in_each([Setup::Server, Setup::OldProtocol], |world, at| {
        let alice = world.client("alice", at.url());
        let guard = world.finish(alice.lock("k").ttl(secs(600)).acquire()).unwrap();
        let waiters = ["bob", "carol", "dave"].map(|name| {
            let client = world.client(name, at.url());
            let lock = client.lock("k").ttl(secs(600));
            let waiter = client.start(async move { lock.acquire().await.unwrap() });
            world.advance(ms(200));
            (client, waiter)
        });
        fail_over(world, &at.servers_of("k")[0]);
        world.advance(secs(2));

        drop(guard);

        for (_client, waiter) in waiters {
            world.within(ms(200), "the next waiter has the lock", || waiter.is_finished());
            world.finish(world.finish(waiter).release()).unwrap();
        }
    });
}

#[test]
fn a_waiter_that_polls_during_a_demotion_joins_the_queue_of_the_new_primary() {
    in_each([Setup::Server, Setup::OldProtocol], |world, at| {
        let old = &at.servers_of("k")[0];
        let alice = world.client("alice", at.url());
        let bob = world.client("bob", at.url());
        let guard = world.finish(alice.lock("k").ttl(secs(600)).acquire()).unwrap();
        refuse(old, "subscribe", NOPERM);
        let lock = bob.lock("k");
        let _waiter = bob.start(async move { lock.acquire().await });
        world.advance(secs(1));
        let new = fail_over(world, old);
        recover(old);
        world.advance(secs(12));

        world.finish(guard.release()).unwrap();

        assert!(new.exists("k"), "the release hands the lock over");
    });
}

#[test]
fn the_first_calls_after_a_demotion_go_to_the_new_primary() {
    in_each([Setup::Server, Setup::OldProtocol], |world, at| {
        let alice = world.client("alice", at.url());
        let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
        let new = fail_over(world, &at.servers_of("k")[0]);

        let release = alice.start(async move { guard.release().await });
        let tries = ["a", "b", "k"].map(|key| {
            let lock = alice.lock(key);
            (key, alice.start(async move { lock.try_acquire().await }))
        });

        world.finish(release).unwrap();
        for (key, call) in tries {
            let guard = world.finish(call).unwrap().unwrap();
            assert_eq!(new.holders(key), [guard.token().as_str()]);
        }
    });
}

#[test]
fn a_try_outlasts_a_write_pause_within_its_time_limit() {
    in_each([Setup::Server, Setup::OldProtocol, Setup::Cluster], |world, at| {
        let alice = world.client("alice", at.url());
        world.finish(alice.lock("k").inspect()).unwrap();

        at.servers_of("k")[0].pause_writes(ms(1_800));

        assert!(world.finish(alice.lock("k").try_acquire()).unwrap().is_some());
    });
}

#[test]
fn the_first_wait_of_a_client_outlasts_a_long_write_pause() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());

    server.pause_writes(secs(10));

    world.finish(alice.lock("k").run(async |_| ())).unwrap();
}
