//! The fast paths of shares: how many commands they run, and how they meet a server's refusals.

use tenure_core::script::Call;
use tenure_core::{RenewalAnswer, Share, wire};

use super::*;
use crate::node::{self, Calls};

#[test]
fn a_free_share_needs_fewer_than_twice_the_commands_of_an_exclusive_lock() {
    let mut node = Node::start(ServerKind::any());
    let exclusive = [acquire(1_000), release()];
    assert_eq!(exclusive.clone().map(|op| commands_of(&mut node, &op)), [5, 3]);
    for share in [Share::READER, Share::new(1, 4).unwrap()] {
        let ops = exclusive.clone().map(|op| by(wire::share_token(&ours(), share), op));
        assert_eq!(ops.map(|op| commands_of(&mut node, &op)), [9, 5]);
    }
}

#[test]
fn a_share_beside_others_runs_no_command_for_waiters() {
    let mut node = Node::start(ServerKind::any());
    node.ask(&by(reader(&theirs()), acquire(9_000))).unwrap();
    let ops = [acquire(1_000), release()].map(|op| by(reader(&ours()), op));
    assert_eq!(ops.map(|op| commands_of(&mut node, &op)), [17, 9]);
}

#[test]
fn a_batch_renews_a_lone_share_with_six_commands() {
    let mut node = Node::start(ServerKind::any());
    let names: Vec<_> = (0..64).map(|nth| format!("file:{nth}")).collect();
    for name in &names {
        node.ask(&at(name, by(reader(&ours()), acquire(1_000)))).unwrap();
    }
    let batch = Op::Renew(names.iter().map(|name| renewal(name)).collect());
    // The script reads the clock once, and checks once that the server is a primary.
    assert_eq!(commands_of(&mut node, &batch), 2 + 6 * names.len());
}

#[test]
fn a_server_out_of_memory_grants_and_renews_shares_on_each_path() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        assert!(node.cmd(&["CONFIG", "SET", "maxmemory", "1"]).is_ok());
        for (name, token) in [("a", ours()), ("b", ours()), ("b", theirs())] {
            tick(&node);
            let reply = node.ask(&at(name, by(reader(&token), acquire(1_000))));
            assert!(matches!(reply, Ok(Reply::Shared { .. })), "{kind}: {reply:?}");
        }
        let renewed = Reply::Renewed(vec![RenewalAnswer::Renewed; 2]);
        assert_eq!(node.ask(&Op::Renew(vec![renewal("a"), renewal("b")])), Ok(renewed), "{kind}");
        for name in ["a", "b"] {
            let reply = node.ask(&at(name, by(reader(&ours()), release())));
            assert!(matches!(reply, Ok(Reply::Released(_))), "{kind}: {reply:?}");
        }
    }
}

#[test]
fn a_server_that_refuses_writes_confirms_nothing_on_any_path() {
    let refusals: [(&[&str], _); 2] = [
        (&["REPLICAOF", "127.0.0.1", "1"], "READONLY"),
        (&["CONFIG", "SET", "min-replicas-to-write", "1"], "NOREPLICAS"),
    ];
    for kind in ServerKind::ALL {
        for (command, code) in refusals {
            let mut node = Node::start(kind);
            for (name, token) in [("alone", ours()), ("two", ours()), ("two", theirs())] {
                node.ask(&at(name, by(reader(&token), acquire(9_000)))).unwrap();
            }
            assert!(node.cmd(command).is_ok());
            let ours = |name, op| at(name, by(reader(&ours()), op));
            for op in [
                ours("free", acquire(1_000)),
                ours("alone", acquire(1_000)),
                ours("alone", release()),
                ours("two", release()),
                Op::Renew(vec![renewal("free"), renewal("alone")]),
            ] {
                let error_text = node.ask(&op).unwrap_err();
                assert!(error_text.contains(code), "{kind}: {op:?}: {error_text}");
            }
        }
    }
}

/// Redis 6 cannot check permissions ahead, so the request must call what a renewal may need.
#[test]
fn the_first_request_of_a_connection_takes_no_fast_path() {
    let mut node = Node::start(ServerKind::any());
    for token in [ours(), theirs()] {
        tick(&node);
        let op = by(reader(&token), acquire(1_000));
        let mut call = Call::new(&op, 1);
        assert!(call.prove_rights());
        let [reset, statistics] = Calls::commands();
        let command = node.command(&call);
        let calls = Calls::read(&node.pipeline(&[reset, command, statistics])[2]);
        assert!(calls.of("zcount") > 0 && calls.of("zrangebyscore") > 2, "{calls:?}");
    }
}

/// Sends the op a moment after the last one, and returns how many commands its script has run.
fn commands_of(node: &mut Node, op: &Op) -> usize {
    tick(node);
    let (request, command) = node.request(op);
    let [reset, statistics] = Calls::commands();
    let mut replies = node.pipeline(&[reset, command, statistics]);
    node::read(op, request, replies.remove(1)).unwrap();
    Calls::read(&replies[1]).total()
}

/// Moves the clock past the last fencing token.
fn tick(node: &Node) {
    node.set_clock(node.now().wall_us + 1_000);
}

fn reader(token: &Token) -> Token {
    wire::share_token(token, Share::READER)
}

/// The same acquisition or release with another token.
fn by(other: Token, mut op: Op) -> Op {
    if let Op::Acquire { token, .. } | Op::Release { token, .. } = &mut op {
        *token = other;
    }
    op
}

fn renewal(name: &str) -> RenewRequest {
    let key = LockKey::new(name).unwrap();
    RenewRequest { key, token: reader(&ours()), ttl: ttl(2_000), retention: None }
}
