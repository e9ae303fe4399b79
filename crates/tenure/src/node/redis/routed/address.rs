//! Follows a single address to a new primary, while the former one keeps its connections.

use std::{rc::Rc, sync::Arc};

use tenure_core::primary::{Look, Scope, ServerInfo};

use super::RedisNode;
use crate::{
    clock,
    node::redis::{
        handle::LinkHandle,
        link::{Link, LinkCommand},
        plain_connection::PlainConnection,
        primary::look,
    },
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
        let sent = clock::now();
        let Ok(answer) = plain.ask(&[b"INFO"]).await else { return };
        let reply = look::read_answer(&answer);
        let server = ServerInfo::read(reply.text());
        let look = Look { scope: Scope::All, sent, reply, statistics: None };
        if link.primary.record_greeting(clock::now(), &server, &look).is_ok()
            && let Some(run_id) = server.id()
        {
            link.command(LinkCommand::Follow(Arc::clone(run_id)));
            self.follow(&link, Arc::clone(run_id));
        }
    }

    /// Takes the other link of a primary to the server instance that this one has met.
    pub(super) fn follow(&self, link: &LinkHandle, instance: Arc<str>) {
        if let Some(other) = self.links.beside(link.id) {
            other.command(LinkCommand::Follow(instance));
        }
    }

    /// Replaces the connections of both links, if their server hides its id. Otherwise they follow
    /// each other.
    pub(super) fn reunite(&self, link: &LinkHandle) {
        if let Some(other) = self.links.beside(link.id)
            && link.read(Link::is_at_unknown_instance)
        {
            self.leave(link, None);
            self.leave(&other, None);
        }
    }

    /// Replaces the connections that may lead to a former primary. `instance` is the server that
    /// this link has just reached by following the address, if that shows its id.
    pub(super) fn leave(&self, link: &LinkHandle, instance: Option<&Arc<str>>) {
        let Some(other) = self.links.beside(link.id) else { return };
        // Connections for data do not know their server.
        other.data.replace_connections();
        if !instance.is_some_and(|instance| other.read(|other| other.is_at(instance))) {
            other.data.abort();
            other.command(LinkCommand::Leave);
        }
    }
}
