//! Fencing tokens only grow.

use tenure::{LockOptions, Wait, blocking::Client};
use tenure_testkit::{Server, scale, unique_key};

use crate::{
    LIMIT, LONG,
    nodes::{client_of, quorum},
    servers::{self, any, connect, private, with_each_kind},
};

fn next_fencing_token(server: &Server, key: &str) -> u64 {
    let lock = connect(&server.url())
        .lock(key)
        .with_options(LockOptions::new().ttl(LONG).wait(Wait::Within(LIMIT)));
    let guard = lock.acquire().unwrap();
    let fencing_token = guard.fencing_token().get();
    guard.release().unwrap();
    fencing_token
}

fn fence(key: &str) -> String {
    format!("{{{key}}}:tenure.fence")
}

/// The counter is lost with all other data, but the server's clock is not.
#[test]
fn numbers_grow_over_a_flush_and_an_empty_restart() {
    with_each_kind(|kind| {
        let server = Server::start(kind);
        let key = unique_key("amnesia");
        let mut last = next_fencing_token(&server, &key);
        for round in 0..4 {
            if round % 2 == 0 {
                server.cmd(&["FLUSHALL"]);
            } else {
                server.restart_empty();
            }
            let fencing_token = next_fencing_token(&server, &key);
            assert!(fencing_token > last, "{kind}: {fencing_token} after {last}");
            last = fencing_token;
        }
    });
}

#[test]
fn numbers_continue_to_grow_when_all_servers_lose_their_data() {
    let nodes = quorum(5);
    let key = unique_key("all-forget");
    let client = client_of(&nodes);
    let mut last = None;
    for round in 0..scale(4, 100) {
        match round % 2 {
            0 => nodes.servers().iter().for_each(Server::restart_empty),
            _ => nodes.servers().iter().for_each(|node| assert!(node.cmd(&["FLUSHALL"]).is_ok())),
        }
        servers::open(nodes.servers());
        let guard = client.lock(&key).ttl(LONG).acquire_within(LIMIT).unwrap();
        assert!(Some(guard.fencing_token()) > last, "in round {round}");
        last = Some(guard.fencing_token());
        guard.release().unwrap();
    }
}

/// The clock steps back, but the counter does not.
#[test]
fn numbers_grow_while_the_server_clock_steps_back() {
    let server = private().shim().start();
    let key = unique_key("clock-back");
    let mut last = next_fencing_token(&server, &key);
    for _ in 0..5 {
        server.clock().step_ms(-3_600_000);
        let fencing_token = next_fencing_token(&server, &key);
        assert!(fencing_token > last, "{fencing_token} after {last}");
        last = fencing_token;
    }
    assert!(server.cmd(&["PTTL", &fence(&key)]).int() > 0, "the counter lives on, and ends");
}

/// The clock stands still, and every lock of that moment still gets its own fencing token.
#[test]
fn numbers_grow_while_the_server_clock_stands_still() {
    let server = private().shim().start();
    server.clock().freeze();
    let key = unique_key("clock-stands");
    let fencing_tokens: Vec<_> = (0..20).map(|_| next_fencing_token(&server, &key)).collect();
    assert!(fencing_tokens.is_sorted_by(|earlier, later| earlier < later), "{fencing_tokens:?}");
}

#[test]
fn locks_with_similar_names_share_no_counter() {
    let name = unique_key("like");
    let client = Client::connect(&any().url()).unwrap();
    let keys = [name.clone(), format!("{{{name}}}"), format!("{{{{{name}}}"), format!("{name}}}")];
    let guards: Vec<_> = keys.iter().map(|key| client.lock(key).acquire().unwrap()).collect();
    let fences = any().cmd(&["KEYS", &format!("*{name}*:tenure*fence")]);
    assert_eq!(fences.array().len(), keys.len(), "{fences:?}");
    for (key, guard) in keys.iter().zip(guards) {
        let inspection = client.lock(key).inspect().unwrap();
        assert_eq!(inspection.last_number, Some(guard.fencing_token()), "{key}");
        guard.release().unwrap();
    }
}
