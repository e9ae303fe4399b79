//! The check of the marker on servers that were replicas. Replication is too slow for the random
//! sequences, so one server goes through each kind of past, and meets each kind of marker there.

use std::time::Duration;

use tenure_core::{
    MARKER_KEY, MarkerCheck, MarkerFound, MarkerMode, Op, ReplicaHistory, Reply, ServerIdentity,
};
use tenure_testkit::{Server, ServerKind, eventually};

use crate::node::Node;

#[test]
fn the_script_matches_the_rule_after_each_past() {
    for kind in ServerKind::ALL {
        let primary = Server::builder(kind).tcp().args(["--repl-diskless-sync-delay", "0"]).start();
        let mut node = Node::start(kind);
        for event in PAST {
            event.happen(&mut node, &primary);
            assert_eq!(difference(&mut node), None, "{kind}, after {event:?}");
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Renamed,
    Replicated,
    StatsReset,
}

/// Leads through each combination of a second id and received bytes.
const PAST: [Event; 5] =
    [Event::Renamed, Event::Replicated, Event::Renamed, Event::Replicated, Event::StatsReset];

impl Event {
    fn happen(self, node: &mut Node, primary: &Server) {
        let last: &[&str] = match self {
            Self::Renamed => &["DEBUG", "CHANGE-REPL-ID"],
            Self::StatsReset => &["CONFIG", "RESETSTAT"],
            Self::Replicated => {
                let port = primary.port().unwrap().to_string();
                assert!(node.cmd(&["REPLICAOF", "127.0.0.1", &port]).is_ok());
                let is_synced = || field(&node.server, "master_link_status:") == "up";
                eventually(Duration::from_secs(60), "it is a replica", is_synced);
                &["REPLICAOF", "NO", "ONE"]
            }
        };
        assert!(node.cmd(last).is_ok());
    }
}

fn field(server: &Server, name: &str) -> String {
    let info = server.cmd(&["INFO"]);
    let line = info.text().unwrap().lines().find_map(|line| line.strip_prefix(name));
    line.unwrap().trim().to_owned()
}

/// The first case in which the script and the rule differ.
fn difference(node: &mut Node) -> Option<String> {
    let identity = node.identity();
    let second_replid = &field(&node.server, "master_replid2:");
    let bytes: u64 = field(&node.server, "total_net_repl_input_bytes:").parse().unwrap();
    for replid in [&identity.replid, second_replid, "ab"] {
        let receipts =
            [format!("{replid} {bytes}"), format!("{replid} {bytes}0"), format!("cd {bytes}")];
        for receipt in receipts.iter().map(|text| Some(text.as_bytes())).chain([None]) {
            let history = ReplicaHistory { second_replid, received_bytes: Some(bytes), receipt };
            for run_id in [&identity.run_id, "ef"] {
                let marker = format!("0 {replid} 1000 0 0 new {run_id} 5 5");
                let found =
                    checks().find_map(|check| differs(node, &identity, &history, &marker, check));
                if found.is_some() {
                    return found;
                }
            }
        }
    }
    None
}

fn checks() -> impl Iterator<Item = MarkerCheck> {
    [MarkerMode::Check, MarkerMode::Peek, MarkerMode::Open].into_iter().flat_map(|mode| {
        [false, true].map(|is_durable| MarkerCheck {
            span_ms: 1_000,
            client_ms: 9_000,
            database: 0,
            is_durable,
            mode,
        })
    })
}

/// How the answer or the keys after one check differ from the rule's, if they do.
fn differs(
    node: &mut Node,
    identity: &ServerIdentity,
    history: &ReplicaHistory<'_>,
    marker: &str,
    check: MarkerCheck,
) -> Option<String> {
    const RECEIPT_KEY: &[u8] = ReplicaHistory::RECEIPT_KEY;
    assert!(node.cmd(&[b"SET", MARKER_KEY, marker.as_bytes()]).is_ok());
    match history.receipt {
        Some(receipt) => node.cmd(&[b"SET", RECEIPT_KEY, receipt]),
        None => node.cmd(&[b"DEL", RECEIPT_KEY]),
    };
    let found = MarkerFound::Text(marker.as_bytes());
    let verdict = check.verdict(found, Some(identity), history, node.now().ttl_ms);
    let expected = (
        verdict.eligibility,
        Some(verdict.marker.as_deref().unwrap_or(marker).as_bytes()),
        verdict.receipt.as_deref().map(str::as_bytes).or(history.receipt),
    );
    let reply = node.ask(&Op::Clock.checked(check));
    let Ok(Reply::Checked { eligibility, .. }) = reply else { return Some(format!("{reply:?}")) };
    let keys = node.cmd(&[b"MGET", MARKER_KEY, RECEIPT_KEY]);
    let seen = (eligibility, keys.array()[0].bytes(), keys.array()[1].bytes());
    (seen != expected).then(|| format!("{marker}, {history:?}, {check:?}: {seen:?}, {verdict:?}"))
}
