//! Follows a single address to a new primary, while the former one keeps its connections.

use std::{rc::Rc, sync::Arc};

use super::RedisNode;
use crate::node::redis::{
    directory::read_run_id, handle::LinkHandle, link::LinkCommand,
    plain_connection::PlainConnection,
};

impl RedisNode {
    /// Asks on a new connection where the link's address leads, and takes both links there. A
    /// failure shows nothing, so their connections then stay.
    pub(super) async fn check_address(self: Rc<Self>, link: Rc<LinkHandle>) {
        let address = Arc::clone(&link.server.address);
        let Ok(mut plain) = PlainConnection::open(address, &self.context).await else { return };
        if plain.is_replica() {
            return;
        }
        let Ok(Some(run_id)) = read_run_id(&mut plain).await else { return };
        for link in self.links.beside(link.id).into_iter().chain([link]) {
            link.command(LinkCommand::Follow(run_id.as_str().into()));
        }
    }
}
