//! The entries that one waiter may have in a queue.
//!
//! An entry names the channel of a connection, so a waiter gets a new entry after each reconnection
//! or failover. A request can remove only one earlier entry, so this module tracks which one is
//! most likely still queued. Otherwise the waiter could be queued twice, and wait behind its own
//! dead entry without knowing that it is first.

use smallvec::SmallVec;
use tenure_core::{Entry, WaiterInfo};

/// The entries of the waiter's latest connections, the current one last. There is usually one.
#[derive(Debug, Default)]
pub(super) struct QueueEntries(SmallVec<(Entry, Presence), 1>);

/// Whether an entry is in the queue, from the least likely to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Presence {
    /// The server has refused the entry, or a later request has removed it.
    Absent,
    /// Exactly one request was sent with the entry, and the server has not refused it so far.
    Requested,
    /// A request with an unknown outcome has carried the entry.
    Possible,
    /// The server has answered that the waiter is queued with the entry.
    Confirmed,
}

impl QueueEntries {
    pub(super) fn current(&self) -> Option<&Entry> {
        self.0.last().map(|(entry, _)| entry)
    }

    /// Returns all entries, even the absent ones: a late request, or a replica that has missed the
    /// removal, can bring one back.
    pub(super) fn all(&self) -> Vec<Entry> {
        self.0.iter().map(|(entry, _)| entry.clone()).collect()
    }

    pub(super) fn were_all_refused(&self) -> bool {
        self.0.iter().all(|(_, presence)| *presence == Presence::Absent)
    }

    /// The earlier entry that a request with `next` should remove.
    pub(super) fn to_replace(&self, next: &Entry) -> Option<&Entry> {
        let others = self.0.iter().filter(|(entry, _)| entry != next);
        let (entry, presence) = others.max_by_key(|(_, presence)| *presence)?;
        (*presence != Presence::Absent).then_some(entry)
    }

    /// Records that a request has gone out with this entry.
    pub(super) fn record_sent(&mut self, entry: Entry) {
        let known = self.0.iter().position(|(other, _)| *other == entry);
        let presence = match known.map(|index| self.0.remove(index)) {
            None | Some((_, Presence::Absent)) => Presence::Requested,
            Some((_, Presence::Requested | Presence::Possible)) => Presence::Possible,
            Some((_, Presence::Confirmed)) => Presence::Confirmed,
        };
        if self.0.len() == MAX_ENTRIES {
            self.0.remove(0);
        }
        self.0.push((entry, presence));
    }

    /// Records that the server has certainly not carried out the last request.
    pub(super) fn record_refused(&mut self) {
        if let Some((_, presence @ Presence::Requested)) = self.0.last_mut() {
            *presence = Presence::Absent;
        }
    }

    /// Records that the server has queued the waiter with the request's entry, and has removed the
    /// previous entry that the request named.
    pub(super) fn record_queued(&mut self, waiter_info: &WaiterInfo) {
        for (entry, presence) in &mut self.0 {
            if *entry == waiter_info.entry {
                *presence = Presence::Confirmed;
            } else if waiter_info.previous.as_ref() == Some(entry) {
                *presence = Presence::Absent;
            }
        }
    }
}

/// The most entries remembered for one waiter. A broken connection's commands may arrive for up to
/// a minute, and far fewer connections than this break in that time. If a forgotten entry is still
/// queued, its channel has no subscriber, so the server removes it when it finds it.
const MAX_ENTRIES: usize = 64;

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tenure_core::{Channel, Ttl};

    use super::*;

    fn entry(connection: u64) -> Entry {
        let grant_ttl = Ttl::new(Duration::from_secs(1)).unwrap();
        Entry { channel: Channel::new(connection), grant_ttl }
    }

    /// Lets a request queue the waiter, and returns the entry that it has removed.
    fn queue(entries: &mut QueueEntries, connection: u64) -> Option<Entry> {
        let entry = entry(connection);
        let previous = entries.to_replace(&entry).cloned();
        entries.record_sent(entry.clone());
        let waiter_info =
            WaiterInfo { entry, ticket: None, backdate: None, previous, suspect: None };
        entries.record_queued(&waiter_info);
        waiter_info.previous
    }

    #[test]
    fn a_refused_entry_is_never_named() {
        let mut entries = QueueEntries::default();
        queue(&mut entries, 1);
        entries.record_sent(entry(2));
        entries.record_refused();
        assert_eq!(queue(&mut entries, 3), Some(entry(1)));
        assert_eq!(queue(&mut entries, 3), None);
    }

    #[test]
    fn each_entry_that_may_be_queued_is_named_once_and_the_confirmed_one_first() {
        let mut entries = QueueEntries::default();
        queue(&mut entries, 1);
        entries.record_sent(entry(2));
        // The refusal of a second request says nothing about the first.
        entries.record_sent(entry(2));
        entries.record_refused();
        let named = [3, 3, 3].map(|connection| queue(&mut entries, connection));
        assert_eq!(named, [Some(entry(1)), Some(entry(2)), None]);
    }

    #[test]
    fn connections_that_ended_long_ago_are_forgotten() {
        let mut entries = QueueEntries::default();
        for connection in 0..10_000 {
            assert_eq!(queue(&mut entries, connection), connection.checked_sub(1).map(entry));
        }
        assert_eq!(entries.all().len(), MAX_ENTRIES);
        assert_eq!(entries.current(), Some(&entry(9_999)));
    }
}
