//! Acquires for the callers of a local queue.
//!
//! To the nodes, a shared entry is an ordinary waiter with its own token. It ends with its grant, so
//! each hold has its own lock token and fencing token.

use std::{rc::Rc, sync::Arc, task::Waker, time::Duration};

use tenure_core::{Backoff, Held, Holder, Ticket, Timestamp, TtlLeft, wire};

use super::{
    acquisition::{Acquiring, discard},
    attempts::{Applicant, until_settled},
    decision::Progress,
};
use crate::{
    clock,
    engine::{
        command::Acquired,
        count::Counted,
        lease::LeaseCell,
        local_queue::{LocalQueue, SharedEntry},
    },
    platform::random,
    runtime::calls::Calls,
};

/// Starts and withdraws entries, until the queue has as many as its local callers need.
pub(super) fn adjust<P: Acquiring>(protocol: &Rc<P>, queue: &Rc<LocalQueue>) {
    let context = protocol.context();
    wake_gradually(queue.take_recalled(), &context.calls);
    queue.withdraw_surplus(&context.releases);
    while let Some(entry) = queue.next_entry() {
        let applicant = ForQueue { protocol: Rc::clone(protocol), queue: Rc::clone(queue), entry };
        context.calls.spawn(applicant.acquire(context.acquiring.begin()));
    }
}

/// Ending thousands of acquisitions at once would keep the thread from its sockets for so long that
/// requests time out.
fn wake_gradually(mut wakers: Vec<Waker>, calls: &Calls) {
    let later = wakers.split_off(wakers.len().min(WOKEN_AT_ONCE));
    wakers.into_iter().for_each(Waker::wake);
    if later.is_empty() {
        return;
    }
    calls.spawn(async move {
        for some in later.chunks(WOKEN_AT_ONCE) {
            tokio::task::yield_now().await;
            some.iter().for_each(Waker::wake_by_ref);
        }
    });
}

/// About a millisecond of work.
const WOKEN_AT_ONCE: usize = 128;

struct ForQueue<P> {
    protocol: Rc<P>,
    queue: Rc<LocalQueue>,
    entry: Rc<SharedEntry>,
}

impl<P: Acquiring> ForQueue<P> {
    /// An error that waiting cannot cure goes to one caller, like a grant. The next entry then finds
    /// out whether it still applies.
    async fn acquire(self, acquiring: Counted) {
        let Self { protocol, queue, entry } = &self;
        let result = tokio::select! {
            biased;
            () = entry.withdrawn.notified() => return,
            result = until_settled(protocol, &queue.request, &self) => result,
        };
        drop(acquiring);
        queue.remove_entry(entry);
        let lease = match &result {
            Ok(Acquired::Yes(holding)) => Some(Arc::clone(holding.cell())),
            _ => None,
        };
        if let Some(unwanted) = queue.deliver(result) {
            discard(protocol, unwanted);
        } else if let Some(lease) = &lease {
            queue.record_grant(self.held_by(lease));
        }
        adjust(protocol, queue);
        if let Some(lease) = lease {
            self.hand_over_locally(&lease).await;
        }
    }

    /// `None` for a share, which does not show that other callers must wait.
    fn held_by(&self, lease: &LeaseCell) -> Option<Held> {
        let request = &self.queue.request;
        if request.share.is_some() {
            return None;
        }
        Some(wire::held(Holder::Tenure(request.label.clone()), TtlLeft::Ends(lease.valid_for()?)))
    }

    /// Without a queue on the nodes, sends the next attempt right behind the release of this lease.
    async fn hand_over_locally(&self, lease: &LeaseCell) {
        let Some(end) = self.queue.continue_streak() else { return };
        self.protocol.context().timers.timeout_at(end, lease.lost()).await;
        if clock::now() < end {
            self.queue.try_now();
        } else {
            self.queue.end_streak(end);
        }
    }
}

impl<P: Acquiring> Applicant for ForQueue<P> {
    fn began(&self) -> Timestamp {
        self.queue.oldest_wait().unwrap_or_else(clock::now)
    }

    fn ticket(&self) -> Option<Ticket> {
        self.entry.ticket
    }

    /// The window may be full of the undos of the callers' own entries.
    fn is_urgent(&self) -> bool {
        self.queue.is_overloaded() && self.entry.is_among_first
    }

    fn handle_delay(&self, progress: &mut Progress<'_>) {
        let has_attempted = progress.observation.is_some();
        progress.report_to(&self.queue, self.protocol.has_queue(&self.queue.request.key));
        if has_attempted {
            self.queue.withdraw_if_racing(&self.entry);
            adjust(&self.protocol, &self.queue);
        }
    }

    async fn hurried(&self) {
        let mut next_poll = Timestamp::MAX;
        if self.queue.polls_for_crowd() {
            let pause = Backoff::new(CROWD_POLL, CROWD_POLL).next_delay(random::jitter());
            next_poll = clock::now() + pause;
        }
        self.protocol.context().timers.timeout_at(next_poll, self.entry.try_now.notified()).await;
    }
}

/// A single waiter's pauses grow to 250 ms, in which a crowd's lock would stay unused.
const CROWD_POLL: Duration = Duration::from_millis(20);
