//! Acquisitions that are queued together share one script, and so do releases.
//!
//! No request waits for others to join it. If a server refuses a batch as a whole, the link follows
//! the rule of [`batch::may_concern_some`].

use tenure_core::{
    Op,
    script::{Batch, Call},
};

use super::{OpenLink, answers::NO_SCRIPT_REPLY};
use crate::{
    error::{NodeError, NodeErrorKind},
    node::{
        batch,
        redis::{
            fault,
            handshake::Mode,
            link::{batches::Forming, in_flight::Expected, message::LinkEvent},
            request::Request,
            resp::Incoming,
        },
    },
    report::Level,
};

impl OpenLink<'_> {
    /// Whether requests may share a script on this connection now.
    ///
    /// A proxy that divides the keys among servers would run a batch on the server of its first
    /// key, which would grant locks that another server holds. Such proxies offer less than a
    /// server does. So outside of a cluster, this begins to try the server's level, and is true
    /// once that is known to be A.
    pub(super) fn may_batch(&mut self, has_shards: bool) -> bool {
        let Some(permitted) = &self.session.permitted else { return false };
        let are_several =
            self.link.queue.iter().filter(|it| it.may_share_script()).nth(1).is_some();
        if !are_several
            || !self.session.scripts.can_load()
            || !self.link.server.address.batches
            || self.session.batches.are_refused()
            || self.link.features.refuses_messages()
        {
            return false;
        }
        match self.session.greeting.mode() {
            Some(Mode::Cluster) => true,
            Some(Mode::Standalone) if !has_shards => {
                let level = self.link.features.known_level();
                if level.is_none() {
                    self.link.probe.get_or_insert_with(|| Some(permitted.clone()));
                }
                level == Some(Level::A)
            }
            _ => false,
        }
    }

    /// Writes the batches that have formed. A request that nobody has joined gets its own script.
    pub(super) fn send_formed(&mut self, forming: &mut Forming) {
        for requests in forming.take() {
            match (requests.as_slice(), Batch::new(requests.iter().map(|request| &request.op))) {
                ([first, _, ..], Some(batch)) => {
                    let id = first.id;
                    let is_release = matches!(first.op, Op::Release { .. });
                    self.write_script(&Call::of_batch(&batch, id));
                    requests.iter().for_each(|request| request.mark_sent(self.link.id));
                    self.session.batches.record_sent(&requests);
                    self.session.in_flight.push(Expected::Batch { requests, id, sent: self.now });
                    if is_release {
                        // Even a script that is sent as text may be refused for one of its keys.
                        self.session.in_flight.mark_release(true);
                    }
                }
                _ => requests.into_iter().for_each(|request| self.send(request)),
            }
        }
    }

    /// Gives each request of a batch its own answer.
    pub(super) fn handle_batch_reply(
        &mut self,
        requests: Vec<Request>,
        id: u64,
        incoming: Incoming,
    ) -> Result<(), NodeError> {
        self.session.batches.record_answered(&requests);
        let batch = Batch::new(requests.iter().map(|request| &request.op));
        let replies = match (incoming, batch) {
            (Incoming::Error(words), _) => return self.handle_refused_batch(requests, &words),
            (Incoming::Reply(answer), Some(batch)) => {
                batch.read(id, answer).map_err(|misread| self.protocol_error(misread))
            }
            _ => Err(self.protocol_error(NO_SCRIPT_REPLY)),
        };
        let replies = match replies {
            Ok(replies) => replies,
            Err(error) => {
                for request in requests {
                    self.link.fail(request, error.clone().maybe_applied());
                }
                return Err(error);
            }
        };
        // An error that ends the connection must not keep later answers from their callers.
        let mut result = Ok(());
        for (request, reply) in requests.into_iter().zip(replies) {
            match reply {
                Ok(reply) => self.deliver(request, reply),
                Err(words) => {
                    let handled = self.handle_refusal(request, &words);
                    result = result.and(handled);
                }
            }
        }
        result
    }

    /// Fails the requests of a refused batch, or queues them again before all others. Each then
    /// gets the error that concerns it, if any does.
    fn handle_refused_batch(
        &mut self,
        requests: Vec<Request>,
        words: &str,
    ) -> Result<(), NodeError> {
        let error = self.link.server.refusal(words);
        if fault::is_noscript(words) {
            self.session.scripts.forget();
        } else if !batch::may_concern_some(&error) {
            return self.fail_all(requests, error);
        } else if fault::is_cross_slot(words) {
            self.link.emit(LinkEvent::ShardsFound);
        } else if matches!(error.kind(), NodeErrorKind::UnknownCommand | NodeErrorKind::Refused) {
            self.session.batches.record_refusal();
        }
        let may_have_run = !fault::is_noscript(words) && error.may_be_applied();
        for mut request in requests.into_iter().rev() {
            if self.is_still_wanted(&request) {
                request.route.is_alone = true;
                request.route.may_have_run |= may_have_run;
                self.link.queue.push_front(request);
            }
        }
        Ok(())
    }
}
