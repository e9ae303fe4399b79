//! Nodes: each is one server or store that votes.
//!
//! A `Node` carries out ops. A `Link` is its connection to the server that has a given lock, with
//! the round trip time, the notifications and the watches. Each error of a node has one `Remedy`:
//! to wait, to reconnect or to give up.

mod access;
pub(crate) mod batch;
mod early_read;
mod early_reader;
#[cfg(feature = "testing")]
mod faulty;
#[cfg(all(feature = "sqlite", unix))]
mod file;
mod in_use;
mod instance;
mod link;
mod memory;
mod queue_entries;
mod redis;
mod release_listener;
mod rows;
mod waiter;
mod watch;

pub(crate) use access::{EngineTask, NodeAccess, OpenedNode};
pub(crate) use batch::Sharding;
pub(crate) use early_read::{EarlyRead, PendingEarlyReply};
pub(crate) use early_reader::EarlyReader;
#[cfg(feature = "testing")]
pub(crate) use faulty::{Fault, set_fault};
pub(crate) use in_use::InUse;
use in_use::InUseCount;
pub(crate) use instance::ServerInstance;
pub(crate) use link::{Backlog, KeySpace, Link, PendingKeySpace, PendingLevel, Reach};
pub(crate) use redis::{
    DataAttempt, DataReply, DataRequest, MAX_DATA_SIZE, Pipeline, PlainConnection, denies_key,
    lacks_script,
};
pub(crate) use release_listener::ReleaseListener;
pub(crate) use rows::{KeyPage, PendingRead, Rows};
pub(crate) use tenure_core::info::field as info_field;
pub(crate) use waiter::{PendingCleanup, QueueWaiter, RetryContext, WaiterEvent};
pub(crate) use watch::{Awaited, Watch, Watched};

use std::{fmt, future::ready, pin::Pin, rc::Rc, sync::Arc, time::Duration};

use tenure_core::{
    LockKey, Op, Reply,
    topology::{HostPort, SlotMap},
    wire,
};

use crate::{
    address::{Address, ServerAddress},
    clock::Timers,
    error::{NodeError, NodeErrorKind},
    runtime::quiet::Work,
};

/// The pending answer of a node.
type Pending<T> = Pin<Box<dyn Future<Output = Result<T, NodeError>>>>;

/// The pending answer to an op.
pub(crate) type PendingReply = Pending<Reply>;

/// The pending answer to a guarded read or commit.
pub(crate) type PendingData = Pending<DataReply>;

/// A callback for when locks have moved to another server or connection. Its argument tells whether
/// a given key is affected.
pub(crate) type OnMove = Box<dyn Fn(&dyn Fn(&LockKey) -> bool)>;

/// A callback for when a primary first has a replica that must confirm writes.
pub(crate) type OnReplica = Box<dyn FnOnce()>;

/// The primary that has a lock.
#[derive(Debug)]
pub(crate) struct Owner {
    pub(crate) name: Arc<str>,
    /// Whether replicas must confirm its writes, or that is not known yet.
    pub(crate) has_replicas: bool,
    /// Whether another server may have become the primary, while the user's own connections still
    /// lead to the former one.
    pub(crate) may_have_former_primary: bool,
}

/// A node, which has one vote. It carries out each op at the server that has the op's lock. Used by
/// the engine's thread only.
pub(crate) trait Node: fmt::Debug {
    /// The name in errors and logs: the address without user and password.
    fn name(&self) -> &Arc<str>;

    /// Whether the node is an embedded store.
    fn is_store(&self) -> bool {
        false
    }

    /// Whether the node is a server, which other libraries can use, too.
    fn is_server(&self) -> bool {
        false
    }

    /// Carries out one atomic step.
    ///
    /// The op is queued before this returns, so the ops of a lock are executed in the order of the
    /// calls. After
    /// `limit` the answer is a [`NodeError`], which says whether the op may have been executed, or
    /// may still be. A release is sent even if its future is dropped.
    fn call(&self, op: Op, limit: Duration) -> PendingReply;

    /// Like [`Node::call`], for an acquisition that only gives a node of a quorum the missing key of
    /// a valid lease. A server that evicts keys gets it too, since it begins no lease.
    fn call_restoring(&self, op: Op, limit: Duration) -> PendingReply {
        self.call(op, limit)
    }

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

    /// Runs a guarded read or commit once, at the server that has its lock. Only servers have data.
    fn send_data(self: Rc<Self>, _attempt: DataAttempt) -> PendingData {
        Box::pin(ready(Err(NodeError::new(self.name(), NodeErrorKind::UnknownCommand))))
    }

    /// Whether guarded calls wait behind their limit at the server that has this lock.
    fn is_at_call_limit(&self, _key: &LockKey) -> bool {
        false
    }

    /// Returns the link to the server that has this lock now. Without a key, returns the link to
    /// any of the node's servers.
    fn link(self: Rc<Self>, key: Option<&LockKey>) -> Rc<dyn Link>;

    /// The server that has this lock now, as far as the node knows; `None` if it knows none, or is
    /// no server.
    fn owner_of(&self, _key: &LockKey) -> Option<Owner> {
        None
    }

    /// What is known about whether the node spreads its keys over several servers. `None` if it
    /// certainly does not.
    fn sharding(&self) -> Option<&Sharding> {
        None
    }

    /// Sets what to call when the node first counts a replica.
    fn on_replica(&self, _callback: OnReplica) {}

    /// Records that a caller has got a lock. From then on, a missing permission to wait for
    /// replicas is only a warning, since the program may depend on its locks.
    fn record_grant(&self) {}

    /// Returns a guard that the caller keeps for as long as it holds a lease or acquires one.
    /// Meanwhile the node watches for failovers, and replaces a connection that has ended.
    fn in_use(&self) -> InUse {
        InUse::default()
    }

    /// Sets what to call after a failover, a migration or a reconnection.
    fn on_move(&self, _callback: OnMove) {}

    /// How often locks have moved to another server. A reconnection does not count.
    fn moves(&self) -> u64 {
        0
    }

    /// Whether the program can exit without losing a release. Every release must have been passed
    /// to the operating system, and nothing queued before it may cause the server to discard it.
    fn is_drained(&self) -> bool;

    /// Converts the error text that the node has returned for one of several keys in a request into
    /// a `NodeError`.
    fn refusal(&self, error_text: &str) -> NodeError {
        NodeError::new(self.name(), NodeErrorKind::Refused).with_source(error_text)
    }
}

/// New connections to servers, or the reason why each is missing.
pub(crate) type PendingPlainConnections =
    Pin<Box<dyn Future<Output = Vec<Result<PlainConnection, NodeError>>>>>;

/// Which primaries have the locks of a node.
#[derive(Debug)]
pub(crate) enum Layout {
    /// The server at the address itself.
    Address,
    /// The primary that sentinels name.
    Primary(HostPort),
    /// The primaries of a cluster.
    Shards(SlotMap),
}

/// The pending answer to [`Backend::layout`].
pub(crate) type PendingLayout = Pin<Box<dyn Future<Output = Result<Layout, NodeError>>>>;

/// What listings and `doctor` see behind a node: servers, or a table on this host.
pub(crate) trait Backend: fmt::Debug {
    /// The address of the servers; `None` for a table.
    fn address(&self) -> Option<&Arc<ServerAddress>> {
        None
    }

    /// Opens a connection for plain commands to each primary. A table has none.
    fn primaries(self: Rc<Self>) -> PendingPlainConnections {
        Box::pin(ready(Vec::new()))
    }

    /// Opens a connection for plain commands to each sentinel in the address.
    fn sentinels(self: Rc<Self>) -> PendingPlainConnections {
        Box::pin(ready(Vec::new()))
    }

    /// Opens a connection for plain commands to each of these replicas.
    fn replicas_at(self: Rc<Self>, _replicas: Vec<HostPort>) -> PendingPlainConnections {
        Box::pin(ready(Vec::new()))
    }

    /// Opens a connection for plain commands to each of these sentinels, which other sentinels have
    /// named.
    fn sentinels_at(self: Rc<Self>, _sentinels: Vec<HostPort>) -> PendingPlainConnections {
        Box::pin(ready(Vec::new()))
    }

    /// Asks where the locks are now, without connecting to each primary.
    fn layout(self: Rc<Self>) -> PendingLayout {
        Box::pin(ready(Ok(Layout::Address)))
    }

    /// The rows of a table; `None` for servers.
    fn rows(self: Rc<Self>) -> Option<Rc<dyn Rows>> {
        None
    }
}

/// Opens the node at an address, without sending anything. `work` counts the engine's work, for
/// tables in memory. `is_vote` says whether the node is a member of a quorum.
pub(crate) fn open(
    address: &Address,
    timers: &Rc<Timers>,
    work: Option<&Arc<Work>>,
    is_vote: bool,
) -> OpenedNode {
    let node = match address {
        Address::Memory(name) => {
            let table = memory::MemoryNode::open(address.to_string(), name.as_deref(), work);
            OpenedNode::of(Rc::new(table))
        }
        #[cfg(all(feature = "sqlite", unix))]
        Address::File(location) => {
            let store = file::FileNode::open(address.to_string(), location.clone(), timers);
            OpenedNode::of(Rc::new(store))
        }
        Address::Server(server) => OpenedNode::of(redis::RedisNode::open(server, timers, is_vote)),
    };
    #[cfg(feature = "testing")]
    let node = faulty::FaultyNode::before(node, timers);
    node
}

/// The longest time that a command may sit in the buffers of a dead connection, or of a frozen
/// server.
pub(crate) const LATEST_ARRIVAL: Duration = Duration::from_secs(60);
const _: () = assert!(LATEST_ARRIVAL.as_millis() <= wire::TOMBSTONE_LIFETIME.as_millis());

/// The usual upper bound of a request's time limit: more than any healthy server takes for a script.
pub(crate) const MAX_LIMIT: Duration = Duration::from_secs(2);
