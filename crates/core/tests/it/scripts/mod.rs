//! Tables of what each script does: data before, request, reply, data after. They run on every kind
//! of server, with the clock at [`START_US`].

mod acquire;
mod batch;
mod dialects;
mod digits;
mod fence;
mod guarded;
mod notification;
mod propagation;
mod queue;
mod quorum;
mod records;
mod refusals;
mod release;
mod renew;
mod shares;
mod wire;

use std::time::Duration;

use tenure_core::{
    FencingToken, ForceRelease, Held, Holder, HolderLabel, Inspect, LockKey, Next, Op,
    OtherLibraries, Policy, Release, Released, RenewRequest, Reply, Retention, Token, Ttl, TtlLeft,
};
use tenure_testkit::ServerKind;

use crate::node::{Node, START_US, Seen};
use crate::steps::{Scored, Write};

/// One row of a table: its name; the lock's key and the fence key before; the op; the reply; the
/// two keys after.
struct Case(&'static str, [Seen; 2], Op, Reply, [Seen; 2]);

/// Checks the rows on every kind of server.
fn check(cases: &[Case]) {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        for Case(name, before, op, reply, after) in cases {
            node.reset();
            put(&mut node, before);
            assert_eq!(node.ask(op).as_ref(), Ok(reply), "{kind}: {name}: the reply");
            let (keys, size) = node.read_keys(&[lock()]);
            assert_eq!(keys, after, "{kind}: {name}: what stands there afterwards");
            let own = after.iter().filter(|seen| **seen != nothing()).count();
            assert_eq!(usize::try_from(size), Ok(own), "{kind}: {name}: keys left");
        }
    }
}

/// The expected contents of the first keys of [`lock`].
fn put(node: &mut Node, before: &[Seen]) {
    let keys = [
        lock().as_bytes().to_vec(),
        tenure_core::wire::fence_key(&lock()),
        tenure_core::wire::queue_key(&lock()),
    ];
    for (key, seen) in keys.iter().zip(before) {
        let end = u64::try_from(seen.pttl).ok();
        let writes = match (seen.kind.as_str(), &seen.value) {
            ("none", _) => continue,
            (_, Some(value)) => vec![Write::Text(value.clone(), end)],
            ("hash", None) => vec![Write::Other("hash")],
            ("zset", None) => {
                let scored = |(score, member): &(u64, Vec<u8>)| Scored(*score, member.clone());
                vec![Write::Put(seen.members.iter().map(scored).collect())]
            }
            (other, None) => panic!("no table needs a {other}"),
        };
        let ends = end.filter(|_| seen.value.is_none()).map(Write::Expire);
        let commands: Vec<_> =
            writes.iter().chain(&ends).flat_map(|write| write.commands(key)).collect();
        for reply in node.pipeline(&commands) {
            assert_eq!(reply.error(), None);
        }
    }
}

fn lock() -> LockKey {
    LockKey::new("order:7").unwrap()
}

/// The same acquisition or release for another lock.
fn at(name: &str, mut op: Op) -> Op {
    if let Op::Acquire { key, .. } | Op::Release { key, .. } = &mut op {
        *key = LockKey::new(name).unwrap();
    }
    op
}

/// The token of the caller.
fn ours() -> Token {
    tenure_core::wire::token(0xa11ce, &HolderLabel::new("alice/1").unwrap())
}

/// The token of another client of ours.
fn theirs() -> Token {
    tenure_core::wire::token(0xb0b, &HolderLabel::new("bob/2").unwrap())
}

fn ttl(ms: u64) -> Ttl {
    Ttl::new(Duration::from_millis(ms)).unwrap()
}

fn acquire(ms: u64) -> Op {
    Op::Acquire {
        key: lock(),
        token: ours(),
        policy: POLICY,
        ttl: ttl(ms),
        proposal: None,
        waiter_info: None,
    }
}

fn resume(ms: u64) -> Op {
    Op::Resume { key: lock(), token: ours(), policy: POLICY, ttl: ttl(ms) }
}

fn steal(ms: u64) -> Op {
    Op::Steal { key: lock(), token: ours(), policy: POLICY, ttl: ttl(ms), any: false }
}

fn renew(ms: u64) -> Op {
    Op::Renew(vec![RenewRequest {
        key: lock(),
        token: ours(),
        ttl: ttl(ms),
        retention: Some(Retention::DAY),
    }])
}

fn release() -> Op {
    release_under(None)
}

/// The release of a lease on several nodes contains its fencing token.
fn release_under(fencing_token: Option<FencingToken>) -> Op {
    let entries = Vec::new();
    let leave_tombstone = false;
    Op::Release {
        key: lock(),
        token: ours(),
        policy: POLICY,
        entries,
        leave_tombstone,
        cool_down: None,
        fencing_token,
        timeouts: None,
    }
}

fn force_release() -> Op {
    Op::ForceRelease(ForceRelease { key: lock(), token: ours(), policy: POLICY, any: false })
}

fn inspect() -> Op {
    Op::Inspect(Inspect::with_entries(lock(), false))
}

fn fencing_token(fencing_token: u64) -> FencingToken {
    FencingToken::new(fencing_token).unwrap()
}

/// The lock is released, and nobody waits.
fn released(release: Release) -> Reply {
    Reply::Released(Released { release, next: Next::Nobody })
}

fn granted(n: u64) -> Reply {
    Reply::Granted(fencing_token(n))
}

fn held(holder: Holder, ms: Option<u64>) -> Held {
    let ttl_left = ms.map_or(TtlLeft::Never, |ms| TtlLeft::Ends(Duration::from_millis(ms)));
    tenure_core::wire::held(holder, ttl_left)
}

fn alice() -> Holder {
    tenure_core::wire::holder(ours().as_bytes())
}

fn bob() -> Holder {
    tenure_core::wire::holder(theirs().as_bytes())
}

fn foreign(value: &[u8]) -> Holder {
    Holder::Foreign(value.into())
}

fn hash_holder() -> Holder {
    Holder::ForeignType("hash".into())
}

/// No key.
fn nothing() -> Seen {
    Seen { kind: "none".to_owned(), value: None, members: Vec::new(), pttl: -2 }
}

/// A string that expires in so many milliseconds, or has [`NO_END`].
fn text(value: impl AsRef<[u8]>, pttl: i64) -> Seen {
    let value = Some(value.as_ref().to_vec());
    Seen { kind: "string".to_owned(), value, pttl, ..nothing() }
}

/// A token of ours.
fn token(token: &Token, pttl: i64) -> Seen {
    text(token.as_bytes(), pttl)
}

/// A fencing token at the fence key.
fn fence(fencing_token: u64, pttl: i64) -> Seen {
    text(fencing_token.to_string(), pttl)
}

/// A fencing token that was just written for a lock with this TTL. It stays for a day after the
/// lock has ended, and after the clock has passed it.
fn new_fence(fencing_token: u64, ttl_ms: i64) -> Seen {
    let ahead_ms = i64::try_from(fencing_token.saturating_sub(NOW).div_ceil(1_000)).unwrap();
    fence(fencing_token, DAY + ttl_ms.max(ahead_ms))
}

/// A value that is not a string.
fn hash(pttl: i64) -> Seen {
    Seen { kind: "hash".to_owned(), pttl, ..nothing() }
}

/// The settings of the tables. Those about other libraries have their own.
const POLICY: Policy = Policy {
    retention: Retention::DAY,
    other_libraries: OtherLibraries::Absent,
    has_long_ttl: false,
};
/// The PTTL of a key that never expires.
const NO_END: i64 = -1;
/// The fencing token of a first grant: the time on the clock.
const NOW: u64 = START_US;
/// How much longer than the lease the fence key lives.
const DAY: i64 = 86_400_000;
