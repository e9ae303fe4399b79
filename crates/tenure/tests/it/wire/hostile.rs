//! A server that answers with a stream without an end. The client's timers still fire, and its
//! memory does not grow. The scenarios have the hostile replies that end.

use std::fs;

use tenure::{LossReason, error::AcquireError};
use tenure_testkit::{FakeServer, Flood, unique_key};

use crate::{
    LIMIT,
    fake::ScriptRequest,
    ms,
    program::{Program, print_line, setting},
    secs,
    servers::{any, connect},
};

/// The programs that these tests start, by name.
pub(crate) const PROGRAMS: &[(&str, fn())] = &[("be flooded", be_flooded)];

/// In KiB: 32 MiB.
const MAX_MEMORY: i64 = 32 * 1_024;

/// A client that only reads would report nothing for as long as the server sends, which is forever.
#[test]
fn an_endless_reply_neither_hides_a_loss_nor_fills_memory() {
    let mut clients = Vec::new();
    for index in 0.. {
        let key = unique_key("flooded");
        let Some((name, flood)) = Flood::all(&key).into_iter().nth(index) else { break };
        let floods = |script: Option<&'static str>| {
            let is_meant =
                move |it: &[Vec<u8>]| ScriptRequest::read(it).map(|it| it.script) == script;
            FakeServer::before(any(), flood.clone(), is_meant)
        };
        let servers = [floods(None), floods(Some("acquire")), floods(Some("renew"))];
        let urls = servers.each_ref().map(FakeServer::url);
        let settings =
            [("GREETING", &*urls[0]), ("ACQUIRE", &urls[1]), ("RENEW", &urls[2]), ("KEY", &key)];
        clients.push((name, Program::start("be flooded", &settings), servers));
    }
    assert!(!clients.is_empty());
    for (name, mut client, _servers) in clients {
        let growth: i64 = client.receive().parse().unwrap();
        assert!(growth < MAX_MEMORY, "{name}: {growth} KiB");
        client.end_well();
    }
}

/// Runs in a process of its own, and prints by how much its memory has grown.
fn be_flooded() {
    let key = setting("KEY");
    // The lease outlasts a stop of the host before it is granted. Its renewals are flooded for 2 s.
    let lock = connect(&setting("RENEW")).lock(&key).ttl(secs(3));
    let guard = lock.acquire_within(LIMIT).unwrap();
    fs::write("/proc/self/clear_refs", "5").unwrap();
    let before = peak_memory();
    for server in ["GREETING", "ACQUIRE"] {
        let lock = connect(&setting(server)).lock(format!("{key}-{server}")).node_limit(ms(100));
        let attempt = lock.try_acquire();
        assert!(matches!(attempt, Err(AcquireError::NoQuorum(_))), "{server}: {attempt:?}");
    }
    assert_eq!(guard.lost(), LossReason::Expired);
    print_line(&(peak_memory() - before).to_string());
}

/// In KiB.
fn peak_memory() -> i64 {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.trim().trim_end_matches(" kB").parse().unwrap()
}
