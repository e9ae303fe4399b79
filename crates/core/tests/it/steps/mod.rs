//! Events at a few locks on one node, and random sequences of them.

mod batch;
pub(crate) mod busy;
mod marker;
pub(crate) mod overload;
mod queue;
pub(crate) mod shares;
mod write;

use std::time::Duration;

use proptest::collection::vec;
use proptest::option::weighted;
use proptest::prelude::{Just, Strategy, any, prop_oneof};
use proptest::sample::select;
use tenure_core::{
    Confirm, FencingToken, ForceRelease, HolderLabel, Inspect, LockKey, Op, OtherLibraries, Policy,
    RenewRequest, Retention, Token, Ttl, wire,
};

pub(crate) use self::marker::MarkerStep;
pub(crate) use self::write::{Scored, Write};
use crate::node::START_US;

/// One event.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// A client of ours sends an op.
    Ask(Op),
    /// A client of ours sends an op for shares, while its user lacks this command.
    Denied(&'static str, Op),
    /// A client of ours sends several ops in one script.
    Batch(Vec<Op>),
    /// Waiters of ours come back: they acquire with their ticket, if they got one, or poll with the
    /// entry that they joined with.
    Again(Op),
    /// A connection of ours subscribes, or unsubscribes.
    Listen(Listen),
    /// The clock moves.
    Clock(Move),
    /// Another client writes at one of the keys of a lock.
    Foreign(LockKey, Part, Write),
    /// Another client writes at the server's marker, or the identity in it changes.
    Marker(MarkerStep),
    /// Another client deletes all data.
    Flush,
}

/// Changes of the subscriptions. Channels and connections are given by index.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Listen {
    /// A channel gets a subscriber.
    Open(usize),
    /// A channel loses its subscriber.
    Close(usize),
    /// A connection closes, with all its subscriptions.
    Cut(usize),
}

/// How the clock moves.
#[derive(Clone, Debug)]
pub(crate) enum Move {
    /// By this many microseconds. Negative values step back.
    By(i64),
    /// To this many milliseconds after the expiry of a key, which still exists at its expiry.
    ToEnd(LockKey, Part, i64),
    /// To this many milliseconds after the end of the first share that has not ended.
    ToEndOfShare(LockKey, i64),
    /// To this many milliseconds after the oldest tombstone of a lock becomes old.
    ToOld(LockKey, i64),
    /// To this many microseconds after the time that equals the last fencing token.
    ToLastFencingToken(i64),
}

/// One of the keys of a lock.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Part {
    Lock,
    Fence,
    Queue,
    Shares,
}

impl Part {
    pub(crate) const ALL: [Self; 4] = [Self::Lock, Self::Fence, Self::Queue, Self::Shares];

    /// The key.
    pub(crate) fn of(self, lock: &LockKey) -> Vec<u8> {
        match self {
            Self::Lock => lock.as_bytes().to_vec(),
            Self::Fence => wire::fence_key(lock),
            Self::Queue => wire::queue_key(lock),
            Self::Shares => wire::shares_key(lock),
        }
    }
}

/// The locks: two whose fence keys must differ, one of unusual bytes, and one without slot mates.
pub(crate) fn locks() -> Vec<LockKey> {
    let names: [&[u8]; 4] = [b"foo", b"{foo}", b"\0 \r\n\xff{", b"a}b"];
    names.map(|name| LockKey::new(name).unwrap()).to_vec()
}

/// The TTL of every other lease, so that the clock often reaches its end.
const RENEWED: Duration = Duration::from_secs(30);

/// Scores from here on are tombstones: this value plus milliseconds.
pub(crate) const TOMBSTONES: u64 = 8_000_000_000_000_000;

/// What stands for the clients of other libraries.
pub(crate) const OTHERS: &[u8] =
    b"00000000000000000000000000000000@clients%20of%20other%20libraries";

/// The members that describe an overload.
pub(crate) const OVERLOAD: &[u8] = b"!overload";
pub(crate) const DRAWS: &[u8] = b"!overload draws";
pub(crate) const WASTED: &[u8] = b"!overload wasted";

/// The score of [`DRAWS`] is so many milliseconds after the last report.
pub(crate) const DRAWS_MS: u64 = 160_000;

/// Lower scores are not tickets, but the end of their turn in milliseconds.
const FIRST_TICKET: u64 = 100_000_000_000_000;

/// How long a tombstone counts as recent.
pub(crate) const TOMBSTONE_MS: u64 = 60_000;

/// Sequences of steps: either of all kinds, or mostly of steps at one queue.
pub(crate) fn sequences() -> impl Strategy<Value = Vec<Step>> {
    // Boxed, since a tree of strategies contains all of them, and a test has a small stack.
    let step = prop_oneof![
        16 => op().prop_map(Step::Ask).boxed(),
        4 => confirm().prop_map(Step::Ask).boxed(),
        8 => queue::op().boxed(),
        5 => clock().prop_map(Step::Clock).boxed(),
        5 => write::foreign().boxed(),
        6 => checked().prop_map(Step::Ask).boxed(),
        3 => marker::step().boxed(),
        1 => queue::listen().boxed(),
        1 => prop_oneof![9 => clock().prop_map(Step::Clock), 1 => Just(Step::Flush)],
    ];
    let steps = prop_oneof![
        4 => vec(step.clone(), 1..=32),
        4 => vec(queue::step(), 1..=32),
        1 => vec(prop_oneof![1 => step, 1 => queue::step(), 3 => batch::step()], 1..=16),
    ];
    with_policies(steps)
}

/// Gives most steps of a sequence one policy, and the others another.
fn with_policies(steps: impl Strategy<Value = Vec<Step>>) -> impl Strategy<Value = Vec<Step>> {
    (steps, policy(), policy()).prop_map(|(mut steps, usual, rare)| {
        for (index, step) in steps.iter_mut().enumerate() {
            step.set_policy(if index % 4 == 3 { rare } else { usual });
        }
        steps
    })
}

/// The settings of the clients in one sequence.
fn policy() -> impl Strategy<Value = Policy> {
    use OtherLibraries::{Absent, Present, Unknown};
    let short = Retention::new(Retention::MIN).unwrap();
    let retentions = select(vec![short, Retention::DEFAULT, Retention::DAY]);
    let others = select(vec![Unknown, Unknown, Unknown, Present, Absent]);
    (retentions, others).prop_map(|(retention, other_libraries)| Policy {
        retention,
        other_libraries,
        has_long_ttl: false,
    })
}

impl Step {
    fn set_policy(&mut self, new: Policy) {
        match self {
            Self::Ask(op) | Self::Again(op) | Self::Denied(_, op) => set_policy(op, new),
            Self::Batch(ops) => ops.iter_mut().for_each(|op| set_policy(op, new)),
            _ => {}
        }
    }
}

fn set_policy(op: &mut Op, new: Policy) {
    match op {
        Op::Acquire { policy, .. }
        | Op::Confirm(Confirm { policy, .. })
        | Op::Release { policy, .. }
        | Op::Resume { policy, .. }
        | Op::Steal { policy, .. }
        | Op::ForceRelease(ForceRelease { policy, .. }) => *policy = new,
        Op::Renew(leases) => {
            leases.iter_mut().for_each(|it| it.retention = it.retention.and(Some(new.retention)));
        }
        Op::Checked { op, .. } => set_policy(op, new),
        _ => {}
    }
}

fn op() -> impl Strategy<Value = Op> {
    let proposal = weighted(0.4, fencing_token());
    let acquire = (lock(), token(), ttl(), proposal).prop_map(|(key, token, ttl, proposal)| {
        Op::Acquire { key, token, policy: Policy::default(), ttl, proposal, waiter_info: None }
    });
    prop_oneof![
        4 => acquire,
        4 => vec(renewal(), 1..=4).prop_map(Op::Renew),
        2 => queue::release(),
        1 => (lock(), token(), ttl()).prop_map(|(key, token, ttl)| Op::Resume { key, token, policy: Policy::default(), ttl }),
        1 => (lock(), token(), ttl(), any::<bool>())
            .prop_map(|(key, token, ttl, any)| Op::Steal { key, token, policy: Policy::default(), ttl, any }),
        1 => queue::force_release(lock()),
        1 => lock().prop_map(|key| Op::Inspect(Inspect::with_entries(key, false))),
        1 => queue::poll(),
    ]
}

/// An op that checks the marker.
fn checked() -> impl Strategy<Value = Op> {
    let op = prop_oneof![4 => op(), 1 => confirm()];
    (op, marker::check()).prop_map(|(op, check)| op.checked(check))
}

fn confirm() -> impl Strategy<Value = Op> {
    // One lock and one token are more frequent: only a held lock shows some faults.
    let key = locks().remove(0);
    let by = tokens().remove(0);
    let whose = prop_oneof![(lock(), token()), Just((key, by))];
    // No grant has the fencing token 0.
    let fencing_token = fencing_token()
        .prop_map(|fencing_token| FencingToken::new(fencing_token.get().max(1)).unwrap());
    let confirm = (whose, ttl(), fencing_token).prop_map(|((key, token), ttl, fencing_token)| {
        Op::Confirm(Confirm { key, token, policy: Policy::default(), ttl, fencing_token })
    });
    prop_oneof![9 => confirm, 1 => Just(Op::Clock)]
}

fn renewal() -> impl Strategy<Value = RenewRequest> {
    (lock(), token(), ttl(), any::<bool>()).prop_map(|(key, token, ttl, keeps_fencing_token)| {
        RenewRequest { key, token, ttl, retention: keeps_fencing_token.then_some(Retention::DAY) }
    })
}

/// Some lock, mostly the first one, so that most steps affect each other.
fn lock() -> impl Strategy<Value = LockKey> {
    prop_oneof![2 => Just(locks().remove(0)), 2 => select(locks())]
}

fn tokens() -> Vec<Token> {
    let labels = ["host/1", "", "\u{5907}\u{4efd} 100%", "host/2"];
    let labels = labels.iter().map(|label| HolderLabel::new(label).unwrap());
    (1..).zip(labels).map(|(random, label)| wire::token(random << 100, &label)).collect()
}

fn token() -> impl Strategy<Value = Token> {
    prop_oneof![2 => Just(tokens().remove(0)), 2 => select(tokens())]
}

fn ttl() -> impl Strategy<Value = Ttl> + Clone {
    // Days below the maximum, so that no clock that stepped back makes a PTTL above 2^53. Scripts
    // see those only as doubles.
    let longest = Ttl::MAX_MS - 1_000 * DAY_MS;
    let ms = prop_oneof![
        4 => Just(u64::try_from(RENEWED.as_millis()).unwrap()),
        4 => select(vec![10, 1_000, 29_999, 30_001, 60_000, DAY_MS, 3 * DAY_MS + 1, longest]),
    ];
    ms.prop_map(|ms| Ttl::new(Duration::from_millis(ms)).unwrap())
}

/// Fencing tokens near the initial time, at both ends, and at the limits of what a client may
/// propose.
fn fencing_token() -> impl Strategy<Value = FencingToken> + Clone {
    const HOUR_US: u64 = 3_600_000_000;
    let last = FencingToken::MAX.get();
    let fencing_token = prop_oneof![
        4 => START_US - 1..START_US + 3,
        2 => START_US..START_US + 40_000_000,
        1 => START_US + HOUR_US - 1..START_US + HOUR_US + 2,
        1 => START_US - HOUR_US - 1..START_US - HOUR_US + 2,
        1 => select(vec![0, 1, START_US + 2 * HOUR_US, last - 1, last]),
    ];
    fencing_token.prop_map(|fencing_token| FencingToken::new(fencing_token).unwrap())
}

fn clock() -> impl Strategy<Value = Move> {
    const DAY_US: i64 = 86_400_000_000;
    let by = vec![1, 499, 500, 1_000, 1_000_001, DAY_US / 24, DAY_US, 2 * DAY_US];
    let back = vec![-1, -999, -1_000, -29_999_000, -DAY_US / 24, -DAY_US, -5 * DAY_US];
    let part = prop_oneof![3 => Just(Part::Lock), 1 => Just(Part::Fence), 2 => Just(Part::Queue)];
    prop_oneof![
        3 => select(by).prop_map(Move::By),
        2 => (0..40_000_000_i64).prop_map(Move::By),
        2 => select(back).prop_map(Move::By),
        5 => (lock(), part, -1..=1_i64).prop_map(|(key, part, ms)| Move::ToEnd(key, part, ms)),
        2 => (lock(), -1..=1_i64).prop_map(|(key, ms)| Move::ToOld(key, ms)),
        1 => (-2..=1_i64).prop_map(Move::ToLastFencingToken),
    ]
}

const DAY_MS: u64 = 86_400_000;
