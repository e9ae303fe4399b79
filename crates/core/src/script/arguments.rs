//! The keys and arguments of each op, in the order that the header of its script gives.

use super::word::CallWord::{self, Bytes, Fence, Member, Number, Queue};
use crate::{
    Inspection, MARKER_KEY, MarkerCheck, MarkerMode, Op, Place, Poll, RenewRequest, ReplicaHistory,
    Token, Ttl, fence_ttl, wire,
};

/// Receives the next words of a request.
pub(super) type WordSink<'a> = &'a mut dyn FnMut(&[CallWord<'_>]);

/// Lists all keys that the op touches. Servers and Cluster proxies refuse undeclared ones. A
/// lock's key comes first, since a proxy sends a script to the server of its first key.
pub(super) fn keys(op: &Op, add: WordSink<'_>) {
    match op {
        Op::Acquire { key, .. }
        | Op::Resume { key, .. }
        | Op::Steal { key, .. }
        | Op::Confirm { key, .. }
        | Op::Release { key, .. }
        | Op::ForceRelease { key, .. }
        | Op::Inspect { key, .. } => add(&[key.into(), Fence(key), Queue(key)]),
        Op::ReadRecord { key, name } => add(&[key.into(), (&key.record(name)).into()]),
        Op::WriteRecord { key, name, keep, keep_last, .. } => {
            let [(of_period, _), (of_last, _)] = wire::records(key, name, *keep, *keep_last);
            add(&[key, &of_period, &of_last].map(CallWord::from));
        }
        // Some proxies accept no script without a key.
        Op::Clock => add(&[Bytes(MARKER_KEY)]),
        Op::Renew(leases) => {
            for RenewRequest { key, keeps_number, .. } in leases {
                add(&[key.into()]);
                if *keeps_number {
                    add(&[Fence(key)]);
                }
            }
        }
        Op::Poll(polls) => polls.iter().for_each(|Poll { key, .. }| add(&[key.into(), Queue(key)])),
        Op::Checked { op, .. } => {
            keys(op, add);
            add(&[Bytes(ReplicaHistory::RECEIPT_KEY), Bytes(MARKER_KEY)]);
        }
    }
}

/// Lists the op's own arguments, without the request number and those of a check.
pub(super) fn of_op(op: &Op, add: WordSink<'_>) {
    match op {
        Op::Acquire { token, ttl, proposal, place, .. } => {
            add(&of_lease(token, ttl));
            let [entry, ticket, previous, suspect] =
                place.as_ref().map_or([Bytes(b""); 4], |place| of_place(place, token));
            add(without_empty_end(&[proposal.as_ref().into(), entry, ticket, previous, suspect]));
        }
        Op::Resume { token, ttl, .. } => add(&of_lease(token, ttl)),
        Op::Steal { token, ttl, any, .. } => {
            add(&of_lease(token, ttl));
            add(&[any.into()]);
        }
        Op::Confirm { token, ttl, number, .. } => {
            add(&[token.into(), number.into(), Number(fence_ttl(*ttl))]);
        }
        Op::Release { token, entries, leave_tombstone, cool_down, number, .. } => {
            let value = cool_down.as_ref().and_then(|cool_down| cool_down.token.as_ref());
            let time = cool_down.as_ref().map(|cool_down| Number(cool_down.ms));
            let (number, tombstone) = (number.as_ref(), leave_tombstone.then_some(Number(1)));
            let words = [token.into(), number.into(), tombstone.into(), value.into(), time.into()];
            add(if entries.is_empty() { without_empty_end(&words) } else { &words });
            entries.iter().for_each(|entry| add(&[Member(entry, token)]));
        }
        Op::ForceRelease { token, any, .. } => add(&[token.into(), any.into()]),
        Op::Inspect { allow_stale, .. } => {
            add(&[Number(Inspection::MAX_WAITERS as u64), allow_stale.into()]);
        }
        Op::WriteRecord { token, record, keep, keep_last, .. } => {
            add(&[token.into(), Bytes(&record.to_bytes()), keep.into(), keep_last.into()]);
        }
        Op::ReadRecord { .. } | Op::Clock => {}
        Op::Renew(leases) => {
            let shared = |lease: &RenewRequest| (lease.ttl, lease.keeps_number);
            for group in leases.chunk_by(|one, other| shared(one) == shared(other)) {
                let Some((ttl, keeps_number)) = group.first().map(shared) else { continue };
                let fence_ttl = keeps_number.then(|| Number(fence_ttl(ttl)));
                add(&[Number(group.len() as u64), (&ttl).into(), fence_ttl.into()]);
                group.iter().for_each(|RenewRequest { token, .. }| add(&[token.into()]));
            }
        }
        Op::Poll(polls) => {
            for Poll { token, entry, .. } in polls {
                add(&[token.into(), Member(entry, token)]);
            }
        }
        Op::Checked { op, .. } => of_op(op, add),
    }
}

/// The arguments of a check, which `marker.lua` removes.
pub(super) fn of_check(check: &MarkerCheck) -> [CallWord<'_>; 5] {
    let MarkerCheck { span_ms, client_ms, database, is_durable, mode } = check;
    let mode: &[u8] = match mode {
        MarkerMode::Check => b"check",
        MarkerMode::Peek => b"peek",
        MarkerMode::Open => b"open",
    };
    [Number(*span_ms), Number(*client_ms), Number(*database), is_durable.into(), Bytes(mode)]
}

/// Each argument takes some of the server's time, even an empty one.
fn without_empty_end<'a>(mut words: &'a [CallWord<'a>]) -> &'a [CallWord<'a>] {
    while let [rest @ .., Bytes([])] = words {
        words = rest;
    }
    words
}

fn of_lease<'a>(token: &'a Token, ttl: &Ttl) -> [CallWord<'a>; 3] {
    [token.into(), ttl.into(), Number(fence_ttl(*ttl))]
}

/// The arguments of a caller that waits: entry, ticket, earlier entry, suspect.
fn of_place<'a>(place: &'a Place, token: &'a Token) -> [CallWord<'a>; 4] {
    [
        Member(&place.entry, token),
        place.ticket.map(|ticket| Number(ticket.get())).into(),
        place.previous.as_ref().map(|entry| Member(entry, token)).into(),
        place.suspect.as_ref().map(|channel| Bytes(channel.as_bytes())).into(),
    ]
}
