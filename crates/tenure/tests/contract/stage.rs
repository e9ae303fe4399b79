//! The servers behind each place of the contract. `windows/stage.rs` replaces this on Windows.

use std::{
    sync::{Mutex, OnceLock},
    time::Duration,
};

use tenure_testkit::{Proxy, Server, ServerKind, Twemproxy};

use super::place::{Form, Store};
use crate::{ms, servers};

/// What one case needs besides the shared servers.
#[derive(Debug, Default)]
pub(crate) struct Stage {
    /// The networks between clients and several servers.
    networks: Mutex<Vec<Proxy>>,
}

impl Stage {
    /// The address for the next client. Starts the servers if they do not run yet.
    pub(crate) fn address(&self, store: Store) -> String {
        match store {
            Store::Server(kind) => servers::shared(kind).url(),
            Store::Refusing(restriction) => restriction.shared(ServerKind::Redis70).url(),
            Store::Twemproxy => twemproxy(),
            Store::Sharded => servers::sharded(),
            Store::Cluster => servers::cluster().url(),
            Store::Shards(Form::Node) => servers::shards().servers()[0].url(),
            Store::Shards(Form::Seeds) => servers::shards().url(),
            Store::Shards(Form::Acknowledged) => servers::shards().url() + "?replicas=1",
            Store::Sentinel(replicas) => format!("{}&replicas={replicas}", servers::group().url()),
            Store::Quorum(nodes) => self.uneven(nodes),
            #[cfg(feature = "tls")]
            Store::Tls(nodes) => crate::certificates::shared(nodes),
            Store::Memory => unreachable!("a table in memory has no server"),
            #[cfg(feature = "sqlite")]
            Store::File => unreachable!("a file has no server"),
        }
    }

    /// The servers as one client sees them: a minority of them is slow, and another minority than
    /// for the previous client. So each client gets its reply before all servers have finished, and
    /// other clients may notice that.
    fn uneven(&self, nodes: usize) -> String {
        let mut networks = self.networks.lock().unwrap();
        let clients = networks.len() / nodes;
        let proxies: Vec<_> = servers::several(nodes).into_iter().map(Proxy::to).collect();
        for far in 0..(nodes - 1) / 2 {
            proxies[(clients + far) % nodes].delay(FAR);
        }
        let address = servers::behind(&proxies);
        networks.extend(proxies);
        address
    }
}

/// The one server that has all keys of a store, if there is one.
pub(crate) fn server(store: Store) -> Option<&'static Server> {
    match store {
        Store::Memory => None,
        #[cfg(feature = "sqlite")]
        Store::File => None,
        Store::Server(kind) => Some(servers::shared(kind)),
        Store::Refusing(_) | Store::Twemproxy => Some(servers::shared(ServerKind::Redis70)),
        Store::Cluster => Some(servers::cluster()),
        Store::Sentinel(_) => Some(servers::group().primary()),
        Store::Sharded | Store::Shards(_) => None,
        // A majority may have the key, but this server may not have it yet.
        Store::Quorum(_) => None,
        #[cfg(feature = "tls")]
        Store::Tls(nodes) => (nodes == 1).then(servers::any),
    }
}

/// The address of the shared server behind twemproxy.
fn twemproxy() -> String {
    static PROGRAM: OnceLock<Twemproxy> = OnceLock::new();
    PROGRAM.get_or_init(|| Twemproxy::before(servers::any()).expect(servers::NO_TWEMPROXY)).url()
}

/// A near server is always faster than this, and all TTLs here are much longer.
const FAR: Duration = ms(15);
