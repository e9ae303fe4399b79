//! Writes the looks that the knowledge about the primary asks for, and passes on their replies.
//!
//! The greeting has the first look. A later one is written ahead of a request or heartbeat that
//! leaves anyway, so it costs no round trip, and is answered first.

use tenure_core::{
    Op, Reply, Timestamp,
    primary::{DueLook, Look, LookReply, Scope},
};

use super::{Expected, OpenLink};
use crate::{
    error::NodeError,
    node::redis::{primary::look, request::Request, resp::Incoming},
};

/// What one connection knows about its looks.
#[derive(Debug, Default)]
pub(super) struct Looks {
    /// Whether a look is unanswered that the rule would ask for again with each request.
    is_awaited: bool,
    /// The reply to `INFO commandstats`, until the look behind it is answered.
    statistics: Option<String>,
}

impl OpenLink<'_> {
    /// Writes a look ahead of this request, if one is due. A release gets none, since a program
    /// that exits would have to wait for the reply.
    pub(super) fn look_before(&mut self, request: &Request) {
        if !self.awaits_look() && !matches!(request.op, Op::Release { .. }) {
            self.write_due_look(matches!(request.op, Op::ReadRecord(_)));
        }
    }

    pub(super) fn write_due_look(&mut self, reads_job: bool) {
        if let Some(due) = self.link.primary.take_due_look(self.now, reads_job) {
            self.write_look(due);
        }
    }

    /// Counts the departures ahead of writes that have a look behind their `WAIT`, if that is due.
    pub(super) fn write_due_count(&mut self) {
        if self.link.primary.take_due_count(self.now) {
            self.write_look(DueLook { scope: Scope::Replication, has_statistics: true });
        }
    }

    pub(super) fn look_with_heartbeat(&mut self) {
        if self.link.primary.looks_with_heartbeats() && !self.awaits_look() {
            self.write_look(DueLook { scope: Scope::Replication, has_statistics: false });
        }
    }

    fn write_look(&mut self, DueLook { scope, has_statistics }: DueLook) {
        if has_statistics {
            look::write_statistics(&mut self.session.out);
            self.session.in_flight.push(Expected::Statistics);
        }
        look::write(scope, &mut self.session.out);
        self.session.in_flight.push(Expected::Look { scope, sent: self.now });
        self.session.looks.is_awaited |= scope != Scope::Replication;
    }

    /// Whether the reply to a look is still to come that may show evictions, or a first replica.
    pub(super) fn awaits_look(&self) -> bool {
        self.session.looks.is_awaited || !self.session.greeting.is_over()
    }

    pub(super) fn handle_statistics(&mut self, incoming: &Incoming) {
        if let LookReply::Text(text) = look::read(incoming, &self.link.server) {
            self.session.looks.statistics = Some(text);
        }
    }

    pub(super) fn handle_look(&mut self, scope: Scope, sent: Timestamp, incoming: &Incoming) {
        self.session.looks.is_awaited &= scope == Scope::Replication;
        let reply = look::read(incoming, &self.link.server);
        let statistics = self.session.looks.statistics.take();
        self.link.primary.record_look(self.now, &Look { scope, sent, reply, statistics });
    }

    /// Passes on the look of a greeting that is over, and refuses a replaced primary.
    pub(super) fn handle_first_look(&mut self) {
        if self.is_cluster() {
            self.link.primary.record_cluster();
        }
        let greeting = &mut self.session.greeting;
        let reply = greeting.take_look();
        let look = Look { scope: Scope::All, sent: self.session.began, reply, statistics: None };
        if let Err(error) =
            self.link.primary.record_greeting(self.now, greeting.server_info(), &look)
        {
            greeting.refuse(error);
        }
    }

    /// Why this request may not take its lock, by the last look.
    pub(super) fn eviction_refusal(&self, request: &Request) -> Option<NodeError> {
        if !request.begins_lease() {
            return None;
        }
        self.link.primary.eviction_refusal(self.now)
    }

    /// The error that replaces a grant, if the look ahead of its request has shown that the server
    /// evicts keys. The error makes the engine undo the grant.
    pub(super) fn untrusted_grant(&self, request: &Request, reply: &Reply) -> Option<NodeError> {
        let refusal = self.eviction_refusal(request)?;
        is_grant(reply).then(|| refusal.maybe_applied())
    }
}

fn is_grant(reply: &Reply) -> bool {
    match reply {
        Reply::Checked { reply, .. } | Reply::Voted { reply, .. } => is_grant(reply),
        reply => matches!(reply, Reply::Granted(_) | Reply::Shared { .. }),
    }
}
