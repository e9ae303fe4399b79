//! Inspecting the queue.

use tenure_core::{FenceFault, Inspect, Source, Waiter, wire};

use super::*;

fn waiter(token: &Token, ticket: u64) -> Waiter {
    wire::waiter(holder(token), wire::ticket(ticket).unwrap())
}

#[test]
fn inspect_lists_waiters_in_order() {
    let row = |name, waiting: Seen, waiters: Vec<Waiter>| {
        let mut inspection = wire::inspection(NOW, Source::Primary);
        inspection.held = Some(held(bob(), Some(500)));
        inspection.last_number = Some(fencing_token(7));
        inspection.waiting = Some(u64::try_from(waiters.len()).unwrap());
        inspection.waiters = waiters;
        let keys = [token(&theirs(), 500), fence(7, 5_000), waiting];
        Case(name, keys.clone(), inspect(), Reply::Inspected(inspection), keys, vec![])
    };
    let junk = wire::waiter(foreign(b"junk"), wire::ticket(7).unwrap());
    check(&[
        row("nobody", nothing(), vec![]),
        row(
            "dead or alive: it notifies nobody",
            queue(&[waits(5, &dave(), dead()), waits(6, &carol(), live(1))], 9),
            vec![waiter(&dave(), 5), waiter(&carol(), 6)],
        ),
        row(
            "tombstones do not wait",
            queue(&[waits(5, &carol(), live(1)), tombstone(&dave(), 5)], 9),
            vec![waiter(&carol(), 5)],
        ),
        row("what is no entry is shown as it is", queue(&[(7, b"junk x".to_vec())], 9), vec![junk]),
        row(
            "large round tickets",
            queue(&[waits(5_000_000_000_000_000, &carol(), live(1))], 9),
            vec![waiter(&carol(), 5_000_000_000_000_000)],
        ),
    ]);
}

/// `inspect` does not report a lock as free if an acquire would be refused.
#[test]
fn inspect_reports_what_prevents_a_grant() {
    let row = |name, fencing_token_at: Seen, queue_at: Seen, fault| {
        let mut inspection = wire::inspection(NOW, Source::Primary);
        let is_last = fencing_token_at == fence(FencingToken::MAX.get(), 500);
        inspection.last_number = is_last.then_some(FencingToken::MAX);
        inspection.waiting = Some(0);
        inspection.fault = Some(fault);
        let keys = [nothing(), fencing_token_at, queue_at];
        Case(name, keys.clone(), inspect(), Reply::Inspected(inspection), keys, vec![])
    };
    check(&[
        row("no number", text("x", 500), nothing(), FenceFault::Value),
        row("a hash for a number", hash(500), nothing(), FenceFault::Type),
        row(
            "the last number",
            fence(FencingToken::MAX.get(), 500),
            nothing(),
            FenceFault::Exhausted,
        ),
        row("a hash for a queue", nothing(), hash(9), FenceFault::Queue),
        row("a text for a queue, and no number", text("x", 9), text("x", 9), FenceFault::Queue),
    ]);
}

/// A user without write access and a replica prove nothing. The replies tell them apart, and they
/// answer only on request.
#[test]
fn an_inspection_says_whether_it_is_verified() {
    let stale = Op::Inspect(Inspect::with_entries(lock(), true));
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        for before in [token(&theirs(), 500), nothing()] {
            let reads = |node: &mut Node, from: Source| {
                let Ok(Reply::Inspected(inspection)) = node.ask(&stale) else {
                    panic!("{kind}: not inspected");
                };
                assert_eq!(inspection.source, from, "{kind}");
                assert_eq!(inspection.held.is_some(), before != nothing(), "{kind}");
                assert_eq!(node.ask(&inspect()).is_ok(), from == Source::Primary, "{kind}");
            };
            node.reset();
            put(&mut node, &[before.clone(), fence(7, 500)]);
            reads(&mut node, Source::Primary);
            node.cmd(&["ACL", "SETUSER", "default", "-@write", "+eval", "+evalsha"]);
            reads(&mut node, Source::Unverified);
            node.cmd(&["ACL", "SETUSER", "default", "+@all"]);
            assert!(node.cmd(&["REPLICAOF", "127.0.0.1", "1"]).is_ok());
            reads(&mut node, Source::Replica);
            assert!(node.cmd(&["REPLICAOF", "NO", "ONE"]).is_ok());
        }
    }
}

#[test]
fn inspect_lists_the_first_hundred_and_counts_all() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let crowd: Vec<_> = (0..150).map(|i| (i, format!("{i} a 1").into_bytes())).collect();
        put(&mut node, &[nothing(), nothing(), queue(&crowd, 9)]);
        let Ok(Reply::Inspected(inspection)) = node.ask(&inspect()) else {
            panic!("{kind}: not inspected");
        };
        assert_eq!(inspection.waiting, Some(150), "{kind}");
        let listed = (0..100_u64)
            .map(|i| wire::waiter(foreign(i.to_string().as_bytes()), wire::ticket(i).unwrap()));
        assert_eq!(inspection.waiters, listed.collect::<Vec<_>>(), "{kind}");
    }
}

/// Scores that no client of ours writes: the script still replies, and the queue still works.
#[test]
fn odd_scores_are_read_as_tickets() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let mine = entry(live(0)).member(&ours());
        for (score, ticket) in [("-5", 0), ("-inf", 0), ("1.5", 2), ("inf", NOW)] {
            node.reset();
            put(&mut node, &[token(&theirs(), 500), fence(7, 5_000)]);
            node.cmd(&[b"ZADD", &wire::queue_key(&lock())[..], score.as_bytes(), &mine]);
            assert!(matches!(node.ask(&inspect()), Ok(Reply::Inspected(_))), "{kind}");
            let inspection = queued(held(bob(), Some(500)), ticket, 0);
            assert_eq!(node.ask(&join(first_time())), Ok(inspection), "{kind}: {score}");
        }
    }
}
