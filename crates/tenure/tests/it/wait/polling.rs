//! Servers without messages, or users without permission for channels: waiters poll, and keep their
//! deadlines.

use std::{thread, time::Instant};

use tenure::{LockOptions, blocking::Client};
use tenure_testkit::{Proxy, Server, ServerKind, eventually};

use super::line::{Line, channels, figure, nothing_is_left};
use crate::{
    LIMIT, LONG, ms,
    results::ran_out,
    servers::{exists, scripts},
};

/// Each way to have no channels, on its own server.
fn each(test: impl Fn(&Server) + Sync) {
    let refusals = ["resetchannels", "-subscribe", "-pubsub", "-publish"];
    let kinds = ServerKind::ALL.iter().cycle();
    thread::scope(|scope| {
        let test = &test;
        let ran: Vec<_> = refusals
            .iter()
            .zip(kinds)
            .map(|(refusal, kind)| {
                scope.spawn(move || {
                    let server = Server::start(*kind);
                    let user = ["ACL", "SETUSER", "u", "on", "nopass", "~*", "&*", "+@all"];
                    assert!(server.cmd(&user).is_ok());
                    assert!(server.cmd(&["ACL", "SETUSER", "u", refusal]).is_ok());
                    test(&server);
                })
            })
            .collect();
        for (refusal, ran) in refusals.iter().zip(ran) {
            assert!(ran.join().is_ok(), "{refusal}");
        }
    });
}

fn connect(server: &Server) -> Client {
    let url = server.url().replace("redis+unix://", "redis+unix://u:x@");
    Client::connect(&url).unwrap()
}

#[test]
fn without_channels_waiters_poll_and_are_served() {
    each(|server| {
        let lock = connect(server).lock("k").with_options(LockOptions::new().ttl(LONG));
        for _ in 0..3 {
            let guard = lock.acquire().unwrap();
            let waiters: Vec<_> = (0..3)
                .map(|_| {
                    let lock = connect(server).lock("k").with_options(LockOptions::new().ttl(LONG));
                    thread::spawn(move || lock.acquire_within(LIMIT * 3).unwrap().release())
                })
                .collect();
            let before = scripts(server);
            eventually(LIMIT, "they poll", || scripts(server) > before + 9);
            guard.release().unwrap();
            waiters.into_iter().for_each(|waiter| waiter.join().unwrap().unwrap());
        }
        eventually(LIMIT, "nothing is left", || nothing_is_left(server, "k"));
    });
}

/// A waiter that polls never sleeps past the end of its wait, and leaves nothing behind.
#[test]
fn without_channels_waits_end_at_their_deadlines() {
    each(|server| {
        let holder = connect(server);
        let guard = holder.lock("k").with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
        let client = connect(server);
        for wait in [ms(10), ms(130), ms(700)] {
            let began = Instant::now();
            let missed = client.lock("k").acquire_within(wait);
            assert!(ran_out(&missed), "{missed:?}");
            assert!(began.elapsed() >= wait, "{:?} of {wait:?}", began.elapsed());
        }
        eventually(LIMIT, "nobody is left in the queue", || channels(server, "k").is_empty());
        guard.release().unwrap();
        client.close().unwrap();
        assert!(!exists(server, "k"), "taken after the end");
    });
}

/// The network drops all messages to channels. No waiter is notified, and none relies on that.
/// Nothing expires during this time, so a waiter that gets the lock has polled.
#[test]
fn waiters_poll_where_messages_are_dropped() {
    for kind in ServerKind::ALL {
        let server = Server::start(kind);
        let proxy = Proxy::to(&server);
        proxy.drop_messages();
        let holder = Client::connect(&server.url()).unwrap();
        let waiter = Client::connect(&proxy.url()).unwrap();
        let guard = holder.lock("k").with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
        let mut line = Line::before(holder.lock("k"));
        line.ask(&waiter.lock("k").with_options(LockOptions::new().ttl(LONG)));
        let before = scripts(&server);
        eventually(LIMIT, "it looks", || scripts(&server) > before + 5);
        let began = Instant::now();
        guard.release().unwrap();
        figure("no messages: the next after the release", line.next().at - began, ms(300));
    }
}

/// Only the head of a queue sends another request soon. The others would miss their turn.
#[test]
fn a_waiter_behind_the_head_notices_that_messages_are_dropped() {
    let server = Server::start(ServerKind::Valkey91);
    let proxy = Proxy::to(&server);
    proxy.drop_messages();
    let options = LockOptions::new().ttl(LONG);
    let lock = |url: &str| Client::connect(url).unwrap().lock("k").with_options(options.clone());
    let guard = lock(&server.url()).acquire().unwrap();
    let mut line = Line::before(lock(&server.url()));
    line.join(&lock(&server.url()));
    line.ask(&lock(&proxy.url()));
    let before = scripts(&server);
    eventually(LIMIT, "it polls", || scripts(&server) > before + 8);
    guard.release().unwrap();
    line.was_served_in_order();
}
