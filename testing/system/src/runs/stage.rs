//! The setups of the runs, and how clients reach them.

use std::time::Duration;

use tenure::blocking::Client;
use tenure_testkit::{
    Authority, Builder, Deployment, Proxy, SentinelGroup, Server, ServerKind, Setup, Value,
};

use super::bus::Bus;
use crate::holders::TAG;

/// A [`Setup`], with what its faults need besides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Server,
    /// One server that keeps its data in a crash.
    Durable,
    Tls,
    /// A primary and a standby behind one address.
    Pair,
    /// The same, with Redis 7.0 as the first primary.
    MixedPair,
    Sentinel,
    /// Sentinels whose primary has only one replica.
    SentinelPair,
    Cluster,
    /// Durable servers of all versions.
    Quorum(usize),
}

impl Stage {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Server | Self::Durable => "server",
            Self::Tls => "tls",
            Self::Pair | Self::MixedPair => "pair",
            Self::Sentinel => "sentinel",
            Self::SentinelPair => "sentinel_pair",
            Self::Cluster => "cluster",
            Self::Quorum(_) => "quorum",
        }
    }

    pub(super) fn start(self, kind: ServerKind) -> Site {
        self.start_with(kind, Detection::Short)
    }

    pub(super) fn start_with(self, kind: ServerKind, detection: Detection) -> Site {
        let of = |setup| Deployment::builder(setup).kind(kind);
        match self {
            Self::Server => Site::new(of(Setup::Server).start()),
            Self::Durable => Site::new(of(Setup::Server).each_server(Builder::durable).start()),
            Self::Tls => {
                let authority = Authority::new();
                let servers = of(Setup::Server).tls(&authority.sign(&[HOST])).start();
                Site { authority: Some(authority), ..Site::new(servers) }
            }
            Self::Pair | Self::MixedPair => {
                let first = if self == Self::Pair { kind } else { ServerKind::Redis70 };
                let args = || PEER_LOGIN.split(' ').chain(SYNC_AT_ONCE);
                let servers = of(Setup::Server).kind(first).args(args()).start();
                let standby = Server::builder(kind).tcp().args(args()).start();
                replicate(&standby, servers.primary_of(""));
                Site { standby: Some(standby), ..Site::new(servers) }
            }
            Self::Sentinel | Self::SentinelPair => {
                let mut builder = of(Setup::Sentinel).args(PEER_LOGIN.split(' '));
                if self == Self::SentinelPair {
                    builder = builder.replicas(1);
                }
                let servers = builder.start();
                sentinels(&servers).iter().for_each(|sentinel| configure(sentinel, detection));
                Site::new(servers)
            }
            Self::Cluster => {
                let mut builder = of(Setup::Cluster).args(PEER_LOGIN.split(' '));
                if detection == Detection::Short {
                    builder = builder.detection(DETECTION);
                }
                let servers = builder.start();
                Site { bus: Some(Bus::between(servers.servers())), ..Site::new(servers) }
            }
            Self::Quorum(count) => {
                let builder = Deployment::builder(Setup::Quorum(count));
                let servers = builder.each_server(|server| server.durable().shim()).start();
                // With different clocks, each server proposes fencing tokens of its own.
                for (server, step) in servers.servers().iter().zip(0..) {
                    server.clock().advance(Duration::from_millis(100 * step));
                }
                let client = Client::connect(&servers.url()).expect("a good address");
                client.open_new(Duration::from_secs(60)).expect("open the new servers");
                Site::new(servers)
            }
        }
    }
}

/// After how long the sentinels or a cluster count a silent primary as failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Detection {
    /// After [`DETECTION`].
    Short,
    /// After the servers' own time: 30 s with Sentinel, and 15 s in a cluster.
    Default,
}

/// A running [`Stage`].
pub(super) struct Site {
    pub(super) servers: Deployment,
    pub(super) standby: Option<Server>,
    pub(super) bus: Option<Bus>,
    authority: Option<Authority>,
}

impl Site {
    fn new(servers: Deployment) -> Self {
        Self { servers, standby: None, bus: None, authority: None }
    }

    /// All servers that store data.
    pub(super) fn members(&self) -> impl Iterator<Item = &Server> {
        self.servers.servers().iter().chain(&self.standby)
    }

    /// The primary of the locks, once the faults are over. Asks no sentinel, since one may be stale.
    pub(super) fn settled_primary(&self) -> &Server {
        match self.servers.cluster() {
            Some(cluster) => cluster.primary_of(TAG),
            None => self.members().find(|server| is_primary(server)).expect("a primary"),
        }
    }

    /// The address for one more client, and the proxies that it names. Clusters and sentinels
    /// announce their own addresses, and a proxy cannot read TLS, so those setups have none.
    pub(super) fn connect(&self) -> (String, Vec<Proxy>) {
        if let Some(authority) = &self.authority {
            let port = self.servers.primary_of("").tls_port().expect("a port for TLS");
            return (format!("rediss://{HOST}:{port}?ca={}", authority.ca().display()), Vec::new());
        }
        if !matches!(self.servers.setup(), Setup::Server | Setup::Quorum(_)) {
            return (self.servers.url(), Vec::new());
        }
        let proxies: Vec<_> = match &self.standby {
            Some(standby) if is_primary(standby) => vec![Proxy::to(standby)],
            _ => self.servers.servers().iter().map(Proxy::to).collect(),
        };
        // Otherwise three restarts would close a majority of a quorum for a minute.
        let settings = if proxies.len() > 1 { "?durable=yes" } else { "" };
        let urls: Vec<_> = proxies.iter().map(|proxy| proxy.url() + settings).collect();
        (urls.join(","), proxies)
    }
}

/// Empty in other setups.
pub(super) fn sentinels(servers: &Deployment) -> &[Server] {
    servers.sentinel_group().map_or(&[], SentinelGroup::sentinels)
}

/// Makes a sentinel forget its primary, with its epoch and its settings.
pub(super) fn forget_primary(sentinel: &Server) {
    order(sentinel, &format!("SENTINEL REMOVE {GROUP}"));
}

/// Gives a sentinel a primary, at epoch 0.
pub(super) fn monitor(sentinel: &Server, primary: &Server) {
    monitor_port(sentinel, port_of(primary), Detection::Short);
}

pub(super) fn monitor_port(sentinel: &Server, port: u16, detection: Detection) {
    order(sentinel, &format!("SENTINEL MONITOR {GROUP} {HOST} {port} 2"));
    configure(sentinel, detection);
}

fn configure(sentinel: &Server, detection: Detection) {
    let set = |settings: &str| order(sentinel, &format!("SENTINEL SET {GROUP} {settings}"));
    set("auth-user peer auth-pass any");
    if detection == Detection::Short {
        set(&format!("down-after-milliseconds {}", DETECTION.as_millis()));
    }
    // As in the testkit: after a split vote, sentinels wait twice this time.
    set("failover-timeout 10000");
}

pub(super) fn replicate(replica: &Server, primary: &Server) {
    order(replica, &format!("REPLICAOF {HOST} {}", port_of(primary)));
}

/// Adds a setting such as `replicas=0` to the address of a setup with a primary.
pub(super) fn with_setting(url: &str, setting: &str) -> String {
    let separator = if url.contains('?') { '&' } else { '?' };
    format!("{url}{separator}{setting}")
}

pub(super) fn port_of(server: &Server) -> u16 {
    server.port().expect("a server with a port")
}

/// Sends a command that must succeed.
pub(super) fn order(server: &Server, command: &str) -> Value {
    let reply = server.cmd(&command.split(' ').collect::<Vec<_>>());
    assert!(reply.error().is_none(), "{command}: {reply:?}");
    reply
}

pub(super) fn is_primary(server: &Server) -> bool {
    info(server, "replication").contains("role:master")
}

pub(super) fn replicas_online(primary: &Server) -> usize {
    info(primary, "replication").matches("state=online").count()
}

/// Empty if the connection breaks. Sentinels disconnect the clients of a server that they promote.
pub(super) fn info(server: &Server, section: &str) -> String {
    let reply = server.cmd_if_live(&["INFO", section]);
    reply.as_ref().and_then(Value::text).unwrap_or_default().to_owned()
}

pub(super) const HOST: &str = "127.0.0.1";
pub(super) const GROUP: &str = SentinelGroup::NAME;
/// Replicas and sentinels have a user of their own, so that a server can shut them out while it
/// serves its clients.
const PEER_LOGIN: &str = "--user peer on nopass +@all ~* &* --masteruser peer --masterauth any";
const SYNC_AT_ONCE: [&str; 2] = ["--repl-diskless-sync-delay", "0"];
/// After how long a silent primary counts as failed: short, but more than a busy host delays it.
pub(super) const DETECTION: Duration = Duration::from_secs(2);
