//! Batches where the server lacks or refuses a command. The property test covers all other cases.

use tenure_core::script::{Batch, Call, MemberReply};
use tenure_core::{FenceFault, wire};

use super::*;
use crate::node::read_batch;

fn ask(node: &mut Node, ops: &[Op]) -> Vec<MemberReply> {
    let batch = Batch::new(ops).unwrap();
    let command = node.command(&Call::of_batch(&batch, 7));
    read_batch(&batch, 7, node.pipeline(&[command]).remove(0)).unwrap()
}

#[test]
fn an_error_at_one_lock_is_the_answer_of_that_lock_alone() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        node.cmd(&["HSET", "hash", "a", "b"]);
        // Only a value of another type needs this command.
        assert!(node.cmd(&["ACL", "SETUSER", "default", "-type"]).is_ok());
        let names = ["first", "hash", "last"];
        let freed = released(Release::Released(alice()));
        for (op, expected) in [(acquire(1_000), granted(NOW)), (release(), freed)] {
            let replies = ask(&mut node, &names.map(|name| at(name, op.clone())));
            let [Ok(first), Err(error_text), Ok(last)] = &replies[..] else {
                panic!("{replies:?}")
            };
            assert_eq!([first, last], [&expected; 2], "{kind}");
            assert!(
                error_text.contains("'type'") || error_text.contains("can't run"),
                "{kind}: {error_text}"
            );
        }
    }
}

#[test]
fn a_replica_reports_no_lock_of_a_batch_as_free() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        // Nothing listens at port 0.
        assert!(node.cmd(&["REPLICAOF", "127.0.0.1", "0"]).error().is_none());
        let replies = ask(&mut node, &["one", "other"].map(|name| at(name, release())));
        let is_refused =
            |reply: &MemberReply| reply.as_ref().is_err_and(|it| it.contains("READONLY"));
        assert!(replies.len() == 2 && replies.iter().all(is_refused), "{kind}: {replies:?}");
    }
}

const NAMES: [&str; 3] = ["one", "two", "three"];

/// Acquires and releases three locks in two batches. Returns the server's `INFO commandstats`.
fn cycle(node: &mut Node) -> String {
    let replies = ask(node, &NAMES.map(|name| at(name, acquire(1_000))));
    assert_eq!(replies, NAMES.map(|_| Ok(granted(NOW))));
    for name in NAMES {
        assert_eq!(node.cmd(&["PTTL", name]).int(), 1_000);
    }
    let replies = ask(node, &NAMES.map(|name| at(name, release())));
    assert_eq!(replies, NAMES.map(|_| Ok(released(Release::Released(alice())))));
    assert_eq!(node.cmd(&["DBSIZE"]).int(), 3, "the fence keys");
    node.cmd(&["INFO", "commandstats"]).text().unwrap().to_owned()
}

#[test]
fn a_user_without_mget_is_never_refused() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        assert!(node.cmd(&["ACL", "SETUSER", "default", "-mget"]).is_ok());
        assert!(cycle(&mut node).contains("_set:calls=6,"), "{kind}");
        assert_eq!(node.cmd(&["ACL", "LOG"]).array().len(), 0, "{kind}");
    }
}

#[test]
fn a_batch_does_without_renamed_commands() {
    for kind in ServerKind::ALL {
        let mut node = Node::start_with(kind, &["--rename-command", "MGET", "other-mget"]);
        assert!(cycle(&mut node).contains("_set:calls=6,"), "{kind}");
    }
}

#[test]
fn a_batch_calls_no_optional_command_where_scripts_cannot_check_permissions() {
    const AS_BEFORE_REDIS_7: &str = "local redis = {call = redis.call, pcall = redis.pcall}\n";
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        node.load(|script| format!("{AS_BEFORE_REDIS_7}{}", script.text));
        let statistics = cycle(&mut node);
        assert!(!statistics.contains("_mget"), "{kind}");
    }
}

#[test]
fn a_server_without_memory_grants_no_lock_of_a_batch() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        assert!(node.cmd(&["CONFIG", "SET", "maxmemory", "1"]).is_ok());
        let ops = NAMES.map(|name| at(name, acquire(1_000)));
        let command = node.command(&Call::of_batch(&Batch::new(&ops).unwrap(), 7));
        let reply = node.pipeline(&[command]).remove(0);
        assert!(
            reply.error().is_some_and(|error_text| error_text.contains("OOM")),
            "{kind}: {reply:?}"
        );
        assert_eq!(node.cmd(&["DBSIZE"]).int(), 0, "{kind}");
    }
}

#[test]
fn the_releases_of_a_quorum_look_for_waiters_once() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        ask(&mut node, &NAMES.map(|name| at(name, acquire(1_000))));
        let mut ops = NAMES.map(|name| at(name, release()));
        for op in &mut ops {
            if let Op::Release { fencing_token, .. } = op {
                *fencing_token = FencingToken::new(START_US);
            }
        }
        assert!(ask(&mut node, &ops).iter().all(Result::is_ok), "{kind}");
        let statistics = node.cmd(&["INFO", "commandstats"]);
        assert!(statistics.text().unwrap().contains("|numsub:calls=1,"), "{kind}: {statistics:?}");
    }
}

/// The random sequences seldom damage a fence key in a batch whose other locks are all usual.
#[test]
fn a_damaged_fence_key_fails_its_own_lock() {
    let fence = wire::fence_key(&LockKey::new("two").unwrap());
    let hash: &[&[u8]] = &[b"HSET", &fence, b"a", b"b"];
    let word: &[&[u8]] = &[b"SET", &fence, b"x"];
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        for (damage, fault) in [(hash, FenceFault::Type), (word, FenceFault::Value)] {
            node.reset();
            for name in ["one", "three"] {
                let other = wire::fence_key(&LockKey::new(name).unwrap());
                node.cmd(&[b"SET".as_slice(), &other, (NOW - 1).to_string().as_bytes()]);
            }
            node.cmd(damage);
            let replies = ask(&mut node, &NAMES.map(|name| at(name, acquire(1_000))));
            let expected = [granted(NOW), Reply::Faulty(fault), granted(NOW)].map(Ok);
            assert_eq!(replies, expected, "{kind}");
        }
    }
}
