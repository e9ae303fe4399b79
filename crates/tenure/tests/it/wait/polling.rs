//! Waiters whose user has no permission for channels poll.

use std::thread;

use tenure::{LockOptions, blocking::Client};
use tenure_testkit::{Server, ServerKind, eventually};

use super::line::nothing_is_left;
use crate::{LIMIT, LONG, servers::scripts};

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
