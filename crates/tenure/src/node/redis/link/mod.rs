//! The link to one server, without I/O.
//!
//! The node gives a [`Link`] commands, and reads its events. While there is a connection, the
//! socket's code gives it the server's messages, and takes the bytes to send ([`OpenLink`]). The
//! time comes as an argument, so `tests.rs` needs nothing but bytes.
//!
//! The ops of each lock are written in the order of the commands, and those queued together leave
//! in one write.

mod acknowledgement;
mod batches;
mod channels;
mod features;
#[cfg(test)]
mod fuzz;
mod greeting;
mod health;
mod in_flight;
mod listener;
mod message;
mod old_connections;
mod open;
mod pubsub_channel;
mod scripts;
mod session;
mod state;
mod subscriptions;
#[cfg(test)]
mod tests;
mod tracking;

use std::{collections::VecDeque, mem};

use bytes::BytesMut;
use tenure_core::Timestamp;

pub(super) use self::{
    acknowledgement::needs_acknowledgement,
    features::{Feature, Features},
    health::{Health, SETTLED},
    message::{LinkCommand, LinkEvent, Notice},
    open::{ConnectionEnd, OpenLink},
    state::Purpose,
};
use self::{
    greeting::{Accepted, Greeting},
    session::Session,
    state::LinkState,
};
use super::{
    request::{LinkId, Request},
    server::Server,
};
use crate::error::NodeError;

pub(super) struct Link {
    state: LinkState,
    /// `None` between connections.
    session: Option<Session>,
}

impl Link {
    /// Creates a link without a connection.
    pub(super) fn new(id: LinkId, server: Server, purpose: Purpose) -> Self {
        Self { state: LinkState::new(id, server, purpose), session: None }
    }

    pub(super) fn handle(&mut self, command: LinkCommand) {
        let state = &mut self.state;
        match command {
            LinkCommand::Send(request) => {
                state.accepts_replica |= request.accepts_replica();
                state.queue.push_back(request);
            }
            LinkCommand::TimeOut { max_in_a_row } => {
                if let Some(session) = &mut self.session {
                    session.time_outs += 1;
                    session.is_given_up |= session.time_outs >= max_in_a_row;
                }
            }
            LinkCommand::Track(key) => drop(state.keys_to_track.insert(key)),
            LinkCommand::ReadFence(key, waiter) => state.fences_to_read.push((key, waiter)),
            LinkCommand::Subscribe(channel) => state.lock_channels.set(channel, true),
            LinkCommand::Unsubscribe(channel) => state.lock_channels.set(channel, false),
            LinkCommand::KeepChannels(in_use) => {
                if let Some(Session { channels, out, in_flight, .. }) = &mut self.session {
                    channels.sweep(&in_use, out, in_flight);
                }
            }
            LinkCommand::Probe(key) => state.probe = Some(key),
            LinkCommand::FailUnsent(error) => {
                for request in mem::take(&mut state.queue) {
                    if request.outlasts(&error) {
                        state.queue.push_back(request);
                    } else {
                        state.fail(request, error.clone());
                    }
                }
            }
            LinkCommand::Retire => {
                state.is_retired = true;
                state.notify(Notice::StatusChanged);
            }
            LinkCommand::HangUp => state.must_hang_up = true,
        }
    }

    pub(super) fn poll_event(&mut self) -> Option<LinkEvent> {
        self.state.events.pop_front()
    }

    /// Takes back the requests that were not written to any connection yet.
    pub(super) fn take_unsent(&mut self) -> VecDeque<Request> {
        mem::take(&mut self.state.queue)
    }

    /// Drops the unsent requests whose callers have gone. Returns whether any request is left.
    pub(super) fn prune_unsent(&mut self) -> bool {
        self.state.queue.retain(|request| !request.is_pointless());
        !self.state.queue.is_empty()
    }

    /// Begins to use a new socket. `expects_cluster`: the server is taken for a node of a cluster
    /// until it has said what it is.
    pub(super) fn begin_connection(&mut self, now: Timestamp, expects_cluster: bool) {
        let state = &mut self.state;
        state.features.reset();
        state.lock_channels.repeat();
        state.keys_to_track.clear();
        state.notify(Notice::TrackingReset);
        let accepted = Accepted { replica: state.accepts_replica, cluster: !state.purpose.is_vote };
        let mut out = BytesMut::new();
        let greeting =
            Greeting::begin(now, &state.server, state.opening, &state.old, accepted, &mut out);
        self.session = Some(Session::new(now, greeting.expecting(expects_cluster), out));
    }

    /// The link with its connection, at this time; `None` between connections.
    pub(super) fn open(&mut self, now: Timestamp) -> Option<OpenLink<'_>> {
        Some(OpenLink::new(now, &mut self.state, self.session.as_mut()?))
    }

    /// Ends the connection, or an attempt to connect. The outcome of unanswered requests is
    /// unknown.
    pub(super) fn end_connection(&mut self, now: Timestamp, error: NodeError) -> ConnectionEnd {
        let end = match self.open(now) {
            Some(open) => open.end(error),
            None => ConnectionEnd::NotAccepted(error),
        };
        self.session = None;
        // The waiters try again, which also opens the next connection.
        self.state.notify(Notice::MessagesLost);
        end
    }

    /// Records why no connection could be opened.
    pub(super) fn record_failure(&mut self, error: NodeError) {
        self.state.health.record_failure(error);
        self.state.notify(Notice::StatusChanged);
    }

    /// Whether the operating system has every release; see `Node::is_drained`.
    pub(super) fn is_drained(&self) -> bool {
        self.session.as_ref().is_none_or(Session::may_be_closed)
            && self.state.queue.iter().all(Request::is_pointless)
    }

    pub(super) fn is_retired(&self) -> bool {
        self.state.is_retired
    }

    /// Whether no command of an earlier connection can arrive any longer.
    pub(super) fn old_connections_are_closed(&self) -> bool {
        self.state.old_connections_are_closed
    }

    pub(super) fn health(&self) -> &Health {
        &self.state.health
    }

    pub(super) fn features(&self) -> &Features {
        &self.state.features
    }
}
