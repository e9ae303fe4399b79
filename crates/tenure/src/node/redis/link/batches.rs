//! Which requests share a script, and which must wait for the answer to such a batch.
//!
//! The requests of a refused batch are sent again. So that none is overtaken meanwhile, later
//! requests for the locks of a batch stay in the queue until it is answered.

use std::collections::VecDeque;

use foldhash::{HashMap, HashMapExt as _};
use tenure_core::{LockKey, Op, script::Batch, topology::Slot};

use crate::node::redis::request::Request;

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

    pub(super) fn are_refused(&self) -> bool {
        self.are_refused
    }

    pub(super) fn record_refusal(&mut self) {
        self.are_refused = true;
    }

    pub(super) fn record_sent(&mut self, requests: &[Request]) {
        for key in locks_if_several(requests) {
            *self.unanswered.entry(key.clone()).or_default() += 1;
        }
    }

    pub(super) fn record_answered(&mut self, requests: &[Request]) {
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
#[derive(Debug)]
pub(super) struct Forming {
    batches: Vec<(Option<Slot>, Vec<Request>)>,
    /// The index of the batch that has requests for each lock.
    by_lock: HashMap<LockKey, usize>,
}

impl Forming {
    /// Has room for the locks of so many requests.
    pub(super) fn with_capacity(requests: usize) -> Self {
        Self { batches: Vec::new(), by_lock: HashMap::with_capacity(requests) }
    }

    /// The index of the batch for this request, which may be a new one. `None` if the batches must
    /// be written first, so that the requests for its lock keep their order.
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
    pub(super) fn take(&mut self) -> impl Iterator<Item = Vec<Request>> {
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
