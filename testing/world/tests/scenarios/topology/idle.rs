//! A client without a lease, a waiter or a request: what it costs, and where its next lock goes.

use tenure_world::{Client, Route, SentinelGroup, Server, Trouble, World};

use crate::{LONG, ms, secs};

/// A client that has used a lock, and nothing for two seconds since.
fn idle_client(world: &World, url: &str) -> Client {
    let client = world.client("alice", url);
    let guard = world.finish(client.lock("k").ttl(LONG).acquire()).unwrap();
    world.finish(guard.release()).unwrap();
    world.advance(secs(2));
    client
}

#[track_caller]
fn assert_locks_at(world: &World, client: &Client, primary: &Server) {
    let guard = world.finish(client.lock("k").try_acquire()).unwrap().unwrap();
    assert_eq!(primary.holders("k"), [guard.token().as_str()]);
}

/// What may happen to a source. Each leaves the client without its connection.
const FAULTS: [fn(&Server); 6] = [
    Server::kill,
    Server::freeze,
    Server::unplug,
    Server::restart,
    |server| {
        server.require_password("secret");
        server.kill_clients();
    },
    |server| {
        server.set_trouble(Some(Trouble::Busy));
        server.kill_clients();
    },
];

/// Checks the cost with healthy sources, and with each fault at one of them and at all of them.
fn assert_is_cheap(deploy: impl Fn(&World) -> (String, Vec<Server>)) {
    for fault in FAULTS {
        for failing in [0, 1, usize::MAX] {
            let world = World::new();
            let (url, sources) = deploy(&world);
            let alice = idle_client(&world, &url);
            let servers = world.servers();
            let routes: Vec<_> = servers.iter().map(|server| alice.route_to(server)).collect();
            let commands = || servers.iter().map(|it| it.take_received().len()).sum::<usize>();
            let connects = || routes.iter().map(Route::connects).sum::<usize>();
            commands();

            sources.iter().take(failing).for_each(fault);

            for _ in 0..20 {
                let before = connects();
                world.advance(secs(10));
                let sent = commands();
                assert!(sent <= 1, "{sent} commands in ten seconds");
                assert!(connects() - before <= 1, "{} connections", connects() - before);
            }
        }
    }
}

#[test]
fn an_idle_client_sends_its_sentinels_one_command_in_ten_seconds() {
    assert_is_cheap(|world| {
        let group = world.sentinel_group(1);
        (group.url(), group.sentinels())
    });
}

#[test]
fn an_idle_client_sends_its_cluster_one_command_in_ten_seconds() {
    assert_is_cheap(|world| {
        let cluster = world.cluster(3, 1);
        (cluster.url(), cluster.nodes())
    });
}

#[test]
fn an_idle_client_of_one_cluster_node_sends_one_command_in_ten_seconds() {
    assert_is_cheap(|world| {
        let cluster = world.cluster(3, 1);
        (cluster.nodes()[0].url(), cluster.nodes())
    });
}

#[test]
fn an_idle_client_of_one_server_sends_at_most_one_command_in_ten_seconds() {
    assert_is_cheap(|world| {
        let server = world.server();
        (server.url(), vec![server])
    });
}

/// The old primary takes writes for ten more seconds, and a firewall has forgotten the connections
/// over which the sentinels announce the switch.
#[test]
fn the_first_lock_after_an_unheard_switch_goes_to_the_new_primary() {
    for pause in [ms(1), secs(1), secs(9)] {
        let world = World::new();
        let group = world.sentinel_group(1);
        let old = group.primary();
        let alice = idle_client(&world, &group.url());
        let scripts = old.scripts();
        group.sentinels().iter().for_each(|sentinel| alice.route_to(sentinel).silence());

        group.fail_over_to(&group.replicas()[0]);
        world.advance(pause);

        assert_locks_at(&world, &alice, &group.primary());
        assert_eq!(old.scripts(), scripts);
    }
}

/// The other two agree with each other, and answer first.
#[test]
fn the_first_lock_follows_the_only_sentinel_that_knows_of_the_switch() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let sentinels = group.sentinels();
    let alice = idle_client(&world, &group.url());
    sentinels[1..].iter().for_each(|sentinel| sentinel.set_lag(secs(2)));
    alice.route_to(&sentinels[0]).delay_replies(ms(10));

    group.fail_over_to(&group.replicas()[0]);

    assert_locks_at(&world, &alice, &group.primary());
}

#[test]
fn an_idle_client_keeps_its_primary_while_no_sentinel_answers() {
    for fault in FAULTS {
        let world = World::new();
        let group = world.sentinel_group(1);
        let alice = idle_client(&world, &group.url());

        group.sentinels().iter().for_each(fault);

        assert_locks_at(&world, &alice, &group.primary());
    }
}

/// A holder with a long TTL sends no request that could show that it is there.
#[test]
fn a_silent_holder_notices_an_unannounced_switch_within_a_second() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let successor = group.replicas().remove(0);
    successor.set_lag(LONG);
    let alice = world.client("alice", &(group.url() + "&replicas=0"));
    let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
    group.sentinels().iter().for_each(|sentinel| alice.route_to(sentinel).drop_messages());
    world.advance(secs(65));

    group.fail_over_to(&successor);

    world.within(ms(1_010), "the loss is reported", || guard.ensure_held().is_err());
}

#[test]
fn the_first_lock_avoids_a_cluster_primary_that_hangs_or_is_cut_off() {
    for fault in [Server::freeze, Server::unplug, Server::isolate] {
        let world = World::new();
        let cluster = world.cluster(3, 1);
        let old = cluster.primary_of("k");
        let alice = idle_client(&world, &cluster.url());
        world.advance(secs(30));

        fault(&old);
        cluster.elect(&cluster.replicas_of(&old)[0]);
        world.advance(secs(1));

        assert_locks_at(&world, &alice, &cluster.primary_of("k"));
    }
}

#[test]
fn a_client_follows_the_replacement_of_all_sentinels() {
    for holds in [false, true] {
        let world = World::new();
        let group = world.sentinel_group(1);
        let alice = idle_client(&world, &SentinelGroup::url_of(&group.sentinels()[..1]));
        let _guard = holds.then(|| world.finish(alice.lock("other").acquire()).unwrap());

        for old in group.sentinels() {
            _ = group.add_sentinel();
            world.advance(secs(12));
            group.remove_sentinel(&old);
        }
        group.primary().kill();
        group.fail_over_to(&group.replicas()[0]);
        world.advance(ms(10));

        assert_locks_at(&world, &alice, &group.primary());
    }
}

#[test]
fn an_idle_client_follows_the_replacement_of_all_cluster_nodes() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let alice = idle_client(&world, &cluster.url());

    for _ in 0..3 {
        for key in ["b", "c", "a"] {
            let old = cluster.primary_of(key);
            let successor = cluster.add_replica(&old);
            world.advance(secs(15));
            cluster.fail_over_to(&successor);
            cluster.forget(&old);
            old.kill();
        }
    }

    assert_locks_at(&world, &alice, &cluster.primary_of("k"));
}
