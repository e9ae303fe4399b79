//! Serves one call: by attempts of its own, until its local queue has it wait for a shared entry.

use std::{
    cell::{Cell, OnceCell},
    future::poll_fn,
    rc::Rc,
    task::{Context, Poll},
    time::Duration,
};

use tenure_core::{Held, Timestamp, Wait};

use super::{
    acquisition::{Acquiring, discard},
    attempts::{Applicant, until_settled},
    decision::Progress,
    shared_entry,
};
use crate::{
    clock,
    engine::{
        command::{AcquireReply, Acquired},
        count::Counted,
        inbox::Permit,
        limits::LAST_TRY,
        local_queue::{LocalQueue, Member, Observation},
        request::AcquireRequest,
    },
    error::{AcquireError, NoQuorum, NodeError, NodeErrorKind},
};

/// Starts an acquisition for a caller.
pub(in crate::engine) fn begin<P: Acquiring>(
    protocol: &Rc<P>,
    mut request: Box<AcquireRequest>,
    reply: AcquireReply,
    permit: Permit,
) {
    request.policy = protocol.adapt(request.policy);
    let acquiring = protocol.context().acquiring.begin();
    let call = acquire(Rc::clone(protocol), request, reply, permit, acquiring);
    protocol.context().calls.spawn(call);
}

/// Acquires for a caller. Undoes everything if the caller stops waiting.
pub(in crate::engine) async fn acquire<P: Acquiring>(
    protocol: Rc<P>,
    request: Box<AcquireRequest>,
    mut reply: AcquireReply,
    permit: Permit,
    _acquiring: Counted,
) {
    drop(permit);
    if reply.is_closed() {
        return;
    }
    let caller = Caller::arrive(&protocol, &request);
    if !caller.is_local() {
        let result = tokio::select! {
            biased;
            // Before a last try of its own, and again below, since an attempt may join the queue.
            () = poll_fn(|cx| caller.poll_local(cx)) => None,
            result = until_settled(&protocol, &request, &caller) => Some(result),
            () = reply.closed() => return,
            () = protocol.context().closing.notified() => return,
            () = poll_fn(|cx| caller.poll_local(cx)) => None,
        };
        if let Some(result) = result {
            caller.is_served.set(matches!(result, Ok(Acquired::Yes(_))));
            if let Err(unwanted) = reply.send(result) {
                discard(&protocol, unwanted);
            }
            return;
        }
    }
    let answer = caller.wait_locally(reply).await;
    // The undos of the last entries are counted before the caller can end its process.
    drop(caller);
    if let Some((reply, result)) = answer {
        drop(reply.send(result));
    }
}

/// A call in progress. Dropping it leaves its local queue.
struct Caller<'a, P: Acquiring> {
    protocol: &'a Rc<P>,
    request: &'a AcquireRequest,
    arrival: u64,
    began: Timestamp,
    /// Set once the caller must wait, or finds other callers waiting.
    membership: OnceCell<(Rc<LocalQueue>, Rc<Member>)>,
    is_served: Cell<bool>,
}

impl<'a, P: Acquiring> Caller<'a, P> {
    fn arrive(protocol: &'a Rc<P>, request: &'a AcquireRequest) -> Self {
        let queues = &protocol.context().local_queues;
        let caller = Self {
            protocol,
            request,
            arrival: queues.next_arrival(),
            began: clock::now(),
            membership: OnceCell::new(),
            is_served: Cell::new(false),
        };
        let others = protocol.context().acquiring.get() - 1;
        if request.waits()
            && let Some(queue) = queues.at_arrival(request, others)
        {
            caller.membership.get_or_init(|| caller.join(queue));
        }
        caller
    }

    fn join(&self, queue: Rc<LocalQueue>) -> (Rc<LocalQueue>, Rc<Member>) {
        let member = Member::new(self.arrival, self.began, self.deadline());
        queue.add(&member);
        (queue, member)
    }

    fn deadline(&self) -> Timestamp {
        match self.request.wait {
            Wait::Forever => Timestamp::MAX,
            Wait::Within(longest) => self.began + longest,
        }
    }

    fn is_local(&self) -> bool {
        self.membership.get().is_some_and(|(_, member)| member.is_local())
    }

    fn poll_local(&self, cx: &Context<'_>) -> Poll<()> {
        let Some((_, member)) = self.membership.get() else { return Poll::Pending };
        member.register(cx);
        if member.is_local() { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Waits for the grant of a shared entry. Returns the answer to send if the deadline comes first.
    async fn wait_locally(
        &self,
        reply: AcquireReply,
    ) -> Option<(AcquireReply, Result<Acquired, AcquireError>)> {
        let (queue, member) = self.membership.get()?;
        member.set_reply(reply);
        shared_entry::adjust(self.protocol, queue);
        let result = tokio::select! {
            biased;
            () = poll_fn(|cx| member.poll_over(cx)) => None,
            () = self.protocol.context().closing.notified() => None,
            result = self.until_deadline(queue, member) => Some(result),
        };
        let reply = member.take_reply();
        self.is_served.set(reply.is_none());
        reply.zip(result)
    }

    /// "Held" needs evidence: a recent answer of the nodes, or else that to a last try, which all
    /// callers at their deadlines share.
    async fn until_deadline(
        &self,
        queue: &LocalQueue,
        member: &Rc<Member>,
    ) -> Result<Acquired, AcquireError> {
        let timers = &self.protocol.context().timers;
        timers.sleep_until(self.deadline()).await;
        if let Some(recent) = queue.recent(self.deadline()) {
            return self.give_up(&recent);
        }
        let end = clock::now() + LAST_TRY;
        queue.begin_last_try(member, end);
        if let Some(observation) = timers.timeout_at(end, member.last_try()).await {
            return self.give_up(&observation);
        }
        let error = NodeError::new(self.protocol.name(), NodeErrorKind::TimedOut)
            .with_source(format!("no answer within {LAST_TRY:?}, at the end of the wait"));
        let failure = NoQuorum::new(0, self.protocol.quorum().needed(), vec![error]);
        Err(AcquireError::NoQuorum(failure))
    }

    fn give_up(&self, observation: &Observation) -> Result<Acquired, AcquireError> {
        let held = match &observation.outcome {
            Ok(held) => held.clone(),
            Err(failure) => return Err(AcquireError::NoQuorum(failure.duplicate())),
        };
        let is_own = *observation.is_own.get_or_init(|| self.protocol.holds(&self.request.key));
        Ok(Acquired::Held { held, waited: clock::now().since(self.began), is_own })
    }
}

impl<P: Acquiring> Applicant for Caller<'_, P> {
    fn began(&self) -> Timestamp {
        self.began
    }

    /// A lease that is being resumed may be about to expire.
    fn is_urgent(&self) -> bool {
        self.request.is_resumption()
    }

    fn handle_delay(&self, progress: &mut Progress<'_>) {
        if !self.request.waits() {
            progress.observation = None;
            return;
        }
        let queues = &self.protocol.context().local_queues;
        let join = || self.join(queues.find_or_add(self.request));
        let (queue, member) = self.membership.get_or_init(join);
        if let Some(ticket) = progress.waiting.ticket() {
            member.set_ticket(ticket);
        }
        progress.report_to(queue, self.protocol.has_queue(&self.request.key));
    }

    fn last_holder(&self) -> Option<Held> {
        let (queue, _) = self.membership.get()?;
        queue.latest()?.outcome.as_ref().ok().cloned()
    }
}

impl<P: Acquiring> Drop for Caller<'_, P> {
    fn drop(&mut self) {
        let Some((queue, member)) = self.membership.take() else { return };
        let context = self.protocol.context();
        queue.remove(&member);
        if self.is_served.get() {
            queue.record_served();
        } else if context.contact.was_made() {
            // Before that, a shared entry would not outlast errors as a wait with a deadline does.
            queue.record_give_up(&member);
        }
        shared_entry::adjust(self.protocol, &queue);
        if queue.is_empty() && queue.is_overloaded() {
            let linger = context.timers.sleep_until(clock::now() + LINGER);
            context.calls.spawn(async move {
                linger.await;
                drop(queue);
            });
        }
    }
}

/// How long an empty queue remembers its overload. Callers that have given up together come back
/// within this time.
const LINGER: Duration = Duration::from_millis(500);
