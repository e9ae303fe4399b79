//! What a primary says about its replicas, and a sentinel about its primary.

use std::{
    io::{BufReader, Write},
    time::Duration,
};

use tenure_core::info;
use tenure_testkit::{SentinelGroup, Server, ServerKind, eventually};
use tenure_world::World;

use crate::{LIMIT, frame::Frame};

/// Each follower in a reply to `INFO`, with what a client concludes in place of its numbers.
fn followers(reply: &str) -> Vec<String> {
    let offset: i64 = info::field(reply, "master_repl_offset").unwrap().parse().unwrap();
    let describe = |field: &str| {
        let (name, value) = field.split_once('=').unwrap();
        let number = || value.parse::<i64>().unwrap();
        match name {
            "ip" => name.to_owned(),
            "port" => if number() == 0 { "no port" } else { "port" }.to_owned(),
            "offset" => if number() == offset { "level" } else { "behind" }.to_owned(),
            "lag" => if number() < 2 { "heard" } else { "silent" }.to_owned(),
            _ => value.to_owned(),
        }
    };
    let lines = (0..).map_while(|index| info::field(reply, &format!("slave{index}")));
    // Valkey adds fields at the end.
    lines.map(|line| line.split(',').take(5).map(describe).collect::<Vec<_>>().join(", ")).collect()
}

#[test]
fn a_primary_lists_its_followers_alike() {
    for kind in ServerKind::ALL {
        let world = World::new();
        let real = Server::builder(kind).tcp().args(["--repl-diskless-sync-delay", "0"]).start();
        let port = real.port().unwrap().to_string();
        let real_replica =
            Server::builder(kind).tcp().args(["--replicaof", "127.0.0.1", &port]).start();
        let primary = world.server();
        let replica = primary.add_replica();
        let write = || {
            real.cmd(&["APPEND", "k", "v"]);
            primary.cmd(&["APPEND", "k", "v"]);
        };
        let both_list = |expected: &[&str]| {
            let ask = ["INFO", "replication"];
            assert_eq!(followers(primary.cmd(&ask).text().unwrap()), expected);
            eventually(LIMIT, &format!("{} lists {expected:?}", kind.name()), || {
                followers(real.cmd(&ask).text().unwrap()) == expected
            });
        };
        write();
        world.advance(LIMIT);
        both_list(&["ip, port, online, level, heard"]);

        let frozen = real_replica.freeze_process();
        replica.freeze();
        write();
        world.advance(Duration::from_secs(2));
        both_list(&["ip, port, online, behind, silent"]);

        real.cmd(&["CONFIG", "SET", "repl-timeout", "1"]);
        world.advance(Duration::from_secs(60));
        both_list(&[]);

        real.cmd(&["CONFIG", "SET", "repl-timeout", "60"]);
        drop(frozen);
        replica.thaw();
        both_list(&["ip, port, online, level, heard"]);

        real_replica.kill();
        replica.kill();
        both_list(&[]);

        let mut real_tool = real.address().connect().unwrap();
        real_tool.write_all(b"PSYNC ? -1\r\n").unwrap();
        primary.add_migration_tool().freeze();
        write();
        world.advance(Duration::from_secs(2));
        both_list(&["ip, no port, online, behind, silent"]);
    }
}

/// A field in the reply to `SENTINEL MASTER`, which has RESP2.
fn field(mut reply: Frame, name: &str) -> String {
    reply.keep_fields(&[name]);
    let Frame::List(_, parts) = reply else { panic!("{reply}") };
    let [_, Frame::Text('$', value)] = &parts[..] else { panic!("{name}: {parts:?}") };
    value.clone()
}

/// Sends the commands in one write, so that nothing happens between them. Returns the last reply.
fn ask(mut stream: impl std::io::Read + Write, commands: &[&str]) -> Frame {
    let mut bytes = String::new();
    for words in commands.iter().map(|command| crate::twins::words(command)) {
        bytes += &format!("*{}\r\n", words.len());
        words.iter().for_each(|word| bytes += &format!("${}\r\n{word}\r\n", word.len()));
    }
    stream.write_all(bytes.as_bytes()).unwrap();
    let mut replies = BufReader::new(stream);
    commands.iter().map(|_| Frame::read(&mut replies)).last().unwrap()
}

const MASTER: &str = "SENTINEL MASTER locks";

#[test]
fn a_sentinel_shows_the_silence_of_its_primary_alike() {
    let is_missed = |reply| field(reply, "last-ok-ping-reply").parse::<u64>().unwrap() >= 2_000;
    for kind in ServerKind::ALL {
        let world = World::new();
        // Without a replica, no failover ends the silence.
        let real = SentinelGroup::builder(kind).replicas(0).start();
        let simulated = world.sentinel_group(0);
        let both_show = |expected: bool| {
            world.advance(Duration::from_secs(2));
            let stream = world.raw(&simulated.sentinels()[0].address());
            assert_eq!(is_missed(ask(stream, &[MASTER])), expected);
            eventually(LIMIT, "the real sentinel shows the same", || {
                let stream = real.sentinels()[0].address().connect().unwrap();
                is_missed(ask(stream, &[MASTER])) == expected
            });
        };
        both_show(false);

        let frozen = real.primary().freeze_process();
        simulated.primary().freeze();
        both_show(true);

        drop(frozen);
        simulated.primary().thaw();
        both_show(false);
    }
}

#[test]
fn only_the_leader_of_a_failover_shows_it() {
    let shows_it = |reply| field(reply, "flags").split(',').any(|it| it == "failover_in_progress");
    for kind in ServerKind::ALL {
        let world = World::new();
        let real = SentinelGroup::builder(kind).replicas(1).start();
        let simulated = world.sentinel_group(1);
        let real_at = |index: usize| real.sentinels()[index].address().connect().unwrap();
        let simulated_at = |index: usize| world.raw(&simulated.sentinels()[index].address());
        assert!(!shows_it(ask(real_at(0), &[MASTER])));
        assert!(!shows_it(ask(simulated_at(0), &[MASTER])));

        eventually(LIMIT, "the failover begins", || {
            shows_it(ask(real_at(0), &["SENTINEL FAILOVER locks", MASTER]))
        });
        simulated.begin_failover_to(&simulated.replicas()[0]);

        assert!(shows_it(ask(simulated_at(0), &[MASTER])));
        assert!(!shows_it(ask(real_at(1), &[MASTER])));
        assert!(!shows_it(ask(simulated_at(1), &[MASTER])));
    }
}
