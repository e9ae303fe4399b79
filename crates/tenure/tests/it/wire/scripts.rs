//! Servers that lose the scripts that they received, or report that in other words.

use std::{
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::atomic::{AtomicUsize, Ordering},
    thread,
};

use tenure::{LockOptions, blocking::Client, error::AcquireError};
use tenure_testkit::{FakeAnswer, FakeServer, Server, ServerKind, scale, unique_key};

use crate::{
    LONG, fake, secs,
    servers::{connect, private},
};

/// Many ops are in transit at the same time: each is carried out, and none twice.
#[test]
fn a_script_flush_under_pipelined_ops_goes_unnoticed() {
    let server = private().start();
    let client = connect(&server.url());
    let working = AtomicUsize::new(WORKERS);
    thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(|| {
                let worked = catch_unwind(AssertUnwindSafe(|| work(&client)));
                // The flushing must end, whatever the result is.
                working.fetch_sub(1, Ordering::Relaxed);
                worked.unwrap_or_else(|panic| resume_unwind(panic));
            });
        }
        let mut raw = server.raw();
        while working.load(Ordering::Relaxed) > 0 {
            assert!(raw.cmd(&["SCRIPT", "FLUSH"]).is_ok());
        }
    });
    let keys = usize::try_from(server.cmd(&["DBSIZE"]).int());
    assert_eq!(keys, Ok(WORKERS), "each has only its number");
}

const WORKERS: usize = 32;

fn work(client: &Client) {
    let key = unique_key("flushed-under");
    let mut last = None;
    for _ in 0..scale(10, 1_000) {
        let guard = client.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
        assert!(Some(guard.fencing_token()) > last);
        last = Some(guard.fencing_token());
        guard.extend(LONG * 2).unwrap();
        guard.release().unwrap();
    }
}

/// Reproduces: the scripts are flushed between any two ops, as by a restart or a failover.
#[test]
fn a_script_flush_between_any_two_requests_goes_unnoticed() {
    for kind in ServerKind::ALL {
        let server = Server::start(kind);
        let client = Client::connect(&server.url()).unwrap();
        let lock = client.lock(unique_key("scripts"));
        let flush = || assert!(server.cmd(&["SCRIPT", "FLUSH"]).is_ok());
        for _ in 0..3 {
            let guard = lock.acquire().unwrap();
            flush();
            assert!(lock.try_acquire().unwrap().is_none());
            flush();
            guard.extend(secs(20)).unwrap();
            flush();
            assert!(lock.inspect().unwrap().held.is_some());
            flush();
            let guard = lock.resume(guard.detach()).unwrap().unwrap();
            flush();
            guard.release().unwrap();
            flush();
            drop(lock.steal().unwrap());
            flush();
            lock.force_release().unwrap();
            flush();
        }
        // Cluster clients and proxies refuse SCRIPT LOAD, so the library must not need it.
        let loaded = server.cmd(&["INFO", "commandstats"]);
        assert!(!loaded.text().unwrap().contains("script|load"), "{kind}");
    }
}

/// Reproduces: a server says NOSCRIPT in its own words, and a client that expects an exact sentence
/// never sends the script.
#[test]
fn only_the_first_word_of_noscript_counts() {
    for error_text in ["No matching script.", "script not found, Captain", "", "\u{6ca1}\u{6709}"] {
        let refusal = format!("-NOSCRIPT {error_text}\r\n");
        let fake = FakeServer::unix(move |_| {
            let refusal = refusal.clone();
            move |command: Vec<Vec<u8>>| answer(&command, &refusal)
        });
        let client = Client::connect(&fake.url()).unwrap();
        let lock = client.lock("k");
        for _ in 0..2 {
            let guard = lock.acquire().unwrap();
            assert_eq!(guard.fencing_token().get(), 7);
            guard.release().unwrap();
        }
        let names: Vec<_> = fake.commands().iter().map(|command| command[0].clone()).collect();
        let count = |name: &[u8]| names.iter().filter(|n| *n == name).count();
        // The expected requests: each script in full, one by name, and in full again, since the
        // server lost all of them.
        assert_eq!((count(b"EVAL"), count(b"EVALSHA"), count(b"SCRIPT")), (4, 1, 0));
    }
}

/// Another error is an error, and no reason to send the script.
#[test]
fn another_refusal_does_not_resend_the_script() {
    let fake = FakeServer::unix(|_| {
        |command: Vec<Vec<u8>>| answer(&command, "-ERR NOSCRIPT is not what I mean\r\n")
    });
    let client = Client::connect(&fake.url()).unwrap();
    let lock = client.lock("k");
    lock.acquire().unwrap().release().unwrap();
    let refused = lock.acquire();
    assert!(matches!(refused, Err(AcquireError::NoQuorum(_))), "{refused:?}");
}

/// The replies of a fake server: it runs scripts that are sent in full, and refuses all that are
/// requested by name.
pub(crate) fn answer(command: &[Vec<u8>], refusal: &str) -> FakeAnswer {
    if command[0] == b"EVALSHA" { refusal.into() } else { fake::obey(command) }
}
