//! Each lasting conclusion that a client draws from an error, crossed with each transient error.
//! No transient error may lead to any of them.
//!
//! Go has the same table. The conclusion that a server expects TLS needs real sockets, and is in
//! `crates/tenure/tests/it/wire/oddities.rs`.

use std::fmt::Debug;

use tenure::{data::cmd, error::GuardError, inspect::Level};
use tenure_world::{Instead, Received, Server, World};

use crate::{LONG, ms, secs};

/// The errors that end by themselves. `None` is a hang-up.
const TRANSIENT_ERRORS: [Option<&str>; 9] = [
    Some("BUSY Redis is busy running a script."),
    Some("LOADING Redis is loading the dataset in memory"),
    Some("MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."),
    Some("CLUSTERDOWN The cluster is down"),
    Some("TRYAGAIN Multiple keys request during rehashing of slot"),
    Some("OOM command not allowed when used memory > 'maxmemory'."),
    Some("NOREPLICAS Not enough good replicas to write."),
    Some("MISCONF Errors writing to the AOF file: No space left on device"),
    None,
];

/// Runs a story for each transient error. The story returns why its client has drawn a wrong
/// conclusion, so that a failure lists all such errors.
fn with_each_error(story: impl Fn(&World, &Instead) -> Result<(), String>) {
    let mut failed = Vec::new();
    for error_text in TRANSIENT_ERRORS {
        let instead = match error_text {
            Some(error_text) => Instead::Bytes(format!("-{error_text}\r\n").into()),
            None => Instead::HangUp,
        };
        if let Err(why) = story(&World::new(), &instead) {
            failed.push(format!("{}: {why}", error_text.unwrap_or("a hang-up")));
        }
    }
    assert!(failed.is_empty(), "{failed:#?}");
}

fn require(holds: bool, otherwise: impl Debug) -> Result<(), String> {
    if holds { Ok(()) } else { Err(format!("{otherwise:?}")) }
}

/// Answers the next `count` commands of a kind in this way.
fn disturb(server: &Server, mut count: usize, is_meant: fn(&Received) -> bool, instead: &Instead) {
    let instead = instead.clone();
    server.intercept(move |command| {
        if count == 0 || !is_meant(command) {
            return None;
        }
        count -= 1;
        Some(instead.clone())
    });
}

/// The commands by which a client finds out its server's level: each alone, and all together.
const TRIALS: [fn(&Received) -> bool; 5] = [
    |it| it.command == "client|tracking",
    |it| it.command == "client|caching",
    |it| it.command == "subscribe",
    |it| it.is_script() && it.script.is_none(),
    |it| it.command != "hello",
];

/// Returns the result of a holder's first guarded read, while its server answers `count` commands
/// of a trial in this way.
fn read_during(
    world: &World,
    trial: fn(&Received) -> bool,
    count: usize,
    instead: &Instead,
) -> Result<(), GuardError> {
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
    world.advance(ms(10));
    disturb(&server, count, trial, instead);
    // The key has no hash tag, so the client must know whether its server shards.
    world.finish(guard.data().read::<Option<String>>(cmd("GET", "stock"))).map(drop)
}

#[test]
fn a_transient_error_is_not_taken_for_a_proxy() {
    with_each_error(|world, instead| {
        for trial in TRIALS {
            // The read outlasts a short refusal, and is unavailable during a long one.
            let read = read_during(world, trial, 1, instead);
            require(read.is_ok(), &read)?;
            let read = read_during(world, trial, usize::MAX, instead);
            require(matches!(read, Ok(()) | Err(GuardError::Unavailable { .. })), &read)?;
        }
        Ok(())
    });
}

#[test]
fn a_transient_error_is_not_taken_for_a_lower_level() {
    with_each_error(|world, instead| {
        for trial in TRIALS {
            let server = world.server();
            let alice = world.client("alice", &server.url());
            world.finish(alice.lock("k").inspect()).unwrap();
            disturb(&server, 2, trial, instead);
            world.finish(alice.lock("k").ttl(LONG).run(async |_| ())).unwrap();

            let level = world.finish(alice.lock("k").nodes()).unwrap()[0].level;
            require(level == Some(Level::A), level)?;
            let logs = world.logs();
            let warning = logs.iter().find(|it| it.message.contains("below level A"));
            require(warning.is_none(), warning)?;
        }
        Ok(())
    });
}

/// A lasting refusal still lowers the level, also if a transient error came first.
#[test]
fn a_lasting_refusal_after_a_transient_error_is_taken_for_a_possible_proxy() {
    with_each_error(|world, instead| {
        for (trial, command) in [(TRIALS[0], "client|tracking"), (TRIALS[2], "subscribe")] {
            let server = world.server();
            server.deny(command);
            let alice = world.client("alice", &server.url());
            world.finish(alice.lock("k").inspect()).unwrap();
            disturb(&server, 1, trial, instead);
            let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();

            let read = world.finish(guard.data().read::<Option<String>>(cmd("GET", "stock")));

            require(read.as_ref().is_err_and(|it| it.to_string().contains("proxy")), &read)?;
        }
        let logs = world.logs();
        let warnings = logs.iter().filter(|it| it.message.contains("below level A")).count();
        require(warnings == 2, warnings)
    });
}

#[test]
fn a_transient_error_is_not_taken_for_a_server_without_resp3() {
    with_each_error(|world, instead| {
        // After two hang-ups in a row, the client opens a connection without `HELLO`.
        for count in 1..=3 {
            let server = world.server();
            let alice = world.client("alice", &server.url());
            let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();
            disturb(&server, count, |it| it.command == "hello", instead);
            server.kill_clients();
            let read = || world.finish(guard.data().read::<Option<String>>(cmd("GET", "stock")));

            let early = read();
            require(matches!(early, Ok(_) | Err(GuardError::Unavailable { .. })), &early)?;
            world.advance(secs(8));
            let late = read();
            require(late.is_ok(), &late)?;
        }
        Ok(())
    });
}

#[test]
fn a_transient_error_is_not_taken_for_a_server_without_evalsha() {
    with_each_error(|world, instead| {
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let work = || (0..3).for_each(|_| _ = world.finish(alice.lock("k").run(async |_| ())));
        work();
        disturb(&server, 1, |it| it.command == "evalsha", instead);
        work();
        server.take_received();

        work();

        require(server.has_received(|it| it.command == "evalsha"), "only EVAL is sent")?;
        require(world.now() < secs(4), "a refusal would have expired by now")
    });
}

#[test]
fn a_transient_error_is_not_taken_for_a_server_without_wait() {
    with_each_error(|world, instead| {
        let server = world.server();
        let _replica = server.add_replica();
        let alice = world.client("alice", &format!("{}?replicas=1", server.url()));
        let lock = alice.lock("k").ttl(LONG);
        disturb(&server, usize::MAX, |it| it.command == "wait", instead);

        let error = super::node_error(world.finish(lock.try_acquire()));
        require(error.is_retryable(), &error)?;
        require(!error.to_string().contains("refuses WAIT"), &error)?;

        server.intercept(|_| None);
        let acquired = world.finish(lock.acquire_within(secs(3)));
        require(acquired.is_ok(), &acquired)
    });
}

#[test]
fn a_transient_error_is_not_taken_for_a_refusal_of_batches() {
    with_each_error(|world, instead| {
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let scripts_of_a_burst = || {
            let before = server.scripts();
            let start = |number| {
                let lock = alice.lock(format!("k{number}"));
                alice.start(async move { lock.run(async |_| ()).await })
            };
            for call in (0..8).map(start).collect::<Vec<_>>() {
                world.finish(call).unwrap();
            }
            server.scripts() - before
        };
        scripts_of_a_burst();
        let usual = scripts_of_a_burst();
        disturb(&server, 1, Received::is_script, instead);
        scripts_of_a_burst();
        // A new connection tries its server's features before it sends batches.
        scripts_of_a_burst();

        let scripts = scripts_of_a_burst();

        require(scripts == usual, (scripts, usual))?;
        require(world.now() < secs(4), "a refusal would have expired by now")
    });
}
