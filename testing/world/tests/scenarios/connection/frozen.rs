//! A process is frozen between two calls, as in AWS Lambda, and a NAT forgets its connections.

use tenure::{
    Lock,
    error::{NodeErrorKind, ReleaseError},
    job::{Once, Period},
};
use tenure_world::{Client, Deployment, Instead, Route, Setup, World};

use super::kind_of;
use crate::{LONG, in_each, secs};

const SETUPS: [Setup; 7] = [
    Setup::Server,
    Setup::OldProtocol,
    Setup::Proxy,
    Setup::Cluster,
    Setup::AcknowledgedCluster,
    Setup::Sentinel,
    Setup::Quorum(3),
];

/// A client that has used its connections, and its lock.
fn warm(world: &World, at: &Deployment) -> (Client, Lock) {
    let alice = world.client("alice", at.url());
    let lock = alice.lock("k").ttl(secs(60));
    world.finish(lock.run(async |_| ())).unwrap();
    (alice, lock)
}

fn freeze(world: &World, at: &Deployment, client: &Client, fault: fn(&Route)) {
    world.advance(secs(1));
    client.stop();
    at.routes_of(client, "k").iter().for_each(fault);
    world.advance(secs(3));
    client.go_on();
}

/// StackExchange/StackExchange.Redis#1269
#[test]
fn each_first_call_after_a_freeze_succeeds() {
    for fault in [Route::forget, Route::silence] {
        in_each(SETUPS, |world, at| {
            let (alice, lock) = warm(world, at);
            let freeze = || freeze(world, at, &alice, fault);

            freeze();
            assert!(world.finish(lock.inspect()).unwrap().held.is_none());
            freeze();
            assert!(world.finish(lock.nodes()).unwrap().iter().all(|it| it.trouble.is_none()));
            freeze();
            assert!(world.finish(lock.try_nodes()).unwrap().iter().all(|it| it.trouble.is_none()));
            freeze();
            let guard = world.finish(lock.try_acquire()).unwrap().unwrap();
            freeze();
            world.finish(guard.extend(secs(60))).unwrap();
            freeze();
            world.finish(guard.release()).unwrap();
            freeze();
            let once = world.finish(lock.once(&Period::named("today"))).unwrap();
            let Once::Due(run) = once else { panic!("it is not due: {once:?}") };
            freeze();
            world.finish(run.succeed()).unwrap();
        });
    }
}

/// The first copy has run after all, and only its reply is lost.
#[test]
fn a_repeated_call_neither_blocks_itself_nor_reports_a_loss() {
    in_each([Setup::Server], |world, at| {
        let (alice, lock) = warm(world, at);
        let lose_reply = |route: &Route| route.drop_next_replies_then_cut(1);

        freeze(world, at, &alice, lose_reply);
        let token = world.finish(lock.try_acquire()).unwrap().unwrap().detach();
        assert_eq!(at.servers_of("k")[0].get("k").as_deref(), Some(token.as_str()));
        world.finish(lock.release(&token)).unwrap();

        let guard = world.finish(lock.acquire()).unwrap();
        freeze(world, at, &alice, lose_reply);
        let released = world.finish(guard.release());
        assert!(matches!(released, Err(ReleaseError::Unconfirmed(_))), "{released:?}");
    });
}

#[test]
fn the_late_first_copy_of_a_repeated_try_takes_nothing() {
    in_each([Setup::Server], |world, at| {
        let server = &at.servers_of("k")[0];
        server.deny("client|kill");
        let (alice, lock) = warm(world, at);
        let route = alice.route_to(server);
        freeze(world, at, &alice, |route| route.delay_requests(secs(1)));
        let trying = alice.start(async move { lock.ttl(LONG).try_acquire().await });
        world.until("the attempt is on its way", || route.scripts_on_the_way() > 0);

        route.cut_late(secs(5));
        route.delay_requests(secs(0));
        world.finish(world.finish(trying).unwrap().unwrap().release()).unwrap();

        world.throughout(secs(10), "the lock stays free", || !server.exists("k"));
    });
}

#[test]
fn a_try_is_repeated_only_once() {
    in_each([Setup::Server], |world, at| {
        let server = &at.servers_of("k")[0];
        let (_alice, lock) = warm(world, at);
        world.advance(secs(3));
        server.take_received();
        // An answer to the look ahead of the try would show that the connection was alive.
        server.intercept(|it| {
            if it.command == "info" && (it.mentions("replication") || it.mentions("commandstats")) {
                return Some(Instead::Nothing);
            }
            it.runs("acquire").then_some(Instead::HangUp)
        });

        assert_eq!(kind_of(world.finish(lock.try_acquire())), NodeErrorKind::Disconnected);

        assert_eq!(server.take_received().iter().filter(|it| it.runs("acquire")).count(), 2);
    });
}
