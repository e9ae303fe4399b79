//! Batches where the server refuses a command. The property test covers all other cases.

use tenure_core::script::{Batch, Call, MemberReply};

use super::*;
use crate::node::read_batch;

fn ask(node: &mut Node, ops: &[Op]) -> Vec<MemberReply> {
    let batch = Batch::new(ops).unwrap();
    let command = node.command(&Call::of_batch(&batch, 7));
    read_batch(&batch, 7, node.pipeline(&[command]).remove(0)).unwrap()
}

fn at(name: &str, mut op: Op) -> Op {
    if let Op::Acquire { key, .. } | Op::Release { key, .. } = &mut op {
        *key = LockKey::new(name).unwrap();
    }
    op
}

#[test]
fn an_error_at_one_lock_is_the_answer_of_that_lock_alone() {
    for kind in Node::kinds() {
        let mut node = Node::start(kind);
        node.cmd(&["HSET", "hash", "a", "b"]);
        // Only a value of another type needs this command.
        assert!(node.cmd(&["ACL", "SETUSER", "default", "-type"]).is_ok());
        let names = ["first", "hash", "last"];
        let freed = released(Release::Released(alice()));
        for (op, expected) in [(acquire(1_000), granted(NOW)), (release(), freed)] {
            let replies = ask(&mut node, &names.map(|name| at(name, op.clone())));
            let [Ok(first), Err(words), Ok(last)] = &replies[..] else { panic!("{replies:?}") };
            assert_eq!([first, last], [&expected; 2], "{kind}");
            assert!(words.contains("'type'") || words.contains("can't run"), "{kind}: {words}");
        }
    }
}

#[test]
fn a_replica_reports_no_lock_of_a_batch_as_free() {
    for kind in Node::kinds() {
        let mut node = Node::start(kind);
        // Nothing listens at port 0.
        assert!(node.cmd(&["REPLICAOF", "127.0.0.1", "0"]).error().is_none());
        let replies = ask(&mut node, &["one", "other"].map(|name| at(name, release())));
        let is_refused =
            |reply: &MemberReply| reply.as_ref().is_err_and(|it| it.contains("READONLY"));
        assert!(replies.len() == 2 && replies.iter().all(is_refused), "{kind}: {replies:?}");
    }
}
