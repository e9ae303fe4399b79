//! A link while it has a connection: it reads the server's messages, and writes commands.

mod answers;
mod batcher;
mod incoming;
mod listening;
mod outgoing;
mod pushes;

use std::{collections::VecDeque, mem, time::Duration};

use bytes::BytesMut;
use tenure_core::Timestamp;

use super::{
    in_flight::Expected, message::LinkEvent, session::Session, state::LinkState, subscriptions,
};
use crate::{
    error::{NodeError, NodeErrorKind, Remedy},
    node::redis::handshake::Opening,
};

/// A link with its connection, at one moment.
pub(in crate::node::redis) struct OpenLink<'a> {
    now: Timestamp,
    link: &'a mut LinkState,
    session: &'a mut Session,
}

/// How a connection ended.
#[derive(Debug)]
pub(in crate::node::redis) enum ConnectionEnd {
    /// The server refused the first commands. The next connection starts at once, in another way.
    Reopen,
    /// The server could not be reached, or has refused the connection.
    NotAccepted(NodeError),
    /// It broke, this long after the server had accepted it.
    Broken { error: NodeError, lasted: Duration },
}

impl<'a> OpenLink<'a> {
    pub(super) fn new(now: Timestamp, link: &'a mut LinkState, session: &'a mut Session) -> Self {
        Self { now, link, session }
    }

    /// Lets the socket take commands. `send` returns whether the operating system has all of them.
    pub(in crate::node::redis) fn transmit<E>(
        &mut self,
        send: impl FnOnce(&mut BytesMut) -> Result<bool, E>,
    ) -> Result<(), E> {
        self.session.is_flushed = send(&mut self.session.out)?;
        Ok(())
    }

    /// Fails if the node has asked for the end of the connection, or too many requests have timed
    /// out.
    pub(in crate::node::redis) fn check_not_given_up(&self) -> Result<(), NodeError> {
        if self.session.is_given_up || self.link.must_hang_up {
            return Err(self.link.server.error(NodeErrorKind::TimedOut));
        }
        Ok(())
    }

    /// Fails if the server has refused the connection. If it has refused only `HELLO`, the requests
    /// behind that are answered first.
    pub(in crate::node::redis) fn check_not_refused(&self) -> Result<(), NodeError> {
        let Session { greeting, in_flight, .. } = &*self.session;
        let Some(refusal) = greeting.refusal() else { return Ok(()) };
        if greeting.is_over() && (in_flight.is_empty() || greeting.final_refusal().is_some()) {
            return Err(refusal.clone());
        }
        Ok(())
    }

    /// Whether the server has accepted the connection.
    pub(in crate::node::redis) fn is_accepted(&self) -> bool {
        self.session.accepted.is_some()
    }

    /// Whether the server should reply soon. It need not while `WAIT` blocks the connection.
    pub(in crate::node::redis) fn is_reply_due(&self) -> bool {
        !self.session.in_flight.is_empty() && !self.session.unacknowledged.is_waiting()
    }

    /// Whether notifications arrive on this connection, and not on a second one.
    pub(in crate::node::redis) fn receives_notifications(&self) -> bool {
        self.session.greeting.has_resp3()
    }

    /// When the first caller of an unanswered request gives up.
    pub(in crate::node::redis) fn first_deadline(&self) -> Option<Timestamp> {
        self.session.in_flight.requests().map(|request| request.deadline).min()
    }

    /// Sends a command whose answer shows that the connection still works.
    pub(in crate::node::redis) fn check_connection(&mut self) {
        let channel = subscriptions::check(&mut self.session.out);
        self.session.in_flight.push(Expected::Listening(channel));
    }

    /// Tells the node that the server is silent, so another one may be about to replace it.
    pub(in crate::node::redis) fn report_silence(&mut self) {
        self.link.emit(LinkEvent::TopologyInDoubt);
    }

    /// Records that the connection is dead although the server answers, and returns that error.
    pub(in crate::node::redis) fn declare_dead(&mut self) -> NodeError {
        self.link.health.record_silence(self.now);
        let error = self.link.server.error(NodeErrorKind::TimedOut);
        error.with_source("this connection delivers nothing, but the server answers a new one")
    }

    /// Logs in with new credentials, between two requests and without a pause.
    pub(in crate::node::redis) fn log_in_again(&mut self) {
        if self.session.greeting.handshake().write_auth(&mut self.session.out) {
            self.session.in_flight.push(Expected::Login);
        }
    }

    /// Why the server has refused new credentials, if it has since the last call.
    pub(in crate::node::redis) fn take_refused_login(&mut self) -> Option<NodeError> {
        self.session.refused_login.take()
    }

    /// Why the server has refused the connection. That says more than the end of the socket does.
    pub(in crate::node::redis) fn final_refusal(&self) -> Option<NodeError> {
        self.session.greeting.final_refusal().cloned()
    }

    /// Whether the server has hung up on every way to start, as one does that expects TLS.
    pub(in crate::node::redis) fn is_hung_up_on(&self, error: &NodeError) -> bool {
        let handshake = self.session.greeting.handshake();
        error.kind() == NodeErrorKind::Disconnected
            && !handshake.is_answered()
            && handshake.other_way(error).is_none()
    }

    /// The error for a message that the server should not have sent.
    pub(in crate::node::redis) fn protocol_error(
        &self,
        cause: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> NodeError {
        let error = self.link.server.error(NodeErrorKind::Protocol).with_source(cause);
        if self.session.greeting.is_over() { error.remedied_by(Remedy::Reconnect) } else { error }
    }

    /// Ends the connection, and decides how the next one starts.
    pub(super) fn end(mut self, error: NodeError) -> ConnectionEnd {
        let handshake = self.session.greeting.handshake();
        let other_way = handshake.other_way(&error);
        self.link.opening = match other_way {
            Some(opening) => opening,
            None if handshake.hello().is_some() => Opening::Eager,
            None => Opening::Careful,
        };
        if !self.session.in_flight.is_empty() {
            self.link.old.add(self.now, self.session.greeting.peer());
            self.link.old_connections_are_closed = false;
        }
        self.give_up_requests(&error, other_way.is_some());
        if other_way.is_some() {
            return ConnectionEnd::Reopen;
        }
        match self.session.accepted {
            Some(accepted) => ConnectionEnd::Broken { error, lasted: self.now.since(accepted) },
            None => ConnectionEnd::NotAccepted(error),
        }
    }

    /// Fails all unanswered requests, except those that the next connection can still serve. If it
    /// is opened at once, all repeatable requests are queued again.
    fn give_up_requests(&mut self, error: &NodeError, is_reopened: bool) {
        let error = error.clone().maybe_applied();
        let unacknowledged = self.session.unacknowledged.take();
        let before_role = mem::take(&mut self.session.before_role);
        for (request, _) in unacknowledged.into_iter().chain(before_role) {
            self.link.fail(request, error.clone());
        }
        let mut again = VecDeque::new();
        for request in self.session.in_flight.take_requests() {
            if request.outlasts(&error) || is_reopened && request.is_repeatable() {
                again.push_back(request);
            } else if is_reopened {
                self.link.fail(request, error.clone().remedied_by(Remedy::AskAgain));
            } else {
                self.link.fail(request, error.clone());
            }
        }
        again.append(&mut self.link.queue);
        self.link.queue = again;
    }

    fn is_cluster(&self) -> bool {
        self.session.greeting.is_cluster()
    }
}
