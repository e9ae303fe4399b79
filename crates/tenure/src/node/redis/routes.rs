//! What a link tells the node that it belongs to.

use std::{fmt, pin::Pin, rc::Rc, sync::Arc};

use tenure_core::topology::Redirection;

use super::request::{LinkId, Request};
use crate::{address::ServerAddress, error::NodeError};

pub(super) type Pending<T> = Pin<Box<dyn Future<Output = T>>>;

/// Knows which server has which lock.
pub(super) trait Routes: fmt::Debug {
    /// Takes back a request that a cluster node has refused with `error`.
    fn redirect(self: Rc<Self>, request: Request, redirection: Redirection, error: NodeError);

    /// Whether the server of this link still has the request's lock, as far as is known.
    fn is_owner(&self, link: LinkId, request: &Request) -> bool;

    /// Sends a request to the server that has its lock now.
    fn send(self: Rc<Self>, request: Request);

    /// Called when a server has failed or is slow, so another one may be about to replace it.
    fn doubt(self: Rc<Self>);

    /// Like [`Routes::doubt`]. In a cluster, it also waits briefly for the next map.
    fn next_map(self: Rc<Self>) -> Pending<()>;

    /// Checks, before a link connects, that its address has not gone to another cluster.
    fn verify(self: Rc<Self>, address: Arc<ServerAddress>) -> Pending<Result<(), NodeError>>;

    /// Called when a server says that it is a node of a cluster.
    fn meet_cluster(self: Rc<Self>);
}
