//! Which path a script for shares takes, and what it meets at its locks.

use tenure_core::{LockKey, NodeTime, Op, Reply};

use crate::node::{Calls, Seen};
use crate::steps::shares::ENDS;
use crate::steps::{Part, TOMBSTONES};

/// The value of a lock's key while a group holds it.
const SHARED: &[u8] = b"00000000000000000000000000000000@shared";

/// The keys of all locks at one time.
pub(crate) struct Snapshot {
    pub(crate) at: NodeTime,
    pub(crate) locks: Vec<LockKey>,
    /// For each lock, its keys in the order of [`Part::ALL`].
    pub(crate) keys: Vec<Seen>,
}

impl Snapshot {
    pub(crate) fn key(&self, lock: &LockKey, part: Part) -> &Seen {
        let index = self.locks.iter().position(|other| other == lock).unwrap();
        &self.keys[index * Part::ALL.len() + part as usize]
    }

    /// The token of each share in the group that holds the lock, with its time left in
    /// milliseconds. That time is negative for a share that has ended.
    pub(crate) fn shares(&self, lock: &LockKey) -> Vec<(&[u8], i64)> {
        if self.key(lock, Part::Lock).value.as_deref() != Some(SHARED) {
            return Vec::new();
        }
        let now = (ENDS + self.at.ttl_ms).cast_signed();
        let ends = self.key(lock, Part::Shares).members.iter().filter(|(score, _)| *score >= ENDS);
        ends.map(|(score, token)| (token.as_slice(), score.cast_signed() - now)).collect()
    }

    /// The state of a lock, as far as it decides on a fast path.
    fn state(&self, lock: &LockKey) -> &'static str {
        let queue = self.key(lock, Part::Queue);
        let shares = self.shares(lock);
        let is_free = self.key(lock, Part::Lock).kind == "none";
        let has_waiters = queue.members.iter().any(|(score, _)| *score < TOMBSTONES);
        match shares.len() {
            0 if is_free && has_waiters => "a free lock with waiters",
            1.. if has_waiters => "a group with waiters",
            _ if queue.kind != "none" => "another queue",
            0 if is_free && self.key(lock, Part::Shares).kind != "none" => "an old set",
            0 if is_free => "a free lock",
            0 => "another holder",
            _ if shares.iter().any(|(_, left_ms)| *left_ms < 0) => "an ended share",
            1 => "one share",
            _ => "several shares",
        }
    }
}

/// The forms that say what an op for shares has met, and whether it was denied a command there.
pub(crate) fn states_met(op: &Op, before: &Snapshot, calls: &Calls) -> Vec<String> {
    let script = match op {
        Op::Acquire { .. } => "acquire",
        Op::Release { .. } => "release",
        Op::Renew(leases) if leases.iter().any(|lease| lease.key != leases[0].key) => "batch",
        _ => return Vec::new(),
    };
    let verb = if calls.rejected > 0 { "is denied a command at" } else { "meets" };
    op.keys().iter().map(|lock| format!("{script} {verb} {}", before.state(lock))).collect()
}

/// The fast path that an op for shares has taken, as the commands of its script show.
pub(crate) fn fast_path(op: &Op, reply: &Reply, calls: &Calls) -> Option<&'static str> {
    // The general paths begin with this command.
    let is_short = calls.of("zremrangebyrank") == 0;
    // `admit` counts the permits.
    let has_admitted = calls.of("zcount") > 0;
    match (op, reply) {
        (Op::Acquire { .. }, Reply::Shared { slots, .. }) if is_short => {
            Some(if slots.len() == 1 { "fast: a first share" } else { "fast: several first slots" })
        }
        // Beside `enter`, `admit` would read at least two further ranges.
        (Op::Acquire { .. }, Reply::Shared { .. }) if calls.of("set") == 1 => {
            match (has_admitted, calls.of("zrangebyscore"), calls.of("zadd")) {
                (false, ..) => Some("fast: a holder asks again"),
                (true, 2, 1..) if calls.of("zscore") == 2 => Some("fast: a further share"),
                _ => None,
            }
        }
        (Op::Release { .. }, _) if is_short && calls.of("del") == 1 => {
            Some("fast: the only share leaves")
        }
        (Op::Release { .. }, _) if is_short => Some("fast: one of several shares leaves"),
        (Op::Renew(_), _) if has_admitted => None,
        // Each quiet group has its first shares read, and its last unless the renewed one is alone.
        (Op::Renew(leases), _)
            if leases.len() > 1 && calls.of("zrangebyscore") > calls.of("zrange") =>
        {
            Some("fast: a batch renews a lone share")
        }
        (Op::Renew(_), _) if calls.of("zrange") > 0 => Some("fast: a quiet group is renewed"),
        _ => None,
    }
}

/// The forms that the sequences at quiet locks must reach.
pub(crate) const FORMS_OF_QUIET_LOCKS: [&str; 25] = [
    "fast: a first share",
    "fast: several first slots",
    "fast: a holder asks again",
    "fast: a further share",
    "fast: the only share leaves",
    "fast: one of several shares leaves",
    "fast: a quiet group is renewed",
    "fast: a batch renews a lone share",
    "acquire meets an old set",
    "acquire meets a free lock with waiters",
    "acquire meets a group with waiters",
    "acquire meets an ended share",
    "release meets a group with waiters",
    "release meets an ended share",
    "batch meets a group with waiters",
    "batch meets an ended share",
    "batch meets a free lock",
    "batch meets another holder",
    "acquire is denied a command at a free lock",
    "acquire is denied a command at one share",
    "release is denied a command at one share",
    "release is denied a command at several shares",
    "batch is denied a command at one share",
    "batch is denied a command at several shares",
    "batch is denied a command at a group with waiters",
];
