//! A network between client and server, controlled by the test.

mod pump;
mod rules;
mod state;

use std::io::Write;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use self::rules::{Dropping, Rules};
use self::state::{Link, ProxyShared};
use crate::relay::Acceptor;
use crate::{Raw, Server, ServerEndpoint};

/// A TCP proxy on 127.0.0.1 for one server.
///
/// It starts without faults. Each fault lasts from its method call until [`heal`], and affects
/// existing and new connections. Replies are forwarded as a whole, one at a time.
///
/// [`heal`]: Self::heal
#[derive(Debug)]
pub struct Proxy {
    acceptor: Acceptor,
    shared: Arc<ProxyShared>,
}

impl Proxy {
    /// Creates a proxy for a server.
    #[must_use]
    pub fn to(server: &Server) -> Self {
        Self::to_address(server.address())
    }

    /// Creates a proxy for any address.
    #[must_use]
    pub fn to_address(target: &ServerEndpoint) -> Self {
        let shared = Arc::new(ProxyShared::new(target.clone()));
        let for_thread = Arc::clone(&shared);
        let acceptor = Acceptor::start(move |client| pump::open(client.into(), &for_thread));
        Self { acceptor, shared }
    }

    /// Sends new connections to another server, as a load balancer does. Open ones stay.
    pub fn redirect(&self, server: &Server) {
        self.alternate(&[server]);
    }

    /// Sends new connections to these servers in turn, beginning with the first. Open ones stay.
    pub fn alternate(&self, servers: &[&Server]) {
        let targets = servers.iter().map(|server| server.address().clone()).collect();
        *self.shared.targets.lock().unwrap_or_else(PoisonError::into_inner) = targets;
    }

    /// Delays requests and replies by this time each, and keeps their order.
    pub fn delay(&self, by: Duration) {
        self.change(|rules| (rules.request_delay, rules.reply_delay) = (by, by));
    }

    /// Delays requests, and keeps their order.
    pub fn delay_requests(&self, by: Duration) {
        self.change(|rules| rules.request_delay = by);
    }

    /// Delays replies, and keeps their order.
    pub fn delay_replies(&self, by: Duration) {
        self.change(|rules| rules.reply_delay = by);
    }

    /// Accepts connections and reads, but forwards nothing, not even the end of a connection.
    pub fn black_hole(&self) {
        self.change(|rules| rules.black_hole = true);
    }

    /// Existing connections deliver nothing any more, as behind a firewall that has forgotten them.
    /// New ones work.
    pub fn silence(&self) {
        let mut state = self.shared.lock();
        state.rules.silenced = state.accepted;
        drop(state);
        self.shared.announce_rules();
    }

    /// Resets each existing connection at its next request, as a NAT that has forgotten it does.
    pub fn forget(&self) {
        let mut state = self.shared.lock();
        state.rules.forgotten = state.accepted;
    }

    /// Refuses new connections, and keeps existing ones. The port stays reserved.
    pub fn refuse(&self) {
        self.acceptor.refuse();
    }

    /// Forwards requests, and drops all replies.
    pub fn drop_replies(&self) {
        self.change(|rules| rules.dropping = Dropping::All);
    }

    /// Forwards requests, and drops the next `n` replies of all connections. Push messages are
    /// forwarded, and do not count.
    pub fn drop_next_replies(&self, n: usize) {
        self.change(|rules| rules.dropping = Dropping::Next { left: n, cut: false });
    }

    /// Like [`Proxy::drop_next_replies`], and then resets the connection of the last dropped reply.
    pub fn drop_next_replies_then_cut(&self, n: usize) {
        self.change(|rules| rules.dropping = Dropping::Next { left: n, cut: true });
    }

    /// Resets all existing connections on both sides. New ones are accepted.
    pub fn cut(&self) {
        let links = self.shared.lock().take_links();
        for server in links.iter().filter_map(|link| link.server.as_ref()) {
            // Fails if the connection is already closed.
            drop(server.shutdown(std::net::Shutdown::Both));
        }
        self.shared.reset_clients(links.into_iter().map(|link| link.client).collect());
    }

    /// Resets the client's side of all existing connections. The server's side stays open, and the
    /// server does not notice until [`heal`](Self::heal).
    pub fn half_open(&self) {
        let clients = {
            let mut state = self.shared.lock();
            let links = state.take_links();
            let clients = links.iter().map(|link| Arc::clone(&link.client)).collect();
            state.kept.extend(links.into_iter().filter_map(Link::into_server));
            clients
        };
        self.shared.reset_clients(clients);
    }

    /// Delivers the first data that was on its way on each half-open connection, and drops the
    /// rest: the network has held it back until the client has continued without it.
    pub fn deliver_late(&self) {
        for (server, late) in &mut self.shared.lock().kept {
            // Fails if the server has closed the connection in the meantime.
            drop((&mut &**server).write_all(&std::mem::take(late)));
        }
    }

    /// Ends all faults. Delayed data is delivered at once. Connections that have lost data in a
    /// black hole are cut.
    pub fn heal(&self) {
        let before = std::mem::take(&mut self.shared.lock().rules);
        self.acceptor.resume();
        self.shared.forget_kept();
        if before.black_hole || before.silenced > 0 {
            self.cut();
        }
        self.shared.announce_rules();
    }

    /// The port on 127.0.0.1.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.acceptor.port()
    }

    /// Where the proxy listens.
    #[must_use]
    pub fn address(&self) -> ServerEndpoint {
        ServerEndpoint::Tcp(self.port())
    }

    /// The URL for clients, without a password.
    #[must_use]
    pub fn url(&self) -> String {
        self.address().url()
    }

    /// Opens a new connection through the proxy, without a password.
    #[must_use]
    pub fn raw(&self) -> Raw {
        Raw::connect(&self.address())
    }

    /// The number of open client connections.
    #[must_use]
    pub fn connections(&self) -> usize {
        self.shared.lock().links.values().filter(|link| !link.requests.ended).count()
    }

    /// The number of writes with scripts that have not reached the server yet. Other writes do not
    /// count, since a client probes the server whenever a reply is late.
    #[must_use]
    pub fn scripts_on_the_way(&self) -> usize {
        self.shared.lock().links.values().map(Link::scripts_on_the_way).sum()
    }

    /// The number of connections accepted so far, including those that could not reach the server.
    #[must_use]
    pub fn accepted(&self) -> u64 {
        self.shared.lock().accepted
    }

    fn change(&self, change: impl FnOnce(&mut Rules)) {
        change(&mut self.shared.lock().rules);
        self.shared.announce_rules();
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.acceptor.close();
        self.cut();
        self.shared.forget_kept();
    }
}
