//! What a script writes must reach the servers that take over its keys.

use std::thread;

use tenure_core::script::{self, Batch, Call};
use tenure_testkit::{Cluster, Raw, Server, ServerKind, Value, eventually};

use super::*;
use crate::node::read_batch;

const LIMIT: Duration = Duration::from_secs(60);
const HOUR_MS: u64 = 3_600_000;

/// Commands of Redis 6.0 that write, each with the options that it had there.
const WRITES: [(&str, &[&str]); 8] = [
    ("DEL", &[]),
    ("PEXPIRE", &[]),
    ("SET", &["EX", "PX", "NX", "XX", "KEEPTTL"]),
    ("ZADD", &["NX", "XX", "CH", "INCR"]),
    ("ZPOPMIN", &[]),
    ("ZREM", &[]),
    ("ZREMRANGEBYRANK", &[]),
    ("ZREMRANGEBYSCORE", &[]),
];

/// Commands that change no key.
const OTHERS: &str = "EXISTS GET GETRANGE INFO MGET PTTL PUBLISH PUBSUB SPUBLISH TIME TYPE ZCOUNT \
                      ZRANGE ZRANGEBYSCORE ZRANK ZREVRANGEBYSCORE ZSCORE";

/// A script cannot know which versions will replay its writes.
#[test]
fn scripts_write_only_with_commands_and_options_of_the_oldest_server() {
    for script in script::ALL {
        for call in calls(script.text) {
            let waiter_info = format!("{call} in {}", script.name);
            assert!(call.starts_with("('"), "the command is not a literal: {waiter_info}");
            let mut literals = call.split('\'').skip(1).step_by(2);
            let command = literals.next().unwrap();
            if OTHERS.split(' ').any(|other| other == command) {
                continue;
            }
            let Some((_, options)) = WRITES.iter().find(|(name, _)| *name == command) else {
                panic!("not a listed command of Redis 6.0: {waiter_info}");
            };
            for option in literals.filter(|word| word.starts_with(char::is_alphabetic)) {
                assert!(options.contains(&option), "not an option of Redis 6.0: {waiter_info}");
            }
        }
    }
}

/// The arguments of each call to the server, up to the closing parenthesis.
fn calls(text: &str) -> impl Iterator<Item = String> {
    let starts = text.match_indices("redis.call").chain(text.match_indices("redis.pcall"));
    starts.map(|(at, function)| {
        let mut depth = 0;
        let mut is_quoted = false;
        let is_inside = |letter: &char| {
            match letter {
                '\'' => is_quoted = !is_quoted,
                '(' if !is_quoted => depth += 1,
                ')' if !is_quoted => depth -= 1,
                _ => {}
            }
            depth > 0
        };
        text[at + function.len()..].chars().take_while(is_inside).collect()
    })
}

#[test]
fn locks_granted_during_an_atomic_migration_reach_its_target() {
    with_each_newer_kind(|kind| {
        let cluster = Cluster::builder(kind).primaries(2).replicas(0).start();
        let mut source = cluster.primary_of("{moving}").raw();
        let mut held = grant_batch(&mut source, "{moving}:first").unwrap();
        // Only writes after the start of the snapshot are forwarded as commands, so slow it down.
        assert!(source.cmd(&["CONFIG", "SET", "rdb-key-save-delay", "5000"]).is_ok());

        thread::scope(|scope| {
            scope.spawn(|| cluster.migrate_atomically("{moving}"));
            eventually(LIMIT, "the source redirects", || {
                match grant_batch(&mut source, &format!("{{moving}}:{}", held.len())) {
                    Ok(locks) => held.extend(locks),
                    Err(error) if error.starts_with("MOVED") => return true,
                    Err(error) => panic!("{kind}: {error}"),
                }
                false
            });
        });

        assert_held(cluster.primary_of("{moving}"), &held);
    });
}

#[test]
fn an_older_replica_has_the_grants_and_renewals_that_it_acknowledges() {
    with_each_newer_kind(|kind| {
        // As in a rolling upgrade, the older server begins as the primary. It could not load the
        // newer one's snapshot.
        let old = Server::builder(ServerKind::Redis70).tcp();
        let old = old.args(["--repl-diskless-sync-delay", "0"]).start();
        let port = old.port().unwrap().to_string();
        let new = Server::builder(kind).tcp().args(["--replicaof", "127.0.0.1", &port]).start();
        // While nothing has been replicated, WAIT also counts a replica that is still loading.
        eventually(LIMIT, "the snapshot is loaded", || {
            new.cmd(&["ROLE"]).array()[3].text() == Some("connected")
        });
        await_replica(&mut old.raw());
        assert!(old.cmd(&["FAILOVER"]).is_ok());
        eventually(LIMIT, "the newer server is the primary", || {
            new.cmd(&["ROLE"]).array()[0].text() == Some("master")
        });

        let mut primary = new.raw();
        let held = grant_batch(&mut primary, "batch").unwrap();
        for op in [acquire(HOUR_MS), renew(2 * HOUR_MS)] {
            assert_eq!(eval(&mut primary, &Call::new(&op, 7)).error(), None, "{kind}");
        }
        await_replica(&mut primary);

        assert_held(&old, &held);
        let left = old.cmd(&[b"PTTL", lock().as_bytes()]).int();
        assert!(left > HOUR_MS.cast_signed(), "a renewal at {kind} has left {left} ms");
    });
}

fn with_each_newer_kind(test: impl Fn(ServerKind) + Sync) {
    let test = &test;
    thread::scope(|scope| {
        for kind in [ServerKind::Redis88, ServerKind::Valkey91] {
            scope.spawn(move || test(kind));
        }
    });
}

/// Waits until a replica has acknowledged a new write, and so all earlier ones.
fn await_replica(primary: &mut Raw) {
    eventually(LIMIT, "the replica follows", || {
        assert!(primary.cmd(&["SET", "mark", ""]).is_ok());
        primary.cmd(&["WAIT", "1", "100"]).int() == 1
    });
}

/// Takes three free locks in one script. The error is the server's error reply.
fn grant_batch(server: &mut Raw, prefix: &str) -> Result<Vec<LockKey>, String> {
    let names = [1, 2, 3].map(|nth| format!("{prefix}:{nth}"));
    let ops = names.each_ref().map(|name| at(name, acquire(HOUR_MS)));
    let batch = Batch::new(&ops).unwrap();
    let reply = eval(server, &Call::of_batch(&batch, 7));
    if let Some(error) = reply.error() {
        return Err(error.to_owned());
    }
    let replies = read_batch(&batch, 7, reply).unwrap();
    assert!(replies.iter().all(Result::is_ok), "{replies:?}");
    Ok(names.iter().map(|name| LockKey::new(name.as_str()).unwrap()).collect())
}

fn eval(server: &mut Raw, call: &Call<'_>) -> Value {
    let mut command = vec![b"EVAL".to_vec(), call.script.text.into()];
    command.extend(call.to_words());
    server.cmd(&command)
}

fn assert_held(server: &Server, locks: &[LockKey]) {
    let mut raw = server.raw();
    for lock in locks {
        let waiter_info = format!("{lock:?} at {}", server.kind());
        assert_eq!(
            raw.cmd(&[b"GET", lock.as_bytes()]).text(),
            Some(ours().as_str()),
            "{waiter_info}"
        );
        let fence_key = tenure_core::wire::fence_key(lock);
        assert_eq!(raw.cmd(&[b"EXISTS", fence_key.as_slice()]).int(), 1, "{waiter_info}");
    }
}
