//! Sequences at a lock whose callers report timeouts, and whose newcomers draw or bring a head start.

use std::time::Duration;

use proptest::bool;
use proptest::collection::vec;
use proptest::option::weighted;
use proptest::prelude::{Just, Strategy, prop_oneof};
use proptest::sample::select;
use tenure_core::{
    Entry, HolderLabel, Inspect, Op, Policy, Share, Timeouts, Token, Ttl, WaiterInfo, wire,
};

use super::{
    DRAWS, DRAWS_MS, Move, OVERLOAD, Part, Scored, Step, TOMBSTONES, WASTED, Write, clock,
    fencing_token, locks, queue, with_policies, write,
};
use crate::listeners::connections;
use crate::node::START_US;

pub(crate) fn sequences() -> impl Strategy<Value = Vec<Step>> {
    let inspect = Op::Inspect(Inspect::with_entries(locks().remove(0), false));
    let step = prop_oneof![
        16 => acquire().prop_map(Step::Ask).boxed(),
        3 => acquire().prop_map(Step::Again).boxed(),
        14 => release().prop_map(Step::Ask).boxed(),
        2 => Just(Step::Ask(inspect)),
        2 => overload().boxed(),
        2 => wasted().boxed(),
        2 => queue::step().boxed(),
        1 => write::foreign().boxed(),
        1 => clock().prop_map(Step::Clock).boxed(),
    ];
    let pause = prop_oneof![12 => 1..2_000_i64, 3 => 0..400_000_i64, 1 => -400_000..0_i64];
    let timed = (pause, step).prop_map(|(us, step)| [Step::Clock(Move::By(us)), step]);
    with_policies(vec(timed, 8..=32).prop_map(|steps| steps.concat()))
}

/// Writers whose tokens draw all kinds of head starts, a reader, and a permit.
fn token() -> impl Strategy<Value = Token> {
    let token = |digits: u128| wire::token(digits << 112, &HolderLabel::default());
    let mut tokens = [0, 0x4000, 0xc0de, 0xfffe, 0xffff].map(token).to_vec();
    tokens.push(wire::share_token(&token(0x8000), Share::READER));
    tokens.push(wire::share_token(&token(0x1234), Share::new(1, 2).unwrap()));
    select(tokens)
}

/// Mostly the same entry, so that a release finds it.
fn entry() -> impl Strategy<Value = Entry> {
    let grant_ttl = Ttl::new(Duration::from_secs(1)).unwrap();
    let usual = Entry { channel: connections().remove(0), grant_ttl };
    prop_oneof![6 => Just(usual), 1 => queue::entry()]
}

fn acquire() -> impl Strategy<Value = Op> {
    let backdate = prop_oneof![
        6 => (0..3_000_000_u64).prop_map(Duration::from_micros),
        1 => select(vec![Duration::ZERO, Duration::MAX]),
    ];
    let waiter_info = (entry(), weighted(0.1, queue::ticket()), weighted(0.3, backdate)).prop_map(
        |(entry, ticket, backdate)| {
            let ticket = ticket.and_then(wire::ticket);
            WaiterInfo { entry, ticket, backdate, previous: None, suspect: None }
        },
    );
    (token(), weighted(0.05, fencing_token()), waiter_info).prop_map(
        |(token, proposal, waiter_info)| Op::Acquire {
            key: locks().remove(0),
            proposal: proposal.filter(|_| token.share().is_none()),
            token,
            policy: Policy::default(),
            ttl: Ttl::new(Duration::from_secs(30)).unwrap(),
            waiter_info: Some(waiter_info),
        },
    )
}

fn release() -> impl Strategy<Value = Op> {
    let count = select(vec![0, 1, 1, 1, 7, 8, u32::MAX]);
    let wait = select(vec![0, 9, 100, 1_000, 1_000, 5_000, 60_000]).prop_map(Duration::from_millis);
    let timeouts = (count, wait).prop_map(|(count, longest_wait)| Timeouts { count, longest_wait });
    (token(), weighted(0.8, entry()), bool::weighted(0.1), weighted(0.6, timeouts)).prop_map(
        |(token, entry, leave_tombstone, timeouts)| Op::Release {
            key: locks().remove(0),
            token,
            policy: Policy::default(),
            entries: entry.into_iter().collect(),
            leave_tombstone,
            cool_down: None,
            fencing_token: None,
            timeouts,
        },
    )
}

/// An overload that began before the sequence. With a digit other than 8, its mark does not count.
fn overload() -> impl Strategy<Value = Step> {
    let left_ms = select(vec![100, 1_000, 5_000, 6_000]);
    (left_ms, select(vec![7, 8, 8, 9])).prop_map(|(left_ms, digit)| {
        let end = Scored((START + left_ms) / 10 * 10 + digit, OVERLOAD.to_vec());
        add(vec![end, Scored(START + DRAWS_MS, DRAWS.to_vec())])
    })
}

/// A row of wasted grants that began before the sequence.
fn wasted() -> impl Strategy<Value = Step> {
    (1..=3_u64).prop_map(|count| add(vec![Scored(START / 10 * 10 + count, WASTED.to_vec())]))
}

fn add(members: Vec<Scored>) -> Step {
    Step::Foreign(locks().remove(0), Part::Queue, Write::Add(members))
}

/// The score of a tombstone at the beginning of a sequence.
const START: u64 = TOMBSTONES + START_US / 1_000;
