//! The search for a successor watch in long queues: below each of its limits, at it, and above it.

use tenure_core::{NodeTime, Stored, StoredValue, Table};
use tenure_testkit::ServerKind;

use super::*;

/// Alice releases the lock, and Bob's connection gets it. Its other waiters are behind him, with
/// Carol after `before` of them. Dave is the last waiter, if he waits.
struct LongQueue {
    before: u64,
    has_dave: bool,
    /// Whether Alice has waited over Bob's connection.
    is_own: bool,
    watch: Option<Token>,
}

fn cases() -> Vec<LongQueue> {
    let mut cases = Vec::new();
    for (is_own, limit) in [(true, 16), (false, 4_096)] {
        let case = |before, has_dave, watch| LongQueue { before, has_dave, is_own, watch };
        cases.push(case(limit - 1, true, Some(carol())));
        cases.push(case(limit, true, Some(dave())));
        cases.push(case(limit, false, None));
    }
    // The short cut sees 4 entries. Then a script reads 3, 9, 27 and at most 64 at a time.
    for before in [1, 2, 3, 4, 11, 12, 38, 39, 102, 103, 167] {
        cases.push(LongQueue { before, has_dave: true, is_own: false, watch: Some(carol()) });
    }
    cases
}

impl LongQueue {
    fn members(&self) -> Vec<(u64, Vec<u8>)> {
        let label = HolderLabel::new("crowd").unwrap();
        let crowd = |nth: u64| waits(NOW - 9_000 + nth, &wire::token(nth.into(), &label), live(0));
        let mut members = vec![waits(NOW - 9_001, &theirs(), live(0))];
        members.extend((0..self.before).map(crowd));
        members.push(waits(NOW - 4, &carol(), live(1)));
        members.push(waits(NOW - 3, &wire::token(1 << 100, &label), live(0)));
        if self.has_dave {
            members.push(waits(NOW - 2, &dave(), live(2)));
        }
        members.push((NOW - 1, wire::OTHERS.into()));
        members
    }

    fn release(&self) -> Op {
        Op::Release {
            key: lock(),
            token: ours(),
            policy: POLICY,
            entries: vec![entry(live(if self.is_own { 0 } else { 3 }))],
            leave_tombstone: false,
            cool_down: None,
            fencing_token: None,
            timeouts: None,
        }
    }

    fn expected(&self) -> Vec<String> {
        let watch = self.watch.iter().map(|token| successor_watch(0, token, 0).text());
        [grant(0, &theirs()).text()].into_iter().chain(watch).collect()
    }
}

/// The first case in which the scripts of this node notify other waiters than they should.
fn first_difference(node: &mut Node, listeners: &mut Listeners) -> Option<usize> {
    // The short cut of a release is not taken after a number with so few digits.
    let fences = [nothing(), fence(7, 5_000)];
    cases().iter().position(|case| {
        fences.iter().any(|fence| {
            node.reset();
            put(node, &[token(&ours(), 1_000), fence.clone(), queue(&case.members(), EXTRA)]);
            node.ask(&case.release()).unwrap();
            let mark = listeners.mark();
            node.cmd(&mark);
            let published = listeners.published().into_iter().map(|(_, text)| text);
            let published: Vec<_> = published.collect();
            listeners.received();
            published != case.expected()
        })
    })
}

#[test]
fn the_scripts_find_a_successor_watch_within_their_limits_or_at_the_end() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let mut listeners = Listeners::start(&node.server);
        assert_eq!(first_difference(&mut node, &mut listeners), None, "{kind}");
    }
}

#[test]
fn a_user_without_zrangebyscore_finds_the_same_successor_watches() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let mut listeners = Listeners::start(&node.server);
        let user =
            ["ACL", "SETUSER", "poor", "on", "nopass", "~*", "&*", "+@all", "-zrangebyscore"];
        assert!(node.cmd(&user).is_ok() && node.cmd(&["AUTH", "poor", "x"]).is_ok(), "{kind}");
        assert_eq!(first_difference(&mut node, &mut listeners), None, "{kind}");

        node.reset();
        let members = [waits(5, &carol(), live(1)), tombstone(&dave(), 0)];
        put(&mut node, &[token(&ours(), 1_000), nothing(), queue(&members, EXTRA)]);
        node.ask(&release()).unwrap();
        let (keys, _) = node.read_all_keys(&[lock()]);
        assert_eq!(keys[2].members, members[1..], "{kind}: a tombstone is no dead waiter");
    }
}

#[test]
fn the_model_finds_the_same_successor_watches() {
    for (nth, case) in cases().iter().enumerate() {
        let mut table = Table::default();
        let row = table.row_mut(&lock());
        let stored = |value| Some(Stored { value, ends_ms: None });
        row.lock = stored(StoredValue::Bytes(ours().as_bytes().to_vec()));
        row.queue = stored(StoredValue::Sorted(case.members().into_iter().collect()));
        let at = NodeTime { ttl_ms: NOW / 1_000, wall_us: NOW };
        let (_, sent) = table.apply(at, &|_| true, &case.release());
        assert_eq!(
            sent.iter().map(Notification::text).collect::<Vec<_>>(),
            case.expected(),
            "{nth}"
        );
    }
}
