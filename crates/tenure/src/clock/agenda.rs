//! A timer queue: entries ordered by due time, most of which are removed before they are due.

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, HashMap},
    hash::Hash,
};

use foldhash::fast::FixedState;
use tenure_core::Timestamp;

/// A priority queue of values, keyed by due time and identifier.
///
/// Each request and each lease has an entry, usually only briefly. A sorted map would search and
/// shift for both the insertion and the removal. Here a removal leaves its key in the heap, until
/// the key reaches the top or the heap is rebuilt.
#[derive(Debug)]
pub(crate) struct Agenda<I, V = ()> {
    /// The live entries. The hasher needs no random key, since callers cannot choose identifiers.
    entries: HashMap<(Timestamp, I), V, FixedState>,
    /// The keys of all entries, and of some removed ones.
    order: BinaryHeap<Reverse<(Timestamp, I)>>,
}

impl<I: Copy + Ord + Hash, V> Agenda<I, V> {
    pub(crate) fn new() -> Self {
        Self { entries: HashMap::default(), order: BinaryHeap::new() }
    }

    /// Adds an entry, or replaces its value.
    pub(crate) fn insert(&mut self, due: Timestamp, id: I, value: V) {
        if self.entries.insert((due, id), value).is_none() {
            self.order.push(Reverse((due, id)));
        }
    }

    pub(crate) fn remove(&mut self, due: Timestamp, id: I) -> Option<V> {
        let value = self.entries.remove(&(due, id))?;
        if self.order.len() > 2 * self.entries.len() + MAX_REMOVED {
            self.rebuild();
        }
        Some(value)
    }

    /// The earliest due time; [`Timestamp::MAX`] if there is none.
    pub(crate) fn first(&mut self) -> Timestamp {
        while let Some(Reverse(key)) = self.order.peek() {
            if self.entries.contains_key(key) {
                return key.0;
            }
            self.order.pop();
        }
        Timestamp::MAX
    }

    /// Removes the earliest entry, if it is due by `end`.
    pub(crate) fn pop_until(&mut self, end: Timestamp) -> Option<(Timestamp, I, V)> {
        if self.first() > end {
            return None;
        }
        let Reverse((due, id)) = self.order.pop()?;
        let value = self.entries.remove(&(due, id))?;
        Some((due, id, value))
    }

    /// Rebuilds the heap without the keys of removed entries.
    fn rebuild(&mut self) {
        self.entries.shrink_to(self.order.len());
        self.order = self.entries.keys().copied().map(Reverse).collect();
    }
}

/// How many removed keys the heap may keep, in addition to one for each live entry. The allowance
/// makes rebuilds rare.
const MAX_REMOVED: usize = 512;

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::{collection::vec, prelude::*, test_runner::RngSeed};

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 32,
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        #[test]
        fn it_behaves_like_a_sorted_map(steps in vec((0..200_u8, 0..8_u64, 0..4_u8), 0..8_000)) {
            let mut agenda = Agenda::new();
            let mut sorted = BTreeMap::<(Timestamp, u8), usize>::new();
            for (value, (kind, due, id)) in steps.into_iter().enumerate() {
                let due = Timestamp::from_nanos(due);
                if kind == 0 {
                    let first = sorted.first_entry().filter(|first| *first.key() <= (due, u8::MAX));
                    let first = first.map(|first| (first.key().0, first.key().1, first.remove()));
                    prop_assert_eq!(agenda.pop_until(due), first);
                } else if kind < 100 {
                    agenda.insert(due, id, value);
                    sorted.insert((due, id), value);
                } else {
                    prop_assert_eq!(agenda.remove(due, id), sorted.remove(&(due, id)));
                }
                prop_assert!(agenda.order.len() <= 3 * 32 + MAX_REMOVED);
            }
        }
    }
}
