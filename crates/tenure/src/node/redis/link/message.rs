//! What goes into a link, and what comes out of it.

use std::collections::BTreeSet;

use tenure_core::{
    Channel, Entry, LockKey, Notification, Reply, Timestamp, Token, topology::Redirection,
};

use crate::{error::NodeError, node::redis::request::Request};

/// What a node asks of a link.
#[derive(Debug)]
pub(in crate::node::redis) enum LinkCommand {
    /// Send this request behind the earlier ones.
    Send(Request),
    /// A caller has given up a request that was sent. End the connection if that has happened this
    /// often in a row.
    TimeOut {
        max_in_a_row: u32,
    },
    /// Read this key, and have the server report its next change.
    Track(LockKey),
    /// Read the last fencing token of a lock, for the waiter with this lock token.
    ReadFence(LockKey, Token),
    /// Subscribe to the releases of a lock, also on all later connections.
    Subscribe(Channel),
    Unsubscribe(Channel),
    /// Of the channels of slots, keep only these.
    KeepChannels(BTreeSet<Channel>),
    /// Try the features that were not used yet, with a key that the user may access.
    Probe(Option<LockKey>),
    /// Fail the unsent requests, except those that the next connection can still serve.
    FailUnsent(NodeError),
    /// The server has no locks any longer, so open no further connection.
    Retire,
    /// End the connection, whatever is still unanswered.
    HangUp,
}

/// What a link tells its node. Each request that went in comes out again, unless its caller has
/// gone or the node has taken it back.
#[derive(Debug)]
pub(in crate::node::redis) enum LinkEvent {
    Answered(Request, Reply),
    Failed(Request, NodeError),
    /// A cluster node has refused the request with this error, and named another node.
    Redirected(Request, Redirection, NodeError),
    /// The server has failed, or has lost a slot, so another one may have its locks.
    TopologyInDoubt,
    /// The server says that it is a node of a cluster.
    ClusterFound,
    /// The server refuses scripts with the keys of several locks.
    ShardsFound,
    Notice(Notice),
}

/// News for those who wait at a link, or watch keys there.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::node::redis) enum Notice {
    /// A request has gone out with this entry for the waiter with this token.
    Placed(Token, Entry),
    /// The server has sent a message to a waiter.
    Notified(Notification),
    /// The waiter with this token must ask the server what has become of it.
    WakeWaiter(Box<str>),
    /// Messages on this channel will not arrive.
    ChannelLost(Channel),
    /// Any message may have been lost.
    MessagesLost,
    /// The lock with this channel was released.
    Released(Box<[u8]>),
    /// The answer to [`LinkCommand::ReadFence`], which was sent at this time.
    Fence { waiter: Token, sent: Timestamp, value: Vec<u8> },
    /// The link asks for [`LinkCommand::KeepChannels`].
    SweepDue,
    /// The beginning of a tracked key's value; `None` if the key does not exist.
    KeyRead(LockKey, Option<Vec<u8>>),
    /// A key has changed, and is not tracked any longer.
    KeyChanged(Box<[u8]>),
    /// A tracked key is on its way to another server.
    KeyMoving(LockKey),
    /// No key is tracked any longer: the connection is new, or the database was flushed.
    TrackingReset,
    /// The server does not report changed keys.
    TrackingRefused,
    /// The link's last error or its level has changed.
    StatusChanged,
}
