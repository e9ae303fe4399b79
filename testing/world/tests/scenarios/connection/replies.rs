//! Replies that are out of order, cut, in pieces, unexpected, or from other kinds of servers.

use std::{cell::Cell, mem, rc::Rc};

use tenure::error::{NodeErrorKind, ReleaseError};
use tenure_world::{Instead, Server, World};

use super::{at_once, byte_by_byte, kind_of, last_words, node_error};
use crate::{LONG, ms, secs};

/// One reply belongs to another request, so no reply on that connection can be trusted any more.
#[test]
fn a_mismatched_reply_ends_the_connection_and_leaves_all_outcomes_unknown() {
    let world = World::new();
    let server = world.server();
    // The first request gets the reply of the second.
    server.corrupt_replies(|command, reply| {
        if command.runs("acquire") && command.mentions("first") { vec![] } else { at_once(reply) }
    });
    let alice = world.client("alice", &server.url());

    let tries = ["first", "second"].map(|key| {
        let lock = alice.lock(key).ttl(LONG);
        let attempt = alice.start(async move { lock.try_acquire().await });
        world.until("it is granted", || server.exists(key));
        attempt
    });

    assert_eq!(tries.map(|it| kind_of(world.finish(it))), [NodeErrorKind::Protocol; 2]);
    world
        .within(ms(100), "both are undone", || !server.exists("first") && !server.exists("second"));
    assert_eq!(alice.route_to(&server).connects(), 2);
}

/// Unexpected messages belong to no request, wherever they appear.
#[test]
fn an_unsolicited_message_is_no_reply() {
    const PUSHES: &[u8] = b">3\r\n$12\r\nsunsubscribe\r\n$1\r\nc\r\n:0\r\n\
        >2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n>2\r\n$10\r\ninvalidate\r\n_\r\n";
    let world = World::new();
    let server = world.server();
    server.corrupt_replies(|_, reply| {
        let around = [PUSHES, &reply, PUSHES].concat();
        vec![(ms(0), Instead::Bytes(around)), (ms(1), Instead::Bytes(PUSHES.to_vec()))]
    });
    let alice = world.client("alice", &server.url());

    for _ in 0..3 {
        let guard = world.finish(alice.lock("k").acquire()).unwrap();
        world.advance(ms(10));
        world.finish(guard.release()).unwrap();
    }

    assert_eq!(alice.route_to(&server).connects(), 1, "a message ended the connection");
}

/// The error says that this is not a Redis server.
#[test]
fn a_server_of_another_protocol_is_reported() {
    for answer in
        ["HTTP/1.1 400 Bad Request\r\n\r\n", "+OK\r\n", "-NOPROTO unsupported protocol version\r\n"]
    {
        let world = World::new();
        let server = world.server();
        server.intercept(move |_| Some(Instead::Bytes(answer.into())));
        let alice = world.client("alice", &server.url());

        let error = node_error(world.finish(alice.lock("k").acquire()));

        assert_eq!(error.kind(), NodeErrorKind::Protocol, "{answer:?}");
        assert!(error.to_string().contains(&server.address()), "{error}");
    }
}

/// The client reads a reply even if the server closes the connection right after it.
///
/// Reproduces: a reply was discarded if the end of the connection was read together with it. "Too
/// many clients" was reported as a broken connection, and a grant as unknown.
#[test]
fn a_reply_right_before_the_end_of_the_connection_is_read() {
    let world = World::new();
    let server = world.server();
    cut_reply(&server, "acquire", usize::MAX);
    let alice = world.client("alice", &server.url());

    let guard = world.finish(alice.lock("k").try_acquire()).unwrap();

    assert!(guard.is_some());
    assert_eq!(alice.route_to(&server).connections(), 0);
}

/// TCP may split the stream anywhere.
#[test]
fn replies_in_single_bytes_are_assembled() {
    let world = World::new();
    let server = world.server();
    server.corrupt_replies(|_, reply| byte_by_byte(&reply, ms(1) / 100));
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k");

    let guard = world.finish(lock.acquire()).unwrap();
    world.finish(guard.extend(LONG)).unwrap();
    assert!(world.finish(lock.inspect()).unwrap().held.is_some());
    world.finish(guard.release()).unwrap();

    assert_eq!(alice.route_to(&server).connects(), 1);
}

/// Lets the first reply to this script end after so many bytes, and the connection with it. The
/// result says afterwards whether that was the whole reply.
fn cut_reply(server: &Server, script: &'static str, bytes: usize) -> Rc<Cell<bool>> {
    let was_whole = Rc::new(Cell::new(false));
    let is_whole = Rc::clone(&was_whole);
    let mut is_first = true;
    server.corrupt_replies(move |command, mut reply| {
        if command.runs(script) && mem::take(&mut is_first) {
            is_whole.set(bytes >= reply.len());
            reply.truncate(bytes);
            return last_words(&reply);
        }
        at_once(reply)
    });
    was_whole
}

#[test]
fn a_grant_cut_at_any_byte_gives_no_guard() {
    for bytes in 0.. {
        let world = World::new();
        let server = world.server();
        let was_whole = cut_reply(&server, "acquire", bytes);
        let alice = world.client("alice", &server.url());

        let attempt = world.finish(alice.lock("k").ttl(LONG).try_acquire());

        if was_whole.get() {
            return assert!(attempt.unwrap().is_some());
        }
        assert_eq!(kind_of(attempt), NodeErrorKind::Disconnected, "{bytes} bytes");
        world.within(secs(1), "the grant is undone", || !server.exists("k"));
    }
}

#[test]
fn a_release_with_a_cut_reply_is_unconfirmed_and_repeated() {
    for bytes in 0.. {
        let world = World::new();
        let server = world.server();
        let was_whole = cut_reply(&server, "release", bytes);
        let alice = world.client("alice", &server.url());
        let guard = world.finish(alice.lock("k").ttl(LONG).acquire()).unwrap();

        let released = world.finish(guard.release());

        if was_whole.get() {
            return released.unwrap();
        }
        assert!(matches!(released, Err(ReleaseError::Unconfirmed(_))), "{bytes}: {released:?}");
        server.take_received();
        world.within(secs(1), "it is repeated", || server.has_received(|it| it.runs("release")));
    }
}
