//! Parses the replies of scripts.
//!
//! Each script's header defines the grammar of its replies. Any other reply is rejected: a form of
//! another op, an unusual spelling of a number, or an additional field.

mod batch;
mod eligibility;
mod fields;
#[cfg(test)]
mod tests;

pub use self::batch::MemberReply;
pub(super) use self::batch::read_batch;
use self::fields::Fields;
use crate::{
    Confirm, FencingToken, Inspect, Next, Op, Release, Released, Reply, Token, WriteRecord,
};

/// A reply of a server, independent of any protocol library.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "scripts reply with these kinds and no others")]
pub enum Answer {
    /// An integer.
    Int(i64),
    /// A string, simple or bulk.
    Bytes(Vec<u8>),
    /// An array.
    Array(Vec<Self>),
    /// Anything else.
    Other,
}

/// A reply that cannot be the answer to the request, so the connection is out of step.
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Misread {
    /// The reply begins with the number of another request, or with no number.
    #[error("the reply is not to request {request}")]
    WrongRequest {
        /// The number that was sent.
        request: u64,
    },
    /// The reply does not have a form from its script's header.
    #[error("the reply of `{script}` has no known form")]
    Malformed {
        /// The script's name.
        script: &'static str,
    },
}

/// Parses the reply to `op`, which was sent with the number `request`.
///
/// # Errors
///
/// [`Misread`] if this cannot be that reply. It is then unknown whether the op was applied.
pub fn read(op: &Op, request: u64, answer: Answer) -> Result<Reply, Misread> {
    let mut buffer = itoa::Buffer::new();
    let digits = buffer.format(request).as_bytes();
    let wrong = Misread::WrongRequest { request };
    let mut fields = match answer {
        Answer::Array(fields) => fields,
        Answer::Bytes(text) => {
            return text.strip_prefix(digits).and_then(|rest| common(op, rest)).ok_or(wrong);
        }
        _ => return Err(wrong),
    };
    let malformed = || Misread::Malformed { script: super::script_of(op).name };
    if let Op::Checked { op: inner, .. } = op {
        let eligibility = eligibility::take(&mut fields).ok_or_else(malformed)?;
        let reply = Box::new(read(inner, request, Answer::Array(fields))?);
        return Ok(Reply::Checked { eligibility, reply });
    }
    let mut fields = Fields::new(fields);
    if fields.bytes().as_deref() != Some(digits) {
        return Err(wrong);
    }
    let reply = match op {
        Op::Acquire { token, proposal: None, waiter_info, .. } => {
            fields.acquired(token, waiter_info.is_some())
        }
        Op::Acquire { token, proposal: Some(_), waiter_info, .. } => {
            fields.voted(token, waiter_info.is_some())
        }
        Op::Resume { token, .. } => fields.resumed(token),
        Op::Steal { token, .. } => fields.stolen(token),
        Op::Confirm(Confirm { token, fencing_token, .. }) => {
            fields.confirmed(token, *fencing_token)
        }
        Op::Clock | Op::Checked { .. } => fields.whole().map(|wall_us| Reply::Clock { wall_us }),
        Op::Release { token, .. } => fields.released(token),
        Op::ForceRelease(_) => fields.forced(),
        Op::Inspect(Inspect { allow_stale, .. }) => {
            fields.inspection(*allow_stale).map(Reply::Inspected)
        }
        Op::ReadRecord(_) => fields.record(),
        Op::WriteRecord(WriteRecord { token, .. }) => fields.recorded(token).map(Reply::Recorded),
        Op::TouchReceipt(_) => fields.touched(),
        Op::Renew(leases) => fields.renewals(leases).map(Reply::Renewed),
        Op::Poll(polls) => {
            let answers = fields.each(polls, |fields, poll| fields.poll(&poll.token));
            answers.map(Reply::Polled)
        }
    };
    if fields.is_over() { reply.ok_or_else(malformed) } else { Err(malformed()) }
}

/// Parses the one-string reply of a script's fast path. `rest` is what follows the request number.
fn common(op: &Op, rest: &[u8]) -> Option<Reply> {
    match (op, rest) {
        (Op::Acquire { token, proposal: None, .. }, [b' ', fencing_token @ ..]) => {
            let fencing_token = FencingToken::parse(fencing_token)?;
            Some(match token.share() {
                Some(share) => {
                    Reply::Shared { fencing_token, slots: (0..share.permits()).collect() }
                }
                None => Reply::Granted(fencing_token),
            })
        }
        (Op::Release { token, .. }, []) => Some(released(token)),
        _ => None,
    }
}

/// Returns the reply which says that the token has released its lock, and that nobody is next.
fn released(token: &Token) -> Reply {
    let release = Release::Released(token.holder());
    Reply::Released(Released { release, next: Next::Nobody })
}
