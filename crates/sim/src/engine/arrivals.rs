//! The order in which waiters joined a lock's queue.

use std::collections::{BTreeMap, BTreeSet};

use tenure_core::{Channel, LockKey, Op, Reply, Ticket};

/// A waiter may change its token between two requests, and keeps its place by its ticket. If its
/// connection ends before it has learned its ticket, it joins again.
#[derive(Debug, Default)]
pub(super) struct Arrivals {
    tokens: BTreeMap<Vec<u8>, usize>,
    tickets: BTreeMap<(LockKey, Ticket), usize>,
    /// Tokens whose connection has ended, so that the queue took them for dead or they left it.
    disconnected: BTreeSet<Vec<u8>>,
    requests: usize,
}

impl Arrivals {
    /// The place of a token in the order of arrivals.
    pub(super) fn order_of(&self, token: &[u8]) -> Option<usize> {
        self.tokens.get(token).copied()
    }

    /// The same, unless the queue may have skipped the token.
    pub(super) fn promised_order_of(&self, token: &[u8]) -> Option<usize> {
        self.order_of(token).filter(|_| !self.disconnected.contains(token))
    }

    /// Records an acquisition with its reply.
    pub(super) fn record(&mut self, op: &Op, reply: &Reply, is_heard: impl Fn(&Channel) -> bool) {
        let Op::Acquire { key, token, place, .. } = op else { return };
        self.requests += 1;
        if place.as_ref().is_some_and(|it| it.previous.is_some() || !is_heard(&it.entry.channel)) {
            self.disconnected.insert(token.as_bytes().to_vec());
        }
        let shown = place.as_ref().and_then(|place| place.ticket);
        // A waiter that returns with a new token has not been in the queue in between.
        if shown.is_some() && self.order_of(token.as_bytes()).is_none() {
            self.disconnected.insert(token.as_bytes().to_vec());
        }
        let given = if let Reply::Queued { ticket, .. } = reply { Some(*ticket) } else { None };
        let ticket = |ticket| self.tickets.get(&(key.clone(), ticket)).copied();
        // A repeated request of a holder is no arrival, nor that of a waiter that kept its place.
        // A ticket alone shows nothing: an empty queue may give it again within a microsecond.
        let is_repeated = |order: &usize| given.is_none_or(|given| ticket(given) == Some(*order));
        let repeated = self.order_of(token.as_bytes()).filter(is_repeated);
        let order = shown.and_then(ticket).or(repeated).unwrap_or(self.requests);
        self.tokens.insert(token.as_bytes().to_vec(), order);
        if let Some(ticket) = given {
            self.tickets.insert((key.clone(), ticket), order);
        }
    }
}
