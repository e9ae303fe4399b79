//! What a server says about its replicas in a reply to `INFO`.

use std::{cmp::Reverse, time::Duration};

use crate::info;

/// What a reply to `INFO` shows of replication.
#[derive(Clone, Debug, Default)]
pub struct Listing<'a> {
    pub(super) role: Role,
    /// The server's own replication offset.
    pub(super) offset: u64,
    /// Those who are online and have acknowledged something, with the furthest ahead first. That
    /// leaves out a replica that still loads its first copy.
    pub(super) followers: Vec<Follower<'a>>,
    /// How often a follower has left this server; `None` unless the reply has the section `stats`.
    pub(super) departures: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Role {
    /// The server hides the section, as proxies do.
    #[default]
    Hidden,
    Primary,
    Replica,
}

/// A replica, or a migration tool that follows the primary as a replica would.
#[derive(Clone, Copy, Debug)]
pub(super) struct Follower<'a> {
    pub(super) ip: &'a str,
    pub(super) port: &'a str,
    /// How many followers at the same address are listed before this one. Behind a sidecar or NAT,
    /// all have one address, so they can only be told apart by how far they are.
    pub(super) rank: usize,
    offset: u64,
    /// The time since its last acknowledgement, in whole seconds. A healthy replica sends one each
    /// second.
    pub(super) silence: Duration,
}

impl<'a> Listing<'a> {
    /// Reads a reply, which is empty if the server has refused `INFO`.
    #[must_use]
    pub fn read(reply: &'a str) -> Self {
        let role = match info::field(reply, "role") {
            None => return Self::default(),
            Some("master") => Role::Primary,
            Some(_) => Role::Replica,
        };
        let mut listed: Vec<_> = reply.lines().filter_map(Follower::read).collect();
        listed.sort_by_key(|follower| Reverse(follower.offset));
        let mut followers: Vec<Follower<'_>> = Vec::with_capacity(listed.len());
        for follower in listed {
            let shares_address =
                |it: &&Follower<'_>| (it.ip, it.port) == (follower.ip, follower.port);
            let rank = followers.iter().filter(shares_address).count();
            followers.push(Follower { rank, ..follower });
        }
        let offset = info::number(reply, "master_repl_offset").unwrap_or(0);
        Self { role, offset, followers, departures: departures(reply) }
    }

    pub(super) fn replicas(&self) -> impl Iterator<Item = &Follower<'a>> + Clone {
        self.followers.iter().filter(|follower| !follower.is_tool())
    }

    /// The followers that have the writes before a `WAIT` that has just returned `count`. `WAIT`
    /// names none, but they must be those that are furthest ahead.
    pub(super) fn confirmers(&self, count: usize) -> &[Follower<'a>] {
        let Some(last) = count.checked_sub(1).and_then(|index| self.followers.get(index)) else {
            return &[];
        };
        let level = self.followers.partition_point(|follower| follower.has_reached(last.offset));
        self.followers.get(..level).unwrap_or_default()
    }
}

/// The server counts each follower that connects as a sync, so those that it no longer has are gone.
fn departures(reply: &str) -> Option<u64> {
    let full = info::number(reply, "sync_full")?;
    let partial = info::number(reply, "sync_partial_ok")?;
    let connected = info::number(reply, "connected_slaves")?;
    Some(full.saturating_add(partial).saturating_sub(connected))
}

impl<'a> Follower<'a> {
    /// Reads a line such as `slave0:ip=10.0.0.1,port=6379,state=online,offset=14,lag=0`.
    fn read(line: &'a str) -> Option<Self> {
        let (_, fields) = line.strip_prefix("slave")?.split_once(':')?;
        let field =
            |name| fields.split(',').find_map(|it| it.strip_prefix(name)?.strip_prefix('='));
        let offset = field("offset")?.parse().ok()?;
        // The server takes the two times from different clocks, so the lag can be -1.
        let lag: i64 = field("lag")?.parse().ok()?;
        let silence = Duration::from_secs(u64::try_from(lag).unwrap_or(0));
        let follower = Self { ip: field("ip")?, port: field("port")?, rank: 0, offset, silence };
        (field("state")? == "online" && offset > 0).then_some(follower)
    }

    /// Whether this is a migration tool. It names no port, and so cannot be promoted.
    pub(super) fn is_tool(&self) -> bool {
        self.port == "0"
    }

    pub(super) const fn has_reached(&self, offset: u64) -> bool {
        self.offset >= offset
    }

    /// Whether it still acknowledges, and so is neither cut off nor promoted.
    pub(super) fn is_heard(&self) -> bool {
        self.silence < SILENT_FROM
    }
}

/// The silence from which a replica is no longer heard. The server rounds to whole seconds, so a
/// healthy one shows 0 or 1.
const SILENT_FROM: Duration = Duration::from_secs(2);
