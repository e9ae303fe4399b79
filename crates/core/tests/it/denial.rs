//! What must hold after a script for shares was denied a command. A server does not roll the script
//! back, so its data may differ from the model's.

use tenure_core::{LockKey, Op, Release, Released, RenewalAnswer, Reply, Token, Ttl};

use crate::share_paths::Snapshot;
use crate::steps::Part;

/// The first rule that the script has broken. `reply` is `None` if the script has failed.
pub(crate) fn broken_rule(
    op: &Op,
    reply: Option<&Reply>,
    expected: &Reply,
    before: &Snapshot,
    after: &Snapshot,
) -> Option<String> {
    let harm = before.locks.iter().find_map(|lock| harm_at(lock, op, before, after));
    harm.or_else(|| {
        let reply = reply?;
        (!is_true(op, reply, expected, before, after)).then(|| format!("{reply:?} is not true"))
    })
}

/// Whether a key now stays forever, or a share that was not released has lost time.
fn harm_at(lock: &LockKey, op: &Op, before: &Snapshot, after: &Snapshot) -> Option<String> {
    for part in [Part::Lock, Part::Shares] {
        if after.key(lock, part).pttl == -1 && before.key(lock, part).pttl != -1 {
            return Some(format!("{part:?} of {lock:?} has no TTL"));
        }
    }
    let is_released = |share: &[u8]| matches!(op, Op::Release { key, token, .. } if key == lock && token.as_bytes() == share);
    let (share, _) = before.shares(lock).into_iter().find(|(share, _)| {
        !is_released(share) && time_left(after, lock, share) < time_left(before, lock, share)
    })?;
    Some(format!("{} at {lock:?} has lost time", share.escape_ascii()))
}

/// Whether the reply is the model's, and the server has what it says.
fn is_true(op: &Op, reply: &Reply, expected: &Reply, before: &Snapshot, after: &Snapshot) -> bool {
    let has = |lock, token: &Token, ttl: Ttl| {
        time_left(after, lock, token.as_bytes())
            >= Some(ttl.as_millis().min(LONGEST_MS).cast_signed())
    };
    match (op, reply, expected) {
        (Op::Acquire { key, token, ttl, .. }, Reply::Shared { .. }, _) => {
            reply == expected && has(key, token, *ttl)
        }
        (Op::Renew(leases), Reply::Renewed(answers), _) => {
            let mut renewed =
                leases.iter().zip(answers).filter(|(_, it)| **it == RenewalAnswer::Renewed);
            reply == expected && renewed.all(|(lease, _)| has(&lease.key, &lease.token, lease.ttl))
        }
        // A release goes on in spite of a refusal, even if it can then serve no waiter.
        (Op::Release { key, token, .. }, ..) if has_released(expected) => {
            has_released(reply) && time_left(after, key, token.as_bytes()).is_none()
        }
        // A script ignores some refusals at the queue, so it may overlook a tombstone or keep a
        // waiter. That changes only why the caller has no share.
        (Op::Acquire { key, .. } | Op::Release { key, .. }, ..)
            if !before.key(key, Part::Queue).members.is_empty() =>
        {
            !has_released(reply)
        }
        _ => reply == expected,
    }
}

const fn has_released(reply: &Reply) -> bool {
    matches!(reply, Reply::Released(Released { release: Release::Released(_), .. }))
}

/// The milliseconds until a share or a key of its group ends; `None` without a live share.
fn time_left(snapshot: &Snapshot, lock: &LockKey, token: &[u8]) -> Option<i64> {
    let shares = snapshot.shares(lock);
    let (_, left_ms) = shares.iter().find(|(share, left_ms)| *share == token && *left_ms >= 0)?;
    let of_keys = [Part::Lock, Part::Shares].map(|part| snapshot.key(lock, part).pttl);
    of_keys.into_iter().filter(|pttl| *pttl >= 0).chain([*left_ms]).min()
}

/// The longest TTL that a share gets.
const LONGEST_MS: u64 = 4_000_000_000_000_000;
