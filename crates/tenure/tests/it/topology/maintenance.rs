//! The planned failovers and rolling restarts of `docs/sentinel.md` and `docs/cluster.md`.

use std::{
    process::{Command, Output, Stdio},
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    thread,
};

use tenure::error::ReleaseError;
use tenure_testkit::{
    Cluster, Process, SentinelGroup, Server, ServerKind, Value, eventually, raised_at_the_end,
    workspace_dir,
};

use super::lock;
use crate::{
    LIMIT, LONG,
    servers::{connect, with_each_kind},
};

const HELD: &str = "{work}held";
const BUSY: &str = "{work}busy";

/// Runs a procedure while one lock stays held, and short-lived clients take turns at another.
/// Neither lock expires within a test, so a lost release would stop the turns.
fn under_load(url: &str, procedure: impl FnOnce()) {
    let guard = lock(url, HELD).acquire_within(LIMIT).unwrap();
    let is_over = AtomicBool::new(false);
    let turns = AtomicUsize::new(0);
    let goes_on = || {
        let before = turns.load(Ordering::SeqCst);
        eventually(LIMIT, "the busy lock is in use", || turns.load(Ordering::SeqCst) > before + 6);
    };
    thread::scope(|scope| {
        let _at_the_end = raised_at_the_end(&is_over);
        for _ in 0..3 {
            scope.spawn(|| take_turns(url, &turns, &is_over));
        }
        goes_on();
        procedure();
        goes_on();
    });
    guard.release().expect("the last primary has the lease");
}

/// Each turn has a new client, which ends with its confirmed release, as a process would.
fn take_turns(url: &str, turns: &AtomicUsize, is_over: &AtomicBool) {
    let mut still_releasing = Vec::new();
    while !is_over.load(Ordering::SeqCst) {
        let client = connect(url);
        // As the procedure requires: the short TTL of a hand-over would end in the write pause.
        let lock = client.lock(BUSY).ttl(LONG).min_validity(LIMIT);
        let guard = lock.acquire_within(LIMIT * 3).unwrap();
        turns.fetch_add(1, Ordering::SeqCst);
        match guard.release() {
            Ok(()) => {}
            Err(ReleaseError::Unconfirmed(_)) => still_releasing.push(client),
            Err(error) => panic!("{error}"),
        }
    }
}

fn is_in_sync(replica: &Server) -> bool {
    let info = replica.cmd_if_live(&["INFO", "replication"]);
    info.as_ref().and_then(Value::text).is_some_and(|info| info.contains("master_link_status:up"))
}

fn restart_replica(replica: &Server) {
    replica.restart_empty();
    eventually(LIMIT * 3, "the replica is in sync", || is_in_sync(replica));
    replica.wait_for_append_only_file();
}

/// Waits until a sentinel shows each replica with the flag `slave` alone, and its link as `ok`.
fn wait_for_sound_replicas(sentinel: &Server) {
    let has = |replica: &Value, field: [&str; 2]| {
        replica.array().chunks(2).any(|pair| pair.iter().map(Value::text).eq(field.map(Some)))
    };
    eventually(LIMIT * 3, "the sentinel sees sound replicas", || {
        let replicas = sentinel.cmd(&["SENTINEL", "REPLICAS", SentinelGroup::NAME]);
        let mut replicas = replicas.array().iter();
        replicas.all(|it| has(it, ["flags", "slave"]) && has(it, ["master-link-status", "ok"]))
    });
}

fn names(sentinel: &Server, primary: &Server) -> bool {
    let named = sentinel.cmd(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", SentinelGroup::NAME]);
    named.array()[1].int() == i64::from(primary.port().unwrap())
}

fn run_the_documented_failover(sentinel: &Server) -> Output {
    documented_failover(sentinel).output().unwrap()
}

fn documented_failover(sentinel: &Server) -> Command {
    let mut command = Command::new("sh");
    command.arg(workspace_dir().join("docs/examples/sentinel-failover.sh"));
    command.args(["127.0.0.1", &sentinel.port().unwrap().to_string(), SentinelGroup::NAME]);
    command
}

#[test]
fn the_failover_script_refuses_a_dead_replica_before_it_pauses_writes() {
    let group = SentinelGroup::start(ServerKind::Redis70);
    let dead = group.replicas()[1];
    dead.kill();

    let output = run_the_documented_failover(&group.sentinels()[0]);

    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let calls = group.servers()[0].cmd(&["INFO", "commandstats"]);
    assert!(!calls.text().unwrap().contains("client|pause"), "writes were paused");
    let named = format!("the replica 127.0.0.1:{}", dead.port().unwrap());
    assert!(String::from_utf8_lossy(&output.stderr).contains(&named), "{output:?}");
}

#[test]
fn the_failover_script_waits_until_each_replica_has_its_append_only_file() {
    let group = SentinelGroup::builder(ServerKind::Redis70).replicas(1);
    let group = group.args(["--appendonly", "yes"]).start();
    let (old, replica) = (group.primary(), group.replicas()[0]);
    old.cmd(&["SET", "slow", "to save"]);
    eventually(LIMIT, "the replica has a key", || replica.cmd(&["DBSIZE"]).int() == 1);
    assert!(replica.cmd(&["CONFIG", "SET", "rdb-key-save-delay", "60000000"]).is_ok());
    replica.cmd(&["BGREWRITEAOF"]);

    let mut script = documented_failover(&group.sentinels()[0]);
    let script = Process::start_in_session(script.stdout(Stdio::piped()).stderr(Stdio::piped()));
    script.until_it_says("append-only file");
    assert!(names(&group.sentinels()[0], old));
    // Ends the rewrite.
    assert!(replica.cmd(&["CONFIG", "SET", "appendonly", "no"]).is_ok());
    script.wait().code(0);
    assert!(!names(&group.sentinels()[0], old));
}

#[test]
fn a_rolling_restart_with_sentinels_loses_no_lease_and_no_release() {
    with_each_kind(|kind| {
        let group = SentinelGroup::builder(kind).replicas(1).start();
        let old = group.primary();
        let sentinel = &group.sentinels()[0];
        under_load(&group.url(), || {
            group.replicas().into_iter().for_each(restart_replica);
            wait_for_sound_replicas(sentinel);
            let output = run_the_documented_failover(sentinel);
            assert!(output.status.success(), "{output:?}");
            for sentinel in group.sentinels() {
                eventually(LIMIT, "it names the new primary", || !names(sentinel, old));
            }
            restart_replica(old);
            for sentinel in group.sentinels() {
                sentinel.kill();
                sentinel.start_again();
            }
        });
    });
}

#[test]
fn a_rolling_restart_of_a_cluster_loses_no_lease_and_no_release() {
    with_each_kind(|kind| {
        let cluster = Cluster::start(kind);
        let old = cluster.primary_of(HELD);
        let replica = cluster.replicas_of(HELD)[0];
        under_load(&cluster.url(), || {
            restart_replica(replica);
            cluster.fail_over(replica);
            eventually(LIMIT, "the old primary is a replica", || is_in_sync(old));
            restart_replica(old);
        });
    });
}

/// The advice of the error, carried out.
#[test]
fn sentinel_failover_repairs_a_failover_behind_the_sentinels_backs() {
    with_each_kind(|kind| {
        let group = SentinelGroup::builder(kind).replicas(1).start();
        let old = group.primary();
        let guard = lock(&group.url(), HELD).acquire_within(LIMIT).unwrap();
        assert!(old.cmd(&["FAILOVER"]).is_ok());
        eventually(LIMIT, "the old primary is a replica", || is_in_sync(old));

        group.fail_over();

        lock(&group.url(), BUSY).acquire_within(LIMIT).unwrap().release().unwrap();
        eventually(LIMIT, "the holder has followed", || guard.extend(LONG).is_ok());
    });
}
