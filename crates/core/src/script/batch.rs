//! Acquisitions of many callers in one script, and their releases in another.
//!
//! Starting a script is most of what a lock costs a server, so a batch shares one call. It does
//! what its ops would do one after the other, and each op gets its own reply.

use super::{
    Answer, Misread, Script,
    arguments::{self, WordSink},
    reply::{self, MemberReply},
    texts::{ACQUIRE_BATCH, CHECKED_ACQUIRE_BATCH, RELEASE_BATCH},
    word::CallWord::{Bytes, Computed, EntryEnd, Fence, Number, Queue},
};
use crate::{
    Entry, FencingToken, LockKey, MarkerCheck, MarkerMode, Op, Policy, Token, Ttl, WaiterInfo,
};

/// Ops that share one script.
#[derive(Debug)]
pub struct Batch<'a> {
    /// What all ops have in common.
    shared: Shared<'a>,
    members: Vec<Member<'a>>,
}

/// The arguments that all ops of a batch must have in common, since the script gets them only once.
#[derive(Debug, PartialEq, Eq)]
struct Shared<'a> {
    /// The TTL of the acquisitions; `None` in a batch of releases.
    ttl: Option<Ttl>,
    policy: Policy,
    entry: Option<&'a Entry>,
    has_fencing_tokens: bool,
    /// The marker check, with the client's clock set to zero so that ops can be compared. The batch
    /// sends the clock of its first op, which is the earliest.
    check: Option<MarkerCheck>,
}

/// What differs between the ops of a batch.
#[derive(Debug)]
struct Member<'a> {
    op: &'a Op,
    key: &'a LockKey,
    token: &'a Token,
    /// The proposal of an acquisition, or the fencing token of a released lease.
    fencing_token: Option<FencingToken>,
}

impl<'a> Batch<'a> {
    /// The most ops in one batch. Such a script blocks a server for about 0.3 ms, or 2 ms if all
    /// its locks are contended.
    pub const MAX_OPS: usize = 64;

    /// Whether an op can be in a batch: a caller's first attempt, or a plain release.
    #[must_use]
    pub fn accepts(op: &Op) -> bool {
        split(op).is_some()
    }

    /// Whether two ops can be in the same batch.
    #[must_use]
    pub fn can_join(first: &Op, other: &Op) -> bool {
        matches!((split(first), split(other)), (Some((one, _)), Some((other, _))) if one == other)
    }

    /// Creates a batch of these ops. `None` if there are none, or if they cannot all be in one
    /// batch.
    #[must_use]
    pub fn new(ops: impl IntoIterator<Item = &'a Op>) -> Option<Self> {
        let mut ops = ops.into_iter();
        let (shared, first) = split(ops.next()?)?;
        let mut members = Vec::with_capacity(1 + ops.size_hint().0);
        members.push(first);
        for op in ops {
            let (its, member) = split(op)?;
            if its != shared {
                return None;
            }
            members.push(member);
        }
        Some(Self { shared, members })
    }

    /// Parses the reply to this batch, which was sent with the number `request`. There is one
    /// answer for each op.
    ///
    /// # Errors
    ///
    /// [`Misread`] if this cannot be that reply. It is then unknown whether the ops were applied.
    pub fn read(&self, request: u64, answer: Answer) -> Result<Vec<MemberReply>, Misread> {
        let ops = self.members.iter().map(|member| member.op);
        reply::read_batch(self.script(), ops, request, answer)
    }

    pub(super) fn script(&self) -> &'static Script {
        match (self.shared.ttl, self.shared.check) {
            (None, _) => &RELEASE_BATCH,
            (Some(_), None) => &ACQUIRE_BATCH,
            (Some(_), Some(_)) => &CHECKED_ACQUIRE_BATCH,
        }
    }

    /// Passes the key count, the keys and the arguments to `add`, in the order of the script's
    /// header.
    pub(super) fn list(&self, request: u64, add: WordSink<'_>) {
        let Shared { ttl, policy, entry, .. } = self.shared;
        let members = || self.members.iter();
        let check = members().next().and_then(|first| first.op.check());
        let keys_of_check = if check.is_some() { &arguments::KEYS_OF_CHECK[..] } else { &[] };
        add(&[Number((3 * members().len() + keys_of_check.len()) as u64)]);
        members().for_each(|member| add(&[member.key.into()]));
        members().for_each(|member| add(&[Queue(member.key)]));
        members().for_each(|member| add(&[Fence(member.key)]));
        add(keys_of_check);
        add(&[Number(request), Number(members().len() as u64)]);
        match ttl {
            Some(ttl) => add(&[(&ttl).into(), arguments::fence_ttl(ttl, policy.retention)]),
            None => add(&[policy.retention.into()]),
        }
        add(&[entry.map_or(Bytes(b""), EntryEnd), policy.other_libraries.into()]);
        if ttl.is_some() {
            add(&[Computed(&|| repeats_a_lock(self))]);
            members().for_each(|member| add(&[member.token.into()]));
            self.fencing_tokens().for_each(|fencing_token| add(&[(&fencing_token).into()]));
        } else {
            add(&[Computed(&|| joined_tokens(self)), Computed(&|| joined_fencing_tokens(self))]);
        }
        if let Some(check) = check {
            add(&arguments::of_check(check));
        }
    }

    fn fencing_tokens(&self) -> impl Iterator<Item = FencingToken> {
        self.members.iter().filter_map(|member| member.fencing_token)
    }
}

/// Returns `1` if a lock occurs twice in the batch, else `0`. The client checks this, since it
/// takes longer in Lua.
fn repeats_a_lock(batch: &Batch<'_>) -> String {
    let mut keys: Vec<_> = batch.members.iter().map(|member| member.key.as_bytes()).collect();
    keys.sort_unstable();
    keys.dedup();
    u8::from(keys.len() < batch.members.len()).to_string()
}

/// Joins the lock tokens with spaces. The script compares them as one string, which costs the
/// server less than an argument for each.
fn joined_tokens(batch: &Batch<'_>) -> String {
    let tokens: Vec<_> = batch.members.iter().map(|member| member.token.as_str()).collect();
    tokens.join(" ")
}

fn joined_fencing_tokens(batch: &Batch<'_>) -> String {
    let mut joined = String::new();
    for fencing_token in batch.fencing_tokens() {
        if !joined.is_empty() {
            joined.push(' ');
        }
        joined.push_str(itoa::Buffer::new().format(fencing_token.get()));
    }
    joined
}

/// Splits an op into the arguments that a batch has in common, and the op's own. Returns `None` if
/// the op cannot be batched.
fn split(op: &Op) -> Option<(Shared<'_>, Member<'_>)> {
    if op.is_of_share() {
        return None;
    }
    let check = op.check().map(|check| MarkerCheck { client_ms: 0, ..*check });
    if check.is_some_and(|check| check.mode != MarkerMode::Check) {
        return None;
    }
    let (key, token, ttl, policy, fencing_token, entry) = match op.unchecked() {
        Op::Acquire { key, token, ttl, policy, proposal, waiter_info } => {
            let entry = match waiter_info {
                None => None,
                Some(WaiterInfo {
                    entry,
                    ticket: None,
                    backdate: None,
                    previous: None,
                    suspect: None,
                }) => Some(entry),
                Some(_) => return None,
            };
            (key, token, Some(*ttl), *policy, *proposal, entry)
        }
        Op::Release {
            key,
            token,
            policy,
            entries,
            leave_tombstone,
            cool_down,
            fencing_token,
            timeouts,
        } => {
            let has_flags = *leave_tombstone || policy.has_long_ttl;
            if has_flags || cool_down.is_some() || timeouts.is_some() || entries.len() > 1 {
                return None;
            }
            (key, token, None, *policy, *fencing_token, entries.first())
        }
        _ => return None,
    };
    let shared = Shared { ttl, policy, entry, has_fencing_tokens: fencing_token.is_some(), check };
    Some((shared, Member { op, key, token, fencing_token }))
}
