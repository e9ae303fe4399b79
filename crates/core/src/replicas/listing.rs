//! What a server says about its replicas in a reply to `INFO`.

use std::{cmp::Reverse, time::Duration};

use super::LOOK_INTERVAL;
use crate::info;

/// What a reply to `INFO` shows of replication.
#[derive(Clone, Debug, Default)]
pub(crate) struct Listing<'a> {
    pub(crate) role: Role,
    /// The server's own replication offset.
    pub(super) offset: u64,
    /// `master_replid`, which names the server's history of writes. Empty if it is not shown.
    pub(super) id: &'a str,
    /// The `id` of the primary that this server has replaced.
    pub(super) former_id: Option<&'a str>,
    /// Whether the server has had a follower lately, by default within an hour. A backup is one too.
    pub(super) has_backlog: bool,
    /// How many replicas are connected, even if they still wait for their first copy.
    pub(super) connected: usize,
    /// Whether any follower is connected, even a tool.
    pub(crate) has_follower: bool,
    /// Whether a replica is listed in a form that does not show which writes it has.
    pub(crate) has_uncountable: bool,
    /// The followers that are online, with the furthest ahead first.
    pub(super) followers: Vec<Follower<'a>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Role {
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
    /// Zero until its first acknowledgement, as while it loads its first copy.
    offset: u64,
    /// The time since its last acknowledgement, in whole seconds. A healthy replica sends one each
    /// second.
    pub(super) silence: Duration,
}

impl<'a> Listing<'a> {
    /// Reads a reply to `INFO`.
    pub(crate) fn read(reply: &'a str) -> Self {
        let mut listing = Self::default();
        for (name, value) in reply.lines().filter_map(|line| line.split_once(':')) {
            match (name, value.trim()) {
                ("role", "master") => listing.role = Role::Primary,
                ("role", _) => listing.role = Role::Replica,
                ("master_repl_offset", offset) => listing.offset = offset.parse().unwrap_or(0),
                ("master_replid", id) => listing.id = id,
                ("master_replid2", id) if id.contains(|digit| digit != '0') => {
                    listing.former_id = Some(id);
                }
                ("repl_backlog_active", "1") => listing.has_backlog = true,
                (name, fields) if name.starts_with("slave") => listing.read_follower(fields),
                _ => {}
            }
        }
        listing.rank_followers();
        listing
    }

    /// The listing that an answer to `WAIT` stands for, if the user may not run `INFO`.
    pub(crate) fn of_unnamed(count: usize) -> Self {
        let unnamed = |rank| Follower {
            ip: UNNAMED,
            port: UNNAMED,
            rank,
            offset: 1,
            silence: Duration::ZERO,
        };
        let followers = (0..count.min(MOST_UNNAMED)).map(unnamed).collect();
        Self { role: Role::Primary, connected: count, followers, ..Self::default() }
    }

    /// Reads fields such as `ip=10.0.0.1,port=6379,state=online,offset=14,lag=0`.
    fn read_follower(&mut self, fields: &'a str) {
        let field =
            |name| fields.split(',').find_map(|it| it.strip_prefix(name)?.strip_prefix('='));
        let (Some(ip), Some(port)) = (field("ip"), field("port")) else { return };
        let is_tool = port == TOOL_PORT;
        self.has_follower = true;
        self.connected += usize::from(!is_tool);
        // Azure Managed Redis is reported to list this placeholder instead of its replicas.
        self.has_uncountable |= is_tool && ip == "0.0.0.0";
        // Dragonfly shows no offset.
        let Some(offset) = field("offset").and_then(|offset| offset.parse().ok()) else {
            self.has_uncountable |= !is_tool;
            return;
        };
        let silence = match field("state") {
            // Kvrocks lists only those that are online, and its `lag` counts writes.
            None => 0,
            // The server takes the two times from different clocks, so the lag can be -1.
            Some("online") => field("lag").and_then(|lag| lag.parse().ok()).unwrap_or(0),
            Some(_) => return,
        };
        let silence = Duration::from_secs(silence);
        self.followers.push(Follower { ip, port, rank: 0, offset, silence });
    }

    fn rank_followers(&mut self) {
        self.followers.sort_by_key(|follower| Reverse(follower.offset));
        for index in 1..self.followers.len() {
            let (earlier, [follower, ..]) = self.followers.split_at_mut(index) else { return };
            let shares_address =
                |it: &&Follower<'_>| it.ip == follower.ip && it.port == follower.port;
            follower.rank = earlier.iter().filter(shares_address).count();
        }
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
        let level = self.followers.partition_point(|follower| follower.offset >= last.offset);
        self.followers.get(..level).unwrap_or_default()
    }

    /// How many followers have acknowledged more than this one.
    pub(super) fn ahead_of(&self, follower: &Follower<'_>) -> usize {
        self.followers.iter().filter(|other| other.offset > follower.offset).count()
    }

    /// How often a replica has left this server, by its reply to `INFO commandstats`. Each one calls
    /// `PSYNC` when it connects, while a backup calls `SYNC`. `CONFIG RESETSTAT` can make the result
    /// negative.
    pub(super) fn departures(&self, statistics: &str) -> i64 {
        let fields = info::field(statistics, "cmdstat_psync").unwrap_or_default();
        let calls = fields.split(',').find_map(|it| it.strip_prefix("calls=")?.parse().ok());
        calls.unwrap_or(0_i64).saturating_sub_unsigned(self.connected as u64)
    }
}

impl Follower<'_> {
    /// Whether this is a migration tool. It names no port, and so cannot be promoted.
    pub(super) fn is_tool(&self) -> bool {
        self.port == TOOL_PORT
    }

    /// Whether it has acknowledged anything, and so has loaded its first copy.
    pub(super) const fn has_loaded(&self) -> bool {
        self.offset > 0
    }

    /// Whether it still acknowledges, and so is neither cut off nor promoted.
    pub(super) fn is_heard(&self) -> bool {
        self.has_loaded() && self.silence < SILENT_FROM
    }
}

/// The host and port of a replica that only `WAIT` has shown.
pub(super) const UNNAMED: &str = "?";

/// The port that `INFO` shows for a migration tool, which does not count. A tool that names a port
/// counts as a replica.
const TOOL_PORT: &str = "0";

/// Bounds what a proxy's answer to `WAIT` can allocate.
pub(crate) const MOST_UNNAMED: usize = 64;

/// The silence from which a replica is no longer heard. The server rounds to whole seconds, so a
/// healthy one shows 0 or 1.
const SILENT_FROM: Duration = Duration::from_secs(2);
const _: () = assert!(SILENT_FROM.as_millis() > LOOK_INTERVAL.as_millis());
