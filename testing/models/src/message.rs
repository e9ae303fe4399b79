//! Messages between clients and the server.

use std::collections::VecDeque;

use crate::{
    attempt::{Force, Keep},
    ids::{Line, Who},
    proof::{NumberedGrant, Proof},
    rank::Rank,
    time::Left,
};

#[derive(Clone, Debug)]
pub(crate) struct PendingRequest {
    pub(crate) who: Who,
    pub(crate) epoch: u8,
    /// Ticks since the request was sent.
    pub(crate) age: u8,
    pub(crate) ask: Ask,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ask {
    Acquire { ticket: Option<Rank>, previous: Option<u8>, suspect: Option<Line> },
    Renew,
    Force(Force),
    Keep(Keep),
    Release { asked: u8, leave_tombstone: bool, waited: bool },
}

/// Replies and notifications may arrive on two connections. Returns the first message from the one
/// that the front message is not from.
pub(crate) fn overtaking(inbox: &VecDeque<Delivery>) -> Option<usize> {
    let is_push = |message: &Delivery| {
        matches!(message.content, Content::Grant(_) | Content::SuccessorWatch { .. })
    };
    let first = is_push(inbox.front()?);
    inbox.iter().position(|message| is_push(message) != first)
}

#[derive(Clone, Debug)]
pub(crate) struct Delivery {
    pub(crate) who: Who,
    pub(crate) content: Content,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    /// `age`: ticks since the request was sent.
    Granted {
        number: Rank,
        age: u8,
    },
    Queued {
        left: Left,
        ticket: Rank,
        position: u8,
        proof: Option<Proof>,
    },
    More,
    Cancelled,
    Renewed {
        age: u8,
    },
    /// The answer to [`Ask::Keep`], which changes nothing.
    Kept,
    Lost,
    Released {
        more: bool,
    },
    /// A notification: the lock is granted to the attempt.
    Grant(Option<NumberedGrant>),
    /// A notification: the attempt becomes the successor watch.
    SuccessorWatch {
        granted: Line,
    },
}
