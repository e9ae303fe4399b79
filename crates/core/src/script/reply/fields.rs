//! Parsers for the fields of a script's reply, and for the whole reply of each op.

use std::time::Duration;

use super::Answer;
use crate::{
    Confirmation, FenceFault, FencingToken, Held, Holder, Inspection, JobRecord, Next, PollAnswer,
    Recorded, Release, Released, RenewRequest, RenewalAnswer, Reply, Share, ShareHolder, Shares,
    Source, StoredRecord, Ticket, Token, TtlLeft, Waiter, share::SHARED, token::is_of_candidate,
};

/// The remaining fields of a reply.
pub(super) struct Fields(std::vec::IntoIter<Answer>);

/// Parsers for the whole reply of each op.
impl Fields {
    pub(super) fn acquired(&mut self, token: &Token, waits: bool) -> Option<Reply> {
        match self.text()?.as_str() {
            "queued" if waits => {
                let form = self.text().filter(|form| form == "held")?;
                let held = self.held(&form, token)?;
                let ticket = Ticket::new(self.whole()?)?;
                let position = self.count()?;
                let last_fencing_token = self.fencing_token_or_none()?;
                let spread = match self.0.as_slice() {
                    [Answer::Int(_), ..] => Some(Duration::from_millis(self.count()?)),
                    _ => None,
                };
                Some(Reply::Queued { held, ticket, position, last_fencing_token, spread })
            }
            "more" => Some(Reply::More),
            form @ ("granted" | "shared") => self.granted(form, token),
            "cancelled" => Some(Reply::Cancelled),
            "fault" => self.fault().map(Reply::Faulty),
            form => self.held(form, token).map(Reply::Held),
        }
    }

    /// Parses a grant. It must be of the kind that the token asks for: exclusive, or a share.
    fn granted(&mut self, form: &str, token: &Token) -> Option<Reply> {
        let fencing_token = self.fencing_token()?;
        match (form, token.share()) {
            ("granted", None) => Some(Reply::Granted(fencing_token)),
            ("shared", Some(share)) => {
                let slots = (0..share.permits()).map(|_| u32::try_from(self.count()?).ok());
                Some(Reply::Shared { fencing_token, slots: slots.collect::<Option<_>>()? })
            }
            _ => None,
        }
    }

    pub(super) fn voted(&mut self, token: &Token, waits: bool) -> Option<Reply> {
        let reply = self.acquired(token, waits)?;
        let last_fencing_token = self.fencing_token_or_none()?;
        let wall_us = self.whole()?;
        // Reject a grant whose fencing token differs from the reported last one.
        let granted = matches!(reply, Reply::Granted(own) if last_fencing_token != Some(own));
        (!granted).then(|| Reply::Voted { reply: Box::new(reply), last_fencing_token, wall_us })
    }

    pub(super) fn resumed(&mut self, token: &Token) -> Option<Reply> {
        match self.text()?.as_str() {
            form @ ("granted" | "shared") => self.granted(form, token),
            "more" if token.share().is_some() => Some(Reply::More),
            "free" => Some(Reply::Free),
            "fault" => self.fault_of_fence().map(Reply::Faulty),
            form => self.held(form, token).map(Reply::Held),
        }
    }

    pub(super) fn stolen(&mut self, token: &Token) -> Option<Reply> {
        match self.text()?.as_str() {
            "granted" => Some(Reply::Granted(self.fencing_token()?)),
            "cancelled" => Some(Reply::Cancelled),
            "fault" => self.fault().map(Reply::Faulty),
            form => self.held(form, token).map(Reply::Held),
        }
    }

    pub(super) fn confirmed(&mut self, token: &Token, least: FencingToken) -> Option<Reply> {
        let wall_us = self.whole()?;
        let answer = match self.text()?.as_str() {
            "ours" => Confirmation::Ours(self.fencing_token().filter(|ours| *ours >= least)?),
            "gone" => Confirmation::Gone,
            "fault" => Confirmation::Faulty(self.fault_of_confirmation()?),
            form => Confirmation::Other(self.held(form, token)?),
        };
        Some(Reply::Confirmed { answer, wall_us })
    }

    pub(super) fn released(&mut self, token: &Token) -> Option<Reply> {
        let release = match self.text()?.as_str() {
            "released" => {
                let value = self.bytes().filter(|value| value == token.as_bytes())?;
                Release::Released(Holder::from_value(&value))
            }
            "free" => Release::Free,
            "already" => Release::AlreadyReleased,
            form => {
                let release = Release::Other(self.holder(form, token)?);
                return Some(Reply::Released(Released { release, next: Next::Nobody }));
            }
        };
        let next = self.next()?;
        Some(Reply::Released(Released { release, next }))
    }

    pub(super) fn forced(&mut self) -> Option<Reply> {
        let release = match self.text()?.as_str() {
            "released" => Release::Released(self.value()?),
            "released type" => Release::Released(self.foreign_type()?),
            "free" => Release::Free,
            "cancelled" => return Some(Reply::Cancelled),
            "fault" => return self.fault().map(Reply::Faulty),
            form => {
                let holder = match form {
                    "held" => self.value()?,
                    "type" => self.foreign_type()?,
                    _ => return None,
                };
                return Some(Reply::Released(Released {
                    release: Release::Other(holder),
                    next: Next::Nobody,
                }));
            }
        };
        Some(Reply::Released(Released { release, next: self.next()? }))
    }

    pub(super) fn inspection(&mut self, allow_stale: bool) -> Option<Inspection> {
        let wall_us = self.whole()?;
        let source = match self.text()?.as_str() {
            "primary" => Source::Primary,
            "replica" if allow_stale => Source::Replica,
            "unverified" if allow_stale => Source::Unverified,
            _ => return None,
        };
        let last_fencing_token = self.fencing_token_or_none()?;
        let fault = self.fault_or_none()?;
        let waiting = self.count()?;
        let Answer::Array(entries) = self.0.next()? else { return None };
        let waiters: Vec<_> = entries.chunks(2).map(waiter).collect::<Option<_>>()?;
        let value = self.0.as_slice().get(1);
        let is_shared = matches!(value, Some(Answer::Bytes(value)) if value == SHARED.as_bytes());
        let has_leader = matches!(value, Some(Answer::Bytes(value)) if is_of_candidate(value));
        let held = match self.text()?.as_str() {
            "free" => None,
            form => Some(self.held_by_any(form)?),
        };
        let shares = if is_shared { Some(self.shares()?) } else { None };
        let listed = u64::try_from(waiters.len()).unwrap_or(u64::MAX);
        let inspection = Inspection {
            held,
            has_leader,
            shares,
            last_number: last_fencing_token,
            fault,
            waiters,
            waiting: Some(waiting),
            wall_us,
            source,
        };
        (listed <= waiting).then_some(inspection)
    }

    fn shares(&mut self) -> Option<Shares> {
        let count = self.count()?;
        let permits_in_use = self.count()?;
        let Answer::Array(listed) = self.0.next()? else { return None };
        let mut holders = Vec::new();
        for pair in listed.chunks(2) {
            let [Answer::Bytes(token), Answer::Int(ms)] = pair else { return None };
            let ttl_left = Duration::from_millis(u64::try_from(*ms).ok()?);
            let share = std::str::from_utf8(token).ok().and_then(|token| Share::split(token).1);
            let holder = Holder::from_value(token);
            holders.extend(share.map(|share| ShareHolder { holder, share, ttl_left }));
        }
        Some(Shares { holders, count, permits_in_use })
    }

    /// Parses a batch: one answer for each request.
    pub(super) fn each<A, T>(
        &mut self,
        asked: &[A],
        read: impl Fn(&mut Self, &A) -> Option<T>,
    ) -> Option<Vec<T>> {
        let answer = |asked| match self.0.next()? {
            Answer::Array(fields) => {
                let mut fields = Self::new(fields);
                let value = read(&mut fields, asked)?;
                fields.is_over().then_some(value)
            }
            _ => None,
        };
        asked.iter().map(answer).collect()
    }

    pub(super) fn renewals(&mut self, leases: &[RenewRequest]) -> Option<Vec<RenewalAnswer>> {
        if let [Answer::Bytes(_)] = self.0.as_slice() {
            return (self.text()? == "renewed").then(|| vec![RenewalAnswer::Renewed; leases.len()]);
        }
        self.each(leases, |fields, lease| fields.renewal(&lease.token))
    }

    fn renewal(&mut self, token: &Token) -> Option<RenewalAnswer> {
        match self.text()?.as_str() {
            "renewed" => Some(RenewalAnswer::Renewed),
            "gone" => Some(RenewalAnswer::Gone),
            "error" => {
                let error_text = self.bytes()?;
                // No escaping is needed here: the error types escape this text when they display
                // it.
                let error_text = String::from_utf8_lossy(&error_text); // tidy: allow
                Some(RenewalAnswer::Refused(error_text.into_owned()))
            }
            form => self.holder(form, token).map(RenewalAnswer::Other),
        }
    }

    pub(super) fn record(&mut self) -> Option<Reply> {
        let wall_us = self.whole()?;
        let bytes = self.bytes()?;
        let record = JobRecord::read(&bytes);
        Some(match record {
            None if !bytes.is_empty() => Reply::Faulty(FenceFault::Record),
            record => Reply::Record(StoredRecord { record, wall_us }),
        })
    }

    pub(super) fn recorded(&mut self, token: &Token) -> Option<Recorded> {
        match self.text()?.as_str() {
            "written" => Some(Recorded::Written),
            "gone" => Some(Recorded::Gone),
            form => self.holder(form, token).map(Recorded::Other),
        }
    }

    pub(super) fn touched(&mut self) -> Option<Reply> {
        match self.text()?.as_str() {
            "renewed" => Some(Reply::Touched { has_receipt: true }),
            "gone" => Some(Reply::Touched { has_receipt: false }),
            _ => None,
        }
    }

    pub(super) fn poll(&mut self, token: &Token) -> Option<PollAnswer> {
        match self.text()?.as_str() {
            "go" => Some(PollAnswer::Go),
            form @ "held" => {
                let held = self.held(form, token)?;
                Some(PollAnswer::Waits { held, position: self.count()? })
            }
            _ => None,
        }
    }
}

/// Parsers for single fields of a reply.
impl Fields {
    pub(super) fn new(fields: Vec<Answer>) -> Self {
        Self(fields.into_iter())
    }

    /// Whether no field is left.
    pub(super) fn is_over(&self) -> bool {
        self.0.len() == 0
    }

    pub(super) fn bytes(&mut self) -> Option<Vec<u8>> {
        match self.0.next()? {
            Answer::Bytes(bytes) => Some(bytes),
            _ => None,
        }
    }

    fn text(&mut self) -> Option<String> {
        String::from_utf8(self.bytes()?).ok()
    }

    /// Parses a field with the reason why no lock can be granted; `Some(None)` if the field is
    /// empty.
    fn fault_or_none(&mut self) -> Option<Option<FenceFault>> {
        let word = self.text()?;
        if word.is_empty() { Some(None) } else { fault(&word).map(Some) }
    }

    /// Parses a field with the reason why no lock can be granted.
    fn fault(&mut self) -> Option<FenceFault> {
        fault(&self.text()?)
    }

    /// Like `fault`, but rejects `FenceFault::Queue`, which an op that does not use the queue
    /// cannot report.
    fn fault_of_fence(&mut self) -> Option<FenceFault> {
        self.fault().filter(|fault| *fault != FenceFault::Queue)
    }

    fn fault_of_confirmation(&mut self) -> Option<FenceFault> {
        match self.text()?.as_str() {
            "ahead" => Some(FenceFault::Ahead),
            word => {
                fault(word).filter(|fault| matches!(fault, FenceFault::Type | FenceFault::Value))
            }
        }
    }

    fn next(&mut self) -> Option<Next> {
        match self.text()?.as_str() {
            "nobody" => Some(Next::Nobody),
            "waiter" => Some(Next::Waiter),
            "others" => Some(Next::Others),
            "more" => Some(Next::More),
            _ => None,
        }
    }

    /// Parses the other holder of a lock and its remaining TTL. Rejects a reply in which that
    /// holder has the caller's own token.
    fn held(&mut self, form: &str, token: &Token) -> Option<Held> {
        let holder = self.holder(form, token)?;
        Some(Held { holder, ttl_left: self.ttl_left()? })
    }

    fn held_by_any(&mut self, form: &str) -> Option<Held> {
        let holder = match form {
            "held" => self.value()?,
            "type" => self.foreign_type()?,
            _ => return None,
        };
        Some(Held { holder, ttl_left: self.ttl_left()? })
    }

    fn holder(&mut self, form: &str, token: &Token) -> Option<Holder> {
        match form {
            "held" => {
                let value = self.bytes().filter(|value| value != token.as_bytes())?;
                Some(Holder::from_value(&value))
            }
            "type" => self.foreign_type(),
            _ => None,
        }
    }

    fn value(&mut self) -> Option<Holder> {
        Some(Holder::from_value(&self.bytes()?))
    }

    fn foreign_type(&mut self) -> Option<Holder> {
        Some(Holder::ForeignType(self.text()?.into()))
    }

    fn ttl_left(&mut self) -> Option<TtlLeft> {
        match self.0.next()? {
            Answer::Int(-1) => Some(TtlLeft::Never),
            Answer::Int(ms) => Some(TtlLeft::Ends(Duration::from_millis(u64::try_from(ms).ok()?))),
            _ => None,
        }
    }

    fn count(&mut self) -> Option<u64> {
        match self.0.next()? {
            Answer::Int(count) => u64::try_from(count).ok(),
            _ => None,
        }
    }

    fn fencing_token(&mut self) -> Option<FencingToken> {
        self.bytes().and_then(|digits| FencingToken::parse(&digits))
    }

    fn fencing_token_or_none(&mut self) -> Option<Option<FencingToken>> {
        let digits = self.bytes()?;
        if digits.is_empty() { Some(None) } else { FencingToken::parse(&digits).map(Some) }
    }

    pub(super) fn whole(&mut self) -> Option<u64> {
        self.bytes().and_then(|digits| whole(&digits))
    }
}

fn fault(word: &str) -> Option<FenceFault> {
    match word {
        "type" => Some(FenceFault::Type),
        "value" => Some(FenceFault::Value),
        "exhausted" => Some(FenceFault::Exhausted),
        "queue" => Some(FenceFault::Queue),
        _ => None,
    }
}

/// A whole number without sign or leading zeros.
fn whole(digits: &[u8]) -> Option<u64> {
    let is_plain =
        digits.iter().all(u8::is_ascii_digit) && (digits == b"0" || !digits.starts_with(b"0"));
    if !is_plain {
        return None;
    }
    std::str::from_utf8(digits).ok()?.parse().ok()
}

/// Parses a waiter's entry and ticket.
fn waiter(pair: &[Answer]) -> Option<Waiter> {
    let [Answer::Bytes(member), Answer::Bytes(ticket)] = pair else { return None };
    let drawn = ticket.strip_prefix(b"-");
    let ticket = Ticket::new(whole(drawn.unwrap_or(ticket))?)?;
    Some(Waiter::of_member(member, ticket, drawn.is_some()))
}
