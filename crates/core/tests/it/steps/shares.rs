//! Events at a lock that readers, holders of permits and writers want.

use std::time::Duration;

use proptest::collection::vec;
use proptest::option::weighted;
use proptest::prelude::{Just, Strategy, any, prop_oneof};
use proptest::sample::select;
use tenure_core::{
    Entry, ForceRelease, HolderLabel, Inspect, LockKey, Op, Policy, RenewRequest, Retention, Share,
    Token, Ttl, WaiterInfo, wire,
};

use super::{DAY_MS, Move, Part, Scored, Step, Write, locks, queue, tokens, with_policies, write};
use crate::listeners::connections;
use crate::node::START_US;

/// Scores from these on are the limits of shares, and their ends in milliseconds.
const LIMITS: u64 = 10_000_000_000;
pub(crate) const ENDS: u64 = 20_000_000_000;

pub(crate) fn sequences() -> impl Strategy<Value = Vec<Step>> {
    let foreign_queue = queue::write().prop_map(|write| Step::Foreign(lock(), Part::Queue, write));
    let step = prop_oneof![
        16 => acquire(share()).prop_map(Step::Ask).boxed(),
        5 => acquire(share()).prop_map(Step::Again).boxed(),
        8 => release(share()).prop_map(Step::Ask).boxed(),
        4 => renew().prop_map(Step::Ask).boxed(),
        3 => resume().prop_map(Step::Ask).boxed(),
        6 => of_writer().prop_map(Step::Ask).boxed(),
        2 => Just(Step::Ask(Op::Inspect(Inspect::with_entries(lock(), false)))),
        1 => Just(Step::Ask(Op::Inspect(Inspect::of_holder(lock())))),
        5 => clock().prop_map(Step::Clock).boxed(),
        2 => prop_oneof![ended_shares(), waiting_readers()].boxed(),
        2 => foreign_queue.boxed(),
        2 => write::foreign().boxed(),
        1 => queue::listen().boxed(),
    ];
    with_policies(vec(step, 1..=32))
}

/// Sequences at a busy semaphore, in which most requests take the short cuts of the scripts. Some
/// waiters name a suspect, often just as a share has ended.
pub(crate) fn busy_sequences() -> impl Strategy<Value = Vec<Step>> {
    let permit = |token: &Token| wire::share_token(token, Share::new(1, 2).unwrap());
    let token =
        prop_oneof![6 => select(tokens().iter().map(permit).collect::<Vec<_>>()), 1 => share()];
    let step = prop_oneof![
        12 => acquire_at(token.clone(), weighted(0.95, usual_place())).prop_map(Step::Ask).boxed(),
        3 => acquire(token.clone()).prop_map(Step::Again).boxed(),
        4 => release(token).prop_map(Step::Ask).boxed(),
        2 => of_writer().prop_map(Step::Ask).boxed(),
        3 => (-1..=1_i64).prop_map(|ms| Step::Clock(Move::ToEndOfShare(lock(), ms))).boxed(),
        1 => queue::listen().boxed(),
    ];
    // A short cut needs a clock that has passed the last fencing token.
    let timed = (1..2_000_i64, step).prop_map(|(us, step)| [step, Step::Clock(Move::By(us))]);
    with_policies(vec(timed, 4..=32).prop_map(|steps| steps.concat()))
}

/// Sequences at several locks that are often free, or held by a group without a queue. So the fast
/// paths meet waiters, shares that have ended, and users that lack a command.
pub(crate) fn quiet_sequences() -> impl Strategy<Value = Vec<Step>> {
    let key = || prop_oneof![9 => select(locks()[..2].to_vec()), 1 => select(locks())];
    let of = |writer: usize, share| wire::share_token(&tokens()[writer], share);
    let permits = of(2, Share::new(2, 3).unwrap());
    let token = move || prop_oneof![6 => Just(of(0, Share::READER)), 3 => Just(of(1, Share::READER)), 2 => Just(permits.clone()), 1 => share()];
    let plain_release = token().prop_map(|token| release_of(token, Vec::new(), false));
    let at_one_lock = prop_oneof![
        12 => acquire_at(token(), weighted(0.5, usual_place())).boxed(),
        7 => plain_release.boxed(),
        1 => release(token()).boxed(),
    ];
    let renewal =
        (key(), token(), ttl(), any::<bool>()).prop_map(|(key, token, ttl, with_fence)| {
            RenewRequest { key, token, ttl, retention: with_fence.then_some(Retention::DAY) }
        });
    let at_each_lock = (token(), ttl()).prop_map(|(token, ttl)| {
        let renewal = |key| RenewRequest { key, token: token.clone(), ttl, retention: None };
        Op::Renew(locks().into_iter().map(renewal).collect())
    });
    let of_shares = prop_oneof![
        1 => at_each_lock.boxed(),
        7 => (key(), at_one_lock).prop_map(|(key, op)| moved(key, op)).boxed(),
        2 => vec(renewal, 1..=6).prop_map(Op::Renew).boxed(),
    ];
    let longest = Ttl::new(Duration::from_millis(Ttl::MAX_MS - 1_000 * DAY_MS)).unwrap();
    let for_ages = token().prop_map(move |token| Op::Acquire {
        key: lock(),
        token,
        policy: Policy::default(),
        ttl: longest,
        proposal: None,
        waiter_info: None,
    });
    let step = prop_oneof![
        60 => of_shares.clone().prop_map(Step::Ask).boxed(),
        12 => (select(COMMANDS.to_vec()), of_shares).prop_map(|(command, op)| Step::Denied(command, op)).boxed(),
        8 => (key(), of_writer()).prop_map(|(key, op)| Step::Ask(moved(key, op))).boxed(),
        10 => (key(), 0..=1_i64).prop_map(|(key, ms)| Step::Clock(Move::ToEndOfShare(key, ms))).boxed(),
        2 => key().prop_map(|key| Step::Foreign(key, Part::Lock, Write::Delete)).boxed(),
        1 => for_ages.prop_map(Step::Ask).boxed(),
        1 => waiting_readers().boxed(),
        1 => queue::listen().boxed(),
    ];
    // Not every step passes the last fencing token, which the fast path to a free lock needs.
    let pause = prop_oneof![9 => 1..2_000_i64, 1 => -2_000..=0_i64];
    let timed = (pause, step).prop_map(|(us, step)| [step, Step::Clock(Move::By(us))]);
    with_policies(vec(timed, 8..=40).prop_map(|steps| steps.concat()))
}

/// The commands of the fast paths of shares.
const COMMANDS: [&str; 14] = [
    "del",
    "exists",
    "get",
    "getrange",
    "pexpire",
    "pttl",
    "set",
    "time",
    "zadd",
    "zcount",
    "zrange",
    "zrangebyscore",
    "zrem",
    "zscore",
];

/// The same op at another lock.
fn moved(to: LockKey, mut op: Op) -> Op {
    if let Op::Acquire { key, .. }
    | Op::Release { key, .. }
    | Op::Steal { key, .. }
    | Op::ForceRelease(ForceRelease { key, .. }) = &mut op
    {
        *key = to;
    }
    op
}

/// Mostly that of a newcomer.
fn usual_place() -> impl Strategy<Value = WaiterInfo> {
    let suspect = weighted(0.2, select(connections()[..2].to_vec()));
    (queue::entry(), suspect).prop_map(|(entry, suspect)| WaiterInfo {
        entry,
        ticket: None,
        backdate: None,
        previous: None,
        suspect,
    })
}

fn lock() -> LockKey {
    locks().remove(0)
}

/// Three readers, and permits under limits that disagree. Each is a writer's token with terms.
fn share() -> impl Strategy<Value = Token> + Clone {
    let of = |permits, limit| Share::new(permits, limit).unwrap();
    let readers = [0, 1, 2].map(|writer| (writer, Share::READER));
    let permits = [(1, of(1, 2)), (2, of(1, 3)), (3, of(2, 3)), (3, of(1, 1)), (0, of(3, 5))];
    let shares = readers.into_iter().chain(permits);
    let tokens = shares.map(|(writer, share)| wire::share_token(&tokens()[writer], share));
    select(tokens.collect::<Vec<_>>())
}

fn ttl() -> impl Strategy<Value = Ttl> + Clone {
    let ms = select(vec![10, 1_000, 30_000, 30_000, 30_001, 60_000]);
    ms.prop_map(|ms| Ttl::new(Duration::from_millis(ms)).unwrap())
}

fn acquire(token: impl Strategy<Value = Token>) -> impl Strategy<Value = Op> {
    acquire_at(token, weighted(0.7, queue::waiter_info()))
}

fn acquire_at(
    token: impl Strategy<Value = Token>,
    waiter_info: impl Strategy<Value = Option<WaiterInfo>>,
) -> impl Strategy<Value = Op> {
    (token, ttl(), waiter_info).prop_map(|(token, ttl, waiter_info)| Op::Acquire {
        key: lock(),
        token,
        policy: Policy::default(),
        ttl,
        proposal: None,
        waiter_info,
    })
}

fn release(token: impl Strategy<Value = Token>) -> impl Strategy<Value = Op> {
    let leave_tombstone = prop_oneof![4 => Just(false), 1 => Just(true)];
    (token, vec(queue::entry(), 0..=3), leave_tombstone)
        .prop_map(|(token, entries, leave_tombstone)| release_of(token, entries, leave_tombstone))
}

fn release_of(token: Token, entries: Vec<Entry>, leave_tombstone: bool) -> Op {
    Op::Release {
        key: lock(),
        token,
        policy: Policy::default(),
        entries,
        leave_tombstone,
        cool_down: None,
        fencing_token: None,
        timeouts: None,
    }
}

/// The shares of one renewal have one retention, or none.
fn renew() -> impl Strategy<Value = Op> {
    (vec((share(), ttl()), 1..=4), any::<bool>()).prop_map(|(shares, keeps_fencing_token)| {
        let retention = keeps_fencing_token.then_some(Retention::DAY);
        let request = |(token, ttl)| RenewRequest { key: lock(), token, ttl, retention };
        Op::Renew(shares.into_iter().map(request).collect())
    })
}

fn resume() -> impl Strategy<Value = Op> {
    let policy = Policy::default();
    (share(), ttl()).prop_map(move |(token, ttl)| Op::Resume { key: lock(), token, policy, ttl })
}

fn of_writer() -> impl Strategy<Value = Op> {
    let policy = Policy::default();
    let steal = move |(token, ttl)| Op::Steal { key: lock(), token, policy, ttl, any: false };
    prop_oneof![
        5 => acquire(select(tokens())),
        5 => release(select(tokens())),
        1 => (select(tokens()), ttl()).prop_map(steal),
        2 => queue::force_release(Just(lock())),
    ]
}

fn clock() -> impl Strategy<Value = Move> {
    prop_oneof![
        2 => (-1_000_000..2_000_000_i64).prop_map(Move::By),
        1 => (-1..=1_i64).prop_map(|ms| Move::ToEnd(lock(), Part::Lock, ms)),
        5 => (-1..=1_i64).prop_map(|ms| Move::ToEndOfShare(lock(), ms)),
    ]
}

fn readers(count: u64) -> impl Iterator<Item = (u64, Token)> {
    let label = HolderLabel::new("crowd").unwrap();
    let reader = move |nth: u64| wire::share_token(&wire::token(nth.into(), &label), Share::READER);
    (0..count).map(move |nth| (nth, reader(nth)))
}

/// Slightly fewer or more of them than one script removes.
fn ended_shares() -> impl Strategy<Value = Step> {
    select(vec![2, 63, 64, 65]).prop_map(|count| {
        let members = |(nth, token): (u64, Token)| {
            let token = token.as_str();
            [
                Scored(1_000 + nth, format!("#1 {token}").into()),
                Scored(LIMITS + u64::from(u32::MAX), format!("<{token}").into()),
                Scored(ENDS + nth, token.into()),
            ]
        };
        Step::Foreign(lock(), Part::Shares, Write::Add(readers(count).flat_map(members).collect()))
    })
}

/// Slightly fewer or more of them than one script admits.
fn waiting_readers() -> impl Strategy<Value = Step> {
    select(vec![2, 7, 8, 9]).prop_map(|count| {
        let channel = connections().remove(0);
        let entry = |(nth, token): (u64, Token)| {
            Scored(START_US - 400 + nth, format!("{} {channel} 1000", token.as_str()).into())
        };
        Step::Foreign(lock(), Part::Queue, Write::Add(readers(count).map(entry).collect()))
    })
}
