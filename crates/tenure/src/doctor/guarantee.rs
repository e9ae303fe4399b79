//! The kinds of setups, and what each guarantees.

/// What the addresses of a client lead to.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// assert_eq!(client.doctor()?.setup, tenure::doctor::Setup::Memory);
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Setup {
    /// One server, or a proxy that looks like one.
    Server,
    /// Independent servers, of which a majority grants each lock.
    Quorum,
    /// A cluster.
    Cluster,
    /// The primary that sentinels name.
    Sentinel,
    /// The embedded store.
    Store,
    /// A table in this process.
    Memory,
}

/// What a setup guarantees, as a row of the table "By setup" in `SAFETY.md`. If a server hides a
/// fact that a stronger guarantee needs, the weaker guarantee applies.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// println!("mutual exclusion: {}", client.doctor()?.guarantee.exclusion());
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Guarantee {
    /// One server without replicas, which syncs every write and evicts nothing.
    DurableServer,
    /// Any other single server.
    Server,
    /// A cluster, or a primary with sentinels, where a grant may wait for no replica.
    Failover,
    /// A primary whose replicas acknowledge each grant: those that the client counts, or as many as
    /// `?replicas=N` says.
    Acknowledged,
    /// A table in this process.
    Memory,
    /// The embedded store.
    Store,
    /// A quorum with `?durable=yes`, whose servers sync every write and evict nothing.
    DurableQuorum,
    /// Any other quorum.
    Quorum,
}

impl Setup {
    /// Its name for programs: `server`, `quorum`, `cluster`, `sentinel`, `store` or `memory`.
    #[must_use]
    pub const fn id(self) -> &'static str {
        match self {
            Self::Server => "server",
            Self::Quorum => "quorum",
            Self::Cluster => "cluster",
            Self::Sentinel => "sentinel",
            Self::Store => "store",
            Self::Memory => "memory",
        }
    }
}

impl Guarantee {
    /// Its name for programs, such as `durable_server`.
    #[must_use]
    pub const fn id(self) -> &'static str {
        match self {
            Self::DurableServer => "durable_server",
            Self::Server => "server",
            Self::Failover => "failover",
            Self::Acknowledged => "acknowledged",
            Self::Memory => "memory",
            Self::Store => "store",
            Self::DurableQuorum => "durable_quorum",
            Self::Quorum => "quorum",
        }
    }

    /// Describes, for people, the conditions under which a lock has only one holder.
    #[must_use]
    pub const fn exclusion(self) -> &'static str {
        match self {
            Self::DurableServer => {
                "one holder at a time, also over a restart, while the server's clock does not \
                 step forward"
            }
            Self::Server => "one holder at a time, unless the server loses an acknowledged write",
            Self::Failover => "one holder at a time, unless a failover or a restart loses a write",
            Self::Acknowledged => {
                "one holder at a time, also over a failover to a replica that has acknowledged \
                 the grant"
            }
            Self::Memory => "one holder at a time among the clients of this process only",
            Self::Store => "one holder at a time among the processes of this user on this host",
            Self::DurableQuorum => {
                "one holder at a time, also over restarts, while no server's clock steps forward \
                 or drifts by more than 0.5 %"
            }
            Self::Quorum => {
                "one holder at a time, while no server's clock steps forward or drifts by more \
                 than 0.5 %, every client's max_ttl is right, and nobody opens a server by hand \
                 that has lost locks"
            }
        }
    }

    /// Describes, for people, the conditions under which fencing tokens are unique and grow.
    #[must_use]
    pub const fn numbers(self) -> &'static str {
        match self {
            Self::DurableServer | Self::DurableQuorum => "always unique and growing",
            Self::Server => {
                "unique and growing, unless the server loses a write while its clock is behind"
            }
            Self::Failover => {
                "unique and growing, unless a new primary's clock is behind the last token"
            }
            Self::Acknowledged => "unique and growing wherever there is one holder at a time",
            Self::Memory => "unique and growing, unless the clock is set back past the last token",
            Self::Store => {
                "unique and growing, unless the store is lost and the clock is set back past its \
                 last token"
            }
            Self::Quorum => {
                "unique and growing, unless a majority lacks the last token while clocks are behind"
            }
        }
    }
}
