//! Handles a server's answer to a script.

use std::mem;

use tenure_core::{Op, Reply, script, topology::Redirection};

use super::OpenLink;
use crate::{
    error::{NodeError, NodeErrorKind, Remedy},
    node::redis::{
        fault,
        link::{
            acknowledgement,
            message::{LinkEvent, Notice},
            scripts::Form,
        },
        request::{Request, SlotChannel},
        resp::Incoming,
    },
};

impl OpenLink<'_> {
    /// Handles the answer to the script of one request, which was sent in this form.
    pub(super) fn handle_op_reply(
        &mut self,
        request: Request,
        form: Form,
        incoming: Incoming,
    ) -> Result<(), NodeError> {
        let read = match incoming {
            Incoming::Error(words) => return self.handle_script_error(request, form, words),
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
        if self.session.role_questions > 0 && matches!(request.op.unchecked(), Op::Renew(_)) {
            self.session.before_role.push((request, reply));
        } else if let Some((request, reply)) = self.session.unacknowledged.keep(request, reply) {
            self.deliver(request, reply);
        }
        Ok(())
    }

    /// Sends the script once more in another form, if that may avoid the error.
    fn handle_script_error(
        &mut self,
        request: Request,
        form: Form,
        words: String,
    ) -> Result<(), NodeError> {
        if form == Form::Sha1 && fault::is_noscript(&words) {
            match self.session.scripts.take_refusal() {
                None => self.send_again(request),
                // Neither form works, so report the earlier refusal.
                Some(earlier) => self.link.fail(request, self.link.server.refusal(&earlier)),
            }
            return Ok(());
        }
        // A service checked the script before it ran, so nothing was applied.
        if self.refuses_messages(&request, &words) && self.link.features.lose_messages() {
            self.link.give_up_notifications();
            self.send_again(request);
            return Ok(());
        }
        // If the other form was refused too, the op fails, and the next one starts over.
        if fault::refuses(&words, form.command()) && self.session.scripts.take_refusal().is_none() {
            self.session.scripts.record_refusal(form, words);
            self.send_again(request);
            return Ok(());
        }
        self.handle_refusal(request, &words)
    }

    /// Handles an error that another form of the script would not avoid.
    pub(super) fn handle_refusal(
        &mut self,
        request: Request,
        words: &str,
    ) -> Result<(), NodeError> {
        let server = &self.link.server;
        let mut error = server.refusal(words);
        if let Some(redirection) = Redirection::read(words, server.address.host()) {
            // The name leads to a successor by now, but this connection still ends at the old node.
            let is_outdated = matches!(&redirection, Redirection::Moved(_, owner)
                if server.address.is_at(owner));
            self.link.emit(LinkEvent::Redirected(request, redirection, error.clone()));
            return if is_outdated { Err(error.remedied_by(Remedy::Reconnect)) } else { Ok(()) };
        }
        if fault::is_cross_slot(words) {
            if request.lacks_slot() {
                error = server.error(NodeErrorKind::KeyWithoutSlot);
            }
            self.link.emit(LinkEvent::ShardsFound);
        }
        self.fail_all([request], error)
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

    /// Handles the answer to the `WAIT` behind a batch.
    pub(super) fn handle_acknowledgement(&mut self, answer: &Incoming) -> Result<(), NodeError> {
        let replies = self.session.unacknowledged.take();
        if let Err(error) = acknowledgement::read(answer, &self.link.server) {
            let requests = replies.into_iter().map(|(mut request, _)| {
                // The primary has the record. A longer TTL there is of no consequence.
                request.route.may_have_run |= matches!(request.op, Op::WriteRecord { .. });
                request
            });
            return self.fail_all(requests, error);
        }
        replies.into_iter().for_each(|(request, reply)| self.deliver(request, reply));
        Ok(())
    }

    /// Lets the renewals count, since the server has not denied that it is still a primary.
    pub(super) fn confirm_role(&mut self) {
        self.session.role_questions -= 1;
        for (request, reply) in mem::take(&mut self.session.before_role) {
            self.deliver(request, reply);
        }
    }

    /// Gives a reply to the node, unless the request must be sent once more.
    pub(super) fn deliver(&mut self, mut request: Request, reply: Reply) {
        match (&reply, &request.op) {
            (Reply::Held(held), _)
                if request.route.slot_channel == SlotChannel::Omitted && !held.is_data() =>
            {
                request.route.slot_channel = SlotChannel::Needed;
                return self.link.queue.push_back(request);
            }
            (Reply::Queued { .. }, Op::Acquire { key, token, place: Some(place), .. }) => {
                self.session.queued_for = Some(key.clone());
                // The slot came to this server between the subscription and the script.
                if self.session.listener.is_none()
                    && self.is_cluster()
                    && self.session.channels.named(place.entry.channel.as_bytes()).is_none()
                {
                    self.link.notify(Notice::WakeWaiter(token.as_str().into()));
                }
            }
            _ => {}
        }
        self.link.emit(LinkEvent::Answered(request, reply));
    }

    /// Whether this error says that the request's script must not send messages.
    fn refuses_messages(&self, request: &Request, words: &str) -> bool {
        let (key, token) = match request.op.unchecked() {
            Op::Acquire { key, token, .. }
            | Op::Release { key, token, .. }
            | Op::ForceRelease { key, token, .. } => (key, token),
            Op::Resume { key, token, .. } if request.op.is_of_share() => (key, token),
            _ => return false,
        };
        let login = self.link.server.address.credentials();
        let user = login.as_ref().and_then(|login| login.user.as_ref());
        let user = user.map_or("", |user| user.expose());
        fault::refuses_messages(words, &[token.as_bytes(), key.as_bytes(), user.as_bytes()])
    }

    /// Queues an op again whose script the server did not run, and sends that script as text.
    pub(super) fn send_again(&mut self, request: Request) {
        self.session.scripts.forget();
        if self.is_still_wanted(&request) {
            self.link.queue.push_back(request);
        }
    }

    /// Whether to send a refused op again: not if its caller has gone, nor if it has an undo, since
    /// it could arrive after that.
    pub(super) fn is_still_wanted(&self, request: &Request) -> bool {
        let mut later = self.session.in_flight.requests().chain(&self.link.queue);
        !request.is_pointless() && !later.any(|later| later.undoes(request))
    }
}

pub(super) const NO_SCRIPT_REPLY: &str = "a reply of another kind than a script's";
