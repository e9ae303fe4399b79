//! How callers behave, and what they achieve.

use std::time::Duration;

use tenure::OtherLibraries;

use crate::{ms, secs};

/// A stopped holder keeps the lock for this long.
pub(super) const TTL: Duration = secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wants {
    Lock,
    /// The lock, and a second key that nobody else wants.
    Set,
    Read,
    /// The term of a leader, under a value that all candidates share.
    Lead,
    /// The lock `l` in place of `k`.
    Second,
    /// The locks `k` and `l` as a set.
    Both,
}

impl Wants {
    /// The keys that others may want, too.
    pub(super) const fn keys(self) -> &'static [&'static str] {
        match self {
            Self::Lock | Self::Set | Self::Read | Self::Lead => &["k"],
            Self::Second => &["l"],
            Self::Both => &["k", "l"],
        }
    }
}

/// How long a call may take.
#[derive(Clone, Copy, Debug)]
pub(super) enum Limit {
    None,
    OnWait(Duration),
    /// As with the timeout of a web server, the caller is cancelled even while it works. The client
    /// cannot see this limit.
    OnWaitAndWork(Duration),
}

impl Limit {
    pub(super) const fn time(self) -> Option<Duration> {
        match self {
            Self::None => None,
            Self::OnWait(time) | Self::OnWaitAndWork(time) => Some(time),
        }
    }
}

/// Callers that behave alike.
#[derive(Clone, Copy, Debug)]
pub(super) struct Group {
    pub(super) clients: u32,
    pub(super) callers_each: u32,
    pub(super) wants: Wants,
    pub(super) limit: Limit,
    pub(super) work: Duration,
    /// The mean time from the beginning of one call to that of the next, unless the call takes longer.
    pub(super) period: Duration,
    /// The percentage of calls that are cancelled at a random time within the limit, if they still wait.
    pub(super) cancelled: u64,
    /// Whether each call has a local queue of its own, as that of a new process has.
    pub(super) is_fresh: bool,
    pub(super) others: OtherLibraries,
    /// In addition to the 200 µs of every route.
    pub(super) round_trip: Duration,
    pub(super) ttl: Duration,
}

/// Makes 80 calls a second, and the lock serves 33.
pub(super) const LARGE: Group = Group {
    clients: 2,
    callers_each: 20,
    wants: Wants::Lock,
    limit: Limit::OnWait(ms(500)),
    work: ms(30),
    period: Duration::ZERO,
    cancelled: 0,
    is_fresh: false,
    others: OtherLibraries::Unknown,
    round_trip: Duration::ZERO,
    ttl: TTL,
};

/// None of these clients has enough callers to notice an overload by itself.
pub(super) const SMALL: Group = Group { clients: 5, callers_each: 4, ..LARGE };

/// Callers that can wait for ever, each in a client of its own.
pub(super) const PATIENT: Group =
    Group { clients: 8, callers_each: 1, limit: Limit::None, ..LARGE };

/// What a group has achieved during some time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Tally {
    /// The calls that have ended, in any way.
    pub(super) calls: u32,
    /// The calls whose work was done to its end.
    pub(super) finished: u32,
    /// The calls whose time ran out.
    pub(super) missed: u32,
    /// The calls that ended with an error other than a timeout at a busy lock.
    pub(super) errors: u32,
    /// The holds that began after that of a later call.
    pub(super) overtaken: u32,
    /// The same for later calls of the same group.
    pub(super) overtaken_by_peers: u32,
    /// When the youngest call that has been served began.
    pub(super) youngest_served: Duration,
    /// The longest wait that ended with the lock.
    pub(super) longest_wait: Duration,
}

pub(super) fn finished(tallies: &[Tally]) -> u32 {
    tallies.iter().map(|tally| tally.finished).sum()
}

/// Each group's share of the finished work is at least half of its share of the calls.
#[track_caller]
pub(super) fn assert_fair(tallies: &[Tally]) {
    let calls: u32 = tallies.iter().map(|tally| tally.calls).sum();
    for tally in tallies {
        let is_fair = 2 * tally.finished * calls >= tally.calls * finished(tallies);
        assert!(tally.finished > 0 && is_fair, "a group starves: {tallies:?}");
    }
}
