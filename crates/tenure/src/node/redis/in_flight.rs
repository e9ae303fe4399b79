//! The unanswered requests of a connection, in order.

use std::{collections::VecDeque, rc::Weak};

use tenure_core::{Channel, LockKey, Op, Timestamp};

use super::{Request, tracking::TrackingCommand};
use crate::node::QueueWaiter;

/// The request that the next reply answers.
pub(super) enum Expected {
    /// An op.
    Op {
        request: Request,
        /// Whether the whole script was sent, not its SHA-1.
        in_full: bool,
        /// Whether the script also checks the user's permissions.
        proves_rights: bool,
        sent: Timestamp,
    },
    /// A read of a lock's last number, which updates the waiter's proof.
    LastNumber { waiter: Weak<QueueWaiter>, sent: Timestamp },
    /// The question whether the server is still a primary.
    Role,
    /// A login with new credentials.
    Login,
    /// The subscription to the connection's own channel. The server confirms it by a push message,
    /// and refuses it by a reply.
    Subscribed,
    /// The start or end of a subscription to a lock's channel. Confirmed and refused in the same
    /// way.
    Listening(Channel),
    /// The check that messages arrive.
    Proof,
    /// A command that tracks keys.
    Tracking(TrackingCommand),
}

/// The unanswered requests of a connection.
#[derive(Default)]
pub(super) struct InFlight {
    queue: VecDeque<Expected>,
    answered: usize,
    /// After this number of answers, the last release is safe.
    needed: usize,
}

impl InFlight {
    pub(super) fn push(&mut self, expected: Expected) {
        if let Expected::Op { request, in_full, .. } = &expected
            && matches!(request.op, Op::Release { .. })
        {
            // The server may have evicted the script, which only the answer shows.
            let itself = usize::from(!*in_full);
            self.needed = self.answered + self.queue.len() + itself;
        }
        self.queue.push_back(expected);
    }

    pub(super) fn pop(&mut self) -> Option<Expected> {
        let expected = self.queue.pop_front()?;
        self.answered += 1;
        Some(expected)
    }

    /// Removes the subscription command for this channel. The server has confirmed it by a push
    /// message.
    pub(super) fn settle(&mut self, channel: &[u8]) {
        if let Some(Expected::Listening(next)) = self.queue.front()
            && next.as_bytes() == channel
        {
            self.pop();
        }
    }

    /// Whether a read of this tracked key is pending. Its answer will be newer than any message
    /// already received.
    pub(super) fn reads(&self, key: &LockKey) -> bool {
        self.queue.iter().any(|expected| {
            matches!(expected, Expected::Tracking(TrackingCommand::Read(read)) if read == key)
        })
    }

    /// The pending ops.
    pub(super) fn requests(&self) -> impl Iterator<Item = &Request> {
        self.queue.iter().filter_map(|expected| match expected {
            Expected::Op { request, .. } => Some(request),
            _ => None,
        })
    }

    pub(super) fn next(&self) -> Option<&Expected> {
        self.queue.front()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether the server still executes all written releases if the connection is closed now.
    ///
    /// A server that fails to send an answer to a closed connection discards its unread input. So
    /// everything before the last release must have been answered, other releases too. So must
    /// that release itself, unless its whole script was sent.
    pub(super) fn may_be_closed(&self) -> bool {
        self.answered >= self.needed
    }
}
