//! The unanswered requests of a connection, in order.

use std::collections::VecDeque;

use tenure_core::{Channel, LockKey, Timestamp, Token};

use super::{scripts::Form, tracking::TrackingCommand};
use crate::node::redis::request::Request;

/// The request that the next reply answers.
pub(super) enum Expected {
    /// An op.
    Op {
        request: Request,
        form: Form,
        /// Whether the script also checks the user's permissions.
        proves_rights: bool,
        sent: Timestamp,
    },
    /// Ops that share the script with this request id.
    Batch { requests: Vec<Request>, id: u64, sent: Timestamp },
    /// A read of a lock's last fencing token, for the waiter with this lock token.
    Fence { waiter: Token, sent: Timestamp },
    /// The question whether the server is still a primary.
    Role,
    /// A login with new credentials.
    Login,
    /// The subscription to a channel for waiters. The server confirms it by a push message, and
    /// refuses it by a reply.
    Subscribed(Channel),
    /// The start or end of another classic subscription. Confirmed and refused in the same way.
    Listening(Channel),
    /// The sharded subscription to the channel of a slot, likewise.
    ShardSubscribed(Channel),
    /// The end of both subscriptions to the channel of a slot. The server's own notice looks like
    /// the answer to the first command, so only the answer to the second one ends this.
    ShardUnsubscribed { channel: Channel, is_half_answered: bool },
    /// The check that messages arrive on this channel, or on that of the listener.
    Proof(Option<Channel>),
    /// `ASKING`, before a request that follows an `ASK`.
    Asking,
    /// `WAIT`, behind a batch.
    Acknowledgement,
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
        self.queue.push_back(expected);
    }

    /// Records that the last request is a release. `needs_answer`: only its answer shows whether it
    /// must be sent again.
    pub(super) fn mark_release(&mut self, needs_answer: bool) {
        self.needed = self.answered + self.queue.len() - usize::from(!needs_answer);
    }

    /// Puts back what [`InFlight::pop`] has returned.
    pub(super) fn put_back(&mut self, expected: Expected) {
        self.answered -= 1;
        self.queue.push_front(expected);
    }

    pub(super) fn pop(&mut self) -> Option<Expected> {
        let expected = self.queue.pop_front()?;
        self.answered += 1;
        Some(expected)
    }

    /// Removes the subscription command for this channel. The server has confirmed it by a push
    /// message.
    pub(super) fn settle(&mut self, channel: &[u8]) {
        if let Some(
            Expected::Subscribed(next)
            | Expected::Listening(next)
            | Expected::ShardUnsubscribed { channel: next, .. },
        ) = self.queue.front()
            && next.as_bytes() == channel
        {
            self.pop();
        }
    }

    /// The same for the start of a sharded subscription.
    pub(super) fn settle_shard(&mut self, channel: &[u8]) {
        if let Some(Expected::ShardSubscribed(next)) = self.queue.front()
            && next.as_bytes() == channel
        {
            self.pop();
        }
    }

    /// Records a push message that ends a sharded subscription.
    pub(super) fn end_shard(&mut self, name: &[u8]) {
        if let Some(Expected::ShardUnsubscribed { channel, is_half_answered }) =
            self.queue.front_mut()
        {
            *is_half_answered |= channel.as_bytes() == name;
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
        self.queue.iter().flat_map(|expected| match expected {
            Expected::Op { request, .. } => std::slice::from_ref(request),
            Expected::Batch { requests, .. } => requests.as_slice(),
            _ => &[],
        })
    }

    /// Removes everything, and returns the pending ops.
    pub(super) fn take_requests(&mut self) -> Vec<Request> {
        let mut all = Vec::new();
        while let Some(expected) = self.pop() {
            match expected {
                Expected::Op { request, .. } => all.push(request),
                Expected::Batch { requests, .. } => all.extend(requests),
                _ => {}
            }
        }
        all
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether the server still executes all written releases if the connection is closed now.
    ///
    /// A server that fails to send an answer to a closed connection discards its unread input. So
    /// everything before the last release must have been answered, other releases too. So must
    /// that release itself, if it may have to be sent again.
    pub(super) fn may_be_closed(&self) -> bool {
        self.answered >= self.needed
    }
}
