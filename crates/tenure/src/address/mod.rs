//! Parses the addresses of servers as users write them.
//!
//! Errors do not quote the parts of an address, since any part may be a piece of a password. If a
//! password contains a raw `?`, `#`, `/` or `@`, or if `@host` is missing after it, a piece of it
//! looks like a port, a database or a setting. So an error names only the kind of part, and the
//! position of the address in a list. It may still quote the path of a file, and the name of an
//! unknown setting that follows a valid host.

mod absolute;
mod credential;
mod credentials;
mod dialect;
mod extent;
mod file;
mod passed_on;
mod password;
mod pipes;
mod server;
mod settings;
#[cfg(feature = "tls")]
mod tls;
mod topology;

use std::{fmt, ops::RangeInclusive, path::PathBuf, sync::Arc};

use percent_encoding::percent_decode_str;
use tenure_core::{Shown, topology::HostPort};
#[cfg(feature = "tls")]
use tokio_rustls::rustls::ClientConfig;

#[cfg(feature = "redis-1")]
pub(crate) use self::absolute::PATH;
pub(crate) use self::absolute::absolute;
pub use self::credentials::Credentials;
pub(crate) use self::credentials::{CredentialSource, Login, SourceError};
pub(crate) use self::passed_on::without_passwords;
#[cfg(feature = "tls")]
pub use self::tls::TlsOptions;
#[cfg(feature = "tls")]
pub(crate) use self::tls::{Tls, Trust, without_resumption};
pub(crate) use self::topology::{Origin, Sentinels, Source, Topology};
use self::{dialect::QUOTES, password::Secret, pipes::Pipes, server::Hosts};
use crate::{error::ConfigError, phrase::Phrase};

/// One address.
#[derive(Clone)]
pub(crate) enum Address {
    /// `memory://`, private to a client, or `memory://NAME`, shared in this process.
    Memory(Option<String>),
    /// `local:`, or `file:///path`: the embedded store.
    #[cfg(all(feature = "sqlite", unix))]
    File(Location),
    /// A Redis or Valkey server.
    Server(Arc<ServerAddress>),
}

/// Where the embedded store's file is.
#[cfg(all(feature = "sqlite", unix))]
#[derive(Clone, Debug)]
pub(crate) enum Location {
    /// `local:`, the store of this user.
    Own,
    /// `file:///path`.
    At(PathBuf),
}

#[cfg(all(feature = "sqlite", unix))]
impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Own => f.write_str("local:"),
            Self::At(path) => Shown::new(path.as_os_str().as_encoded_bytes()).fmt(f),
        }
    }
}

/// A server's address and its credentials.
pub(crate) struct ServerAddress {
    /// Where the server listens. For a cluster or sentinels, this is the first listed host.
    pub(crate) place: Endpoint,
    pub(crate) topology: Topology,
    /// How many replicas must acknowledge a write; `None` for those that the client has seen.
    pub(crate) replicas: Option<u32>,
    /// The cluster's or sentinels' address from which this one was derived; `None` if the user has
    /// written this very address.
    pub(crate) origin: Option<Origin>,
    pub(crate) login: Option<Arc<Login>>,
    pub(crate) database: u32,
    /// Whether the user has declared, with `durable=yes`, that the server keeps its keys over a
    /// restart.
    pub(crate) durable: bool,
    /// Whether the requests of several callers may share a script.
    pub(crate) batches: bool,
    /// Whether the user has chosen, with `eviction=accept`, to go on at a server that evicts keys.
    pub(crate) accepts_eviction: bool,
    /// The most guarded calls at one server, within [`GUARDED_CALLS`]; `None` if that limit follows
    /// the server's distance.
    pub(crate) max_guarded_calls: Option<usize>,
    /// How to encrypt the connection; `None` for plain text.
    #[cfg(feature = "tls")]
    pub(crate) tls: Option<Arc<Tls>>,
    /// Warnings if the address works but is not safe.
    pub(crate) warnings: Vec<Phrase>,
}

/// The values of `max_guarded_calls`. Go needs at least one read and one commit, and the most fill a
/// batch on each connection for data.
pub(crate) const GUARDED_CALLS: RangeInclusive<usize> = 2..=4_096;

/// The settings that a program applies to all servers of a client, in addition to their addresses.
#[derive(Clone, Default)]
pub(crate) struct ServerSettings {
    /// The program's own TLS configuration; `None` if each address configures TLS itself.
    #[cfg(feature = "tls")]
    pub(crate) tls: Option<Arc<ClientConfig>>,
    /// The TLS options that are added to the settings of each address with TLS.
    #[cfg(feature = "tls")]
    pub(crate) tls_options: TlsOptions,
    /// The user on every server.
    pub(crate) username: Option<String>,
    /// The password on every server.
    pub(crate) password: Option<String>,
    /// The login of the sentinels.
    pub(crate) sentinel_credentials: Option<Credentials>,
    /// The path of the password file for the servers whose addresses contain no password.
    pub(crate) password_file: Option<String>,
    /// The source of credentials for the servers whose addresses contain none.
    pub(crate) credentials: Option<Arc<dyn CredentialSource>>,
    /// What was read from the pipes that the addresses name.
    pub(crate) pipes: Pipes,
}

/// Where the server listens.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Endpoint {
    Tcp { host: String, port: u16 },
    Unix(PathBuf),
}

impl ServerAddress {
    /// Whether this address has the host and port of `server`.
    pub(crate) fn is_at(&self, server: &HostPort) -> bool {
        matches!(&self.place, Endpoint::Tcp { host, port }
            if host == server.host() && *port == server.port())
    }

    /// Returns the address of one server in this address's topology, with the same login, database
    /// and TLS. `announced_by` is the node or sentinel that has reported `server`, if the caller
    /// knows one.
    pub(crate) fn at(&self, server: &HostPort, announced_by: Option<Arc<str>>) -> Self {
        Self {
            place: Endpoint::Tcp { host: server.host().to_owned(), port: server.port() },
            topology: Topology::Single,
            replicas: self.replicas,
            origin: Some(Origin {
                name: self.to_string().into(),
                source: self.topology.source(),
                announced_by,
            }),
            login: self.login.clone(),
            database: self.database,
            durable: self.durable,
            batches: self.batches,
            accepts_eviction: self.accepts_eviction,
            max_guarded_calls: self.max_guarded_calls,
            #[cfg(feature = "tls")]
            tls: self.tls.clone(),
            warnings: Vec::new(),
        }
    }

    /// Returns the host's name, or `localhost` for a Unix socket.
    pub(crate) fn host(&self) -> &str {
        match &self.place {
            Endpoint::Tcp { host, .. } => host,
            Endpoint::Unix(_) => "localhost",
        }
    }

    /// The scheme of this address, without a topology.
    pub(crate) fn scheme(&self) -> &'static str {
        if self.is_encrypted() { "rediss" } else { "redis" }
    }

    /// Whether connections begin with a TLS handshake.
    pub(crate) fn is_encrypted(&self) -> bool {
        #[cfg(feature = "tls")]
        return self.tls.is_some();
        #[cfg(not(feature = "tls"))]
        return false;
    }

    /// Removes the password from a text, since servers may repeat what they received.
    pub(crate) fn blot_out(&self, text: &str) -> String {
        let login = self.credentials();
        login.map_or_else(|| text.to_owned(), |login| login.password.blot_out(text))
    }

    /// The credentials of the next login, if there are any.
    pub(crate) fn credentials(&self) -> Option<Arc<Credentials>> {
        self.login.as_ref()?.current()
    }

    /// Returns the login and its source of credentials, if the credentials can change.
    pub(crate) fn changing_login(&self) -> Option<(&Login, &Arc<dyn CredentialSource>)> {
        let login = self.login.as_deref()?;
        Some((login, login.source()?))
    }
}

/// The name of a server in errors and logs: the address without user and password.
impl fmt::Display for ServerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.place {
            _ if !matches!(self.topology, Topology::Single) => self.topology.fmt(f)?,
            Endpoint::Tcp { host, port } if host.contains(':') => write!(f, "[{host}]:{port}")?,
            Endpoint::Tcp { host, port } => write!(f, "{host}:{port}")?,
            Endpoint::Unix(path) => Shown::new(path.as_os_str().as_encoded_bytes()).fmt(f)?,
        }
        if self.database != 0 { write!(f, "/{}", self.database) } else { Ok(()) }
    }
}

impl fmt::Debug for ServerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ServerAddress({self})")
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Memory(None) => f.write_str("memory"),
            Self::Memory(Some(name)) => write!(f, "memory {}", Shown::new(name)),
            #[cfg(all(feature = "sqlite", unix))]
            Self::File(location) => location.fmt(f),
            Self::Server(server) => server.fmt(f),
        }
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Address({self})")
    }
}

/// Parses a list of addresses. A comma or white space separates two addresses only if a scheme
/// follows, since passwords and paths may contain both.
///
/// # Errors
///
/// Returns the error of the first invalid address. Also fails if an address is listed twice, since
/// a server must not have two votes.
pub(crate) fn list(text: &str, common: &ServerSettings) -> Result<Vec<Address>, ConfigError> {
    let mut addresses: Vec<Address> = Vec::new();
    let parts = split(text);
    for (part, number) in parts.iter().zip(1..) {
        let address = Address::read(part, common).and_then(|address| match &address {
            Address::Server(_) if parts.len() > 1 && !part.contains("://") => {
                let reason = "each address in a list needs its scheme, such as `redis://`";
                Err(ConfigError::Address { reason: reason.into() })
            }
            Address::Server(server) if parts.len() > 1 => {
                topology::may_vote(server).map(|()| address)
            }
            _ => Ok(address),
        });
        let address = address.map_err(|error| match topology::with_form(error, part) {
            ConfigError::Address { reason } if parts.len() > 1 => ConfigError::Address {
                reason: format!("number {number} of {}: {reason}", parts.len()),
            },
            error => error,
        })?;
        let is_private = matches!(address, Address::Memory(None));
        let name = address.to_string();
        if !is_private && addresses.iter().any(|other| other.to_string() == name) {
            return Err(ConfigError::Address { reason: format!("{name} is listed twice") });
        }
        addresses.push(address);
    }
    if let Some(source) = &common.credentials
        && !addresses.iter().any(|address| address.asks(source))
    {
        let reason = "a source of credentials is set, but no server needs it: each address has a \
                      password, or is not that of a server";
        return Err(ConfigError::Address { reason: reason.into() });
    }
    if common.sentinel_credentials.is_some() && !addresses.iter().any(Address::has_sentinels) {
        let reason = "a login for sentinels is set, and no address begins with `redis-sentinel://`";
        return Err(ConfigError::Address { reason: reason.into() });
    }
    #[cfg(feature = "tls")]
    if (common.tls.is_some() || common.tls_options.needs_tls())
        && !addresses.iter().any(Address::has_tls)
    {
        let reason = "a configuration of TLS is set, and no address begins with `rediss://`";
        return Err(ConfigError::Address { reason: reason.into() });
    }
    Ok(addresses)
}

/// Returns the name of the first address that is not a server, but a table in memory or an embedded
/// store.
pub(crate) fn first_table(addresses: &[Address]) -> Option<Arc<str>> {
    let table = addresses.iter().find(|address| !matches!(address, Address::Server(_)))?;
    Some(table.to_string().into())
}

fn split(text: &str) -> Vec<&str> {
    let is_gap = |c: char| c == ',' || c.is_whitespace();
    let mut rest = dialect::unquoted(text.trim_matches(is_gap)).trim_matches(is_gap);
    let mut parts = Vec::new();
    while let Some((at, _)) = rest
        .char_indices()
        .find(|(at, c)| is_gap(*c) && rest.get(at + c.len_utf8()..).is_some_and(begins_address))
    {
        let (part, next) = rest.split_at(at);
        parts.push(dialect::unquoted(part.trim_end_matches(is_gap)));
        rest = next.trim_start_matches(is_gap);
    }
    parts.push(dialect::unquoted(rest));
    parts
}

fn begins_address(text: &str) -> bool {
    let is_of_scheme = |c: char| c.is_ascii_alphanumeric() || "+-.".contains(c);
    let of_scheme = text.split_once("://").map(|(scheme, _)| scheme.trim_start_matches(QUOTES));
    let is_local = text.strip_prefix("local:").is_some_and(|rest| {
        rest.is_empty() || rest.starts_with(|c: char| c == ',' || c.is_whitespace())
    });
    is_local
        || of_scheme.is_some_and(|scheme| !scheme.is_empty() && scheme.chars().all(is_of_scheme))
}

impl Address {
    fn read(text: &str, common: &ServerSettings) -> Result<Self, ConfigError> {
        let bad = |reason: String| ConfigError::Address { reason };
        if text.matches("://").count() > 1 {
            return Err(bad(
                "more than one `://` in an address; put a comma or a space between two".into(),
            ));
        }
        if text.is_empty() {
            return Err(bad(format!("no address is given; {SCHEMES}")));
        }
        if text == "local:" {
            return own_store();
        }
        let (scheme, rest) = dialect::translate(text).map_err(bad)?;
        let rest = rest.as_str();
        let plain = |hosts| server::tcp(rest, hosts, common).map(Self::server).map_err(bad);
        match scheme.as_str() {
            "file" => store_at(rest).map_err(bad),
            "memory" => memory(rest).map_err(bad),
            "redis" | "valkey" => plain(Hosts::One),
            "redis+unix" | "valkey+unix" => {
                server::unix(rest, common).map(Self::server).map_err(bad)
            }
            "rediss" | "valkeys" => encrypted(rest, Hosts::One, common).map_err(bad),
            "redis-cluster" | "valkey-cluster" => plain(Hosts::Cluster),
            "rediss-cluster" | "valkeys-cluster" => {
                encrypted(rest, Hosts::Cluster, common).map_err(bad)
            }
            "redis-sentinel" | "valkey-sentinel" => plain(Hosts::Sentinels),
            "rediss-sentinel" | "valkeys-sentinel" => {
                encrypted(rest, Hosts::Sentinels, common).map_err(bad)
            }
            _ => {
                let named = OTHER_SCHEMES.iter().find(|other| **other == scheme);
                let named = named.map_or_else(String::new, |other| format!(" `{other}`"));
                Err(bad(format!("unknown scheme{named}; {SCHEMES}")))
            }
        }
    }

    /// The selected database on a server.
    pub(crate) fn database(&self) -> u32 {
        if let Self::Server(server) = self { server.database } else { 0 }
    }

    /// Whether the user has declared, with `durable=yes`, that the server keeps its keys over a
    /// restart.
    pub(crate) fn is_durable(&self) -> bool {
        matches!(self, Self::Server(server) if server.durable)
    }

    /// Warnings for people about settings that are accepted, but may be unsafe or a mistake.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let Self::Server(server) = self else { return Vec::new() };
        server.warnings.iter().map(Phrase::to_string).collect()
    }

    /// Whether the server gets its credentials from this source.
    fn asks(&self, source: &Arc<dyn CredentialSource>) -> bool {
        let Self::Server(server) = self else { return false };
        server.changing_login().is_some_and(|(_, own)| Arc::ptr_eq(own, source))
    }

    fn has_sentinels(&self) -> bool {
        matches!(self, Self::Server(server) if matches!(server.topology, Topology::Sentinel(_)))
    }

    #[cfg(feature = "tls")]
    fn has_tls(&self) -> bool {
        matches!(self, Self::Server(server) if server.is_encrypted())
    }

    fn server(server: ServerAddress) -> Self {
        Self::Server(Arc::new(server))
    }
}

const SCHEMES: &str = "this version knows `redis://`, `valkey://`, `rediss://`, `valkeys://`, \
                       each also with `-cluster` or `-sentinel`, `redis+unix://`, \
                       `valkey+unix://`, `local:`, `file://` and `memory://`";

/// Schemes that users may try. Errors repeat an unknown scheme only if it is one of these.
const OTHER_SCHEMES: [&str; 7] =
    ["http", "https", "sentinel", "redis+sentinel", "redis+cluster", "tcp", "tls"];

#[cfg(feature = "tls")]
fn encrypted(rest: &str, hosts: Hosts, common: &ServerSettings) -> Result<Address, String> {
    server::tls(rest, hosts, common).map(Address::server)
}

#[cfg(not(feature = "tls"))]
fn encrypted(_rest: &str, _hosts: Hosts, _common: &ServerSettings) -> Result<Address, String> {
    Err("TLS needs the crate's feature `tls`".into())
}

fn memory(name: &str) -> Result<Address, String> {
    // Refuse a name that looks like a login: such an address must mean a server, and the name is
    // shown in logs.
    if name.rsplit_once('@').is_some_and(|(login, _)| login.contains(':')) {
        return Err(
            "a table in memory has no login: the name after `memory://` has a `:` and an `@`"
                .into(),
        );
    }
    let name = decode(name).unwrap_or_else(|_| name.to_owned());
    Ok(Address::Memory(Some(name).filter(|name| !name.is_empty())))
}

#[cfg(all(feature = "sqlite", unix))]
fn own_store() -> Result<Address, ConfigError> {
    Ok(Address::File(Location::Own))
}

#[cfg(all(feature = "sqlite", unix))]
fn store_at(path: &str) -> Result<Address, String> {
    if !path.starts_with('/') {
        return Err("the store needs an absolute path: `file:///var/lib/app/locks.db`".into());
    }
    // Refuse `?name=value`. It would become a part of the file's name, so the client would open a
    // different store, and would not exclude the holders in the intended one.
    if path.split_once('?').is_some_and(|(_, query)| query.contains('=')) {
        return Err("the embedded store has no settings; write %3F for a ? in its name".into());
    }
    Ok(Address::File(Location::At(decode(path)?.into())))
}

#[cfg(not(all(feature = "sqlite", unix)))]
fn own_store() -> Result<Address, ConfigError> {
    Err(ConfigError::Address { reason: WITHOUT_STORE.into() })
}

#[cfg(not(all(feature = "sqlite", unix)))]
fn store_at(_path: &str) -> Result<Address, String> {
    Err(WITHOUT_STORE.into())
}

#[cfg(all(not(feature = "sqlite"), unix))]
const WITHOUT_STORE: &str = "the embedded store needs the crate's feature `sqlite`";

#[cfg(not(unix))]
const WITHOUT_STORE: &str = "the embedded store needs Unix; use a server: `redis://host:6379`";

fn decode(text: &str) -> Result<String, String> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded.map(Into::into).map_err(|_| "a percent-encoded part is not UTF-8".to_owned())
}

#[cfg(test)]
mod program_tests;
#[cfg(test)]
mod tests;
