//! Which order waits in which batch.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    hash::Hash,
    mem,
};

use futures_util::future::AbortHandle;
use tokio::sync::oneshot;

use crate::error::BatchError;

/// An order's serial number, assigned when it joins. A batch is identified by the number of its
/// first order.
pub(super) type OrderNumber = u64;

/// The batches of one batcher. One mutex covers all of them, so an order is either taken or
/// withdrawn, and never both.
pub(super) struct State<K, V, R> {
    /// Each batch that has a caller.
    pub(super) batches: BTreeMap<OrderNumber, Batch<K, V, R>>,
    /// Each key's batches that wait for the lock. New orders join the last one.
    open: HashMap<K, BTreeSet<OrderNumber>>,
    /// Maps each order to the number of its batch, until the order's caller leaves.
    seats: BTreeMap<OrderNumber, OrderNumber>,
    last_order: OrderNumber,
    max_size: usize,
    pub(super) has_worker: bool,
}

impl<K, V, R> State<K, V, R> {
    pub(super) fn new(max_size: usize) -> Self {
        Self {
            batches: BTreeMap::new(),
            open: HashMap::new(),
            seats: BTreeMap::new(),
            last_order: 0,
            max_size,
            has_worker: true,
        }
    }

    /// The batch that has this order now.
    pub(super) fn batch_of(&mut self, order: OrderNumber) -> Option<&mut Batch<K, V, R>> {
        self.batches.get_mut(self.seats.get(&order)?)
    }

    /// Records that the worker is gone, and returns all batches.
    pub(super) fn close(&mut self) -> BTreeMap<OrderNumber, Batch<K, V, R>> {
        self.has_worker = false;
        self.open = HashMap::new();
        mem::take(&mut self.batches)
    }

    /// Adds an order to a batch's waiting orders, and counts its caller as one of the batch's
    /// callers.
    fn seat(&mut self, batch_number: OrderNumber, number: OrderNumber, order: Order<V, R>) {
        let Some(batch) = self.batches.get_mut(&batch_number) else { return };
        batch.waiting.insert(number, order);
        batch.callers += 1;
        self.seats.insert(number, batch_number);
    }
}

impl<K: Eq + Hash, V, R> State<K, V, R> {
    /// Adds an order to the key's last waiting batch, or to a new batch if that one is full.
    /// Returns the order's number, and that of its batch. They are equal if the batch is new.
    pub(super) fn join(&mut self, key: K, order: Order<V, R>) -> (OrderNumber, OrderNumber)
    where
        K: Clone,
    {
        self.last_order += 1;
        let number = self.last_order;
        if let Some(&last) = self.open.get(&key).and_then(BTreeSet::last)
            && self.batches.get(&last).is_some_and(|batch| batch.waiting.len() < self.max_size)
        {
            self.seat(last, number, order);
            return (number, last);
        }
        self.open.entry(key.clone()).or_default().insert(number);
        let batch = Batch { key, waiting: BTreeMap::new(), callers: 0, abort: None };
        self.batches.insert(number, batch);
        self.seat(number, number, order);
        (number, number)
    }

    /// Takes a caller out of its batch. Returns its order if that was still waiting, and the batch
    /// if that has no caller left.
    pub(super) fn leave(&mut self, number: OrderNumber) -> Left<K, V, R> {
        let Some(batch_number) = self.seats.remove(&number) else { return (None, None) };
        let Some(batch) = self.batches.get_mut(&batch_number) else { return (None, None) };
        let order = batch.waiting.remove(&number);
        batch.callers -= 1;
        if batch.callers > 0 {
            return (order, None);
        }
        self.seal(batch_number);
        (order, self.batches.remove(&batch_number))
    }

    /// Moves orders from other batches into a granted batch, until that is full. Returns the
    /// batches that are left without a caller.
    pub(super) fn fill(&mut self, batch_number: OrderNumber) -> Vec<Batch<K, V, R>> {
        let mut emptied = Vec::new();
        for number in self.orders_to_move(batch_number) {
            let (order, deserted) = self.leave(number);
            emptied.extend(deserted);
            if let Some(order) = order {
                self.seat(batch_number, number, order);
            }
        }
        emptied
    }

    /// Chooses the orders that move from the key's other batches into this one, skipping repeated
    /// IDs. Later batches give theirs first, then earlier ones, each starting with the nearest
    /// batch. The oldest orders come last, since their callers may run out of time during the work.
    /// A cancelled batch gets no orders.
    fn orders_to_move(&self, batch_number: OrderNumber) -> Vec<OrderNumber> {
        let Some(batch) = self.batches.get(&batch_number) else { return Vec::new() };
        let Some(open) = self.open.get(&batch.key) else { return Vec::new() };
        let later = open.range(batch_number + 1..);
        let earlier = open.range(..batch_number).rev();
        let donors = later.chain(earlier).filter_map(|donor| self.batches.get(donor));

        let mut ids: HashSet<&str> = batch.waiting.values().map(|order| &*order.id).collect();
        let mut moving = Vec::new();
        for (&number, order) in donors.flat_map(|donor| &donor.waiting) {
            if ids.len() >= self.max_size {
                break;
            }
            if ids.insert(&order.id) {
                moving.push(number);
            }
        }
        moving
    }

    /// Returns the waiting orders of a batch, and lets no more join.
    pub(super) fn seal(&mut self, batch_number: OrderNumber) -> Vec<Order<V, R>> {
        let Some(batch) = self.batches.get_mut(&batch_number) else { return Vec::new() };
        if let Some(open) = self.open.get_mut(&batch.key) {
            open.remove(&batch_number);
            if open.is_empty() {
                self.open.remove(&batch.key);
            }
        }
        if self.open.is_empty() {
            self.open.shrink_to_fit();
        }
        mem::take(&mut batch.waiting).into_values().collect()
    }
}

/// The result of `leave`: the caller's order if it was still waiting, and its batch if that has no
/// caller left.
type Left<K, V, R> = (Option<Order<V, R>>, Option<Batch<K, V, R>>);

/// The orders that one acquisition serves.
pub(super) struct Batch<K, V, R> {
    pub(super) key: K,
    pub(super) waiting: BTreeMap<OrderNumber, Order<V, R>>,
    /// How many callers still want an answer, whether their orders are waiting or taken.
    callers: usize,
    /// Cancels the acquisition or the work. `None` until the worker begins the batch.
    pub(super) abort: Option<AbortHandle>,
}

impl<K, V, R> Batch<K, V, R> {
    /// Cancels a batch that all its callers have left. Otherwise an overloaded lock would serve only
    /// such batches.
    pub(super) fn cancel(self) {
        if let Some(abort) = self.abort {
            abort.abort();
        }
    }
}

/// One call of `submit`, with the channel for its answer.
pub(super) struct Order<V, R> {
    pub(super) id: String,
    pub(super) value: V,
    pub(super) reply: oneshot::Sender<Answer<V, R>>,
}

impl<V, R> Order<V, R> {
    /// Gives the order back to its caller with `error`, which tells the caller that the order was
    /// not run.
    pub(super) fn refuse(self, error: BatchError) {
        _ = self.reply.send(Answer::NotRun(self.value, error));
    }
}

/// What a batch tells a caller.
pub(super) enum Answer<V, R> {
    /// The order was not run. It is given back, so that it can join another batch.
    NotRun(V, BatchError),
    Done(Result<R, BatchError>),
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Batches of `size` with an order for each letter. The first order has the number 1.
    fn waiting(letters: &str, size: usize) -> State<(), (), ()> {
        let mut state = State::new(size);
        for letter in letters.chars() {
            state.join((), Order { id: letter.into(), value: (), reply: oneshot::channel().0 });
        }
        state
    }

    fn leave(state: &mut State<(), (), ()>, orders: impl IntoIterator<Item = OrderNumber>) {
        for order in orders {
            state.leave(order);
        }
    }

    #[test]
    fn a_batch_fills_from_later_batches_and_then_from_the_nearest_earlier_ones() {
        let mut state = waiting("a...b...c...d...e...", 4);
        leave(&mut state, (1..=20).filter(|order| order % 4 != 1));

        let emptied = state.fill(9);
        assert_eq!(state.seats, [(1, 1), (5, 9), (9, 9), (13, 9), (17, 9)].into());
        assert_eq!(emptied.len(), 3);
    }

    #[test]
    fn a_cancelled_batch_takes_nothing() {
        let mut state = waiting("abc", 2);
        leave(&mut state, [1, 2]);

        assert!(state.fill(1).is_empty());
        assert_eq!(state.seats, [(3, 3)].into());
    }

    #[test]
    fn nothing_remains_once_all_callers_have_left() {
        let mut state = waiting("abcde", 2);
        leave(&mut state, [2]);
        state.fill(1);
        state.seal(1);
        leave(&mut state, [1, 3, 4, 5]);

        assert!(state.batches.is_empty() && state.seats.is_empty());
        assert_eq!(state.open.capacity(), 0);
    }
}
