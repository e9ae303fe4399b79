//! Acquisitions that are queued together share one script, and so do releases.
//!
//! No request waits for others to join it. If a server refuses a batch as a whole,
//! [`batch::may_concern_some`] decides whether its requests are retried one by one.
//!
//! Such a retry must not be overtaken. So later requests for the locks of a batch stay in the queue
//! until the batch is answered.

use std::collections::VecDeque;

use foldhash::{HashMap, HashMapExt as _};
use tenure_core::{
    LockKey, Op,
    script::{Batch, Call},
    topology::Slot,
};

use super::{Expected, LinkEvent, NO_SCRIPT_REPLY, OpenLink};
use crate::{
    error::{NodeError, NodeErrorKind},
    node::{
        batch,
        redis::{fault, handshake::Mode, request::Request, resp::Incoming},
    },
    report::Level,
};

impl OpenLink<'_> {
    /// Whether requests may share a script on this connection now.
    ///
    /// A sharding proxy would run a batch on the server of its first key, which could then grant
    /// locks that another server holds. Such proxies lack some features of a real server. So a
    /// standalone server gets batches only once a probe, which this starts, has shown that all
    /// features work (`Level::A`).
    pub(super) fn may_batch(&mut self, has_shards: bool) -> bool {
        let Some(permitted) = self.session.scripts.permitted() else { return false };
        let are_several =
            self.link.queue.iter().filter(|it| it.may_share_script()).nth(1).is_some();
        if !are_several
            || !self.link.facts.can_load_scripts()
            || !self.link.server.address.batches
            || self.link.facts.refuses_batches()
            || self.link.facts.refuses_messages()
        {
            return false;
        }
        match self.session.greeting.mode() {
            Some(Mode::Cluster) => true,
            Some(Mode::Standalone) if !has_shards => {
                let level = self.link.facts.known_level();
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
                    self.session.in_flight.push(Expected::Batch { requests, id });
                    if is_release {
                        // The program must not exit before the answer, even if the script was sent
                        // as text. The batch may be refused because of one key, and its releases
                        // must then be resent.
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
            (Incoming::Error(error_text), _) => {
                return self.handle_refused_batch(requests, &error_text);
            }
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
        // Deliver all answers before returning an error that ends the connection.
        let mut result = Ok(());
        for (request, reply) in requests.into_iter().zip(replies) {
            match reply {
                Ok(reply) => self.deliver(request, reply),
                Err(error_text) => {
                    let handled = self.handle_refusal(request, &error_text);
                    result = result.and(handled);
                }
            }
        }
        result
    }

    /// Handles an error reply to a whole batch. If the error applies to all requests, it is handled
    /// for all. Otherwise they go to the front of the queue and are resent one by one, so that only
    /// the affected ones fail.
    fn handle_refused_batch(
        &mut self,
        requests: Vec<Request>,
        error_text: &str,
    ) -> Result<(), NodeError> {
        let error = self.link.server.refusal(error_text);
        if fault::is_noscript(error_text) {
            self.session.scripts.forget();
        } else if !batch::may_concern_some(&error) {
            return self.fail_or_resend(requests, error);
        } else if fault::is_cross_slot(error_text) {
            self.link.emit(LinkEvent::ShardsFound);
        } else if matches!(error.kind(), NodeErrorKind::UnknownCommand | NodeErrorKind::Refused) {
            self.link.facts.refuse_batches(self.now);
        }
        let may_have_run = !fault::is_noscript(error_text) && error.may_be_applied();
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

/// What one connection knows about its batches.
#[derive(Debug, Default)]
pub(super) struct Batches {
    /// How often each lock occurs in unanswered batches of several locks.
    unanswered: HashMap<LockKey, usize>,
}

impl Batches {
    /// Whether a request must stay in the queue because an unanswered batch contains its lock.
    /// Renewals and polls never wait. A release waits only if the request that it undoes is among
    /// those `held` back: the program may be exiting, so it cannot wait for a batch.
    pub(super) fn holds_back(&self, request: &Request, held: &VecDeque<Request>) -> bool {
        match request.op.unchecked() {
            Op::Release { .. } => held.iter().any(|earlier| request.undoes(earlier)),
            Op::Renew(_) | Op::Poll(_) => false,
            _ if self.unanswered.is_empty() => false,
            op => op.first_key().is_some_and(|key| self.unanswered.contains_key(key)),
        }
    }

    fn record_sent(&mut self, requests: &[Request]) {
        for key in locks_if_several(requests) {
            *self.unanswered.entry(key.clone()).or_default() += 1;
        }
    }

    fn record_answered(&mut self, requests: &[Request]) {
        for key in locks_if_several(requests) {
            if let Some(count @ 2..) = self.unanswered.remove(key) {
                self.unanswered.insert(key.clone(), count - 1);
            }
        }
    }
}

/// Returns the lock of each request. Returns nothing if all are for the same lock: a refusal would
/// then apply to all alike, so later requests need not wait for the batch.
fn locks_if_several(requests: &[Request]) -> impl Iterator<Item = &LockKey> {
    let locks = || requests.iter().filter_map(|request| request.op.first_key());
    let first = locks().next();
    let has_several = locks().any(|lock| Some(lock) != first);
    has_several.then(locks).into_iter().flatten()
}

/// The batches that are being assembled for one write, which further requests may still join.
#[derive(Debug)]
pub(super) struct Forming {
    batches: Vec<(Option<Slot>, Vec<Request>)>,
    /// The index of the batch that has requests for each lock.
    by_lock: HashMap<LockKey, usize>,
}

impl Forming {
    /// Creates an empty set of batches, with room for the locks of this many requests.
    pub(super) fn with_capacity(requests: usize) -> Self {
        Self { batches: Vec::new(), by_lock: HashMap::with_capacity(requests) }
    }

    /// Returns the index of the batch that this request can join, or of a new one. Returns `None`
    /// if its lock is in a different batch: the batches must then be written first, to keep that
    /// lock's requests in order.
    pub(super) fn batch_for(&self, request: &Request, slot: Option<Slot>) -> Option<usize> {
        let fits = |(its_slot, batch): &(Option<Slot>, Vec<Request>)| {
            *its_slot == slot
                && batch.len() < Batch::MAX_OPS
                && batch.first().is_some_and(|first| Batch::can_join(&first.op, &request.op))
        };
        let index = self.batches.iter().position(fits).unwrap_or(self.batches.len());
        let earlier = self.by_lock.get(request.op.first_key()?);
        earlier.is_none_or(|earlier| *earlier == index).then_some(index)
    }

    /// Takes the batches, to write them.
    fn take(&mut self) -> impl Iterator<Item = Vec<Request>> {
        self.by_lock.clear();
        self.batches.drain(..).map(|(_, requests)| requests)
    }

    pub(super) fn add(&mut self, index: usize, request: Request, slot: Option<Slot>) {
        if let Some(key) = request.op.first_key() {
            self.by_lock.insert(key.clone(), index);
        }
        match self.batches.get_mut(index) {
            Some((_, batch)) => batch.push(request),
            None => self.batches.push((slot, vec![request])),
        }
    }
}
