//! `WAIT`, `FAILOVER`, and sentinels.

use std::net::TcpListener;

use tenure_testkit::{SentinelGroup, Server, ServerKind, eventually};
use tenure_world::World;

use crate::{
    LIMIT,
    frame::Frame,
    twins::{Twins, words},
};

#[test]
fn wait_counts_and_blocks_alike() {
    for kind in ServerKind::ALL {
        let world = World::new();
        let real = Server::builder(kind).tcp().args(["--repl-diskless-sync-delay", "0"]).start();
        let port = real.port().unwrap().to_string();
        let real_replica = Server::builder(kind).args(["--replicaof", "127.0.0.1", &port]).start();
        let mut raw = real.raw();
        raw.cmd(&["SET", "mark", ""]);
        eventually(LIMIT, "the replica follows", || raw.cmd(&["WAIT", "1", "100"]).int() == 1);
        let primary = world.server();
        let replica = primary.add_replica();
        let mut writer = Twins::to(&world, &real, &primary);

        writer.ask("SET k v");
        assert_eq!(writer.ask("WAIT 1 0"), ":1");
        assert_eq!(writer.ask("WAIT 2 10"), ":1");

        let frozen = real_replica.freeze_process();
        replica.freeze();
        writer.eval("return redis.call('PEXPIRE', KEYS[1], 900000)", &["k"]);
        assert_eq!(writer.ask("WAIT 1 10"), ":0");
        // A connection that has sent nothing has nothing to wait for.
        assert_eq!(Twins::to(&world, &real, &primary).ask("WAIT 1 10"), ":1");
        // Nor has one whose script only reads, as a resent commit does. Redis 7.0 hides that.
        if kind != ServerKind::Redis70 {
            let mut reader = Twins::to(&world, &real, &primary);
            reader.eval("return redis.call('GET', KEYS[1])", &["k"]);
            assert_eq!(reader.ask("WAIT 1 10"), ":1");
        }

        writer.send(&words("WAIT 1 0"));
        writer.send(&["PING"]);
        drop(frozen);
        replica.thaw();
        assert_eq!(writer.receive(), ":1");
        assert_eq!(writer.receive(), "+PONG");

        writer.send(&words("WAIT 2 0"));
        eventually(LIMIT, "it is blocked", || {
            raw.cmd(&["INFO", "clients"]).text().unwrap().contains("blocked_clients:1")
        });
        world.advance(LIMIT);
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        raw.cmd(&["REPLICAOF", "127.0.0.1", &silent.local_addr().unwrap().port().to_string()]);
        primary.replicate(&world.server());
        assert!(writer.receive().starts_with("-UNBLOCKED"));
        assert_eq!(writer.receive(), "closed");
    }
}

#[test]
fn a_demoted_primary_keeps_its_connections_alike() {
    for kind in ServerKind::ALL {
        let world = World::new();
        let real = Server::builder(kind).tcp().args(["--repl-diskless-sync-delay", "0"]).start();
        let port = real.port().unwrap().to_string();
        let _replica =
            Server::builder(kind).tcp().args(["--replicaof", "127.0.0.1", &port]).start();
        let mut raw = real.raw();
        raw.cmd(&["SET", "mark", ""]);
        eventually(LIMIT, "the replica follows", || raw.cmd(&["WAIT", "1", "100"]).int() == 1);
        let primary = world.server();
        let mut twins = Twins::to(&world, &real, &primary);
        twins.hello("HELLO 3");
        twins.ask("SUBSCRIBE c");
        twins.ask("SET k v");

        assert!(raw.cmd(&["FAILOVER"]).is_ok());
        eventually(LIMIT, "the roles are swapped", || {
            raw.cmd(&["INFO", "replication"]).text().unwrap().contains("master_link_status:up")
        });
        primary.fail_over_to(&primary.add_replica());

        assert_eq!(twins.ask("PING"), "+PONG");
        assert!(twins.hello("HELLO 3").contains("replica"));
        assert_eq!(twins.eval("return redis.call('GET', KEYS[1])", &["k"]), "$v");
        assert!(twins.eval("return redis.call('DEL', KEYS[1])", &["k"]).starts_with("-READONLY"));
        twins.ask("PUBSUB NUMSUB c");
    }
}

/// Keeps the types in an address.
fn without_address(reply: &mut Frame) {
    reply.rewrite(&|_, text| {
        let is_address = |word: &str| word.contains(|it: char| it.is_ascii_digit());
        let words = text.split(' ').map(|word| if is_address(word) { "#" } else { word });
        words.collect::<Vec<_>>().join(" ")
    });
}

#[test]
fn a_sentinel_answers_and_announces_a_switch_alike() {
    for kind in ServerKind::ALL {
        let world = World::new();
        let real = SentinelGroup::builder(kind).replicas(1).start();
        let simulated = world.sentinel_group(1);
        let mut twins = Twins::to(&world, &real.sentinels()[0], &simulated.sentinels()[0]);
        let epoch = |reply: &mut Frame| reply.keep_fields(&["config-epoch", "num-other-sentinels"]);

        assert!(twins.hello("HELLO 3 SETNAME tenure").contains("sentinel"));
        twins.ask_with("SENTINEL MASTER locks", epoch);
        twins.ask_with("SENTINEL MASTER locks", |reply| {
            reply.keep_fields(&["ip", "port", "flags"]);
            without_address(reply);
        });
        twins.ask_with("SENTINEL GET-MASTER-ADDR-BY-NAME locks", without_address);
        twins.ask_with("SENTINEL SENTINELS locks", |reply| {
            if let Frame::List(_, peers) = reply {
                peers.iter_mut().for_each(|peer| peer.keep_fields(&["ip", "port", "flags"]));
            }
            without_address(reply);
        });
        for command in [
            "SENTINEL MASTER typo",
            "SENTINEL GET-MASTER-ADDR-BY-NAME typo",
            "SENTINEL SENTINELS typo",
            "GET k",
            "EVAL return 0",
            "SELECT 1",
            "CLUSTER SLOTS",
            "WAIT 0 1",
            "PING",
            "SUBSCRIBE +switch-master",
        ] {
            twins.ask(command);
        }

        real.fail_over();
        simulated.fail_over_to(&simulated.replicas()[0]);

        let message = twins.receive_with(without_address).to_string();
        assert_eq!(message, ">[$message $+switch-master $locks # # # #]");
        twins.ask_with("SENTINEL MASTER locks", epoch);
    }
}
