//! A node on a Redis or Valkey server.

mod connection;
mod fault;
mod features;
#[cfg(test)]
mod fuzz;
mod greeting;
mod in_flight;
mod listener;
mod login;
mod login_thread;
mod old_connections;
mod pubsub_channel;
mod request;
mod resp;
mod shared;
mod silence;
mod stream;
mod subscriptions;
mod tracking;

use std::{cell::Cell, rc::Rc, sync::Arc, time::Duration};

use tenure_core::{Backoff, LockKey, Op};
use tokio::sync::oneshot;

use self::{
    connection::{Connection, ConnectionEnd},
    features::Feature,
    old_connections::OldConnections,
    request::Request,
    shared::Shared,
};
use super::{
    Link, Node, PendingLevel, PendingReply, QueueWaiter, Reach, ReleaseListener, RetryContext,
    ServerInstance, Sharding, Watch, Watched,
};
use crate::{
    address::ServerAddress,
    clock::{self, Timers},
    error::{NodeError, NodeErrorKind},
    event, random, task,
};

/// A server, reached over one connection that is reopened when it ends.
///
/// Ops are written in the order of the calls, and those queued together leave in one write. The
/// connection is opened by the first op, not before.
#[derive(Debug)]
pub(super) struct RedisNode {
    shared: Rc<Shared>,
}

impl RedisNode {
    pub(super) fn open(address: &Arc<ServerAddress>, timers: &Rc<Timers>) -> Rc<dyn Node> {
        let shared = Shared::new(address, timers);
        task::spawn(run(Rc::clone(&shared)));
        Rc::new(Self { shared })
    }
}

impl RedisNode {
    fn enqueue(
        &self,
        op: Op,
        waiter: Option<(Rc<QueueWaiter>, RetryContext)>,
        limit: Duration,
    ) -> PendingReply {
        let shared = Rc::clone(&self.shared);
        let (answer, answered) = oneshot::channel();
        let sent = Rc::new(Cell::new(false));
        let number = shared.next_request.get();
        shared.next_request.set(number + 1);
        // The waiter's next op must not share a connection with a lost one, so a single time-out
        // ends the connection.
        let most_time_outs = if waiter.is_some() { 1 } else { MAX_TIME_OUTS };
        let request = Request { op, number, waiter, answer, sent: Rc::clone(&sent) };
        if request.accepts_replica() {
            shared.accepts_replica.set(true);
        }
        shared.push(request);
        let deadline = clock::now() + limit;
        Box::pin(async move {
            match shared.timers.timeout_at(deadline, answered).await {
                Some(Ok(result)) => result,
                Some(Err(_)) => Err(shared.error(NodeErrorKind::Disconnected)),
                None => Err(shared.time_out(sent.get(), most_time_outs)),
            }
        })
    }
}

impl Node for RedisNode {
    fn name(&self) -> &Arc<str> {
        &self.shared.name
    }

    fn call(&self, op: Op, limit: Duration) -> PendingReply {
        self.enqueue(op, None, limit)
    }

    fn call_waiting(
        &self,
        op: Op,
        waiter: &Rc<QueueWaiter>,
        context: RetryContext,
        limit: Duration,
    ) -> PendingReply {
        self.shared.waiters.add(waiter);
        self.enqueue(op, Some((Rc::clone(waiter), context)), limit)
    }

    fn link(self: Rc<Self>, _key: Option<&LockKey>) -> Rc<dyn Link> {
        self
    }

    fn sharding(&self) -> Option<&Sharding> {
        Some(&self.shared.sharding)
    }

    fn is_drained(&self) -> bool {
        let queue = self.shared.queue.borrow();
        !self.shared.unsafe_to_close.get() && queue.iter().all(Request::is_pointless)
    }

    fn refusal(&self, words: &str) -> NodeError {
        self.shared.refusal(words)
    }
}

impl Link for RedisNode {
    fn update_proof(&self, key: &LockKey, waiter: &Rc<QueueWaiter>) {
        self.shared.stale_proofs.borrow_mut().push((key.clone(), Rc::downgrade(waiter)));
        self.shared.wake();
    }

    fn eviction_policy(&self) -> Option<String> {
        self.shared.features.eviction_policy()
    }

    fn notifies_waiters(&self) -> bool {
        self.shared.features.notifications() != Feature::Unavailable
    }

    fn round_trip(&self) -> Duration {
        self.shared.round_trip.get()
    }

    fn trouble(&self) -> Option<NodeError> {
        self.shared.trouble.borrow().clone()
    }

    fn instance(&self) -> Option<Rc<ServerInstance>> {
        self.shared.instance.borrow().clone()
    }

    fn is_out_of_reach(&self) -> bool {
        self.shared.is_pausing.get()
    }

    fn subscribe(&self, listener: &Rc<ReleaseListener>) {
        if self.shared.waiters.listeners.add(listener) {
            self.shared.listens(listener.channel());
        }
    }

    fn unsubscribe(&self, listener: &Rc<ReleaseListener>) {
        if self.shared.waiters.listeners.remove(listener) {
            self.shared.listens(listener.channel());
        }
    }

    fn reachable(self: Rc<Self>) -> Reach {
        let shared = Rc::clone(&self.shared);
        Box::pin(async move {
            let _waiting = shared.begin_waiting();
            while shared.trouble.borrow().as_ref().is_some_and(NodeError::is_retryable) {
                shared.reached.notified().await;
            }
        })
    }

    fn watch(&self, watch: &Rc<Watch>) -> Watched {
        if self.shared.features.tracking() == Feature::Unavailable {
            return Watched::Never;
        }
        if !self.shared.watches.add(watch) {
            return Watched::Full;
        }
        self.shared.to_track.borrow_mut().insert(watch.key().clone());
        self.shared.wake();
        Watched::Yes
    }

    fn level(&self, key: Option<LockKey>, limit: Duration) -> PendingLevel {
        let shared = Rc::clone(&self.shared);
        shared.to_probe.replace(Some(key));
        shared.wake();
        let end = clock::now() + limit;
        Box::pin(async move {
            // The connection may have been reopened in another way, without the answers.
            let _waiting = shared.begin_waiting();
            shared.timers.timeout_at(end, shared.features.level()).await
        })
    }

    fn old_connections_are_closed(&self) -> bool {
        self.shared.cut_off.get()
    }
}

/// The node's task: it connects when there is work, and reconnects when the connection ends.
async fn run(shared: Rc<Shared>) {
    let mut backoff = Backoff::new(MIN_PAUSE, MAX_PAUSE);
    let mut old = OldConnections::default();
    loop {
        shared.work().await;
        shared.hang_up.set(false);
        shared.time_outs.set(0);
        let end = match Connection::open(&shared, &old).await {
            Ok(connection) => connection.serve(&mut old).await,
            Err(error) => ConnectionEnd::Over { error, lasted: None },
        };
        shared.unsafe_to_close.set(false);
        // The next connection starts with the current subscriptions.
        shared.to_listen.take();
        // Waiters may have missed notifications. They try again, which also opens the next
        // connection.
        shared.waiters.wake_all();
        let ConnectionEnd::Over { error, lasted } = end else { continue };
        event::node_lost(&error, shared.trouble.borrow().is_none());
        // Unsent requests stay in the queue for the next connection.
        if lasted.is_none() {
            shared.fail_queue(&error);
            shared.set_trouble(Some(error));
        }
        if lasted.is_some_and(|lasted| lasted >= SETTLED) {
            backoff.reset();
        }
        let pause = backoff.next_delay(random::jitter());
        shared.is_pausing.set(lasted.is_none());
        shared.timers.sleep_until(clock::now() + pause).await;
        shared.is_pausing.set(false);
    }
}

/// A single time-out may be caused by a slow script. Two mean a dead connection or a hung server.
const MAX_TIME_OUTS: u32 = 2;

/// A restarted server is back within milliseconds, and holders need it soon.
const MIN_PAUSE: Duration = Duration::from_millis(5);

/// After a connection that lasted this long, the next one is opened without a long pause.
const SETTLED: Duration = Duration::from_secs(1);

/// Four connection attempts per second do no harm, and the end of an outage is noticed soon.
const MAX_PAUSE: Duration = Duration::from_millis(250);
