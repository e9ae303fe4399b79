//! Looks at the server: `INFO`, and what follows from its reply.
//!
//! The greeting has the first look. A later one is written ahead of a request or heartbeat that
//! leaves anyway, so it costs no round trip, and is answered first. Each rule that needs `INFO` says
//! in `look_before` when a look is due, and gets the reply in `record_look`.

use tenure_core::{
    Op, Reply, Timestamp,
    eviction::{Eviction, Pressure},
};

use super::{Expected, Link, LinkEvent, LinkState, OpenLink};
use crate::{
    error::{NodeError, NodeErrorKind, Remedy},
    event::{self, NodeWarning},
    node::redis::{
        look::{Look, Scope},
        request::Request,
    },
};

impl Link {
    pub(in crate::node::redis) fn eviction_policy(&self) -> Option<String> {
        self.state.eviction.policy().map(str::to_owned)
    }

    /// Why no new lock may be taken at this server now, if it evicts keys.
    pub(in crate::node::redis) fn eviction_refusal(&self, now: Timestamp) -> Option<NodeError> {
        self.state.eviction_refusal(now)
    }

    /// The error for a job without a record, if this server may have evicted that.
    pub(in crate::node::redis) fn evicted_record(&self) -> Option<NodeError> {
        let eviction = self.state.heeded_eviction().filter(|it| it.has_evicted())?;
        let error = self.state.server.error(NodeErrorKind::OutOfMemory);
        let error = error.reworded(Some(HAS_EVICTED), JOB_ADVICE);
        let cause = format!("its maxmemory-policy is {}", eviction.policy()?);
        Some(error.with_source(cause).remedied_by(Remedy::ChangeSetting))
    }
}

impl LinkState {
    /// What is known about evictions, unless the address has `?eviction=accept`.
    fn heeded_eviction(&self) -> Option<&Eviction> {
        (!self.server.address.accepts_eviction).then_some(&self.eviction)
    }

    fn eviction_cause(&self, now: Timestamp) -> Option<&'static str> {
        Some(match self.heeded_eviction()?.pressure(now)? {
            Pressure::Full => "it uses over 90 % of its maxmemory",
            Pressure::LimitHidden => "it has evicted some, and does not show its maxmemory",
            Pressure::Rising => "it has evicted some within the last minute",
        })
    }

    fn eviction_refusal(&self, now: Timestamp) -> Option<NodeError> {
        let cause = self.eviction_cause(now)?;
        let error = self.server.error(NodeErrorKind::OutOfMemory);
        Some(error.reworded(Some(EVICTS), LOCK_ADVICE).with_source(cause))
    }
}

impl OpenLink<'_> {
    /// Writes a look ahead of this request, if one is due. A release gets none, since a program
    /// that exits would have to wait for the reply.
    pub(super) fn look_before(&mut self, request: &Request) {
        if self.awaits_look() || matches!(request.op, Op::Release { .. }) {
            return;
        }
        let reads_job = matches!(request.op, Op::ReadRecord(_));
        let is_due = |eviction: &Eviction| eviction.is_look_due(self.now, reads_job);
        let scope = if self.link.heeded_eviction().is_some_and(is_due) {
            self.session.is_looking = true;
            Scope::All
        } else if let Some(scope) = self.link.replicas.take_due_look(self.now) {
            scope
        } else {
            return;
        };
        self.write_look(scope);
    }

    /// Writes a look with a heartbeat, if replicas are counted. So the clients that wait for a lock
    /// all miss a dead replica at the same time.
    pub(super) fn look_with_heartbeat(&mut self) {
        if self.link.replicas.is_watched() && !self.awaits_look() {
            self.write_look(Scope::Replication);
        }
    }

    fn write_look(&mut self, scope: Scope) {
        Look::ask(scope, &mut self.session.out);
        self.session.in_flight.push(Expected::Look { scope, sent: self.now });
    }

    /// Whether the reply to a look that shows evictions is still to come.
    pub(super) fn awaits_look(&self) -> bool {
        self.session.is_looking || !self.session.greeting.is_over()
    }

    /// Gives the rules a look that was sent at `sent`.
    pub(super) fn record_look(&mut self, scope: Scope, sent: Timestamp, look: Look) {
        if let Look::Seen(reply) = &look {
            self.link.replicas.record_look(self.now, sent, reply);
        }
        if self.is_at_single_address() && self.link.replicas.take_due_address_check(self.now) {
            self.link.emit(LinkEvent::AddressCheckDue);
        }
        // Evictions are judged at the link that takes locks, so that each warning comes once.
        if scope == Scope::All && !self.link.purpose.is_acknowledged {
            self.record_evictions(look);
        }
    }

    /// Logs a warning if the look shows a new policy that evicts, and another if locks begin to be
    /// refused, since a call that waits shows no error.
    fn record_evictions(&mut self, look: Look) {
        self.session.is_looking = false;
        let was_refusing = self.link.eviction_cause(self.now).is_some();
        let LinkState { eviction, server, .. } = &mut *self.link;
        let Look::Seen(reply) = look else { return eviction.record_failed_look(self.now) };
        let before = eviction.policy().map(str::to_owned);
        eviction.record_look(self.now, &reply);
        if let Some(policy) = eviction.policy().filter(|it| before.as_deref() != Some(it)) {
            let error_text = format!("its maxmemory-policy is {policy}; set it to noeviction");
            event::node_warning(&server.name, NodeWarning::Evicts, &error_text);
        }
        if !was_refusing && let Some(cause) = self.link.eviction_cause(self.now) {
            let words = format!("the server {EVICTS}: {cause}; {LOCK_ADVICE}");
            event::node_warning(&self.link.server.name, NodeWarning::Evicting, &words);
        }
    }

    /// Why this request may not take its lock, by the last look.
    pub(super) fn eviction_refusal(&self, request: &Request) -> Option<NodeError> {
        if !request.begins_lease() {
            return None;
        }
        self.link.eviction_refusal(self.now)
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

const EVICTS: &str = "is out of memory and evicts keys, so it could grant a lock that is held";
const LOCK_ADVICE: &str = "set its maxmemory-policy to noeviction, use another server, or take \
                           the risk with ?eviction=accept";

const HAS_EVICTED: &str = "has evicted keys, perhaps the job's record";
const JOB_ADVICE: &str = "force the job if it has not run; for later runs, set maxmemory-policy \
                          to noeviction, use another server, or take the risk with \
                          ?eviction=accept";
