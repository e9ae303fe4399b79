//! Guarded reads and commits. The scenario plays the user's Redis client.

use std::slice;

use tenure::{Lease, error::GuardError, guarded::RedisCall};
use tenure_world::{Server, Value, World};

use super::{hold, loss_of};
use crate::{LONG, ms, secs};

fn words(line: &str) -> Vec<Vec<u8>> {
    line.split(' ').map(|word| word.as_bytes().to_vec()).collect()
}

fn send(server: &Server, call: &RedisCall) -> Value {
    let count = call.keys().len().to_string();
    let head = ["EVAL", RedisCall::script().text, &count].map(|word| word.as_bytes().to_vec());
    server.cmd(&[&head, call.keys(), call.arguments()].concat())
}

/// The reply, or what its error means.
fn ask(world: &World, server: &Server, call: &RedisCall) -> Result<Vec<u8>, GuardError> {
    match send(server, call) {
        Value::Error(error) => Err(world.finish(call.failed(&error))),
        reply => Ok(reply.bytes().unwrap().to_vec()),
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
    call.committed(&ask(world, server, call)?)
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
fn a_repeated_commit_succeeds_while_its_receipt_lasts_and_is_unknown_afterwards() {
    let world = World::new();
    let server = shop(&world);
    let guard = hold(&world, &world.client("alice", &server.url()).lock("k"));
    let call = setting_stock(&world, &guard.lease(), 9);
    // The reply is lost.
    send(&server, &call);
    world.finish(guard.release()).unwrap();

    world.advance(secs(119));
    commit(&world, &server, &call).unwrap();

    world.advance(secs(2));
    assert!(matches!(send(&server, &call), Value::Error(error) if error.starts_with("NOTHELD")));
    let outcome = commit(&world, &server, &call);
    assert!(matches!(outcome, Err(GuardError::Unavailable { .. })), "{outcome:?}");
    assert_eq!(server.get("{k}:stock").unwrap(), "9");
}
