//! Services that hide a cluster behind one address.

use std::{
    io::{self, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    thread,
};

use tenure::{Level, LossReason};
use tenure_core::topology::Slot;
use tenure_testkit::{Refusal, RefusingProxy, Server, ServerKind, eventually, unique_key};

use super::{TTL, lock, outlast};
use crate::{
    LIMIT,
    servers::{self, connect},
    wait::line::Line,
};

/// The address of a proxy that turns the server's mode into `standalone`.
fn disguised(server: &Server) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("redis://{}", listener.local_addr().unwrap());
    let port = server.port().unwrap();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let Ok(mut server) = TcpStream::connect(("127.0.0.1", port)) else { return };
            let mut from = client.try_clone().unwrap();
            let mut to = server.try_clone().unwrap();
            thread::spawn(move || io::copy(&mut from, &mut to));
            thread::spawn(move || {
                let mut chunk = [0; 16 * 1024];
                while let Ok(count @ 1..) = server.read(&mut chunk) {
                    let text = String::from_utf8_lossy(&chunk[..count]);
                    let text = text.replace("$7\r\ncluster\r\n", "$10\r\nstandalone\r\n");
                    drop(client.write_all(text.as_bytes()));
                }
            });
        }
    });
    url
}

/// redisson/redisson#6867
#[test]
fn no_lease_is_lost_behind_a_proxy_that_hides_a_cluster() {
    let server = Server::builder(ServerKind::Redis70).cluster().start();
    let client = connect(&disguised(&server));
    let hold = |_| client.lock(unique_key("hidden")).ttl(TTL).acquire_within(LIMIT).unwrap();
    let guards: Vec<_> = (0..200).map(hold).collect();
    // Only the server's report can show its loss within the test.
    let watched = client.lock("watched").ttl(crate::LONG).acquire().unwrap();
    outlast(3 * TTL);
    guards.iter().for_each(|guard| guard.ensure_held().unwrap());
    assert_eq!(servers::calls(&server, "cluster|slots"), 0, "the disguise works");
    server.cmd(&["DEL", "watched"]);
    eventually(LIMIT, "the loss is reported", || watched.ensure_held().is_err());
    assert_eq!(watched.lost(), LossReason::Gone);
}

/// spring-projects/spring-integration#10471
#[test]
fn waiters_are_notified_where_a_channel_must_be_in_the_slot_of_its_script() {
    let server = Server::builder(ServerKind::Valkey91).cluster().password("secret").start();
    let proxy = RefusingProxy::to(&server, |command| {
        if !command[0].starts_with(b"EVAL") {
            return None;
        }
        let key = &command[3];
        let mut words = command[4..].iter().flat_map(|word| word.split(|byte| *byte == b' '));
        let is_elsewhere = |word: &[u8]| word.ends_with(b":2") && Slot::of(word) != Slot::of(key);
        words
            .any(is_elsewhere)
            .then(|| Refusal::Error("CROSSSLOT a channel of another slot".into()))
    });
    let url = proxy.url().replace("//", "//:secret@");
    let guard = lock(&url, "k").acquire().unwrap();
    let mut line = Line::before(lock(&url, "k"));
    for _ in 0..5 {
        line.join(&lock(&url, "k"));
    }
    let messages = servers::calls(&server, "spublish");
    guard.release().unwrap();
    line.was_served_in_order();
    assert!(servers::calls(&server, "spublish") >= messages + 5);
    assert_eq!(lock(&url, "k").nodes().unwrap()[0].level, Some(Level::A));
}
