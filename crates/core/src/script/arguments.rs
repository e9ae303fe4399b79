//! The keys and arguments of each op, in the order that the header of its script gives.

use super::word::CallWord::{self, Bytes, Fence, Member, Negative, Number, Queue, Report, Shares};
use crate::{
    Confirm, ForceRelease, Inspect, LockKey, MARKER_KEY, MarkerCheck, MarkerMode, Op, Poll,
    ReadRecord, RecordName, RenewRequest, ReplicaHistory, Retention, TouchReceipt, Ttl, WaiterInfo,
    WriteRecord, wire,
};

/// A callback that receives the next keys or arguments of a request.
pub(super) type WordSink<'a> = &'a mut dyn FnMut(&[CallWord<'_>]);

/// The keys that a marker check adds to a script's own.
pub(super) const KEYS_OF_CHECK: [CallWord<'static>; 2] =
    [Bytes(ReplicaHistory::RECEIPT_KEY), Bytes(MARKER_KEY)];

/// Lists all keys that the op touches. Servers and Cluster proxies refuse undeclared ones. A
/// lock's key comes first, since a proxy sends a script to the server of its first key.
pub(super) fn keys(op: &Op, add: WordSink<'_>) {
    match op {
        Op::Renew(leases) if op.is_of_share() => {
            for (key, _) in RenewRequest::by_lock(leases) {
                add(&keys_of_group(key));
            }
        }
        _ if op.is_of_share() || matches!(op, Op::Inspect(_)) => {
            if let Some(key) = op.first_key() {
                add(&keys_of_group(key));
            }
        }
        Op::Acquire { key, .. }
        | Op::Resume { key, .. }
        | Op::Steal { key, .. }
        | Op::Confirm(Confirm { key, .. })
        | Op::Release { key, .. }
        | Op::ForceRelease(ForceRelease { key, .. })
        | Op::Inspect(Inspect { key, .. }) => add(&[key.into(), Fence(key), Queue(key)]),
        Op::ReadRecord(ReadRecord { key, name }) => add(&[key.into(), (&key.record(name)).into()]),
        Op::WriteRecord(WriteRecord { key, name, .. }) => {
            add(&[key, &key.record(name), &key.record(&RecordName::last())].map(CallWord::from));
        }
        Op::TouchReceipt(TouchReceipt { key, id, .. }) => {
            add(&[Bytes(&wire::receipt_key(key, *id))]);
        }
        // Pass a key that the script does not need, since some proxies refuse scripts without one.
        Op::Clock => add(&[Bytes(MARKER_KEY)]),
        Op::Renew(leases) => {
            for RenewRequest { key, retention, .. } in leases {
                add(&[key.into()]);
                if retention.is_some() {
                    add(&[Fence(key)]);
                }
            }
        }
        Op::Poll(polls) => polls.iter().for_each(|Poll { key, .. }| add(&[key.into(), Queue(key)])),
        Op::Checked { op, .. } => {
            keys(op, add);
            add(&KEYS_OF_CHECK);
        }
    }
}

fn keys_of_group(key: &LockKey) -> [CallWord<'_>; 4] {
    [key.into(), Fence(key), Queue(key), Shares(key)]
}

/// Lists the op's own arguments, without the request number and those of a marker check. If
/// `proves_rights` is set, a script that begins a lease first checks the user's permissions.
pub(super) fn of_op(op: &Op, proves_rights: bool, add: WordSink<'_>) {
    let prove = proves_rights.then_some(Bytes(b"prove")).into();
    match op {
        Op::Acquire { token, ttl, policy, proposal, waiter_info, .. } => {
            let waiter_info = waiter_info.as_ref();
            let ticket =
                waiter_info.and_then(|waiter_info| Some(Number(waiter_info.ticket?.get())));
            let backdate = waiter_info.and_then(WaiterInfo::backdate_us).map(Negative);
            let suspect = waiter_info.and_then(|waiter_info| waiter_info.suspect.as_ref());
            add(without_empty_end(&[
                token.into(),
                ttl.into(),
                fence_ttl(*ttl, policy.retention),
                waiter_info.map(|waiter_info| Member(&waiter_info.entry, token)).into(),
                proposal.as_ref().into(),
                policy.other_libraries.into(),
                ticket.or(backdate).into(),
                waiter_info
                    .and_then(|waiter_info| Some(Member(waiter_info.previous.as_ref()?, token)))
                    .into(),
                suspect.map(|channel| Bytes(channel.as_bytes())).into(),
                prove,
            ]));
        }
        Op::Resume { token, ttl, policy, .. } => {
            add(without_empty_end(&[token.into(), ttl.into(), policy.retention.into(), prove]));
        }
        Op::Steal { token, ttl, policy, any, .. } => {
            let retention = policy.retention.into();
            add(without_empty_end(&[token.into(), ttl.into(), retention, any.into(), prove]));
        }
        Op::Confirm(Confirm { token, ttl, policy, fencing_token, .. }) => {
            add(&[token.into(), fencing_token.into(), ttl.into(), policy.retention.into()]);
        }
        Op::Release {
            token,
            policy,
            entries,
            leave_tombstone,
            cool_down,
            fencing_token,
            timeouts,
            ..
        } => {
            let is_default = policy.retention == Retention::DEFAULT;
            let flags: &[u8] = match (leave_tombstone, policy.has_long_ttl) {
                (false, false) => b"",
                (true, false) => b"1",
                (false, true) => b"L",
                (true, true) => b"1L",
            };
            let words = [
                token.into(),
                fencing_token.as_ref().into(),
                (!is_default).then_some(policy.retention).into(),
                policy.other_libraries.into(),
                Bytes(flags),
                cool_down.as_ref().map(|cool_down| &cool_down.token).into(),
                cool_down.as_ref().map(|cool_down| Number(cool_down.ms)).into(),
            ];
            let ends_here = entries.is_empty() && timeouts.is_none();
            add(if ends_here { without_empty_end(&words) } else { &words });
            if let Some(timeouts) = timeouts {
                add(&[Report(*timeouts)]);
            }
            entries.iter().for_each(|entry| add(&[Member(entry, token)]));
        }
        Op::ForceRelease(ForceRelease { token, policy, any, .. }) => {
            add(&[
                token.into(),
                any.into(),
                policy.retention.into(),
                policy.other_libraries.into(),
            ]);
        }
        Op::Inspect(Inspect { allow_stale, max_listed, .. }) => {
            add(&[Number(*max_listed as u64), allow_stale.into()]);
        }
        Op::WriteRecord(WriteRecord { token, record, keep, keep_last, .. }) => {
            add(&[token.into(), Bytes(&record.to_bytes()), keep.into(), keep_last.into()]);
            if record.calendar.is_some() {
                add(&[Bytes(&record.without_calendar().to_bytes())]);
            }
        }
        Op::TouchReceipt(TouchReceipt { ttl, .. }) => add(&[ttl.into()]),
        Op::ReadRecord(_) | Op::Clock => {}
        Op::Renew(leases) if op.is_of_share() => {
            for (_, shares) in RenewRequest::by_lock(leases) {
                let retention = shares.iter().filter_map(|share| share.retention).max();
                add(&[Number(shares.len() as u64), retention.into()]);
                for RenewRequest { token, ttl, .. } in shares {
                    add(&[token.into(), ttl.into()]);
                }
            }
        }
        Op::Renew(leases) => {
            let shared = |lease: &RenewRequest| (lease.ttl, lease.retention);
            for group in leases.chunk_by(|one, other| shared(one) == shared(other)) {
                let Some((ttl, retention)) = group.first().map(shared) else { continue };
                let fence_ttl = retention.map(|retention| fence_ttl(ttl, retention));
                add(&[Number(group.len() as u64), (&ttl).into(), fence_ttl.into()]);
                group.iter().for_each(|RenewRequest { token, .. }| add(&[token.into()]));
            }
        }
        Op::Poll(polls) => {
            for Poll { token, entry, .. } in polls {
                add(&[token.into(), Member(entry, token)]);
            }
        }
        Op::Checked { op, .. } => of_op(op, proves_rights, add),
    }
}

/// The arguments that a marker check adds to a script's own.
pub(super) fn of_check(check: &MarkerCheck) -> [CallWord<'_>; 5] {
    let MarkerCheck { span_ms, client_ms, database, is_durable, mode } = check;
    let mode: &[u8] = match mode {
        MarkerMode::Check => b"check",
        MarkerMode::Peek => b"peek",
        MarkerMode::Open => b"open",
    };
    [Number(*span_ms), Number(*client_ms), Number(*database), is_durable.into(), Bytes(mode)]
}

/// Returns the TTL of the fence key: the lock's TTL plus the retention. The client computes the
/// sum, since in Lua that would cost about as much as a Redis command.
pub(super) const fn fence_ttl(ttl: Ttl, retention: Retention) -> CallWord<'static> {
    Number(ttl.as_millis() + retention.as_millis())
}

/// Drops the empty arguments at the end. Each argument takes some of the server's time, even an
/// empty one.
fn without_empty_end<'a>(mut words: &'a [CallWord<'a>]) -> &'a [CallWord<'a>] {
    while let [rest @ .., Bytes([])] = words {
        words = rest;
    }
    words
}
