//! A primary with its replicas and three sentinels.

use std::ffi::OsString;
use std::time::Duration;

use super::members::{self, HOST, LIMIT, Settings, announced_port, wait_for};
use crate::{Certificate, Clock, Server, ServerKind, Value, eventually};

/// A private primary with replicas and three sentinels on 127.0.0.1. Dropping it kills them.
///
/// It remembers no roles, but asks the sentinels that are neither killed nor frozen. Like a
/// [`Server`], it may be shared in a `static`.
#[derive(Debug)]
pub struct SentinelGroup {
    // First, so that they are killed before they could see a server fail.
    sentinels: Vec<Server>,
    servers: Vec<Server>,
}

impl SentinelGroup {
    /// The name under which the sentinels know the primary.
    pub const NAME: &'static str = "locks";

    /// Starts a primary, two replicas and three sentinels.
    #[must_use]
    pub fn start(kind: ServerKind) -> Self {
        Self::builder(kind).start()
    }

    /// Configures a group.
    pub fn builder(kind: ServerKind) -> SentinelBuilder {
        SentinelBuilder {
            settings: Settings::new(kind),
            replicas: 2,
            down_after: Duration::from_secs(30),
            sentinel_password: None,
        }
    }

    /// The address with all sentinels, without a login: `redis-sentinel://…?master_name=…`, or
    /// `rediss-sentinel://…` with the ports for TLS.
    #[must_use]
    pub fn url(&self) -> String {
        format!("{}?master_name={}", members::url("sentinel", &self.sentinels), Self::NAME)
    }

    /// The servers that store data. The one that began as the primary comes first.
    #[must_use]
    pub fn servers(&self) -> &[Server] {
        &self.servers
    }

    /// The three sentinels, of which two must agree that the primary is down.
    #[must_use]
    pub fn sentinels(&self) -> &[Server] {
        &self.sentinels
    }

    /// The server that the live sentinel with the highest epoch names. After a crash, that is still
    /// the dead server until the sentinels have replaced it.
    ///
    /// # Panics
    /// If no sentinel answers within a minute.
    #[must_use]
    pub fn primary(&self) -> &Server {
        let (_, port) = wait_for("a sentinel names the primary", || {
            self.sentinels.iter().filter_map(epoch_and_port).max()
        });
        let named = self.servers.iter().find(|server| i64::from(announced_port(server)) == port);
        named.expect("the sentinels name a server of the group")
    }

    /// All servers but [`SentinelGroup::primary`], including killed and frozen ones.
    #[must_use]
    pub fn replicas(&self) -> Vec<&Server> {
        let primary = self.primary();
        self.servers.iter().filter(|server| server.port() != primary.port()).collect()
    }

    /// Orders `SENTINEL FAILOVER`, and waits until a sentinel names another primary. The old one
    /// calls itself a primary for about 10 s more.
    ///
    /// # Panics
    /// If no replica is promoted within a minute.
    pub fn fail_over(&self) {
        let old = self.primary();
        let old_port = i64::from(announced_port(old));
        eventually(LIMIT, "a sentinel begins the failover", || {
            // One that has not heard of the last failover would promote the wrong server.
            let informed = self.sentinels.iter().find(|sentinel| {
                epoch_and_port(sentinel).is_some_and(|(_, port)| port == old_port)
            });
            // It refuses while it knows no good replica, or is busy with the last failover.
            informed.and_then(|sentinel| ask(sentinel, "FAILOVER")).is_some_and(|r| r.is_ok())
        });
        eventually(LIMIT, "a sentinel names another primary", || {
            self.primary().port() != old.port()
        });
    }
}

/// The configuration of a group that is not started yet.
#[derive(Clone, Debug)]
#[must_use = "a builder does nothing until it is started"]
pub struct SentinelBuilder {
    settings: Settings,
    replicas: usize,
    down_after: Duration,
    sentinel_password: Option<String>,
}

impl SentinelBuilder {
    /// Sets the number of replicas (default: 2).
    pub fn replicas(mut self, count: usize) -> Self {
        self.replicas = count;
        self
    }

    /// Sets after how long a silent server counts as failed. The default is the sentinels' own,
    /// 30 s, so that a busy host causes no failover.
    pub fn down_after(mut self, time: Duration) -> Self {
        self.down_after = time;
        self
    }

    /// Requires a password at the primary and its replicas.
    pub fn password(mut self, password: &str) -> Self {
        self.settings.password = Some(password.to_owned());
        self
    }

    /// Requires a password at the sentinels.
    pub fn sentinel_password(mut self, password: &str) -> Self {
        self.sentinel_password = Some(password.to_owned());
        self
    }

    /// Uses TLS between all members, and in [`SentinelGroup::url`]. [`Server::cmd`] keeps its plain
    /// port.
    pub fn tls(mut self, certificate: &Certificate) -> Self {
        self.settings.certificate = Some(certificate.clone());
        self
    }

    /// Gives the primary and its replicas this wall clock. The sentinels keep the real one.
    pub fn clock(mut self, clock: Clock) -> Self {
        self.settings.clock = Some(clock);
        self
    }

    /// Adds command-line arguments to the primary and its replicas, but not to the sentinels. They
    /// take precedence over those of the testkit.
    pub fn args<A: Into<OsString>>(mut self, args: impl IntoIterator<Item = A>) -> Self {
        self.settings.args.extend(args.into_iter().map(Into::into));
        self
    }

    /// Starts the group, and waits until the replicas are in sync and each sentinel knows all
    /// members. That takes about 2 s, the period at which sentinels announce themselves.
    ///
    /// # Panics
    /// If the program is missing, or the group does not form.
    #[must_use]
    pub fn start(self) -> SentinelGroup {
        let primary = self.settings.server(&[]).start();
        let port = announced_port(&primary).to_string();
        let replica = self.settings.server(&["--replicaof", HOST, &port]);
        let replicas = members::start_many(&replica, self.replicas);
        members::wait_for_replicas(&primary, self.replicas);

        let sentinels = self.start_sentinels(&port);
        for sentinel in &sentinels {
            eventually(LIMIT, "the sentinel knows all members", || {
                count_connected(sentinel, "REPLICAS") == self.replicas
                    && count_connected(sentinel, "SENTINELS") == SENTINELS - 1
            });
        }
        let mut servers = vec![primary];
        servers.extend(replicas);
        servers.iter().for_each(Server::wait_for_append_only_file);
        SentinelGroup { sentinels, servers }
    }

    fn start_sentinels(&self, primary_port: &str) -> Vec<Server> {
        let name = SentinelGroup::NAME;
        let mut lines = vec![
            format!("sentinel monitor {name} {HOST} {primary_port} 2"),
            format!("sentinel down-after-milliseconds {name} {}", self.down_after.as_millis()),
            // After a split vote they wait twice this time, which by default is six minutes.
            format!("sentinel failover-timeout {name} 10000"),
        ];
        if let Some(password) = &self.settings.password {
            lines.push(format!("sentinel auth-pass {name} {password:?}"));
        }
        let mut builder = Server::builder(self.settings.kind).sentinel(&(lines.join("\n") + "\n"));
        if let Some(password) = &self.sentinel_password {
            builder = builder.password(password);
        }
        if let Some(certificate) = &self.settings.certificate {
            builder = builder.tls(certificate).args(["--tls-replication", "yes"]);
        }
        members::start_many(&builder, SENTINELS)
    }
}

/// Sends a subcommand of `SENTINEL` about the group; `None` if the sentinel is killed or frozen.
fn ask(sentinel: &Server, subcommand: &str) -> Option<Value> {
    sentinel.cmd_if_live(&["SENTINEL", subcommand, SentinelGroup::NAME])
}

/// A sentinel's epoch, and the port of the primary that it names.
fn epoch_and_port(sentinel: &Server) -> Option<(i64, i64)> {
    let epoch = field(&ask(sentinel, "MASTER")?, "config-epoch")?.int();
    // During a failover, the reply to MASTER has the new epoch with the old address.
    let port = ask(sentinel, "GET-MASTER-ADDR-BY-NAME")?.array().last()?.int();
    Some((epoch, port))
}

/// How many of its `REPLICAS` or `SENTINELS` a sentinel is connected to.
fn count_connected(sentinel: &Server, subcommand: &str) -> usize {
    let members = ask(sentinel, subcommand).expect("the sentinel runs");
    let flags = members.array().iter().filter_map(|member| field(member, "flags")?.text());
    flags.filter(|flags| !flags.contains("disconnected")).count()
}

/// A value in a list of names and values.
fn field<'a>(list: &'a Value, name: &str) -> Option<&'a Value> {
    let mut pairs = list.array().chunks(2);
    pairs.find(|pair| pair.first().and_then(Value::text) == Some(name))?.last()
}

/// The fewest that still have a majority when one fails.
const SENTINELS: usize = 3;
