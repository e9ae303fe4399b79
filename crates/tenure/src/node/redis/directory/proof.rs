//! Checks that an address has not been reused by a server of another deployment, which would grant
//! locks that are held.

use std::{rc::Rc, sync::Arc};

use super::{
    questions::{read_map, read_run_id},
    view::{Proof, of_another_cluster},
};
use crate::{
    address::ServerAddress,
    error::{NodeError, NodeErrorKind},
    node::redis::{context::NodeContext, handshake::Mode, plain_connection::PlainConnection},
};

pub(super) async fn check(
    proof: Proof,
    address: &Arc<ServerAddress>,
    context: &Rc<NodeContext>,
) -> Result<(), NodeError> {
    let mut plain = match PlainConnection::open(Arc::clone(address), context).await {
        Ok(plain) => plain,
        Err(error) if may_spare_link(&error) => return Err(error),
        // Skip the check: the link's own connection will fail in the same way, and give a better
        // error.
        Err(_) => return Ok(()),
    };
    match proof {
        Proof::NodeOf { ids, is_cluster_alive } => match read_map(&mut plain).await {
            Ok(map) if ids.excludes(map.node_ids()) => Err(of_another_cluster(plain.name())),
            Ok(_) => Ok(()),
            // Fail for now: a node that is loading, or has no slots yet, may turn out to belong to
            // another cluster.
            Err(error) if error.is_retryable() => Err(error),
            // The user may not read the slot map, so the check is skipped.
            Err(error) if error.kind() == NodeErrorKind::NoPermission => Ok(()),
            Err(_) if plain.mode == Mode::Cluster => Ok(()),
            // The server at the user's own address is not a cluster node, and no node of the
            // cluster answers. Accept it as the cluster's replacement.
            Err(_) if address.origin.is_none() && !is_cluster_alive => Ok(()),
            Err(_) => Err(outside_of_cluster(plain.name())),
        },
        Proof::RunId(known) => match read_run_id(&mut plain).await? {
            Some(run_id) if run_id != known => Err(unknown_to_sentinels(plain.name())),
            _ => Ok(()),
        },
    }
}

/// Whether the link's own connection may succeed although the plain one has failed with this error.
fn may_spare_link(error: &NodeError) -> bool {
    use NodeErrorKind as Kind;
    error.is_retryable()
        && matches!(
            error.kind(),
            Kind::TimedOut | Kind::Busy | Kind::TooManyClients | Kind::Refused
        )
}

fn outside_of_cluster(server: &Arc<str>) -> NodeError {
    of_another_cluster(server).described_as("is no longer a node of the cluster")
}

fn unknown_to_sentinels(server: &Arc<str>) -> NodeError {
    NodeError::new(server, NodeErrorKind::Down).reworded(
        Some("is not the server that the sentinels know at this address"),
        "try again once the sentinels have reached it, or have replaced their primary",
    )
}
