//! Nodes: each is one server or store that votes.

#[cfg(feature = "testing")]
mod faulty;
#[cfg(feature = "sqlite")]
mod file;
mod instance;
mod memory;
mod redis;
mod release_listener;
mod waiter;
mod watch;

#[cfg(feature = "testing")]
pub(crate) use faulty::{Fault, set_fault};
pub(crate) use instance::ServerInstance;
pub(crate) use release_listener::ReleaseListener;
pub(crate) use waiter::{QueueWaiter, Residue, RetryContext, WaiterEvent};
pub(crate) use watch::{Awaited, Watch, Watched};

use std::{
    fmt,
    future::{Future, ready},
    pin::Pin,
    rc::Rc,
    sync::Arc,
    time::Duration,
};

use tenure_core::{LockKey, Op, Reply};

use crate::{
    address::Address,
    clock::Timers,
    error::{NodeError, NodeErrorKind},
    quiet::Work,
    report::Level,
};

/// The pending answer of a node.
pub(crate) type PendingReply = Pin<Box<dyn Future<Output = Result<Reply, NodeError>>>>;

/// What a node offers, once it was tried.
pub(crate) type PendingLevel = Pin<Box<dyn Future<Output = Option<Level>>>>;

/// Resolves when a node can be asked.
pub(crate) type Reach = Pin<Box<dyn Future<Output = ()>>>;

/// A node, used by the engine's thread only.
pub(crate) trait Node: fmt::Debug {
    /// The name in errors and logs: the address without user and password.
    fn name(&self) -> &Arc<str>;

    /// Whether it is an embedded store.
    fn is_store(&self) -> bool {
        false
    }

    /// Carries out one atomic step.
    ///
    /// The op is queued before this returns, so ops are executed in the order of the calls. After
    /// `limit` the answer is a [`NodeError`], which says whether the op may have been executed, or
    /// may still be. A release is sent even if its future is dropped.
    fn call(&self, op: Op, limit: Duration) -> PendingReply;

    /// Acquires for a caller that waits. Like [`Node::call`], but on a node with a queue the waiter
    /// joins it, and is notified of its turn from then on.
    ///
    /// The same waiter must not call this again before the first call is answered.
    fn call_waiting(
        &self,
        op: Op,
        waiter: &Rc<QueueWaiter>,
        context: RetryContext,
        limit: Duration,
    ) -> PendingReply;

    /// Updates the waiter's proof in the background. Does nothing if the node does not support
    /// that; the waiter then confirms its grant.
    fn update_proof(&self, _key: &LockKey, _waiter: &Rc<QueueWaiter>) {}

    /// Whether the address may lead to several servers, or to one that checks slots. Then a script
    /// must concern one lock only.
    fn is_sharded(&self) -> bool {
        false
    }

    /// Records that a script for several locks has reached the wrong server for one of them.
    fn set_sharded(&self) {}

    /// The policy by which the server evicts keys when its memory is full; `None` if it evicts
    /// none, or does not say so.
    fn eviction_policy(&self) -> Option<String> {
        None
    }

    /// Whether waiters are notified of their turn. If not, they poll.
    fn notifies_waiters(&self) -> bool;

    /// Notifies the listener of each release of its lock, until it unsubscribes. Does nothing if
    /// the node does not support that.
    fn subscribe(&self, _listener: &Rc<ReleaseListener>) {}

    /// Undoes [`Node::subscribe`].
    fn unsubscribe(&self, _listener: &Rc<ReleaseListener>) {}

    /// Tries what the node offers to locks, by scripts of a user that may use this key; `None` when
    /// that is not known in time, or the node is no server.
    fn level(&self, _key: Option<LockKey>, _limit: Duration) -> PendingLevel {
        Box::pin(ready(None))
    }

    /// The measured round trip to the node; zero before the first measurement.
    fn round_trip(&self) -> Duration {
        Duration::ZERO
    }

    /// The error of the last attempt to connect, unless it succeeded.
    fn trouble(&self) -> Option<NodeError> {
        None
    }

    /// The server instance that the last connection has met. `None` before the first connection,
    /// and for nodes that are not servers.
    fn instance(&self) -> Option<Rc<ServerInstance>> {
        None
    }

    /// Whether the last attempt to connect failed, and the next one is not due yet.
    fn is_out_of_reach(&self) -> bool {
        false
    }

    /// Resolves when it makes sense to send a request: at once, or after a failed attempt to
    /// connect, when the next one may succeed. The node keeps trying to connect while a caller
    /// awaits this, so callers need not send requests to find out.
    fn reachable(&self) -> Reach {
        Box::pin(ready(()))
    }

    /// Reports changes by others to the watch's key as soon as the node notices them, if it can do
    /// so earlier than a request would.
    fn watch(&self, _watch: &Rc<Watch>) -> Watched {
        Watched::Never
    }

    /// Whether the program may exit: the operating system has every release, and nothing queued
    /// before a release can make the server discard it.
    fn is_drained(&self) -> bool;

    /// Whether no command of an earlier connection can arrive any longer.
    fn old_connections_are_closed(&self) -> bool;

    /// Translates the node's error for one of several keys in a request.
    fn refusal(&self, words: &str) -> NodeError {
        NodeError::new(self.name(), NodeErrorKind::Refused).with_source(words)
    }
}

/// Opens the node at an address. Sends nothing. `work` counts the engine's work, for tables in
/// memory.
pub(crate) fn open(
    address: &Address,
    timers: &Rc<Timers>,
    work: Option<&Arc<Work>>,
) -> Rc<dyn Node> {
    let node: Rc<dyn Node> = match address {
        Address::Memory(name) => {
            Rc::new(memory::MemoryNode::open(address.to_string(), name.as_deref(), work))
        }
        #[cfg(feature = "sqlite")]
        Address::File(location) => {
            Rc::new(file::FileNode::open(address.to_string(), location.clone(), timers))
        }
        Address::Server(server) => redis::RedisNode::open(server, timers),
    };
    #[cfg(feature = "testing")]
    let node = faulty::FaultyNode::before(node, timers);
    node
}

/// The longest time that a command may sit in the buffers of a dead connection, or of a stopped
/// server.
pub(crate) const LATEST_ARRIVAL: Duration = Duration::from_secs(60);
