//! Each error is one complete line: what failed, which lock, which server, why, and what to try.

use std::error::Error;

use tenure::{Client, Token};
use tenure_world::{Instead, Server, Value, World};
use tracing::Level;

use crate::{ms, secs};

/// Requires that an error is one line with all these parts, and that no source repeats a part.
#[track_caller]
fn assert_complete(error: &(dyn Error + 'static), parts: &[&str]) {
    let text = error.to_string();
    for part in parts {
        assert!(text.contains(part), "no {part:?} in {text:?}");
    }
    assert!(!text.contains('\n'), "{text:?}");
    let mut source = error.source();
    while let Some(behind) = source {
        assert!(!text.contains(&behind.to_string()), "{behind} is repeated in {text}");
        source = behind.source();
    }
}

fn error_of<T, E: Error + 'static>(
    world: &World,
    call: impl Future<Output = Result<T, E>>,
) -> Box<dyn Error> {
    world.finish(call).err().unwrap().into()
}

fn token() -> Token {
    "00112233445566778899aabbccddeeff@me".parse().unwrap()
}

/// A server that refuses all scripts except these.
fn server_that_runs(world: &World, scripts: &'static [&str]) -> Server {
    let server = world.server();
    server.intercept(move |command| {
        let is_refused = command.script.is_some_and(|script| !scripts.contains(&script));
        is_refused.then(|| Instead::Reply(Value::Error("ERR no such luck".into())))
    });
    server
}

#[test]
fn an_error_names_the_lock_the_server_and_the_cause_in_one_line() {
    let world = World::new();
    let server = server_that_runs(&world, &[]);
    let lock = world.client("alice", &server.url()).lock("order \"7\"");
    for (doing, error) in [
        ("acquiring", error_of(&world, lock.try_acquire())),
        ("acquiring", error_of(&world, lock.steal())),
        ("acquiring", error_of(&world, lock.resume(token()))),
        ("releasing", error_of(&world, lock.release(&token()))),
        ("inspecting", error_of(&world, lock.inspect())),
        ("inspecting", error_of(&world, lock.force_release())),
        ("did not begin: acquiring", error_of(&world, lock.run(async |_| ()))),
    ] {
        let parts = [doing, "\"order \\\"7\\\"\"", &server.address(), "ERR no such luck"];
        assert_complete(&*error, &parts);
    }

    let dead = [world.server(), world.server()];
    dead.iter().for_each(Server::kill);
    let attempt = |url: &str| error_of(&world, world.client("bob", url).lock("k").try_acquire());
    let cannot = dead[0].address() + " cannot";
    let parts = ["\"k\"", &cannot, "refused", "check that it is running"];
    assert_complete(&*attempt(&dead[0].url()), &parts);
    // Two of three decide, and the error names the third, too.
    let several = attempt(&[server.url(), dead[0].url(), dead[1].url()].join(","));
    let parts = ["\"k\"", &server.address(), &dead[0].address(), &dead[1].address()];
    assert_complete(&*several, &parts);
}

#[test]
fn contention_names_the_lock_and_its_holder() {
    let world = World::new();
    let lock = world.client("alice", "memory://").lock("order:7");
    let _guard = world.finish(lock.clone().label("night shift").acquire()).unwrap();

    let error = error_of(&world, lock.acquire_within(ms(0)));

    assert_complete(&*error, &["acquiring \"order:7\"", "night shift", "wait longer"]);
}

#[test]
fn a_second_release_names_the_lock_and_is_no_loss() {
    let world = World::new();
    let lock = world.client("alice", "memory://").lock("order:7");
    let token = world.finish(lock.acquire()).unwrap().detach();
    world.finish(lock.release(&token)).unwrap();

    let error = error_of(&world, lock.release(&token));

    assert_complete(&*error, &["releasing \"order:7\"", "already released"]);
    assert!(!error.to_string().contains("not held"), "{error}");
}

#[test]
fn an_unconfirmed_operation_names_the_lock() {
    let world = World::new();
    let server = server_that_runs(&world, &["acquire"]);
    let address = server.address();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("order:7").acquire()).unwrap();
    for (what, error) in [
        ("extending", error_of(&world, guard.extend(secs(10)))),
        ("revalidating", error_of(&world, guard.revalidate())),
        ("releasing", error_of(&world, guard.release())),
    ] {
        assert_complete(
            &*error,
            &[what, "\"order:7\" was not confirmed", &address, "no such luck"],
        );
    }
    let done = error_of(&world, alice.lock("order:8").run(async |_| ()));
    let parts = ["the work is done", "releasing \"order:8\"", &address, "no such luck"];
    assert_complete(&*done, &parts);
}

#[test]
fn a_loss_names_the_lock_the_reason_and_what_to_try() {
    let world = World::new();
    let alice = world.client("alice", "memory://");
    let lock = alice.lock("order:7");
    let taken_away = || {
        let guard = world.finish(lock.acquire()).unwrap();
        world.finish(lock.force_release()).unwrap();
        guard
    };
    for error in [
        error_of(&world, taken_away().extend(secs(10))),
        error_of(&world, taken_away().revalidate()),
        error_of(&world, taken_away().release()),
        error_of(&world, lock.release(&token())),
        error_of(&world, lock.run(async |_| drop(lock.force_release().await))),
    ] {
        let parts = ["\"order:7\" is no longer held", "the key is gone", "fencing tokens"];
        assert_complete(&*error, &parts);
    }
    let guard = world.finish(alice.lock("order:8").max_hold(ms(1)).acquire()).unwrap();
    world.finish(guard.lost());
    let error = guard.ensure_held().unwrap_err();
    assert_complete(&error, &["\"order:8\"", "longest time allowed", "max_hold of 1ms"]);
}

/// The last error of the servers is the reason why the lease expired.
#[test]
fn a_loss_by_renewals_that_fail_names_the_server_and_what_it_said() {
    let world = World::new();
    let server = server_that_runs(&world, &["acquire"]);
    let address = server.address();
    let lock = world.client("alice", &server.url()).lock("order:7").ttl(secs(1));
    let guard = world.finish(lock.acquire()).unwrap();
    world.finish(guard.lost());
    for error in [
        guard.ensure_held().unwrap_err().into(),
        error_of(&world, guard.extend(secs(1))),
        error_of(&world, lock.run(async |_| std::future::pending::<()>().await)),
    ] {
        let parts = ["\"order:7\"", "lease expired", "renewals failed", &address, "no such luck"];
        assert_complete(&*error, &parts);
    }
}

/// Requires that of several events with this message, only the first is a warning.
#[track_caller]
fn assert_warned_once(world: &World, message: &str) {
    let events = world.logs().into_iter().filter(|event| event.message == message);
    let levels: Vec<_> = events.map(|event| event.level).collect();
    let (first, repeats) = levels.split_first().unwrap();
    assert_eq!(*first, Level::WARN);
    assert!(!repeats.is_empty());
    assert!(repeats.iter().all(|level| *level == Level::DEBUG), "{levels:?}");
}

#[test]
fn renewals_that_fail_in_the_same_way_give_one_warning() {
    let world = World::new();
    let server = server_that_runs(&world, &["acquire"]);
    let lock = world.client("alice", &server.url()).lock("order:7");
    let guard = world.finish(lock.acquire()).unwrap();
    world.finish(guard.lost());
    assert_warned_once(&world, "a renewal was not answered");
}

#[test]
fn bad_input_names_the_lock_the_value_and_the_bound() {
    let world = World::new();
    let alice = world.client("alice", "memory://");
    let lock = alice.lock("order:7").ttl(ms(5));
    let guard = world.finish(alice.lock("order:8").acquire()).unwrap();
    for (doing, value, error) in [
        ("acquiring \"order:7\"", "5ms", error_of(&world, lock.try_acquire())),
        ("acquiring \"order:7\"", "5ms", error_of(&world, lock.steal())),
        ("acquiring \"order:7\"", "5ms", error_of(&world, lock.resume(token()))),
        ("acquiring \"order:7\"", "5ms", error_of(&world, lock.run(async |_| ()))),
        ("inspecting \"order:7\"", "5ms", error_of(&world, lock.nodes())),
        ("extending \"order:8\"", "1ms", error_of(&world, guard.extend(ms(1)))),
    ] {
        assert_complete(&*error, &[doing, value, "minimum"]);
    }
    let nameless = alice.lock("");
    for error in [
        error_of(&world, nameless.try_acquire()),
        error_of(&world, nameless.release(&token())),
        error_of(&world, nameless.inspect()),
        error_of(&world, nameless.force_release()),
    ] {
        assert_complete(&*error, &["a lock: ", "key", "empty"]);
    }
}

#[test]
fn a_client_that_has_stopped_names_the_lock_and_what_to_try() {
    let world = World::new();
    let alice = world.client("alice", "memory://");
    let lock = alice.lock("order:7");
    let guard = world.finish(lock.acquire()).unwrap();

    world.finish(Client::clone(&alice).close()).unwrap();

    let lost = guard.ensure_held().unwrap_err();
    assert_complete(&lost, &["\"order:7\"", "engine stopped", "new client"]);
    for (doing, error) in [
        ("acquiring", error_of(&world, lock.try_acquire())),
        ("acquiring", error_of(&world, lock.steal())),
        ("acquiring", error_of(&world, lock.resume(token()))),
        ("acquiring", error_of(&world, lock.run(async |_| ()))),
        ("inspecting", error_of(&world, lock.inspect())),
        ("inspecting", error_of(&world, lock.force_release())),
        ("inspecting", error_of(&world, lock.nodes())),
        ("extending", error_of(&world, guard.extend(secs(10)))),
        ("revalidating", error_of(&world, guard.revalidate())),
        ("releasing", error_of(&world, guard.release())),
    ] {
        let parts = [&format!("{doing} \"order:7\""), "its engine failed", "create a new client"];
        assert_complete(&*error, &parts);
    }
    let error = error_of(&world, lock.release(&token()));
    assert_complete(&*error, &["releasing \"order:7\"", "its engine failed"]);
}
