//! The unanswered requests of a connection, in order.

use std::collections::VecDeque;

use tenure_core::Timestamp;

use super::Expected;
use crate::node::redis::request::Request;

/// The unanswered requests of a connection.
#[derive(Default)]
pub(super) struct InFlight {
    queue: VecDeque<Expected>,
    /// When each command in `queue` was written. The newest ones may have no entry yet.
    written: VecDeque<Timestamp>,
    /// When the most recently answered command was written.
    last_answered: Option<Timestamp>,
    answered: usize,
    /// The value that `answered` must reach before the connection can close without losing the last
    /// release.
    needed: usize,
}

impl InFlight {
    pub(super) fn push(&mut self, expected: Expected) {
        self.queue.push_back(expected);
    }

    /// Records that the last request is a release, for `may_be_closed`. `needs_answer` says that
    /// the server may refuse it, so the connection must stay open for its answer in case it has to
    /// be resent.
    pub(super) fn mark_release(&mut self, needs_answer: bool) {
        self.needed = self.answered + self.queue.len() - usize::from(!needs_answer);
    }

    /// Puts back what [`InFlight::pop`] has returned.
    pub(super) fn put_back(&mut self, expected: Expected) {
        self.answered -= 1;
        self.queue.push_front(expected);
        if let Some(written) = self.last_answered.take() {
            self.written.push_front(written);
        }
    }

    pub(super) fn pop(&mut self) -> Option<Expected> {
        let expected = self.queue.pop_front()?;
        self.answered += 1;
        self.last_answered = self.written.pop_front();
        Some(expected)
    }

    /// Records `began` as the write time of all commands that have none yet. The requests' time
    /// limits start from a fresh reading of `clock` instead, since the process may have been frozen
    /// during the write.
    pub(super) fn record_written(&mut self, began: Timestamp, clock: impl Fn() -> Timestamp) {
        if self.written.len() == self.queue.len() {
            return;
        }
        let ended = clock();
        for expected in self.queue.range_mut(self.written.len()..) {
            self.written.push_back(began);
            match expected {
                Expected::Op { request, .. } => request.record_written(ended),
                Expected::Batch { requests, .. } => {
                    requests.iter_mut().for_each(|request| request.record_written(ended));
                }
                _ => {}
            }
        }
    }

    pub(super) fn first_written(&self) -> Option<Timestamp> {
        self.written.front().copied()
    }

    /// If a command has been answered since the last call, returns when it was written.
    pub(super) const fn take_answered(&mut self) -> Option<Timestamp> {
        self.last_answered.take()
    }

    pub(super) fn front_mut(&mut self) -> Option<&mut Expected> {
        self.queue.front_mut()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Expected> {
        self.queue.iter()
    }

    /// The pending ops.
    pub(super) fn requests(&self) -> impl Iterator<Item = &Request> {
        self.queue.iter().flat_map(|expected| match expected {
            Expected::Op { request, .. } => std::slice::from_ref(request),
            Expected::Batch { requests, .. } => requests.as_slice(),
            _ => &[],
        })
    }

    /// Removes everything, and returns the pending ops.
    pub(super) fn take_requests(&mut self) -> Vec<Request> {
        let mut all = Vec::new();
        while let Some(expected) = self.pop() {
            match expected {
                Expected::Op { request, .. } => all.push(request),
                Expected::Batch { requests, .. } => all.extend(requests),
                _ => {}
            }
        }
        all
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether the server still executes all written releases if the connection is closed now.
    ///
    /// If a server fails to send an answer to a closed connection, it discards the commands that it
    /// has not read yet. So every command before the last release must have been answered. The
    /// release itself must be answered only if it may have to be resent.
    pub(super) fn may_be_closed(&self) -> bool {
        self.answered >= self.needed
    }
}
