//! Guarded reads and commits. The scenario plays the user's Redis client.

use std::slice;

use tenure::{Lease, RedisCall, error::GuardError};
use tenure_world::{Server, Value, World};

use super::{hold, loss_of};
use crate::{LONG, ms, secs};

fn words(line: &str) -> Vec<Vec<u8>> {
    line.split(' ').map(|word| word.as_bytes().to_vec()).collect()
}

fn send(server: &Server, call: &RedisCall) -> Value {
    server.cmd(&call.request())
}

/// The reply, or what its error means.
fn ask(world: &World, server: &Server, call: &RedisCall) -> Result<Vec<u8>, GuardError> {
    loop {
        match send(server, call) {
            Value::Error(error) => world.finish(call.failed(&error))?,
            reply => return Ok(reply.bytes().unwrap().to_vec()),
        }
    }
}

fn read_stock(world: &World, server: &Server, lease: &Lease) -> Result<String, GuardError> {
    let call = world.finish(RedisCall::read(slice::from_ref(lease), words("GET {k}:stock")))?;
    Ok(String::from_utf8(ask(world, server, &call)?).unwrap())
}

/// A commit that is ready to be sent.
fn setting_stock(world: &World, lease: &Lease, left: u32) -> RedisCall {
    let commands = vec![words(&format!("SET {{k}}:stock {left}"))];
    world.finish(RedisCall::commit(slice::from_ref(lease), commands)).unwrap()
}

fn commit(world: &World, server: &Server, call: &RedisCall) -> Result<(), GuardError> {
    world.finish(call.committed(&ask(world, server, call)?))
}

fn shop(world: &World) -> Server {
    let server = world.server();
    server.cmd(&["SET", "{k}:stock", "10"]);
    server
}

#[test]
fn the_commit_of_a_holder_that_was_stopped_before_sending_it_is_refused() {
    let world = World::new();
    let server = shop(&world);
    let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, &server.url()));
    let first = hold(&world, &alice.lock("k").ttl(secs(3)));
    let late = setting_stock(&world, &first.lease(), 9);

    alice.stop();
    let second = hold(&world, &bob.lock("k"));
    commit(&world, &server, &setting_stock(&world, &second.lease(), 5)).unwrap();
    alice.go_on();

    let outcome = commit(&world, &server, &late);
    assert!(matches!(outcome, Err(GuardError::Refused(_))), "{outcome:?}");
    assert_eq!(read_stock(&world, &server, &second.lease()).unwrap(), "5");
}

#[test]
fn a_refusal_tells_the_holder_of_a_loss_that_it_has_not_noticed() {
    let world = World::new();
    let server = shop(&world);
    let guard = hold(&world, &world.client("alice", &server.url()).lock("k").ttl(LONG));
    server.cmd(&["DEL", "k"]);
    assert_eq!(loss_of(&guard), None);

    let outcome = commit(&world, &server, &setting_stock(&world, &guard.lease(), 9));
    assert!(matches!(outcome, Err(GuardError::Refused(_))), "{outcome:?}");
    assert_eq!(loss_of(&guard), Some(tenure::LossReason::Gone));
    assert_eq!(server.get("{k}:stock").unwrap(), "10");
}

#[test]
fn a_redis_client_that_lags_at_the_former_primary_reads_no_stale_stock() {
    let world = World::new();
    let old = shop(&world);
    let new = old.add_replica();
    let before = hold(&world, &world.client("alice", &old.url()).lock("k"));
    world.finish(before.release()).unwrap();
    world.advance(ms(100));
    new.promote();

    let bob = world.client("bob", &new.url());
    let first = hold(&world, &bob.lock("k"));
    commit(&world, &new, &setting_stock(&world, &first.lease(), 9)).unwrap();
    world.finish(first.release()).unwrap();

    let second = hold(&world, &bob.lock("k"));
    assert_eq!(old.get("{k}:stock").unwrap(), "10");
    let stale = read_stock(&world, &old, &second.lease());
    assert!(matches!(stale, Err(GuardError::Unavailable { .. })), "{stale:?}");
    // The lease goes on, for when the client has followed.
    assert_eq!(read_stock(&world, &new, &second.lease()).unwrap(), "9");
}

#[test]
fn a_replica_that_has_the_grant_but_lacks_the_holders_commit_serves_no_read() {
    let world = World::new();
    let primary = shop(&world);
    let replica = primary.add_replica();
    let alice = world.client("alice", &format!("{}?replicas=0", primary.url()));
    let guard = hold(&world, &alice.lock("k"));
    world.advance(ms(100));
    replica.set_lag(secs(1));

    commit(&world, &primary, &setting_stock(&world, &guard.lease(), 9)).unwrap();

    assert_eq!(replica.holders("k"), [guard.token().as_str()]);
    let stale = read_stock(&world, &replica, &guard.lease());
    assert!(matches!(stale, Err(GuardError::Unavailable { .. })), "{stale:?}");
    assert_eq!(read_stock(&world, &primary, &guard.lease()).unwrap(), "9");
}

#[test]
fn a_repeated_commit_succeeds_while_its_receipt_lasts_and_is_unknown_afterwards() {
    let world = World::new();
    let server = shop(&world);
    let guard = hold(&world, &world.client("alice", &server.url()).lock("k"));
    let call = setting_stock(&world, &guard.lease(), 9);
    // The reply is lost.
    ask(&world, &server, &call).unwrap();
    world.finish(guard.release()).unwrap();

    world.advance(secs(119));
    commit(&world, &server, &call).unwrap();

    world.advance(secs(2));
    assert!(matches!(send(&server, &call), Value::Error(error) if error.starts_with("NOTHELD")));
    let outcome = commit(&world, &server, &call);
    assert!(matches!(outcome, Err(GuardError::Unavailable { .. })), "{outcome:?}");
    assert_eq!(server.get("{k}:stock").unwrap(), "9");
}

#[track_caller]
fn assert_unknown(outcome: Result<(), GuardError>, cause: &str) {
    let error = outcome.unwrap_err();
    assert!(matches!(error, GuardError::Unavailable { .. }), "{error}");
    assert!(error.to_string().contains(cause), "{error}");
}

#[test]
fn a_commit_waits_for_the_replicas_unless_the_address_says_otherwise() {
    let world = World::new();
    let server = shop(&world);
    let replica = server.add_replica();
    replica.set_lag(ms(100));
    for (setting, left, at_replica) in
        [("", 9, "9"), ("?replicas=1", 8, "8"), ("?replicas=0", 7, "8")]
    {
        let alice = world.client("alice", &(server.url() + setting));
        let guard = hold(&world, &alice.lock("k").ttl(LONG));
        let call = setting_stock(&world, &guard.lease(), left);
        let reply = ask(&world, &server, &call).unwrap();
        let scripts = server.scripts();
        world.finish(call.committed(&reply)).unwrap();
        assert_eq!(server.scripts() - scripts, usize::from(setting != "?replicas=0"));
        assert_eq!(replica.get("{k}:stock").unwrap(), at_replica);
        world.finish(guard.release()).unwrap();
    }
}

#[test]
fn a_commit_that_no_replica_has_is_unknown_even_if_a_command_has_failed() {
    let world = World::new();
    let server = shop(&world);
    let replica = server.add_replica();
    let alice = world.client("alice", &(server.url() + "?replicas=1"));
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    replica.freeze();

    let plain = setting_stock(&world, &guard.lease(), 9);
    assert_unknown(commit(&world, &server, &plain), "replicas have not confirmed");
    let commands = vec![words("SET {k}:stock text"), words("ZADD {k}:stock 1 member")];
    let failing = world.finish(RedisCall::commit(&[guard.lease()], commands)).unwrap();
    assert_unknown(commit(&world, &server, &failing), "replicas have not confirmed");
    assert_eq!(loss_of(&guard), None);
}

#[test]
fn a_commit_at_the_former_primary_is_unknown_although_the_lease_goes_on() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let old = group.primary();
    let new = group.replicas().remove(0);
    let alice = world.client("alice", &(group.url() + "&replicas=1"));
    let guard = hold(&world, &alice.lock("k").ttl(LONG));

    group.fail_over_to(&new);
    let _replica = group.add_replica();
    world.advance(secs(2));
    world.finish(guard.extend(LONG)).unwrap();

    let call = setting_stock(&world, &guard.lease(), 9);
    assert_unknown(commit(&world, &old, &call), "primary does not have it");
    assert_eq!(new.get("{k}:stock"), None);
}

#[test]
fn a_commit_is_confirmed_after_its_lease_but_not_after_its_client() {
    let world = World::new();
    let server = shop(&world);
    let _replica = server.add_replica();
    let alice = world.client("alice", &(server.url() + "?replicas=1"));
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    let call = setting_stock(&world, &guard.lease(), 9);
    let reply = ask(&world, &server, &call).unwrap();

    world.finish(guard.release()).unwrap();
    world.finish(call.committed(&reply)).unwrap();
    world.finish(tenure::Client::clone(&alice).close()).unwrap();
    assert_unknown(world.finish(call.committed(&reply)), "was closed");
}

#[test]
fn a_receipt_that_has_migrated_confirms_nothing() {
    let world = World::new();
    let cluster = world.cluster(3, 1);
    let source = cluster.primary_of("k");
    let target = cluster.primaries().into_iter().find(|it| it.url() != source.url()).unwrap();
    let alice = world.client("alice", &(cluster.url() + "?replicas=1"));
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    let call = setting_stock(&world, &guard.lease(), 9);
    let reply = ask(&world, &source, &call).unwrap();

    let migration = cluster.begin_migration("k", &target);
    let mut keys = migration.keys_left().into_iter();
    migration.move_key(keys.find(|key| key.contains("commit.")).unwrap());
    assert_unknown(world.finish(call.committed(&reply)), "replicas have not confirmed");

    migration.finish();
    assert_unknown(world.finish(call.committed(&reply)), "has changed meanwhile");

    commit(&world, &target, &setting_stock(&world, &guard.lease(), 8)).unwrap();
    assert_eq!(cluster.replicas_of(&target)[0].get("{k}:stock").unwrap(), "8");
}

#[test]
fn a_commit_is_repeated_during_a_migration_and_then_names_it() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let source = cluster.primary_of("k");
    let target = cluster.primaries().into_iter().find(|it| it.url() != source.url()).unwrap();
    let guard = hold(&world, &world.client("alice", &cluster.url()).lock("k").ttl(LONG));
    let migration = cluster.begin_migration("k", &target);

    let began = world.now();
    let stuck = setting_stock(&world, &guard.lease(), 9);
    assert_unknown(commit(&world, &source, &stuck), "slot migrates");
    assert!((secs(2)..secs(3)).contains(&(world.now() - began)));

    let call = setting_stock(&world, &guard.lease(), 8);
    let Value::Error(refusal) = send(&source, &call) else { panic!("a commit has run") };
    world.finish(call.failed(&refusal)).unwrap();
    migration.finish();
    commit(&world, &target, &call).unwrap();
    assert_eq!(target.get("{k}:stock").unwrap(), "8");
}

#[test]
fn the_errors_of_a_script_are_known_behind_garnets_prefix() {
    let world = World::new();
    let server = shop(&world);
    let guard = hold(&world, &world.client("alice", &server.url()).lock("k").ttl(LONG));
    let call = setting_stock(&world, &guard.lease(), 9);
    let forbidden = world.finish(call.failed("ERR NOTALLOWED command 1"));
    assert!(matches!(forbidden, Err(GuardError::Invalid { .. })), "{forbidden:?}");
    server.cmd(&["DEL", "k"]);
    let late = world.finish(call.failed("ERR NOTHELD this server does not have the grant"));
    assert!(matches!(late, Err(GuardError::Refused(_))), "{late:?}");
}

#[test]
fn a_call_without_an_answer_ends_after_the_ttl_but_no_sooner_than_five_seconds() {
    for (ttl, limit) in [(secs(1), secs(5)), (secs(10), secs(10))] {
        let world = World::new();
        let server = shop(&world);
        let guard = hold(&world, &world.client("alice", &server.url()).lock("k").ttl(ttl));
        let call = setting_stock(&world, &guard.lease(), 9);
        let began = world.now();

        let error = world.finish(call.time_out());

        assert_eq!((world.now() - began).as_millis(), limit.as_millis());
        assert!(matches!(error, GuardError::Unavailable { .. }), "{error:?}");
        assert!(error.to_string().contains("may have been applied"), "{error}");
        assert_eq!(loss_of(&guard), None);
    }
}
