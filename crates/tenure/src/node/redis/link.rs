//! The link to one server: a connection that is reopened when it ends.
//!
//! The ops of each lock are written in the order of the calls, and those queued together leave in
//! one write. The connection is opened by the first op, not before.

use std::{rc::Rc, sync::Arc, time::Duration};

use tenure_core::{Backoff, LockKey};

use super::{
    Feature, OldConnections, Shared,
    connection::{Connection, ConnectionEnd},
    shared::{NodeContext, SETTLED},
};
use crate::{
    address::ServerAddress,
    clock,
    error::NodeError,
    event,
    node::{
        Link, PendingLevel, QueueWaiter, Reach, ReleaseListener, ServerInstance, Watch, Watched,
    },
    platform::random,
    runtime::task,
};

/// Opens a link. `is_acknowledged`: it carries the ops that replicas must acknowledge.
pub(super) fn open(
    address: &Arc<ServerAddress>,
    context: &Rc<NodeContext>,
    is_acknowledged: bool,
) -> Rc<Shared> {
    let shared = Shared::new(address, context, is_acknowledged);
    task::spawn(run(Rc::clone(&shared)));
    shared
}

/// Ends a link whose server has no locks any longer, once its requests had time to be answered.
pub(super) fn retire(shared: &Rc<Shared>) {
    shared.is_retired.set(true);
    shared.reached.notify_waiters();
    shared.wake();
    let shared = Rc::clone(shared);
    task::spawn(async move {
        shared.timers.sleep_until(clock::now() + RETIREMENT).await;
        shared.hang_up.set(true);
        shared.wake();
    });
}

impl Link for Shared {
    fn update_proof(&self, key: &LockKey, waiter: &Rc<QueueWaiter>) {
        self.stale_proofs.borrow_mut().push((key.clone(), Rc::downgrade(waiter)));
        self.wake();
    }

    fn eviction_policy(&self) -> Option<String> {
        self.features.eviction_policy()
    }

    fn notifies_waiters(&self) -> bool {
        self.features.notifications() != Feature::Unavailable
    }

    fn round_trip(&self) -> Duration {
        self.round_trip.get()
    }

    fn trouble(&self) -> Option<NodeError> {
        self.trouble.borrow().clone()
    }

    fn instance(&self) -> Option<Rc<ServerInstance>> {
        self.instance.borrow().clone()
    }

    fn is_out_of_reach(&self) -> bool {
        self.is_pausing.get()
    }

    fn subscribe(&self, listener: &Rc<ReleaseListener>) {
        if self.waiters.listeners.add(listener) {
            self.listens(listener.channel());
        }
    }

    fn unsubscribe(&self, listener: &Rc<ReleaseListener>) {
        if self.waiters.listeners.remove(listener) {
            self.listens(listener.channel());
        }
    }

    fn reachable(self: Rc<Self>) -> Reach {
        let shared = self;
        Box::pin(async move {
            let _waiting = shared.begin_waiting();
            while !shared.is_retired.get()
                && shared.trouble.borrow().as_ref().is_some_and(NodeError::is_retryable)
            {
                shared.reached.notified().await;
            }
        })
    }

    fn watch(&self, watch: &Rc<Watch>) -> Watched {
        if self.features.tracking() == Feature::Unavailable {
            return Watched::Never;
        }
        if !self.watches.add(watch) {
            return Watched::Full;
        }
        self.to_track.borrow_mut().insert(watch.key().clone());
        self.wake();
        Watched::Yes
    }

    fn level(self: Rc<Self>, key: Option<LockKey>, limit: Duration) -> PendingLevel {
        let shared = self;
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
        self.cut_off.get()
    }
}

/// The link's task: it connects when there is work, and reconnects when the connection ends.
async fn run(shared: Rc<Shared>) {
    let mut backoff = Backoff::new(MIN_PAUSE, MAX_PAUSE);
    let mut old = OldConnections::default();
    loop {
        shared.work().await;
        if shared.is_retired.get() {
            return shared.return_queue();
        }
        shared.hang_up.set(false);
        shared.time_outs.set(0);
        let end = match connect(&shared, &old).await {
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
        if shared.is_retired.get() {
            return shared.return_queue();
        }
        event::node_lost(&error, shared.trouble.borrow().is_none());
        if lasted.is_some() {
            // Unsent requests stay in the queue for the next connection.
            shared.doubt();
        } else {
            shared.set_trouble(Some(error.clone()));
            // A successor may have the locks already, and the node then takes the requests there.
            if let Some(routes) = shared.routes() {
                routes.next_map().await;
            }
            shared.fail_queue(&error);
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

async fn connect(shared: &Rc<Shared>, old: &OldConnections) -> Result<Connection, NodeError> {
    let Some(routes) = shared.routes() else { return Connection::open(shared, old).await };
    // Both at once, since the connection writes nothing before it is served.
    let verified = routes.verify(Arc::clone(&shared.address));
    let ((), connection) = tokio::try_join!(verified, Connection::open(shared, old))?;
    Ok(connection)
}

/// Longer than the usual limit of a request.
const RETIREMENT: Duration = Duration::from_secs(3);

/// A restarted server is back within milliseconds, and holders need it soon.
const MIN_PAUSE: Duration = Duration::from_millis(5);

/// Four connection attempts per second do no harm, and the end of an outage is noticed soon.
const MAX_PAUSE: Duration = Duration::from_millis(250);
