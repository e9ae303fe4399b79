//! Handles a server's answer to a script.

use tenure_core::{Op, Reply, script, topology::Redirection};

use super::{
    super::{acknowledgement, fault, request::SlotChannel, resp::Incoming},
    Connection, NodeError, NodeErrorKind, Request,
    outgoing::{Form, RefusedForm},
};
use crate::{error::Remedy, node::WaiterEvent};

impl Connection {
    pub(super) fn reply(
        &mut self,
        request: Request,
        in_full: bool,
        incoming: Incoming,
    ) -> Result<(), NodeError> {
        let form = if in_full { Form::Text } else { Form::Sha1 };
        match incoming {
            Incoming::Error(words) if form == Form::Sha1 && fault::is_noscript(&words) => {
                match self.refused.take() {
                    None => self.send_again(request),
                    // Neither form works, so report the earlier refusal.
                    Some(refused) => request.answer(Err(self.shared.refusal(&refused.words))),
                }
                Ok(())
            }
            // A service checked the script before it ran, so nothing was applied.
            Incoming::Error(words)
                if self.refuses_messages(&request, &words)
                    && self.shared.features.lose_messages() =>
            {
                self.mark_unavailable();
                self.send_again(request);
                Ok(())
            }
            // Try the other form. If that is refused too, the op fails, and the next one starts
            // over.
            Incoming::Error(words)
                if fault::refuses(&words, form.command()) && self.refused.take().is_none() =>
            {
                self.refused = Some(RefusedForm { form, words });
                self.send_again(request);
                Ok(())
            }
            Incoming::Error(words) => self.refused(request, &words),
            Incoming::Reply(answer) => match script::read(&request.op, request.number, answer) {
                Ok(reply)
                    if self.role_questions > 0
                        && matches!(request.op.unchecked(), Op::Renew(_)) =>
                {
                    self.before_role.push((request, reply));
                    Ok(())
                }
                Ok(reply) => {
                    if let Some((request, reply)) = self.unacknowledged.keep(request, reply) {
                        self.deliver(request, reply);
                    }
                    Ok(())
                }
                Err(misread) => {
                    let error = self.protocol(misread);
                    request.answer(Err(error.clone().maybe_applied()));
                    Err(error)
                }
            },
            Incoming::Map(_) | Incoming::Push(_) => {
                let error = self.protocol("a reply of another kind than a script's");
                request.answer(Err(error.clone().maybe_applied()));
                Err(error)
            }
        }
    }

    /// Handles an error that another form of the script would not avoid.
    pub(super) fn refused(&mut self, request: Request, words: &str) -> Result<(), NodeError> {
        let mut error = self.shared.refusal(words);
        if let Some(redirection) = Redirection::read(words, self.shared.address.host())
            && let Some(routes) = self.shared.routes()
        {
            // The name leads to a successor by now, but this connection still ends at the old node.
            let is_outdated = matches!(&redirection, Redirection::Moved(_, owner)
                if self.shared.address.is_at(owner));
            routes.redirect(request, redirection, error.clone());
            return if is_outdated { Err(error.remedied_by(Remedy::Reconnect)) } else { Ok(()) };
        }
        if fault::is_cross_slot(words) {
            self.shared.context.sharding.discover();
            if request.lacks_slot() {
                error = self.shared.error(NodeErrorKind::KeyWithoutSlot);
            }
        }
        self.fail([request], error)
    }

    /// Fails requests. Returns the error if it also ends the connection.
    fn fail(
        &self,
        requests: impl IntoIterator<Item = Request>,
        error: NodeError,
    ) -> Result<(), NodeError> {
        if error.is_retryable() {
            self.shared.doubt();
        }
        requests.into_iter().for_each(|request| request.answer(Err(error.clone())));
        if error.remedy().ends_connection() { Err(error) } else { Ok(()) }
    }

    /// Handles the answer to the `WAIT` behind a batch.
    pub(super) fn acknowledged(&mut self, answer: &Incoming) -> Result<(), NodeError> {
        let replies = self.unacknowledged.take();
        if let Err(error) = acknowledgement::read(answer, &self.shared) {
            let requests = replies.into_iter().map(|(mut request, _)| {
                // The primary has the record. A longer TTL there is of no consequence.
                request.route.may_have_run |= matches!(request.op, Op::WriteRecord { .. });
                request
            });
            return self.fail(requests, error);
        }
        replies.into_iter().for_each(|(request, reply)| self.deliver(request, reply));
        Ok(())
    }

    /// Called when the server has not denied that it is still a primary.
    pub(super) fn kept_role(&mut self) {
        self.role_questions -= 1;
        for (request, reply) in std::mem::take(&mut self.before_role) {
            self.deliver(request, reply);
        }
    }

    /// Gives a reply to its caller, unless the request must be sent once more.
    pub(super) fn deliver(&mut self, mut request: Request, reply: Reply) {
        // A replaced primary may go on granting and renewing, which proves nothing.
        if request.needs_owner()
            && let Some(routes) = self.shared.routes()
            && !routes.is_owner(self.shared.id, &request)
        {
            request.route.may_have_run = true;
            return routes.send(request);
        }
        match (&reply, &request.op, &request.waiter) {
            (Reply::Held(held), ..)
                if request.route.slot_channel == SlotChannel::Omitted && !held.is_data() =>
            {
                request.route.slot_channel = SlotChannel::Needed;
                return self.shared.push(request);
            }
            (
                Reply::Queued { .. },
                Op::Acquire { key, place: Some(place), .. },
                Some((waiter, _)),
            ) => {
                self.queued_for = Some(key.clone());
                let channel = place.entry.channel.as_bytes();
                // The slot came to this server between the subscription and the script.
                if self.listener.is_none()
                    && self.is_cluster()
                    && self.channels.named(channel).is_none()
                {
                    waiter.notify(WaiterEvent::Acquire);
                }
            }
            _ => {}
        }
        request.answer(Ok(reply));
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
        let login = self.shared.address.credentials();
        let user = login.as_ref().and_then(|login| login.user.as_ref());
        let user = user.map_or("", |user| user.expose());
        fault::refuses_messages(words, &[token.as_bytes(), key.as_bytes(), user.as_bytes()])
    }

    /// Queues an op again that was not applied because the server has lost its scripts.
    pub(super) fn send_again(&mut self, request: Request) {
        self.sent_scripts.clear();
        if self.is_still_wanted(&request) {
            self.shared.queue.borrow_mut().push_back(request);
        }
    }

    /// Whether to send a refused op again: not if its caller has gone, nor if it has an undo, since
    /// it could arrive after that.
    pub(super) fn is_still_wanted(&self, request: &Request) -> bool {
        let queue = self.shared.queue.borrow();
        let mut later = self.in_flight.requests().chain(&*queue);
        !request.is_pointless() && !later.any(|later| later.undoes(request))
    }
}
