//! What the knowledge about a primary needs from the rest of the node.

use std::rc::{Rc, Weak};

use tenure_core::replicas::Witness;

use super::RedisNode;
use crate::{
    node::redis::{
        context::NodeContext,
        directory::Directory,
        primary::{KnownPrimary, Surroundings},
        request::LinkId,
        server::Server,
    },
    runtime::task,
};

struct NodeSurroundings {
    server: Server,
    context: Rc<NodeContext>,
    directory: Rc<Directory>,
    node: Weak<RedisNode>,
    /// The link that takes locks at this primary.
    link: LinkId,
}

impl RedisNode {
    /// Creates the knowledge about the primary of a new link. The members of a quorum wait for no
    /// replica.
    pub(super) fn new_primary(&self, link: LinkId, server: &Server) -> Rc<KnownPrimary> {
        let fixed = if self.context.is_vote { Some(0) } else { server.address.replicas };
        let surroundings = NodeSurroundings {
            server: server.clone(),
            context: Rc::clone(&self.context),
            directory: Rc::clone(&self.directory),
            node: Weak::clone(&self.me),
            link,
        };
        KnownPrimary::new(server.clone(), fixed, surroundings)
    }
}

impl Surroundings for NodeSurroundings {
    fn witness(&self) -> Witness {
        self.directory.witness_of(&self.server.address)
    }

    fn has_granted(&self) -> bool {
        self.context.has_granted.get()
    }

    fn report_replica(&self) {
        if let Some(on_replica) = self.context.on_replica.take() {
            on_replica();
        }
    }

    fn check_address(&self) {
        if let Some(node) = self.node.upgrade()
            && let Some(link) = node.links.by_id(self.link)
        {
            task::spawn(node.check_address(link));
        }
    }

    fn reunite_links(&self) {
        if let Some(node) = self.node.upgrade()
            && let Some(link) = node.links.by_id(self.link)
        {
            node.reunite(&link);
        }
    }
}
