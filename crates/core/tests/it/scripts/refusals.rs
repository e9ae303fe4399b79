//! What the scripts and the server refuse, and that a refusal leaves nothing behind.

use tenure_core::Confirm;
use tenure_core::RenewalAnswer;
use tenure_core::script::Call;

use super::*;

/// A key without an expiry would be held forever, so the script checks the TTL itself.
#[test]
fn an_invalid_ttl_is_refused_by_the_script() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let before = [token(&ours(), 500), fence(7, 500)];
        let invalid = ["0", "-1", "", "x", "nan", "-inf", "0x0", "1s", "1e3", "1.5", "inf"];
        for ttl in invalid {
            for op in [acquire(10), steal(10), resume(10)] {
                node.reset();
                put(&mut node, &before);
                let kept = node.read_keys(&[lock()]);
                let command = with_ttl(&node, &op, ttl);
                let reply = node.cmd(&command);
                assert!(reply.error().is_some(), "{kind}: {op:?} with TTL {ttl:?}: {reply:?}");
                assert_eq!(node.read_keys(&[lock()]), kept, "{kind}: {op:?} with TTL {ttl:?}");
            }
            // The script refuses only this renewal of the batch.
            node.reset();
            put(&mut node, &before);
            let good = RenewRequest {
                key: lock(),
                token: ours(),
                ttl: super::ttl(600),
                retention: Some(Retention::DAY),
            };
            let op = Op::Renew(vec![RenewRequest { ttl: super::ttl(10), ..good.clone() }, good]);
            let command = with_ttl(&node, &op, ttl);
            let reply = node.cmd(&command);
            let Ok(Reply::Renewed(answers)) = crate::node::read(&op, 1, reply) else {
                panic!("{kind}: TTL {ttl:?}: no renewals");
            };
            assert!(matches!(answers[0], RenewalAnswer::Refused(_)), "{kind}: {ttl:?}");
            assert_eq!(answers[1], RenewalAnswer::Renewed, "{kind}: {ttl:?}");
        }
        // For a free lock, `SET` refuses them. That uses up a fencing token, but leaves no lock.
        for ttl in invalid {
            node.reset();
            let command = with_ttl(&node, &acquire(10), ttl);
            let reply = node.cmd(&command);
            assert!(reply.error().is_some(), "{kind}: TTL {ttl:?}: {reply:?}");
            assert_eq!(node.read_keys(&[lock()]).0[0], nothing(), "{kind}: TTL {ttl:?}");
        }
    }
}

#[test]
fn a_denied_read_of_the_queue_is_an_error_and_no_fault_of_its_key() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        put(&mut node, &[token(&theirs(), 500), fence(7, 500)]);
        assert!(node.cmd(&["ACL", "SETUSER", "default", "-zscore", "-zcount"]).is_ok());
        for op in [acquire(1_000), inspect()] {
            let error_text = node.ask(&op).unwrap_err();
            assert!(
                error_text.contains("can't run") || error_text.contains("permission"),
                "{kind}: {error_text}"
            );
        }
    }
}

#[test]
fn a_server_out_of_memory_grants_nothing_and_still_renews() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        put(&mut node, &[token(&ours(), 500), fence(7, 500)]);
        assert!(node.cmd(&["CONFIG", "SET", "maxmemory", "1"]).is_ok());

        let renewed = Reply::Renewed(vec![RenewalAnswer::Renewed]);
        assert_eq!(node.ask(&renew(1_000)), Ok(renewed), "{kind}");
        let raised = [token(&ours(), 1_000), fence(7, DAY + 1_000)];
        assert_eq!(node.read_keys(&[lock()]).0, raised, "{kind}");
        assert_eq!(node.ask(&acquire(2_000)), Ok(granted(7)), "{kind}: coming back");

        let by_force = node.ask(&steal(1_000)).unwrap_err();
        assert!(by_force.contains("OOM"), "{kind}: {by_force}");
        let kept = [token(&ours(), 2_000), fence(7, DAY + 2_000)];
        assert_eq!(node.read_keys(&[lock()]).0, kept, "{kind}: nothing is stolen by half");

        assert!(matches!(node.ask(&release()), Ok(Reply::Released(_))), "{kind}");
        let refused = node.ask(&acquire(1_000)).unwrap_err();
        assert!(refused.contains("OOM"), "{kind}: {refused}");
        let left = (vec![nothing(), fence(7, DAY + 2_000)], 1);
        assert_eq!(node.read_keys(&[lock()]), left, "{kind}: no lock, and the same number");
    }
}

#[test]
fn a_user_without_a_command_gets_an_error_and_leaves_nothing() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let held = [token(&ours(), 500), fence(7, 500)];
        let free = [nothing(), nothing()];
        for (command, before, op) in [
            ("getrange", &held, acquire(1_000)),
            ("exists", &free, acquire(1_000)),
            ("time", &free, acquire(1_000)),
            ("set", &free, acquire(1_000)),
            ("set", &held, steal(1_000)),
            ("pexpire", &held, acquire(1_000)),
            ("pexpire", &held, renew(1_000)),
            ("del", &held, release()),
            ("del", &held, force_release()),
            ("getrange", &held, release()),
            ("getrange", &held, inspect()),
            ("getrange", &held, confirm()),
            ("set", &held, confirm()),
            ("time", &held, confirm()),
        ] {
            node.reset();
            put(&mut node, before);
            assert!(node.cmd(&["ACL", "SETUSER", "default", &format!("-{command}")]).is_ok());
            let message = node.ask(&op);
            assert!(node.cmd(&["ACL", "SETUSER", "default", "+@all"]).is_ok());
            let error_text = message.unwrap_err();
            // Inside a script, no server replies NOPERM.
            let reason = if node.is_older_than_7_2() {
                "The user executing the script can't run this command"
            } else {
                "ERR ACL failure in script: "
            };
            assert!(error_text.contains(reason), "{kind}: {op:?} without {command}: {error_text}");
            assert_eq!(node.read_keys(&[lock()]).0, *before, "{kind}: {op:?} without {command}");
        }
        // Without GETRANGE, only this renewal is refused.
        put(&mut node, &held);
        node.cmd(&["ACL", "SETUSER", "default", "-getrange"]);
        let Ok(Reply::Renewed(answers)) = node.ask(&renew(1_000)) else {
            panic!("{kind}: no renewals");
        };
        assert!(matches!(answers[..], [RenewalAnswer::Refused(_)]), "{kind}: {answers:?}");
    }
}

/// Permission for the lock's key alone is not enough, and one forbidden key refuses a whole batch.
#[test]
fn a_user_without_a_key_gets_an_error_before_anything_runs() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let held = [token(&ours(), 500), fence(7, 500)];
        put(&mut node, &held);
        let free = LockKey::new("order:8").unwrap();
        let renewal = |key| RenewRequest {
            key,
            token: ours(),
            ttl: ttl(1_000),
            retention: Some(Retention::DAY),
        };
        let batch = Op::Renew(vec![renewal(lock()), renewal(free)]);
        for (keys, op) in [("~order:*", acquire(1_000)), ("~*order:7*", batch)] {
            node.cmd(&["ACL", "SETUSER", "default", "resetkeys", keys]);
            let error_text = node.ask(&op).unwrap_err();
            node.cmd(&["ACL", "SETUSER", "default", "allkeys"]);
            assert!(error_text.starts_with("NOPERM"), "{kind}: {op:?} with {keys}: {error_text}");
            assert_eq!(node.read_keys(&[lock()]).0, held, "{kind}: {op:?} with {keys}");
        }
    }
}

/// With `min-replicas-to-write`, an isolated primary refuses every write.
#[test]
fn a_primary_without_its_replicas_grants_nothing() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let held = [token(&ours(), 500), fence(7, 500)];
        for (before, op) in [
            ([nothing(), fence(7, 500)], acquire(1_000)),
            (held.clone(), acquire(1_000)),
            (held.clone(), resume(1_000)),
            (held.clone(), steal(1_000)),
            (held.clone(), confirm()),
            (held.clone(), renew(1_000)),
            (held.clone(), release()),
            (held, force_release()),
        ] {
            node.reset();
            put(&mut node, &before);
            assert!(node.cmd(&["CONFIG", "SET", "min-replicas-to-write", "1"]).is_ok());
            let error_text = node.ask(&op).unwrap_err();
            assert!(node.cmd(&["CONFIG", "SET", "min-replicas-to-write", "0"]).is_ok());
            assert!(error_text.starts_with("NOREPLICAS"), "{kind}: {op:?}: {error_text}");
            assert_eq!(node.read_keys(&[lock()]).0, before, "{kind}: {op:?}");
        }
    }
}

/// Otherwise a replica could report a lock as free that was not replicated yet.
#[test]
fn a_replica_answers_nothing_that_may_be_stale() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        // No server listens there. The replica keeps its data, and waits.
        assert!(node.cmd(&["REPLICAOF", "127.0.0.1", "1"]).is_ok());
        for op in [
            acquire(1_000),
            resume(1_000),
            steal(1_000),
            confirm(),
            renew(1_000),
            release(),
            force_release(),
            inspect(),
        ] {
            let error_text = node.ask(&op).unwrap_err();
            assert!(error_text.contains("READONLY"), "{kind}: {op:?}: {error_text}");
        }
    }
}

/// Reproduces: a primary is demoted; in the same millisecond a holder asks for what it has already,
/// so that the script writes nothing, and the server refuses nothing.
#[test]
fn a_demoted_primary_confirms_no_lease() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        put(&mut node, &[token(&ours(), 1_000), fence(7, 90_000_000)]);
        assert!(node.cmd(&["REPLICAOF", "127.0.0.1", "1"]).is_ok());
        for op in [acquire(1_000), resume(1_000), confirm(), renew(1_000)] {
            let error_text = node.ask(&op).unwrap_err();
            assert!(error_text.contains("READONLY"), "{kind}: {op:?}: {error_text}");
        }
    }
}

/// Requests more than the last number of these tables.
fn confirm() -> Op {
    Op::Confirm(Confirm {
        key: lock(),
        token: ours(),
        policy: POLICY,
        ttl: ttl(1_000),
        fencing_token: fencing_token(9),
    })
}

/// The command of an op whose first TTL is replaced by this text.
fn with_ttl(node: &Node, op: &Op, ttl: &str) -> Vec<Vec<u8>> {
    let mut command = node.command(&Call::new(op, 1));
    let token = command.iter().position(|word| word == ours().as_bytes()).unwrap();
    command[if matches!(op, Op::Renew(_)) { token - 2 } else { token + 1 }] = ttl.into();
    command
}
