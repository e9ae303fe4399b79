//! Connections that end, hang and return.

use std::{
    net::{Ipv4Addr, TcpListener},
    thread,
};

use tenure::{LockOptions, NodeErrorKind, ReleaseError, Wait, blocking};
use tenure_testkit::{FakeAnswer, FakeServer, Proxy, eventually, unique_key};

use crate::{
    LIMIT, LONG,
    fake::{self, ScriptRequest},
    ms,
    results::kind_of,
    secs,
    servers::{any, connect, get, private},
};

fn waiting(client: &blocking::Client) -> blocking::Lock {
    client
        .lock(unique_key("reconnect"))
        .with_options(LockOptions::new().ttl(LONG).wait(Wait::Within(LIMIT)))
}

/// A server that is down fails the first op, and not `connect`.
#[test]
fn connecting_succeeds_while_a_server_is_down() {
    let nobody = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let port = nobody.local_addr().unwrap().port();
    drop(nobody);
    for url in [format!("redis://127.0.0.1:{port}"), "redis+unix:///nonexistent/socket".into()] {
        let client = connect(&url);
        for _ in 0..3 {
            let lock = client.lock(unique_key("down"));
            assert_eq!(kind_of(lock.try_acquire()), NodeErrorKind::Unreachable);
            assert!(lock.inspect().is_err());
        }
        // The wait has no limit, but no server ever named a holder, so the address is probably
        // wrong.
        assert_eq!(kind_of(client.lock(unique_key("down")).acquire()), NodeErrorKind::Unreachable);
        client.close().unwrap();
    }
}

/// The same client works as soon as the server does.
#[test]
fn a_server_that_comes_up_later_is_found() {
    let server = private().start();
    let client = connect(&server.url());
    server.kill();
    assert_eq!(kind_of(waiting(&client).try_acquire()), NodeErrorKind::Unreachable);
    thread::scope(|scope| {
        let attempt = scope.spawn(|| waiting(&client).acquire());
        server.start_again();
        attempt.join().unwrap().unwrap().release().unwrap();
    });
}

/// After each fault the same client works again, and its leases are unchanged.
#[test]
fn the_connection_is_reopened_after_each_failure() {
    let proxy = Proxy::to(any());
    let client = connect(&proxy.url());
    let held = waiting(&client).acquire().unwrap();
    let troubles: [(&str, &dyn Fn()); 5] = [
        ("cut", &|| proxy.cut()),
        ("half open", &|| proxy.half_open()),
        ("black hole", &|| proxy.black_hole()),
        ("no replies", &|| proxy.drop_replies()),
        ("refused", &|| {
            proxy.refuse();
            proxy.cut();
        }),
    ];
    for (name, begin) in troubles {
        begin();
        // Whatever the error is, it does not say that another client holds the lock.
        let attempt = client
            .lock(unique_key("in-trouble"))
            .with_options(LockOptions::new().ttl(ms(400)))
            .try_acquire();
        assert!(!matches!(attempt, Ok(None)), "{name}: contention");
        proxy.heal();
        waiting(&client).acquire().expect(name).release().expect(name);
        held.extend(LONG * 2).expect(name);
        assert_eq!(held.ensure_held().map_err(|loss| loss.reason), Ok(()), "{name}");
    }
    let key = std::str::from_utf8(held.key().as_bytes()).unwrap().to_owned();
    assert_eq!(get(any(), &key).bytes(), Some(held.token().as_bytes()));
    held.release().unwrap();
}

/// The first connection accepts commands and never replies. The peer is alive, so the system does
/// not close it.
#[test]
fn two_time_outs_in_a_row_end_a_connection() {
    let fake = FakeServer::unix(|connection| {
        move |command: Vec<Vec<u8>>| match ScriptRequest::read(&command) {
            Some(_) if connection == 0 => FakeAnswer::Send(Vec::new()),
            _ => fake::obey(&command),
        }
    });
    let client = connect(&fake.url());
    let lock = client.lock(unique_key("silent")).with_options(LockOptions::new().ttl(ms(200)));
    assert_eq!(kind_of(lock.try_acquire()), NodeErrorKind::TimedOut);
    let guard =
        lock.with_options(lock.options().clone().wait(Wait::Within(LIMIT))).acquire().unwrap();
    assert!(fake.accepted() >= 2);
    drop(guard);
}

/// The first connection answers its first script late, together with the next one.
fn answers_late_once() -> FakeServer {
    FakeServer::unix(|connection| {
        let mut is_next = connection == 0;
        let mut late = Vec::new();
        move |command: Vec<Vec<u8>>| match (ScriptRequest::read(&command), fake::obey(&command)) {
            (Some(_), FakeAnswer::Send(reply)) if std::mem::take(&mut is_next) => {
                late = reply;
                FakeAnswer::Send(Vec::new())
            }
            (_, FakeAnswer::Send(reply)) => {
                FakeAnswer::Send([std::mem::take(&mut late), reply].concat())
            }
            (_, answer) => answer,
        }
    })
}

/// A waiter must not send its next op over the connection of the previous one, where the server may
/// run it later. So a waiter does not wait for a second time-out.
#[test]
fn one_time_out_ends_the_connection_only_for_a_waiter() {
    for (wait, connections) in [(Wait::Within(ms(0)), 1), (Wait::Within(LIMIT), 2)] {
        let fake = answers_late_once();
        // Its time limit is 2 s, and nothing else here takes that long.
        let lock = connect(&fake.url())
            .lock(unique_key("late-once"))
            .with_options(LockOptions::new().ttl(secs(40)).wait(wait));
        if connections == 1 {
            assert_eq!(kind_of(lock.acquire()), NodeErrorKind::TimedOut);
        }
        lock.acquire().unwrap().release().unwrap();
        assert_eq!(fake.accepted(), connections, "{wait:?}");
    }
}

/// A server that accepts connections and never greets. Ops that wait for the greeting are never
/// sent, so none of them times out on the wire.
///
/// Reproduces: only ops that had been sent counted as time-outs. A client with a password, or with
/// a connection to kill, waited for such a greeting forever.
#[test]
fn a_connection_without_a_greeting_is_closed() {
    let fake = FakeServer::tcp(|connection| {
        move |command: Vec<Vec<u8>>| match connection {
            0 => FakeAnswer::Send(Vec::new()),
            _ => fake::obey(&command),
        }
    });
    let url = fake.url().replace("redis://", "redis://:password@");
    let guard = waiting(&connect(&url)).acquire().expect("the second connection is greeted");
    assert_eq!(fake.accepted(), 2);
    guard.release().unwrap();
}

/// Each connection ends after its first reply. Later requests use the next one, and the client
/// repeats there all requests without a reply.
#[test]
fn a_request_during_a_blip_is_sent_over_the_next_connection() {
    let fake = FakeServer::tcp(|_| {
        move |command: Vec<Vec<u8>>| match (ScriptRequest::read(&command), fake::obey(&command)) {
            (Some(_), FakeAnswer::Send(reply)) => FakeAnswer::SendAndClose(reply),
            (_, answer) => answer,
        }
    });
    let client = connect(&fake.url());
    for _ in 0..20 {
        let guard = waiting(&client).acquire().expect("over one of the connections");
        let token = guard.token().clone();
        match guard.release() {
            Ok(()) => {}
            Err(ReleaseError::Unconfirmed(e))
                if e.first().kind() == NodeErrorKind::Disconnected => {}
            other => panic!("a blip is no loss: {other:?}"),
        }
        eventually(LIMIT, "it is released", || {
            fake::asked(&fake.commands()).iter().any(|asked| asked.is("release", token.as_str()))
        });
    }
    assert!(fake.accepted() >= 40);
}
