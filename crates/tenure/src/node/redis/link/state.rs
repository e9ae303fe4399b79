//! What a link keeps from one connection to the next.

use std::collections::{BTreeSet, VecDeque};

use tenure_core::{LockKey, Token};

use super::{
    features::{Feature, Features},
    health::Health,
    message::{LinkEvent, Notice},
    old_connections::OldConnections,
    subscriptions::LockChannels,
};
use crate::{
    error::NodeError,
    node::redis::{
        handshake::Opening,
        request::{LinkId, Request},
        server::Server,
    },
};

/// What a link is for.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::node::redis) struct Purpose {
    /// It carries the ops that replicas must acknowledge, and no others.
    pub(in crate::node::redis) is_acknowledged: bool,
    /// Its server is one of several that vote, and so must not be a node of a cluster.
    pub(in crate::node::redis) is_vote: bool,
}

pub(super) struct LinkState {
    pub(super) id: LinkId,
    pub(super) server: Server,
    pub(super) purpose: Purpose,
    /// Requests that were not written to any connection yet.
    pub(super) queue: VecDeque<Request>,
    pub(super) events: VecDeque<LinkEvent>,
    /// Keys that the server was not asked to track yet.
    pub(super) keys_to_track: BTreeSet<LockKey>,
    /// Locks whose last fencing token must be read, each with the token of its waiter.
    pub(super) fences_to_read: Vec<(LockKey, Token)>,
    pub(super) lock_channels: LockChannels,
    /// Set if features must be tried, with a key that the user may access.
    #[expect(clippy::option_option, reason = "a probe may do without a key")]
    pub(super) probe: Option<Option<LockKey>>,
    /// How the next connection starts.
    pub(super) opening: Opening,
    /// A caller has asked for a stale read.
    pub(super) accepts_replica: bool,
    pub(super) old: OldConnections,
    pub(super) old_connections_are_closed: bool,
    pub(super) health: Health,
    pub(super) features: Features,
    pub(super) is_retired: bool,
    pub(super) must_hang_up: bool,
}

impl LinkState {
    pub(super) fn new(id: LinkId, server: Server, purpose: Purpose) -> Self {
        Self {
            id,
            server,
            purpose,
            queue: VecDeque::new(),
            events: VecDeque::new(),
            keys_to_track: BTreeSet::new(),
            fences_to_read: Vec::new(),
            lock_channels: LockChannels::default(),
            probe: None,
            opening: Opening::default(),
            accepts_replica: false,
            old: OldConnections::default(),
            old_connections_are_closed: true,
            health: Health::default(),
            features: Features::default(),
            is_retired: false,
            must_hang_up: false,
        }
    }

    pub(super) fn emit(&mut self, event: LinkEvent) {
        self.events.push_back(event);
    }

    pub(super) fn fail(&mut self, request: Request, error: NodeError) {
        self.emit(LinkEvent::Failed(request, error));
    }

    pub(super) fn notify(&mut self, notice: Notice) {
        self.emit(LinkEvent::Notice(notice));
    }

    /// Records that the server notifies waiters, unless that was refuted before.
    pub(super) fn confirm_notifications(&mut self) {
        if self.features.notifications() == Feature::Assumed {
            self.features.set_notifications(&self.server.name, Feature::Verified);
            self.notify(Notice::StatusChanged);
        }
    }

    /// Records that the server does not notify waiters. From now on, they poll.
    pub(super) fn give_up_notifications(&mut self) {
        self.features.set_notifications(&self.server.name, Feature::Unavailable);
        self.notify(Notice::StatusChanged);
        self.notify(Notice::MessagesLost);
    }

    pub(super) fn set_tracking(&mut self, feature: Feature) {
        self.features.set_tracking(&self.server.name, feature);
        self.notify(Notice::StatusChanged);
    }
}
