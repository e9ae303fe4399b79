//! The number of requests while callers wait.

use tenure_world::{Client, Server, World, sleep};

use super::line::{
    AT_ONCE, FENCE, GRANT_TTL, Line, crowd, hold, lock, nothing_is_left, output_within, wait,
};
use crate::{LONG, ms, secs};

/// Clients that have verified that notifications arrive. Otherwise each does so when its first
/// caller waits, and a scenario would count that.
fn verified(world: &World, server: &Server, clients: usize) -> Vec<Client> {
    let clients = crowd(world, &server.url(), clients);
    for client in &clients {
        world.finish(client.nodes()).unwrap();
    }
    clients
}

/// Reproduces: one client holds the lock, two hundred wait, and their requests keep the server
/// busy.
#[test]
fn two_hundred_waiters_send_nothing() {
    let world = World::new();
    let server = world.server();
    let clients = verified(&world, &server, 25);
    let guard = hold(&world, &clients[0]);
    let mut line = Line::at(&world, &server);
    for client in clients.iter().cycle().take(200) {
        line.ask(client);
        world.advance(ms(2));
    }
    assert_eq!(server.waiters("k").len(), 200);

    let before = server.scripts();
    world.advance(secs(15));

    assert_eq!(server.scripts(), before, "they know that the lease is long");
    world.finish(guard.release()).unwrap();
    line.is_served_in_order();
}

/// Reproduces: with a round trip of 30 ms a client never gets a free lock, and sends 38 requests a
/// second.
#[test]
fn a_distant_server_gets_as_many_requests_as_a_near_one() {
    for delay in [ms(15), ms(40)] {
        let world = World::new();
        let server = world.server();
        let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
        bob.route_to(&server).delay(delay);

        world.finish(hold(&world, &bob).release()).unwrap();
        assert_eq!(server.scripts(), 2, "the acquisition and the release");

        world.finish(bob.nodes()).unwrap();
        let guard = hold(&world, &alice);
        let mut line = Line::at(&world, &server);
        line.join(&bob);
        let before = server.scripts();
        world.finish(guard.release()).unwrap();
        line.all_within(delay * 3 + AT_ONCE);
        assert_eq!(server.scripts() - before, 2, "two releases");
    }
}

/// Reproduces: the head of the queue is dead and the lock free, but nobody gets it, and live
/// waiters send thousands of requests a second.
#[test]
fn a_dead_head_makes_no_waiter_spin() {
    let world = World::new();
    let server = world.server();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let _guard = world.finish(lock(&alice).ttl(secs(2)).acquire()).unwrap();
    Line::at(&world, &server).join(&bob);
    let mut line = Line::at(&world, &server);
    (0..3).for_each(|_| line.join(&carol));

    // The lock becomes free, and no waiter is notified.
    bob.kill();
    alice.kill();

    let before = server.scripts();
    assert_eq!(line.all_within(ms(2_500) + AT_ONCE), [0, 1, 2]);
    // One poll, and then each confirms and releases.
    let scripts = server.scripts() - before;
    assert!(scripts <= 1 + 3 * 2, "{scripts}");
    assert!(nothing_is_left(&server));
}

/// Reproduces: each release wakes all fifty waiters, which all send a request.
#[test]
fn a_release_wakes_one_waiter_however_many_there_are() {
    let world = World::new();
    let server = world.server();
    let clients = verified(&world, &server, 50);
    let guard = hold(&world, &clients[0]);
    let mut line = Line::at(&world, &server);
    clients.iter().for_each(|client| line.join(client));

    let before = server.scripts();
    world.finish(guard.release()).unwrap();
    line.is_served_in_order();

    assert_eq!(server.scripts() - before, 1 + 50, "only the releases");
}

/// A request covers a grant for a third of the TTL.
#[test]
fn a_long_wait_needs_no_confirmation() {
    let world = World::new();
    let server = world.server();
    let clients = verified(&world, &server, 10);
    let guard = hold(&world, &clients[0]);
    for client in &clients {
        let lock = lock(client);
        client.start(async move {
            let guard = lock.acquire().await.unwrap();
            sleep(ms(50)).await;
            guard.release().await.unwrap();
        });
    }
    world.advance(secs(2));
    assert_eq!(server.waiters("k").len(), 10);
    server.take_received();

    world.finish(guard.release()).unwrap();
    world.within(ms(50 + 1) * 10, "all are served", || nothing_is_left(&server));

    let confirmations = server.take_received().iter().filter(|it| it.runs("acquire")).count();
    assert_eq!(confirmations, 0);
}

/// A waiter that joined a moment ago relies on the message that it has the lock.
#[test]
fn a_short_wait_needs_no_confirmation() {
    const HOLDS: usize = 10;
    let world = World::new();
    let server = world.server();
    let clients = verified(&world, &server, 4);
    let before = server.scripts();

    let hold_often = |client: &Client| {
        let lock = lock(client);
        client.start(async move {
            for _ in 0..HOLDS {
                let guard = lock.acquire().await.unwrap();
                sleep(ms(1)).await;
                guard.release().await.unwrap();
            }
        })
    };
    let callers: Vec<_> = clients.iter().map(hold_often).collect();
    callers.into_iter().for_each(|caller| world.finish(caller));

    assert_eq!(server.scripts() - before, 4 * HOLDS * 2, "an acquisition and a release each");
}

/// Both paths give the same result, but only the general one reads the fence key by `GETRANGE`.
#[test]
fn a_caller_that_has_waited_in_its_client_joins_by_the_short_path() {
    let world = World::new();
    let server = world.server();
    let alice = verified(&world, &server, 1).remove(0);
    for _ in 0..16 {
        let lock = lock(&alice);
        alice.start(async move {
            for _ in 0..20 {
                let guard = lock.acquire().await.unwrap();
                sleep(ms(2)).await;
                guard.release().await.unwrap();
            }
        });
    }
    world.advance(ms(200));
    let scripts_before = server.scripts();
    let reads_before = server.calls("getrange");

    world.advance(ms(200));

    let scripts = server.scripts() - scripts_before;
    assert!(scripts > 100);
    assert_eq!(server.calls("getrange") - reads_before, scripts, "each reads only the lock");
}

#[test]
fn with_replicas_one_renewal_confirms_a_hand_over() {
    for ttl in [secs(10), secs(70), LONG] {
        let world = World::new();
        let primary = world.server();
        let replica = primary.add_replica();
        replica.set_lag(ms(20));
        let clients = crowd(&world, &(primary.url() + "?replicas=1"), 2);
        let first = hold(&world, &clients[0]);
        let waiter = wait(&clients[1], lock(&clients[1]).ttl(ttl));
        world.advance(secs(2));
        primary.take_received();

        world.finish(first.release()).unwrap();
        let guard = world.finish(waiter).unwrap();

        let received = primary.take_received();
        let count = |script| received.iter().filter(|it| it.runs(script)).count();
        assert_eq!((count("acquire"), count("renew")), (0, 1));
        assert_eq!(replica.holders("k"), [guard.token().as_str()]);
        assert_eq!(replica.get(FENCE), Some(guard.fencing_token().to_string()));
        let left = |key| ms(replica.pttl(key).try_into().unwrap());
        assert!(left("k") + ms(100) > ttl);
        assert!(left(FENCE) > ttl + secs(30), "the fence key outlasts the lock");
    }
}

#[test]
fn with_replicas_a_hand_over_that_has_ended_gives_no_fencing_token() {
    let world = World::new();
    let primary = world.server();
    let _replica = primary.add_replica();
    let clients = crowd(&world, &(primary.url() + "?replicas=1"), 2);
    let first = hold(&world, &clients[0]);
    let waiter = wait(&clients[1], lock(&clients[1]));
    world.advance(ms(100));

    clients[1].stop();
    world.finish(first.release()).unwrap();
    world.advance(GRANT_TTL + ms(100));
    let between = hold(&world, &clients[0]);
    let last = between.fencing_token();
    world.finish(between.release()).unwrap();
    clients[1].go_on();

    let guard = output_within(&world, AT_ONCE, waiter).unwrap();
    assert!(guard.fencing_token() > last);
}

/// `tenure run` connects for a single hold.
#[test]
fn a_first_request_that_waits_also_tests_the_channel() {
    let world = World::new();
    let server = world.server();
    let alice = verified(&world, &server, 1).remove(0);
    let guard = hold(&world, &alice);
    let bob = world.client("bob", &server.url());
    let scripts = server.scripts();
    let messages = server.calls("publish");

    let mut line = Line::at(&world, &server);
    line.join(&bob);
    world.advance(AT_ONCE);

    assert_eq!(server.calls("publish") - messages, 1, "one test of the channel");
    world.finish(guard.release()).unwrap();
    line.is_served_in_order();
    assert_eq!(server.scripts() - scripts, 3, "his acquisition and two releases");
}

/// Reproduces: a missing or expired TTL is taken for "no expiry", or for "ask again at once".
#[test]
fn a_waiter_neither_hangs_nor_spins_whatever_ttl_it_reads() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(lock(&alice).ttl(ms(2_500)).acquire()).unwrap();
    let mut line = Line::at(&world, &server);
    line.join(&alice);
    assert_eq!(server.cmd(&["PERSIST", "k"]).int(), 1);
    (0..2).for_each(|_| line.join(&alice));
    server.take_received();

    world.advance(secs(3));

    let is_of_waiter = |it: &&tenure_world::Received| it.is_script() && !it.runs("renew");
    let polls = server.take_received().iter().filter(is_of_waiter).count();
    assert!((1..=3).contains(&polls), "{polls}");
    world.finish(guard.release()).unwrap();
    line.is_served_in_order();
}
