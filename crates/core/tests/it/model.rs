//! The model, and events at a server that our ops do not cause.

use std::collections::{BTreeMap, BTreeSet};

use tenure_core::{
    Channel, Confirm, Eligibility, Entry, FencingToken, ForceRelease, Inspect, LockKey,
    MarkerCheck, MarkerFound, NodeTime, Notification, Op, ReplicaHistory, Reply, Row,
    ServerIdentity, Stored, StoredValue, Table, Ticket, Token,
};

use crate::fairness::Before;
use crate::listeners::{AT_FIRST, LINES, channels};
use crate::node::Seen;
use crate::steps::shares::ENDS;
use crate::steps::{Listen, MarkerStep, Move, Part, Scored, TOMBSTONE_MS, TOMBSTONES, Write};

/// The rows of all locks.
pub(crate) struct Model {
    rows: BTreeMap<LockKey, Row>,
    /// The same as a table. Other clients' writes end it: no table models those.
    table: Option<Table>,
    /// The value at the marker's key, and the identity of the server.
    marker: Option<StoredValue>,
    identity: ServerIdentity,
    /// The channels with a subscriber, by index.
    open: BTreeSet<usize>,
    /// The last ticket and entry of each token, by lock.
    known: BTreeMap<(LockKey, String), (Ticket, Entry)>,
}

impl Model {
    /// Creates rows for these locks.
    pub(crate) fn new(locks: &[LockKey], identity: ServerIdentity) -> Self {
        let rows = locks.iter().map(|lock| (lock.clone(), Row::default())).collect();
        let open = AT_FIRST.into_iter().collect();
        let table = Some(Table::default());
        let marker = None;
        let known = BTreeMap::new();
        Self { rows, table, marker, identity, open, known }
    }

    /// Carries out an op.
    pub(crate) fn ask(&mut self, at: NodeTime, op: &Op) -> (Reply, Vec<Notification>) {
        if let Op::Checked { check, op } = op {
            let eligibility = self.check(at, check);
            let (reply, notifications) = self.ask(at, op);
            return (Reply::Checked { eligibility, reply: Box::new(reply) }, notifications);
        }
        let channels = channels();
        let open: BTreeSet<_> = self.open.iter().map(|index| channels[*index].clone()).collect();
        let present = |channel: &Channel| open.contains(channel);
        let (reply, notifications) = match op {
            Op::Clock => (Reply::Clock { wall_us: at.wall_us }, Vec::new()),
            Op::Checked { .. } | Op::ReadRecord(_) | Op::WriteRecord(_) | Op::TouchReceipt(_) => {
                unreachable!("no sequence has it")
            }
            Op::Acquire { key, .. }
            | Op::Confirm(Confirm { key, .. })
            | Op::Resume { key, .. }
            | Op::Steal { key, .. }
            | Op::Release { key, .. }
            | Op::ForceRelease(ForceRelease { key, .. })
            | Op::Inspect(Inspect { key, .. }) => self.row(key).apply(at, &present, op),
            Op::Renew(leases) if op.is_of_share() => {
                let mut answers = Vec::new();
                let mut notifications = Vec::new();
                for part in leases.chunk_by(|one, other| one.key == other.key) {
                    let alone = Op::Renew(part.to_vec());
                    let (reply, sent) = self.row(&part[0].key).apply(at, &present, &alone);
                    let Reply::Renewed(of_part) = reply else { unreachable!("{reply:?}") };
                    answers.extend(of_part);
                    notifications.extend(sent);
                }
                (Reply::Renewed(answers), notifications)
            }
            Op::Renew(leases) => {
                let renew = leases.iter().map(|l| self.row(&l.key).renew(at, l));
                (Reply::Renewed(renew.collect()), Vec::new())
            }
            Op::Poll(polls) => {
                let polled = polls.iter().map(|poll| self.row(&poll.key).poll(at, poll));
                (Reply::Polled(polled.collect()), Vec::new())
            }
        };
        if let Some(table) = &mut self.table {
            let (answer, messages) = table.apply(at, &present, op);
            assert_eq!(
                (&answer, &messages),
                (&reply, &notifications),
                "the table does as its rows: {op:?}"
            );
        }
        if let (
            Op::Acquire { key, token, waiter_info: Some(waiter_info), .. },
            Reply::Queued { ticket, .. },
        ) = (op, &reply)
        {
            let known = (*ticket, waiter_info.entry.clone());
            self.known.insert((key.clone(), token.as_str().to_owned()), known);
        }
        (reply, notifications)
    }

    /// Carries out ops one after the other, behind one check of the marker.
    pub(crate) fn ask_all(&mut self, at: NodeTime, ops: &[Op]) -> (Vec<Reply>, Vec<Notification>) {
        let eligibility = ops[0].check().map(|check| self.check(at, check));
        let mut replies = Vec::new();
        let mut notifications = Vec::new();
        for op in ops {
            let (reply, sent) = self.ask(at, op.unchecked());
            notifications.extend(sent);
            replies.push(match eligibility {
                Some(eligibility) => Reply::Checked { eligibility, reply: Box::new(reply) },
                None => reply,
            });
        }
        (replies, notifications)
    }

    /// Checks the marker, and changes it.
    fn check(&mut self, at: NodeTime, check: &MarkerCheck) -> Eligibility {
        let found = match &self.marker {
            None => MarkerFound::Nothing,
            Some(StoredValue::Bytes(text)) => MarkerFound::Text(text),
            Some(_) => MarkerFound::OtherType,
        };
        // No sequence makes the server a replica: `histories` does that.
        let history = ReplicaHistory { received_bytes: Some(0), ..ReplicaHistory::default() };
        let verdict = check.verdict(found, Some(&self.identity), &history, at.wall_us / 1_000);
        if let Some(text) = verdict.marker {
            self.marker = Some(StoredValue::Bytes(text.into_bytes()));
        }
        verdict.eligibility
    }

    /// Changes the marker as another client would, and returns the text to write, if any.
    pub(crate) fn mark(&mut self, at: NodeTime, step: &MarkerStep) -> Option<String> {
        let text = match step {
            MarkerStep::Renamed => return None,
            MarkerStep::Planted(planted) => {
                planted.text(at, &self.identity.replid, &self.identity.run_id)
            }
            MarkerStep::Text(text) => (*text).to_owned(),
            MarkerStep::OtherType => {
                self.marker = Some(StoredValue::OtherType("list".to_owned()));
                return None;
            }
            MarkerStep::Deleted => {
                self.marker = None;
                return None;
            }
        };
        self.marker = Some(StoredValue::Bytes(text.clone().into_bytes()));
        Some(text)
    }

    /// The identity of the server changes.
    pub(crate) fn identify(&mut self, identity: ServerIdentity) {
        self.identity = identity;
    }

    /// The type of the marker's key, and its text.
    pub(crate) fn marker(&self) -> (Option<&str>, Option<&str>) {
        match &self.marker {
            None => (Some("none"), None),
            Some(StoredValue::Bytes(text)) => (Some("string"), str::from_utf8(text).ok()),
            Some(StoredValue::OtherType(name)) => (Some(name), None),
            Some(StoredValue::Sorted(_)) => (Some("zset"), None),
        }
    }

    /// The state that an op finds, if it concerns one lock as a whole.
    pub(crate) fn before(&mut self, at: NodeTime, op: &Op) -> Option<Before> {
        if op.is_of_share() {
            return None;
        }
        let (Op::Acquire { key, .. }
        | Op::Release { key, .. }
        | Op::ForceRelease(ForceRelease { key, .. })) = op
        else {
            return None;
        };
        let row = self.row(key);
        row.expire(at);
        let free = row.lock.is_none();
        let queue = match &row.queue {
            Some(Stored { value: StoredValue::Sorted(members), .. }) => {
                members.iter().cloned().collect()
            }
            _ => Vec::new(),
        };
        let channels = channels();
        let name = |index: &usize| channels[*index].to_string();
        Some(Before { free, queue, open: self.open.iter().map(name).collect() })
    }

    /// The same op with the ticket of its waiter, or with the entries of its waiters.
    pub(crate) fn again(&self, op: &Op) -> Op {
        let mut op = op.clone();
        let known = |key: &LockKey, token: &Token| {
            self.known.get(&(key.clone(), token.as_str().to_owned())).cloned()
        };
        match &mut op {
            Op::Acquire { key, token, waiter_info: Some(waiter_info), .. } => {
                waiter_info.ticket = known(key, token).map(|(ticket, _)| ticket);
            }
            Op::Poll(polls) => polls.iter_mut().for_each(|poll| {
                if let Some((_, entry)) = known(&poll.key, &poll.token) {
                    poll.entry = entry;
                }
            }),
            _ => {}
        }
        op
    }

    /// Changes the subscriptions.
    pub(crate) fn listen(&mut self, change: Listen) {
        match change {
            Listen::Open(index) => _ = self.open.insert(index),
            Listen::Close(index) => _ = self.open.remove(&index),
            Listen::Cut(line) => self.open.retain(|index| index % LINES != line),
        }
    }

    /// Writes as another client would. Returns false if the server would refuse the write.
    pub(crate) fn foreign(
        &mut self,
        at: NodeTime,
        key: &LockKey,
        part: Part,
        write: &Write,
    ) -> bool {
        self.table = None;
        self.row(key).expire(at);
        let stored = self.part(key, part);
        let end = |ms| at.ttl_ms + ms;
        let sorted = |members: &[Scored]| Stored {
            value: StoredValue::Sorted(
                scored(members).map(|(member, score)| (score, member)).collect(),
            ),
            ends_ms: None,
        };
        match (write, stored.as_mut()) {
            (Write::Text(bytes, ms), _) => {
                let value = StoredValue::Bytes(bytes.clone());
                *stored = Some(Stored { value, ends_ms: ms.map(end) });
            }
            (Write::Other(name), _) => {
                let value = StoredValue::OtherType((*name).to_owned());
                *stored = Some(Stored { value, ends_ms: None });
            }
            (Write::Put(members), _) | (Write::Add(members), None) => {
                *stored = Some(sorted(members));
            }
            (Write::Add(members), Some(Stored { value: StoredValue::Sorted(old), .. })) => {
                let new: BTreeMap<_, _> = scored(members).collect();
                old.retain(|(_, member)| !new.contains_key(member));
                old.extend(new.into_iter().map(|(member, score)| (score, member)));
            }
            (Write::Add(_), Some(_)) => return false,
            (Write::Expire(ms), Some(stored)) => stored.ends_ms = Some(end(*ms)),
            (Write::Persist, Some(stored)) => stored.ends_ms = None,
            (Write::Expire(_) | Write::Persist, None) => {}
            (Write::Delete, _) => *stored = None,
        }
        true
    }

    /// Removes all data.
    pub(crate) fn flush(&mut self) {
        self.rows.values_mut().for_each(|row| *row = Row::default());
        self.marker = None;
        self.table = self.table.take().map(|_| Table::default());
    }

    /// The time after a move of the clock, in µs. `None` if it depends on a key that never expires.
    pub(crate) fn target(&mut self, at: NodeTime, to: &Move) -> Option<u64> {
        let from_ms = |ms: u64| ms.saturating_mul(1_000).saturating_add(at.wall_us % 1_000);
        let after = |ms: u64, by: i64| ms.saturating_add_signed(by);
        let target = match to {
            Move::By(us) => after(at.wall_us, *us),
            Move::ToEnd(key, part, ms) => {
                from_ms(after(self.part(key, *part).as_ref()?.ends_ms?, *ms))
            }
            Move::ToEndOfShare(key, ms) => {
                let StoredValue::Sorted(members) = &self.part(key, Part::Shares).as_ref()?.value
                else {
                    return None;
                };
                let (score, _) = members.iter().find(|(score, _)| *score >= ENDS + at.ttl_ms)?;
                from_ms(after(score - ENDS, *ms))
            }
            Move::ToOld(key, ms) => {
                let StoredValue::Sorted(members) = &self.part(key, Part::Queue).as_ref()?.value
                else {
                    return None;
                };
                let (score, _) = members.iter().find(|(score, _)| *score >= TOMBSTONES)?;
                from_ms(after(score - TOMBSTONES + TOMBSTONE_MS, *ms))
            }
            Move::ToLastFencingToken(us) => after(FencingToken::MAX.get(), *us),
        };
        // No clock shows the year 200,000, nor a time before this library existed.
        (EARLIEST_US..=LATEST_US).contains(&target).then_some(target)
    }

    /// The expected result of [`Node::look`](crate::node::Node::look).
    pub(crate) fn read_keys(&mut self, at: NodeTime, locks: &[LockKey]) -> (Vec<Seen>, i64) {
        let mut seen = Vec::new();
        for lock in locks {
            // The server also looks up every key, and so deletes the expired ones.
            let row = self.rows.get_mut(lock).unwrap();
            row.expire(at);
            seen.extend([&row.lock, &row.fence].map(|stored| see(stored.as_ref(), at)));
            for set in [&row.queue, &row.shares] {
                let mut key = see(set.as_ref(), at);
                if let Some(Stored { value: StoredValue::Sorted(members), .. }) = set {
                    key.members = members.iter().cloned().collect();
                }
                seen.push(key);
            }
            if let Some(table) = &mut self.table {
                let inspect = Op::Inspect(Inspect::with_entries(lock.clone(), false));
                let nobody = |_: &Channel| false;
                assert_eq!(table.apply(at, &nobody, &inspect), row.apply(at, &nobody, &inspect));
            }
        }
        let size = seen.iter().filter(|seen| seen.kind != "none").count();
        let size = size + usize::from(self.marker.is_some());
        (seen, i64::try_from(size).unwrap())
    }

    fn row(&mut self, key: &LockKey) -> &mut Row {
        self.rows.get_mut(key).unwrap()
    }

    fn part(&mut self, key: &LockKey, part: Part) -> &mut Option<Stored> {
        let row = self.row(key);
        match part {
            Part::Lock => &mut row.lock,
            Part::Fence => &mut row.fence,
            Part::Queue => &mut row.queue,
            Part::Shares => &mut row.shares,
        }
    }
}

/// Members with their scores. As for ZADD, the last score counts.
fn scored(members: &[Scored]) -> impl Iterator<Item = (Vec<u8>, u64)> {
    let last: BTreeMap<_, _> =
        members.iter().map(|Scored(score, member)| (member.clone(), *score)).collect();
    last.into_iter()
}

fn see(stored: Option<&Stored>, at: NodeTime) -> Seen {
    let nothing = Seen { kind: "none".to_owned(), value: None, members: Vec::new(), pttl: -2 };
    let Some(Stored { value, ends_ms }) = stored else { return nothing };
    let pttl = ends_ms.map_or(-1, |ends| i64::try_from(ends - at.ttl_ms).unwrap());
    let (kind, value) = match value {
        StoredValue::Bytes(bytes) => ("string", Some(bytes.clone())),
        StoredValue::Sorted(_) => ("zset", None),
        StoredValue::OtherType(name) => (name.as_str(), None),
    };
    Seen { kind: kind.to_owned(), value, pttl, ..nothing }
}

const EARLIEST_US: u64 = 1_000_000_000_000_000;
const LATEST_US: u64 = 1 << 54;
