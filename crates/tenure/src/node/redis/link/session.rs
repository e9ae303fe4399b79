//! What a link knows about one connection, and forgets when that ends.

use bytes::BytesMut;
use tenure_core::{LockKey, Reply, Timestamp};

use super::{
    acknowledgement::Unacknowledged, batches::Batches, channels::Channels, greeting::Greeting,
    in_flight::InFlight, listener::Listener, scripts::Scripts, subscriptions::Subscriptions,
    tracking::Tracking,
};
use crate::{error::NodeError, node::redis::request::Request};

pub(super) struct Session {
    /// Commands that the socket has not taken yet.
    pub(super) out: BytesMut,
    /// Whether the operating system has all that the socket has taken.
    pub(super) is_flushed: bool,
    pub(super) greeting: Greeting,
    /// When the server accepted the connection.
    pub(super) accepted: Option<Timestamp>,
    pub(super) in_flight: InFlight,
    /// The requests that have timed out since the last reply.
    pub(super) time_outs: u32,
    /// Too many requests have timed out.
    pub(super) is_given_up: bool,
    pub(super) scripts: Scripts,
    /// A lock for which the user has shown all permissions that a lease needs later.
    pub(super) permitted: Option<LockKey>,
    pub(super) batches: Batches,
    pub(super) unacknowledged: Unacknowledged,
    /// The number of unanswered questions whether the server is still a primary.
    pub(super) role_questions: usize,
    /// Replies to renewals, which count once the next of those is answered.
    pub(super) before_role: Vec<(Request, Reply)>,
    pub(super) channels: Channels,
    /// The lock for which a caller has just begun to wait, and so needs notifications.
    pub(super) queued_for: Option<LockKey>,
    /// With RESP2, a second connection that receives the notifications.
    pub(super) listener: Option<Listener>,
    pub(super) subscriptions: Subscriptions,
    pub(super) tracking: Tracking,
    /// Why the server has refused new credentials.
    pub(super) refused_login: Option<NodeError>,
}

impl Session {
    /// `out` has the commands of the greeting.
    pub(super) fn new(now: Timestamp, greeting: Greeting, out: BytesMut) -> Self {
        Self {
            out,
            is_flushed: true,
            greeting,
            accepted: None,
            in_flight: InFlight::default(),
            time_outs: 0,
            is_given_up: false,
            scripts: Scripts::default(),
            permitted: None,
            batches: Batches::default(),
            unacknowledged: Unacknowledged::default(),
            role_questions: 0,
            before_role: Vec::new(),
            channels: Channels::new(now),
            queued_for: None,
            listener: None,
            subscriptions: Subscriptions::default(),
            tracking: Tracking::default(),
            refused_login: None,
        }
    }

    /// Whether the server still executes all releases if the connection is closed now.
    pub(super) fn may_be_closed(&self) -> bool {
        self.out.is_empty() && self.is_flushed && self.in_flight.may_be_closed()
    }
}
