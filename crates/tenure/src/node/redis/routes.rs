//! What a link tells the node that it belongs to.

use std::{fmt, rc::Rc};

use tenure_core::topology::Redirection;

use super::request::{LinkId, Request};
use crate::error::NodeError;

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

    /// Called when a server says that it is a node of a cluster.
    fn meet_cluster(self: Rc<Self>);
}
