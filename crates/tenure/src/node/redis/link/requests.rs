//! Sends the script of a request, reads its reply, and repeats it if the server has not run it.

use std::{collections::VecDeque, mem};

use bytes::BytesMut;
use tenure_core::{
    ForceRelease, LockKey, Op, Release, Released, Reply,
    script::{self, Call, Script},
    topology::Redirection,
};

use super::{
    Expected, LinkEvent, NO_SCRIPT_REPLY, OpenLink,
    batches::Forming,
    facts::{Evidence, Form, ServerFacts},
};
use crate::{
    error::{NodeError, NodeErrorKind, Remedy},
    node::redis::{
        fault,
        request::{Request, SlotChannel},
        resp::{self, Incoming},
    },
};

/// What one connection knows about the server's scripts.
#[derive(Debug, Default)]
pub(super) struct Scripts {
    /// The SHA-1 of each script that was sent as text.
    loaded: Vec<&'static str>,
    /// A lock for which a script has verified that the user has all the permissions that a lease
    /// needs. `None` makes the next acquisition check them.
    permitted: Option<LockKey>,
}

impl Scripts {
    fn write(&mut self, call: &Call<'_>, facts: &ServerFacts, out: &mut BytesMut) -> Form {
        let script =
            if facts.refuses_messages() { call.script.without_messages() } else { call.script };
        let (form, head) = self.head(script, facts);
        resp::encode_call(out, head, call);
        form
    }

    /// Chooses a script's command: `EVAL` the first time, and `EVALSHA` afterwards, unless the
    /// server refuses one of them. Starting with `EVALSHA` could cause `NOSCRIPT`, and the resent
    /// request would then run after later ones.
    fn head(&mut self, script: &Script, facts: &ServerFacts) -> (Form, [&'static str; 2]) {
        let is_loaded = self.loaded.contains(&script.sha1);
        let form = match facts.refused_form() {
            Some(Form::Sha1) => Form::Text,
            Some(Form::Text) => Form::Sha1,
            None if is_loaded => Form::Sha1,
            None => Form::Text,
        };
        if form == Form::Text && !is_loaded {
            self.loaded.push(script.sha1);
        }
        match form {
            Form::Text => (form, ["EVAL", script.text]),
            Form::Sha1 => (form, ["EVALSHA", script.sha1]),
        }
    }

    pub(super) fn permitted(&self) -> Option<&LockKey> {
        self.permitted.as_ref()
    }

    pub(super) fn record_permitted(&mut self, request: &Request) {
        self.permitted = request.op.first_key().cloned();
    }

    /// Lets the next acquisition check the permissions and the server's role, as the first one does.
    pub(super) fn check_again(&mut self) {
        self.permitted = None;
    }

    /// Records that the server has lost its scripts.
    pub(super) fn forget(&mut self) {
        self.loaded.clear();
    }
}

impl OpenLink<'_> {
    /// Writes the queued ops, those of each lock in order. Returns whether any of them is a
    /// renewal.
    pub(super) fn write_ops(&mut self, has_shards: bool) -> bool {
        self.link.queue.retain(|request| !request.is_pointless());
        let may_batch = self.may_batch(has_shards);
        let mut forming = Forming::with_capacity(if may_batch { self.link.queue.len() } else { 0 });
        let mut held = VecDeque::new();
        let mut has_renewed = false;
        let backlog_end = if self.link.queue.is_empty() { None } else { self.backlog_end() };
        while self.link.queue.front().is_some_and(|request| self.may_go(request))
            && let Some(mut request) = self.link.queue.pop_front()
        {
            if request.is_new_work() && backlog_end.is_some_and(|end| request.deadline < end) {
                held.push_back(request);
                continue;
            }
            self.look_before(&request);
            if let Some(refusal) = self.eviction_refusal(&request) {
                // Let a look that is under way decide, since the server may have room again.
                if self.awaits_look() {
                    held.push_back(request);
                } else {
                    self.link.fail(request, refusal);
                }
                continue;
            }
            self.add_waiter_info(&mut request);
            let is_shared = may_batch && request.may_share_script();
            let slot = if is_shared { self.slot_of(request.op.first_key()) } else { None };
            let batch = if is_shared { forming.batch_for(&request, slot) } else { None };
            if batch.is_none() {
                self.send_formed(&mut forming);
            }
            if self.session.batches.holds_back(&request, &held) {
                held.push_back(request);
            } else if is_shared {
                forming.add(batch.unwrap_or(0), request, slot);
            } else {
                has_renewed |= matches!(request.op.unchecked(), Op::Renew(_));
                let watched = mem::take(&mut request.watched);
                self.send(request);
                self.track_renewed(watched);
            }
        }
        self.send_formed(&mut forming);
        held.into_iter().rev().for_each(|request| self.link.queue.push_front(request));
        has_renewed
    }

    fn may_go(&self, request: &Request) -> bool {
        self.session.greeting.is_over()
            || request.may_follow_hello(self.session.in_flight.is_empty())
    }

    /// Sends an op in a script of its own. The first one that begins a lease on this connection
    /// also checks the user's permissions.
    pub(super) fn send(&mut self, request: Request) {
        let mut call = Call::new(&request.op, request.id);
        let proves_rights = self.session.scripts.permitted.is_none() && call.prove_rights();
        if request.route.is_asking {
            resp::encode(&mut self.session.out, &[b"ASKING"]);
            self.session.in_flight.push(Expected::Asking);
        }
        let form = self.write_script(&call);
        request.mark_sent(self.link.id);
        let is_release = matches!(request.op, Op::Release { .. });
        self.session.in_flight.push(Expected::Op { request, form, proves_rights });
        if is_release {
            // The release must be resent if the server has evicted the script or redirects it.
            // Where that is possible, the program must not exit before the answer.
            let needs_answer = form == Form::Sha1 || self.session.greeting.may_redirect();
            self.session.in_flight.mark_release(needs_answer);
        }
    }

    pub(super) fn write_script(&mut self, call: &Call<'_>) -> Form {
        self.session.scripts.write(call, &self.link.facts, &mut self.session.out)
    }

    /// Handles the answer to the script of one request, which was sent in this form.
    pub(super) fn handle_op_reply(
        &mut self,
        request: Request,
        form: Form,
        incoming: Incoming,
    ) -> Result<(), NodeError> {
        let read = match incoming {
            Incoming::Error(error_text) => {
                return self.handle_script_error(request, form, error_text);
            }
            Incoming::Reply(answer) => script::read(&request.op, request.id, answer)
                .map_err(|misread| self.protocol_error(misread)),
            Incoming::Map(_) | Incoming::Push(_) => Err(self.protocol_error(NO_SCRIPT_REPLY)),
        };
        let reply = match read {
            Ok(reply) => reply,
            Err(error) => {
                self.link.fail(request, error.clone().maybe_applied());
                return Err(error);
            }
        };
        self.deliver_when_confirmed(request, reply);
        Ok(())
    }

    /// Handles an error reply to a script. Resends the script if another form may avoid the error:
    /// as text, by its SHA-1, or without publishing messages.
    fn handle_script_error(
        &mut self,
        request: Request,
        form: Form,
        error_text: String,
    ) -> Result<(), NodeError> {
        if form == Form::Sha1 && fault::is_noscript(&error_text) {
            match self.link.facts.take_refusal_of_other(form) {
                None => self.send_again(request),
                // Neither form works, so report the earlier refusal.
                Some(earlier) => self.link.fail(request, self.link.server.refusal(&earlier)),
            }
            return Ok(());
        }
        // The service refuses scripts that publish messages. It does so before running them, so it
        // is safe to resend the variant that does not publish.
        if self.refuses_messages(&request, &error_text) && self.link.facts.lose_messages() {
            self.give_up_notifications(Evidence::Conclusive);
            self.send_again(request);
            return Ok(());
        }
        // If the server refuses `EVAL` or `EVALSHA`, resend with the other one. If it has refused
        // both, the op fails, and the next op tries them afresh.
        if fault::refuses(&error_text, form.command())
            && self.link.facts.take_refusal_of_other(form).is_none()
        {
            self.link.facts.refuse_form(self.now, form, error_text);
            self.send_again(request);
            return Ok(());
        }
        self.handle_refusal(request, &error_text)
    }

    /// Handles an error that another form of the script would not avoid.
    pub(super) fn handle_refusal(
        &mut self,
        request: Request,
        error_text: &str,
    ) -> Result<(), NodeError> {
        let server = &self.link.server;
        let mut error = server.refusal(error_text);
        if let Some(redirection) = Redirection::read(error_text, server.address.host()) {
            let is_outdated = self.is_outdated_by(&redirection);
            self.link.emit(LinkEvent::Redirected(request, redirection, error.clone()));
            return if is_outdated { Err(error.remedied_by(Remedy::Reconnect)) } else { Ok(()) };
        }
        if self.link.purpose.is_vote && error.kind() == NodeErrorKind::NoPermission {
            // Have the next acquisition check the permissions again. Otherwise this member of the
            // quorum could grant leases that it then refuses to renew.
            self.session.scripts.check_again();
        }
        if fault::is_cross_slot(error_text) {
            if request.lacks_slot() {
                error = server.error(NodeErrorKind::KeyWithoutSlot);
            }
            self.link.emit(LinkEvent::ShardsFound);
        }
        self.fail_or_resend([request], error)
    }

    /// Whether `MOVED` names this link's own address. The address then leads to a new node, while
    /// this connection still goes to the old one.
    pub(super) fn is_outdated_by(&self, redirection: &Redirection) -> bool {
        matches!(redirection, Redirection::Moved(_, owner) if self.link.server.address.is_at(owner))
    }

    /// Fails refused requests, unless the error shows that the server is now a replica. Its address
    /// may already lead to the new primary, so in that case the next connection resends them, once.
    pub(super) fn fail_or_resend(
        &mut self,
        requests: impl IntoIterator<Item = Request>,
        error: NodeError,
    ) -> Result<(), NodeError> {
        if !fault::is_of_replica(&error) {
            return self.fail_all(requests, error);
        }
        self.link.emit(LinkEvent::TopologyInDoubt);
        for request in requests {
            self.resend_to_primary(request, error.clone());
        }
        self.session.replication.record_demotion(error);
        Ok(())
    }

    fn resend_to_primary(&mut self, mut request: Request, error: NodeError) {
        if request.route.has_met_replica || !self.is_still_wanted(&request) {
            return self.link.fail(request, error);
        }
        request.route.has_met_replica = true;
        if !request.route.may_have_run {
            request.mark_unsent();
        }
        // Queue it after the requests that were refused earlier, and before those that were never
        // sent.
        let earlier = self.link.queue.iter().take_while(|it| it.route.has_met_replica).count();
        self.link.queue.insert(earlier, request);
    }

    /// Fails requests. Returns the error if it also ends the connection.
    pub(super) fn fail_all(
        &mut self,
        requests: impl IntoIterator<Item = Request>,
        error: NodeError,
    ) -> Result<(), NodeError> {
        if error.is_retryable() {
            self.link.emit(LinkEvent::TopologyInDoubt);
        }
        requests.into_iter().for_each(|request| self.link.fail(request, error.clone()));
        if error.remedy().ends_connection() { Err(error) } else { Ok(()) }
    }

    /// Gives a reply to the node, unless the request must be sent once more.
    pub(super) fn deliver(&mut self, mut request: Request, reply: Reply) {
        if let Some(demotion) = self.session.replication.demotion()
            && !request.accepts_replica()
        {
            // The server was demoted, so its answer cannot be trusted. Resend the request if it
            // only found the lock held. Otherwise fail it as possibly applied, since a writable
            // replica may have run it.
            let error = demotion.clone();
            return match reply {
                Reply::Held(_) => self.resend_to_primary(request, error),
                _ => self.link.fail(request, error.maybe_applied()),
            };
        }
        if let Some(error) = self.untrusted_grant(&request, &reply) {
            return self.link.fail(request, error);
        }
        match (&reply, &request.op) {
            (Reply::Held(held), _)
                if request.route.slot_channel == SlotChannel::Omitted && !held.is_data() =>
            {
                request.route.slot_channel = SlotChannel::Needed;
                return self.link.queue.push_back(request);
            }
            // The first copy of this resent release may have freed the lock. So report an unknown
            // outcome, and not a lost lease.
            (Reply::Released(Released { release: Release::Free | Release::Other(_), .. }), _)
                if request.route.is_repeated =>
            {
                let error = self.link.server.error(NodeErrorKind::Disconnected);
                return self.link.fail(request, error.maybe_applied());
            }
            (
                Reply::Queued { .. },
                Op::Acquire { key, token, waiter_info: Some(waiter_info), .. },
            ) => {
                self.handle_queued(key, token, waiter_info);
            }
            _ => {}
        }
        self.link.emit(LinkEvent::Answered(request, reply));
    }

    /// Whether this error says that the request's script must not send messages.
    fn refuses_messages(&self, request: &Request, error_text: &str) -> bool {
        let (key, token) = match request.op.unchecked() {
            Op::Acquire { key, token, .. }
            | Op::Release { key, token, .. }
            | Op::ForceRelease(ForceRelease { key, token, .. }) => (key, token),
            Op::Resume { key, token, .. } if request.op.is_of_share() => (key, token),
            _ => return false,
        };
        let login = self.link.server.address.credentials();
        let user = login.as_ref().and_then(|login| login.user.as_ref());
        let user = user.map_or("", |user| user.expose());
        fault::refuses_messages(error_text, &[token.as_bytes(), key.as_bytes(), user.as_bytes()])
    }

    /// Requeues an op that the server has refused, if it is still wanted. Also forgets which
    /// scripts the server has, so that they are sent as text where that is permitted.
    fn send_again(&mut self, request: Request) {
        self.session.scripts.forget();
        if self.is_still_wanted(&request) {
            self.link.queue.push_back(request);
        }
    }

    /// Whether to send a refused op again. Not if its caller has gone, nor if its undo is already
    /// under way, since the op could then arrive after the undo.
    pub(super) fn is_still_wanted(&self, request: &Request) -> bool {
        let mut later = self.session.in_flight.requests().chain(&self.link.queue);
        !request.is_pointless() && !later.any(|later| later.undoes(request))
    }

    /// Handles the reply to a request that was pipelined after a refused `HELLO`. If the op was
    /// refused as well, the next connection sends it again. This connection cannot, since it may
    /// have subscribed to a channel in RESP2, which permits no other commands.
    pub(super) fn handle_behind_refusal(&mut self, incoming: Incoming) -> Result<(), NodeError> {
        let Some(Expected::Op { mut request, form, .. }) = self.session.in_flight.pop() else {
            return Ok(());
        };
        let Incoming::Error(error_text) = &incoming else {
            return self.handle_op_reply(request, form, incoming);
        };
        request.route.may_have_run |= self.link.server.refusal(error_text).may_be_applied();
        self.send_again(request);
        Ok(())
    }

    /// Handles the unanswered requests of a connection that died while it was idle. They may have
    /// run, so only those that can safely run twice are queued again, once. An acquisition fails
    /// instead, so that the engine undoes it before trying again.
    pub(super) fn repeat_requests(&mut self, error: &NodeError) {
        let error = error.clone().maybe_applied();
        self.fail_unconfirmed(&error);
        let requests = self.session.in_flight.take_requests();
        // If an acquisition is unanswered, fail the releases instead of resending them. One may be
        // its undo, which the engine must then repeat with a tombstone.
        let has_attempts = requests.iter().any(Request::needs_undo);
        let mut again = VecDeque::new();
        for mut request in requests {
            let is_release = matches!(request.op, Op::Release { .. });
            let may_run_twice = request.is_repeatable() || is_release && !has_attempts;
            if request.needs_undo() {
                self.link.fail(request, error.clone().remedied_by(Remedy::Repeat));
            } else if may_run_twice && !request.route.is_repeated {
                request.route.is_repeated = true;
                request.route.may_have_run = true;
                again.push_back(request);
            } else {
                self.link.fail(request, error.clone());
            }
        }
        again.append(&mut self.link.queue);
        self.link.queue = again;
    }

    /// Fails all unanswered requests, except those that the next connection can still serve. If
    /// that connection opens at once (`is_reopened`), all repeatable requests are queued again.
    pub(super) fn give_up_requests(&mut self, error: &NodeError, is_reopened: bool) {
        // Treat the requests as possibly applied, unless the server demanded a password: it runs
        // nothing before a login.
        let is_refused = error.kind() == NodeErrorKind::PasswordMissing && !self.is_accepted();
        let error = if is_refused { error.clone() } else { error.clone().maybe_applied() };
        self.fail_unconfirmed(&error);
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
}
