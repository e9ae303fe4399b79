//! Events at the queue of a lock.

use std::time::Duration;

use proptest::collection::vec;
use proptest::option::weighted;
use proptest::prelude::{Just, Strategy, any, prop_oneof};
use proptest::sample::select;
use tenure_core::{
    Channel, CoolDown, Entry, ForceRelease, Inspect, LockKey, Op, Policy, Poll, Token, Ttl,
    WaiterInfo, wire,
};

use super::{
    FIRST_TICKET, Listen, Move, OTHERS, Part, Scored, Step, TOMBSTONE_MS, TOMBSTONES, Write,
    fencing_token, locks, tokens, ttl, write,
};
use crate::listeners::{LINES, channels, connections};
use crate::node::START_US;

/// Events while many clients wait for one lock.
pub(super) fn step() -> impl Strategy<Value = Step> {
    let by = prop_oneof![3 => 0..2_000_000_i64, 1 => -1_000_000..0_i64];
    let part = prop_oneof![3 => Just(Part::Lock), 1 => Just(Part::Queue)];
    let clock = prop_oneof![
        2 => by.prop_map(Move::By),
        3 => (lock(), part, -1..=1_i64).prop_map(|(key, part, ms)| Move::ToEnd(key, part, ms)),
        1 => (lock(), -1..=1_i64).prop_map(|(key, ms)| Move::ToOld(key, ms)),
    ];
    let foreign = (lock(), write()).prop_map(|(key, write)| Step::Foreign(key, Part::Queue, write));
    prop_oneof![
        20 => op().boxed(),
        3 => clock.prop_map(Step::Clock).boxed(),
        3 => foreign.boxed(),
        1 => write::foreign().boxed(),
        2 => listen().boxed(),
    ]
}

/// Ops that meet at a queue.
pub(super) fn op() -> impl Strategy<Value = Step> {
    let hold = (lock(), token(), ttl());
    let ask = prop_oneof![
        10 => join().boxed(),
        4 => release().boxed(),
        2 => (hold.clone(), any::<bool>())
            .prop_map(|((key, token, ttl), any)| Op::Steal { key, token, policy: Policy::default(), ttl, any }),
        3 => hold.prop_map(|(key, token, ttl)| Op::Acquire {
            key,
            token, policy: Policy::default(),
            ttl,
            proposal: None,
            waiter_info: None,
        }),
        1 => force_release(lock()).boxed(),
        1 => lock().prop_map(|key| Op::Inspect(Inspect::with_entries(key, false))),
        1 => lock().prop_map(|key| Op::Inspect(Inspect::of_holder(key))),
        1 => poll().boxed(),
    ];
    let again = prop_oneof![1 => join().boxed(), 1 => poll().boxed()];
    prop_oneof![5 => ask.prop_map(Step::Ask), 2 => again.prop_map(Step::Again)]
}

pub(super) fn force_release(lock: impl Strategy<Value = LockKey>) -> impl Strategy<Value = Op> {
    (lock, token(), any::<bool>()).prop_map(|(key, token, any)| {
        Op::ForceRelease(ForceRelease { key, token, policy: Policy::default(), any })
    })
}

/// Nearly always the first lock, sometimes the second: some ops concern two.
fn lock() -> impl Strategy<Value = LockKey> + Clone {
    prop_oneof![
        8 => Just(locks().remove(0)),
        2 => Just(locks().remove(1)),
        1 => select(locks())
    ]
}

fn token() -> impl Strategy<Value = Token> + Clone {
    select(tokens())
}

fn join() -> impl Strategy<Value = Op> {
    (lock(), token(), ttl(), weighted(0.1, fencing_token()), waiter_info()).prop_map(
        |(key, token, ttl, proposal, waiter_info)| Op::Acquire {
            key,
            token,
            policy: Policy::default(),
            ttl,
            proposal,
            waiter_info: Some(waiter_info),
        },
    )
}

/// A poll for a few waiters, which sometimes contains the same one twice.
pub(super) fn poll() -> impl Strategy<Value = Op> {
    let poll =
        (lock(), token(), entry()).prop_map(|(key, token, entry)| Poll { key, token, entry });
    vec(poll, 1..=4).prop_map(Op::Poll)
}

/// A release of a token with all the entries that it may have, or with few of them.
pub(super) fn release() -> impl Strategy<Value = Op> {
    let leave_tombstone = prop_oneof![4 => Just(false), 1 => Just(true)];
    let cool_down = (token(), 1_u64..2_000).prop_map(|(token, ms)| CoolDown { token, ms });
    let cool_down = weighted(0.1, cool_down);
    (
        lock(),
        token(),
        vec(entry(), 0..=3),
        leave_tombstone,
        cool_down,
        weighted(0.3, fencing_token()),
    )
        .prop_map(|(key, token, entries, leave_tombstone, cool_down, fencing_token)| {
            Op::Release {
                key,
                token,
                policy: Policy::default(),
                entries,
                leave_tombstone,
                cool_down,
                fencing_token,
                timeouts: None,
            }
        })
}

pub(super) fn waiter_info() -> impl Strategy<Value = WaiterInfo> {
    (entry(), weighted(0.3, ticket()), weighted(0.5, entry()), weighted(0.2, channel())).prop_map(
        |(entry, ticket, previous, suspect)| WaiterInfo {
            entry,
            ticket: ticket.and_then(wire::ticket),
            backdate: None,
            previous,
            suspect,
        },
    )
}

pub(super) fn entry() -> impl Strategy<Value = Entry> {
    // There are few different entries, so that a waiter finds its earlier one.
    let grant_ttl = prop_oneof![6 => Just(1_000), 1 => Just(10), 1 => Just(5_000)];
    let channel = prop_oneof![2 => select(connections()[..2].to_vec()), 3 => channel()];
    (channel, grant_ttl).prop_map(|(channel, ms)| Entry {
        channel,
        grant_ttl: Ttl::new(Duration::from_millis(ms)).unwrap(),
    })
}

/// The channel of some connection. At first, the first four have a subscriber.
fn channel() -> impl Strategy<Value = Channel> {
    prop_oneof![2 => Just(connections().remove(0)), 3 => select(connections())]
}

/// Tickets as they arise while the clock stands still, and some that only other clients would
/// write.
pub(super) fn ticket() -> impl Strategy<Value = u64> {
    prop_oneof![
        8 => START_US - 3..START_US + 8,
        1 => select(vec![0, 1, 5_000_000_000_000_000, 7_000_000_000_000_000]),
        1 => TOMBSTONES - 2..TOMBSTONES,
    ]
}

/// The subscriptions change.
pub(super) fn listen() -> impl Strategy<Value = Step> {
    let index = 0..channels().len();
    let listen = prop_oneof![
        4 => index.clone().prop_map(Listen::Open),
        3 => index.prop_map(Listen::Close),
        1 => (0..LINES).prop_map(Listen::Cut),
    ];
    listen.prop_map(Step::Listen)
}

/// Other clients write values at the queue's key that can be read as a queue.
pub(super) fn write() -> impl Strategy<Value = Write> {
    let member = (score(), member()).prop_map(|(score, member)| Scored(score, member));
    let buried = prop_oneof![3 => Just(&b""[..]), 2 => Just(&b" released"[..])];
    let tombstone = (tombstone_score(), token(), buried)
        .prop_map(|(score, token, end)| Scored(score, [b"!", token.as_bytes(), end].concat()));
    let members = prop_oneof![
        8 => vec(member, 1..=4),
        8 => vec(tombstone, 1..=3),
        12 => turn_of_others(),
    ];
    let end = select(vec![1_u64, 1_000, 90_000, 91_000]);
    prop_oneof![
        9 => (members, 0..4).prop_map(|(members, put)| match put {
            0 => Write::Put(members),
            _ => Write::Add(members),
        }),
        6 => crowd(),
        1 => end.prop_map(Write::Expire),
        1 => Just(Write::Persist),
        1 => Just(Write::Delete),
    ]
}

/// The member that stands for other libraries: first in the queue, during its turn, or as nobody
/// would write it. With a waiter, and often with the time at which one of them was last seen.
fn turn_of_others() -> impl Strategy<Value = Vec<Scored>> {
    let now = START_US / 1_000;
    let score = prop_oneof![
        8 => Just(START_US - 600),
        2 => score(),
        4 => now - 1..now + 2,
        2 => select(vec![now + 300, now + 1_000, FIRST_TICKET - 1, FIRST_TICKET]),
    ];
    let waiter = (token(), entry()).prop_map(|(token, entry)| entry.member(&token));
    (score, weighted(0.7, tombstone_score()), waiter).prop_map(|(score, seen, waiter)| {
        let seen = seen.map(|seen| Scored(seen, [b"!", OTHERS].concat()));
        let both = [Scored(score, OTHERS.to_vec()), Scored(START_US - 1, waiter)];
        both.into_iter().chain(seen).collect()
    })
}

/// Dead entries, slightly fewer or more than one script removes: before all others, or behind the
/// first.
fn crowd() -> impl Strategy<Value = Write> {
    let counts = select(vec![1, 15, 16, 17, 63, 64, 65, 70, 70, 130]);
    (counts, select(vec![START_US - 500, START_US + 1])).prop_map(|(count, least)| {
        let scored = |i| Scored(least + i, format!("x{i}@ tenure:dead 9").into());
        Write::Add((0..count).map(scored).collect())
    })
}

fn score() -> impl Strategy<Value = u64> {
    prop_oneof![
        6 => START_US - 3..START_US + 8,
        1 => select(vec![0, 1, 5_000_000_000_000_000, 7_000_000_000_000_000]),
        2 => TOMBSTONES - 2..TOMBSTONES + 1,
        2 => tombstone_score(),
    ]
}

fn tombstone_score() -> impl Strategy<Value = u64> {
    let now = TOMBSTONES + START_US / 1_000;
    let old = now - TOMBSTONE_MS;
    prop_oneof![
        4 => old - 1..old + 2,
        2 => now - 1..now + 2,
        1 => select(vec![TOMBSTONES, 1 << 53]),
    ]
}

/// Members that our clients write, members that they would not write, and entries without a valid
/// token.
fn member() -> impl Strategy<Value = Vec<u8>> {
    let ours = (token(), entry()).prop_map(|(token, entry)| entry.member(&token));
    let strangers = (select(vec!["x", "!x", "~"]), channel(), select(vec!["1", "1000", MAX]))
        .prop_map(|(token, channel, grant_ttl)| format!("{token} {channel} {grant_ttl}").into());
    prop_oneof![2 => ours, 2 => strangers, 3 => select(malformed())]
}

/// Members that differ in one detail from those of our clients.
fn malformed() -> Vec<Vec<u8>> {
    let channel = connections()[0].to_string();
    let grant_ttls =
        ["", "0", "05", "1x", "-1", "1e3", "+5", "5 ", " 5", "5\n", "5.0", "5 5", TOO_LONG];
    let mut malformed: Vec<Vec<u8>> =
        grant_ttls.iter().map(|grant_ttl| format!("a {channel} {grant_ttl}").into()).collect();
    for token in ["", " a", "a a", "\u{e9}", "a\0", "a\t", "\x7f"] {
        malformed.push(format!("{token} {channel} 5").into());
    }
    malformed.push([b"\xff ", channel.as_bytes(), b" 5"].concat());
    for other in ["", "x", "!", "a b", "5"] {
        malformed.push(other.into());
    }
    malformed.extend(tokens().iter().map(|token| token.as_bytes().to_vec()));
    malformed
}

/// The longest valid provisional grant, and the shortest invalid one.
const MAX: &str = "999999999999999";
const TOO_LONG: &str = "1000000000000000";
