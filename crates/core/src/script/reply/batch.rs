//! The reply to a batch, which lists only the ops that did not end in the usual way.

use super::{Answer, Misread, eligibility, fields::Fields, read, released};
use crate::{FencingToken, Op, Reply, script::Script};

/// The answer to one op of a batch: its reply, or the error text with which the server refused it.
pub type MemberReply = Result<Reply, String>;

/// Parses the reply to a batch of these ops.
pub(in crate::script) fn read_batch<'a>(
    script: &Script,
    ops: impl ExactSizeIterator<Item = &'a Op>,
    request: u64,
    answer: Answer,
) -> Result<Vec<MemberReply>, Misread> {
    let malformed = || Misread::Malformed { script: script.name };
    let Answer::Array(mut fields) = answer else { return Err(Misread::WrongRequest { request }) };
    if !begins_with(&fields, request) {
        return Err(Misread::WrongRequest { request });
    }
    let mut ops = ops.peekable();
    let first = *ops.peek().ok_or_else(malformed)?;
    let eligibility = match first.check() {
        Some(_) => Some(eligibility::take(&mut fields).ok_or_else(malformed)?),
        None => None,
    };
    let mut fields = fields.into_iter().skip(1).peekable();
    let wall_us = match first.unchecked() {
        Op::Acquire { .. } => {
            Fields::new(fields.next().into_iter().collect()).whole().ok_or_else(malformed)?
        }
        _ => 0,
    };
    let mut replies = Vec::with_capacity(ops.len());
    for (position, op) in (1..).zip(ops) {
        let is_own = |next: &Answer| matches!(next, Answer::Array(it) if begins_with(it, position));
        let reply = match fields.next_if(is_own) {
            Some(own) => listed(op.unchecked(), position, own),
            None => usual(op.unchecked(), wall_us).map(Ok),
        };
        let reply = reply.ok_or_else(malformed)?;
        replies.push(match eligibility {
            Some(eligibility) => {
                reply.map(|reply| Reply::Checked { eligibility, reply: Box::new(reply) })
            }
            None => reply,
        });
    }
    if fields.next().is_some() { Err(malformed()) } else { Ok(replies) }
}

fn begins_with(fields: &[Answer], number: u64) -> bool {
    matches!(fields.first(), Some(Answer::Bytes(first))
        if first == itoa::Buffer::new().format(number).as_bytes())
}

/// Parses the answer to an op that the batch's reply lists explicitly.
fn listed(op: &Op, position: u64, answer: Answer) -> Option<MemberReply> {
    if let Answer::Array(fields) = &answer
        && let [_, Answer::Bytes(form), Answer::Bytes(error_text)] = fields.as_slice()
        && form == b"error"
    {
        // No escaping is needed here: the error types escape this text when they display it.
        return Some(Err(String::from_utf8_lossy(error_text).into_owned())); // tidy: allow
    }
    read(op, position, answer).ok().map(Ok)
}

/// Returns the implied answer to an op that the batch's reply omits: a grant, or a release with
/// nobody next.
fn usual(op: &Op, wall_us: u64) -> Option<Reply> {
    match op {
        Op::Acquire { proposal: None, .. } => FencingToken::new(wall_us).map(Reply::Granted),
        Op::Acquire { proposal: Some(fencing_token), .. } => {
            let reply = Box::new(Reply::Granted(*fencing_token));
            Some(Reply::Voted { reply, last_fencing_token: Some(*fencing_token), wall_us })
        }
        Op::Release { token, .. } => Some(released(token)),
        _ => None,
    }
}
