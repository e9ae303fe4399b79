//! The servers behind each place of the contract. `windows/stage.rs` replaces this on Windows.

use std::{
    sync::{LazyLock, Mutex, OnceLock},
    time::Duration,
};

use tenure::blocking::Client;
#[cfg(feature = "tls")]
use tenure_testkit::{Authority, Certificate};
use tenure_testkit::{
    Deployment, Proxy, RefusingProxy, Restriction, Server, ServerKind, Setup, Twemproxy,
};

use super::place::{Form, Store};
use crate::{ms, secs};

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
            Store::Server(kind) => shared(kind as usize).url(),
            Store::Refusing(restriction) => REFUSING[restriction as usize].url(),
            Store::Twemproxy => TWEMPROXY.url(),
            Store::Sharded => SHARDED.url(),
            Store::Cluster => ONE_SHARD.url(),
            Store::Shards(Form::Node) => SHARDS.servers()[0].url(),
            Store::Shards(Form::Seeds) => SHARDS.url(),
            Store::Shards(Form::Acknowledged) => SHARDS.url_with("replicas=1"),
            Store::Sentinel(replicas) => SENTINEL.url_with(&format!("replicas={replicas}")),
            Store::Quorum(nodes) => self.uneven(nodes),
            #[cfg(feature = "tls")]
            Store::Tls(nodes) => over_tls(nodes),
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
        let proxies: Vec<_> = voters(nodes).into_iter().map(Proxy::to).collect();
        for far in 0..(nodes - 1) / 2 {
            proxies[(clients + far) % nodes].delay(FAR);
        }
        let urls: Vec<_> = proxies.iter().map(|proxy| proxy.url() + "?durable=yes").collect();
        networks.extend(proxies);
        urls.join(",")
    }
}

/// The one server that has all keys of a store, if there is one.
pub(crate) fn server(store: Store) -> Option<&'static Server> {
    match store {
        Store::Memory => None,
        #[cfg(feature = "sqlite")]
        Store::File => None,
        Store::Server(kind) => Some(shared(kind as usize)),
        Store::Refusing(_) | Store::Twemproxy => Some(shared(0)),
        Store::Cluster => Some(&ONE_SHARD),
        Store::Sentinel(_) => Some(SENTINEL.primary_of("any key")),
        Store::Sharded | Store::Shards(_) => None,
        // A majority may have the key, but this server may not have it yet.
        Store::Quorum(_) => None,
        #[cfg(feature = "tls")]
        Store::Tls(nodes) => (nodes == 1).then(|| shared(0)),
    }
}

/// The primary of the cluster of three shards that has this key.
#[cfg(feature = "redis-1")]
pub(crate) fn shard_of(key: &str) -> &'static Server {
    SHARDS.primary_of(key)
}

/// A server that every host has.
#[cfg(feature = "redis-1")]
pub(crate) fn any_server() -> &'static Server {
    shared(ServerKind::any() as usize)
}

/// The first of the servers that vote.
pub(crate) fn voters(count: usize) -> Vec<&'static Server> {
    (0..count).map(shared).collect()
}

/// The size of the largest quorum in the contract.
pub(crate) const MOST_VOTERS: usize = 5;

/// One of the servers that all cases share, which have all kinds in turn. Each starts at its first
/// use, since a host may have only one kind.
fn shared(index: usize) -> &'static Server {
    static SERVERS: [OnceLock<Server>; MOST_VOTERS] = [const { OnceLock::new() }; MOST_VOTERS];
    SERVERS[index].get_or_init(|| {
        let builder = Server::builder(ServerKind::ALL[index % ServerKind::ALL.len()]);
        #[cfg(feature = "tls")]
        let builder = builder.tls(&CERTIFICATE);
        let server = builder.start();
        let reports = Client::connect(&server.url()).unwrap().open_new(secs(1)).unwrap();
        assert!(reports[0].trouble.is_none(), "{reports:?}");
        server
    })
}

/// The address of so many shared servers over TLS.
#[cfg(feature = "tls")]
fn over_tls(count: usize) -> String {
    let ca = CERTIFICATE.ca.display();
    let ports = voters(count).into_iter().map(|server| server.tls_port().unwrap());
    let urls = ports.map(|port| format!("rediss://127.0.0.1:{port}?ca={ca}&durable=yes"));
    urls.collect::<Vec<_>>().join(",")
}

/// twemproxy, which divides the keys among so many shared servers.
fn twemproxy(count: usize) -> Twemproxy {
    Twemproxy::before_all(voters(count))
        .expect("twemproxy is missing: run `cargo xtask rust --install`")
}

#[cfg(feature = "tls")]
static CERTIFICATE: LazyLock<Certificate> = LazyLock::new(|| {
    static AUTHORITY: LazyLock<Authority> = LazyLock::new(Authority::new);
    AUTHORITY.sign(&["127.0.0.1"])
});
static REFUSING: LazyLock<[RefusingProxy; Restriction::ALL.len()]> =
    LazyLock::new(|| Restriction::ALL.map(|restriction| restriction.before(shared(0))));
static TWEMPROXY: LazyLock<Twemproxy> = LazyLock::new(|| twemproxy(1));
static SHARDED: LazyLock<Twemproxy> = LazyLock::new(|| twemproxy(3));
static ONE_SHARD: LazyLock<Server> =
    LazyLock::new(|| Server::builder(ServerKind::Valkey91).cluster().start());
static SHARDS: LazyLock<Deployment> =
    LazyLock::new(|| Deployment::builder(Setup::Cluster).kind(ServerKind::Redis88).start());
static SENTINEL: LazyLock<Deployment> =
    LazyLock::new(|| Deployment::builder(Setup::Sentinel).kind(ServerKind::Valkey91).start());

/// A near server is always faster than this, and all TTLs here are much longer.
const FAR: Duration = ms(15);
