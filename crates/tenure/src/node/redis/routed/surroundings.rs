//! What the rule about a primary's replicas needs from the rest of the node.

use std::rc::Rc;

use tenure_core::replicas::Witness;

use crate::node::redis::{
    context::NodeContext,
    directory::Directory,
    replicas::{ReplicaSet, Surroundings},
    server::Server,
};

struct NodeSurroundings {
    server: Server,
    context: Rc<NodeContext>,
    directory: Rc<Directory>,
}

/// Creates the state for the replicas of a primary. The members of a quorum wait for none.
pub(super) fn replicas_of(
    server: &Server,
    context: &Rc<NodeContext>,
    directory: &Rc<Directory>,
) -> Rc<ReplicaSet> {
    let fixed = if context.is_vote { Some(0) } else { server.address.replicas };
    let surroundings = NodeSurroundings {
        server: server.clone(),
        context: Rc::clone(context),
        directory: Rc::clone(directory),
    };
    ReplicaSet::new(server.clone(), fixed, surroundings)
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
}
