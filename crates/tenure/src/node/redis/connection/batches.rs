//! Acquisitions that are queued together share one script, and so do releases.
//!
//! No request waits for others to join it. A server may refuse a batch as a whole because of one of
//! its keys; then each request is sent again alone. So that none is overtaken meanwhile, later
//! requests for the locks of a batch stay in the queue until it is answered.

use std::collections::{HashMap, VecDeque};

use tenure_core::{
    LockKey, Op,
    script::{Batch, Call},
    topology::Slot,
};

use super::{
    super::{fault, greeting::Mode, resp::Incoming},
    Connection, Expected, NodeError, NodeErrorKind, Request,
};
use crate::{clock, report::Level};

/// What one connection knows about its batches.
#[derive(Debug, Default)]
pub(super) struct Batches {
    /// The server has refused the script itself, and not one of its keys.
    are_refused: bool,
    /// How often each lock occurs in unanswered batches of several locks.
    unanswered: HashMap<LockKey, usize>,
}

impl Batches {
    /// Whether a request must stay in the queue. A release never waits for an answer, since the
    /// program may be ending, but it stays behind the request that it undoes.
    pub(super) fn holds_back(&self, request: &Request, held: &VecDeque<Request>) -> bool {
        match request.op.unchecked() {
            Op::Release { .. } => held.iter().any(|earlier| request.undoes(earlier)),
            Op::Renew(_) | Op::Poll(_) => false,
            _ if self.unanswered.is_empty() => false,
            op => op.first_key().is_some_and(|key| self.unanswered.contains_key(key)),
        }
    }

    fn sent(&mut self, requests: &[Request]) {
        for key in locks_if_several(requests) {
            *self.unanswered.entry(key.clone()).or_default() += 1;
        }
    }

    fn answered(&mut self, requests: &[Request]) {
        for key in locks_if_several(requests) {
            if let Some(count @ 2..) = self.unanswered.remove(key) {
                self.unanswered.insert(key.clone(), count - 1);
            }
        }
    }
}

/// The lock of each request, or none if all have the same: then a refusal concerns them all.
fn locks_if_several(requests: &[Request]) -> impl Iterator<Item = &LockKey> {
    let locks = || requests.iter().filter_map(|request| request.op.first_key());
    let first = locks().next();
    let has_several = locks().any(|lock| Some(lock) != first);
    has_several.then(locks).into_iter().flatten()
}

/// The batches of one write, while further requests may join them.
#[derive(Debug, Default)]
pub(super) struct Forming {
    batches: Vec<(Option<Slot>, Vec<Request>)>,
    /// The index of the batch that has requests for each lock.
    by_lock: HashMap<LockKey, usize>,
}

impl Forming {
    /// The index of the batch for this request, which may be a new one. `None` if the batches must
    /// be written first, so that the requests for its lock keep their order.
    pub(super) fn place_for(&self, request: &Request, slot: Option<Slot>) -> Option<usize> {
        let fits = |(its_slot, batch): &(Option<Slot>, Vec<Request>)| {
            *its_slot == slot
                && batch.len() < Batch::MAX_OPS
                && batch.first().is_some_and(|first| Batch::can_join(&first.op, &request.op))
        };
        let index = self.batches.iter().position(fits).unwrap_or(self.batches.len());
        let earlier = self.by_lock.get(request.op.first_key()?);
        earlier.is_none_or(|earlier| *earlier == index).then_some(index)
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

impl Connection {
    /// Whether requests may share a script on this connection now.
    ///
    /// A proxy that divides the keys among servers would run a batch on the server of its first
    /// key, which would grant locks that another server holds. Such proxies offer less than a
    /// server does. So outside of a cluster, this begins to try the server's level, and is true
    /// once that is known to be A.
    pub(super) fn may_batch(&self, queue: &VecDeque<Request>) -> bool {
        let shared = &self.shared;
        let Some(permitted) = &self.permitted else { return false };
        let are_several = queue.iter().filter(|it| it.may_share_script()).nth(1).is_some();
        if !are_several
            || !self.can_load_scripts()
            || !shared.address.batches
            || self.batches.are_refused
            || shared.features.refuses_messages()
        {
            return false;
        }
        match self.greeting.mode() {
            Some(Mode::Cluster) => true,
            Some(Mode::Standalone) if !shared.context.sharding.is_known() => {
                let level = shared.features.known_level();
                if level.is_none() {
                    shared.to_probe.borrow_mut().get_or_insert_with(|| Some(permitted.clone()));
                }
                level == Some(Level::A)
            }
            _ => false,
        }
    }

    /// Writes the batches that have formed. A request that nobody has joined gets its own script.
    pub(super) fn send_formed(&mut self, forming: &mut Forming) {
        forming.by_lock.clear();
        for (_, requests) in forming.batches.drain(..) {
            match (requests.as_slice(), Batch::new(requests.iter().map(|request| &request.op))) {
                ([first, _, ..], Some(batch)) => {
                    let number = first.number;
                    let is_release = matches!(first.op, Op::Release { .. });
                    self.write_script(&Call::of_batch(&batch, number));
                    requests.iter().for_each(|request| request.sent.set(Some(self.shared.id)));
                    self.batches.sent(&requests);
                    self.in_flight.push(Expected::Batch { requests, number, sent: clock::now() });
                    if is_release {
                        // Even a script that is sent in full may be refused for one of its keys.
                        self.in_flight.mark_release(true);
                    }
                }
                _ => requests.into_iter().for_each(|request| self.send(request)),
            }
        }
    }

    /// Gives each request of a batch its own answer.
    pub(super) fn reply_to_batch(
        &mut self,
        requests: Vec<Request>,
        number: u64,
        incoming: Incoming,
    ) -> Result<(), NodeError> {
        self.batches.answered(&requests);
        let batch = Batch::new(requests.iter().map(|request| &request.op));
        let replies = match (incoming, batch) {
            (Incoming::Error(words), _) => {
                self.send_each_alone(requests, &words);
                return Ok(());
            }
            (Incoming::Reply(answer), Some(batch)) => {
                batch.read(number, answer).map_err(|misread| self.protocol(misread))
            }
            _ => Err(self.protocol("a reply of another kind than a script's")),
        };
        let replies = match replies {
            Ok(replies) => replies,
            Err(error) => {
                for request in requests {
                    request.answer(Err(error.clone().maybe_applied()));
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
                    let handled = self.refused(request, &words);
                    result = result.and(handled);
                }
            }
        }
        result
    }

    /// Queues the requests of a refused batch again, before all others. Each then gets the error
    /// that concerns it, if any does.
    fn send_each_alone(&mut self, requests: Vec<Request>, words: &str) {
        if fault::is_noscript(words) {
            self.sent_scripts.clear();
        } else if fault::is_cross_slot(words) {
            self.shared.context.sharding.discover();
        } else if !fault::is_of_slot(words) {
            let error = self.shared.refusal(words);
            let is_of_key = error.kind() == NodeErrorKind::NoPermission;
            self.batches.are_refused |= !is_of_key && !error.is_retryable();
        }
        for mut request in requests.into_iter().rev() {
            if self.is_still_wanted(&request) {
                request.route.is_alone = true;
                self.shared.queue.borrow_mut().push_front(request);
            }
        }
    }
}
