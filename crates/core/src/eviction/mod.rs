//! When a server that evicts keys may not be trusted with a new lock, or with the start of a job.
//!
//! Most hosted services have a policy that evicts, but never fill their memory. So the rule acts
//! only once a reply to `INFO` (a *look*) shows that the server has evicted a key. Go has the same
//! rule, and both clients run the cases in `testing/eviction`.

#[cfg(test)]
mod tests;

use std::time::Duration;

use crate::{Shown, Timestamp, info};

/// What the looks at one server have shown about its eviction of keys.
#[derive(Clone, Debug, Default, Hash)]
pub struct Eviction {
    /// The server's `maxmemory-policy`, if that can evict keys.
    policy: Option<String>,
    /// The server's `evicted_keys`, and when that was read.
    count: Option<(u64, Timestamp)>,
    /// Why the server must be taken for full; `None` if it has room.
    fullness: Option<Pressure>,
    /// Until when the last rise of the count refuses locks.
    rise_ends: Timestamp,
    next_look: Option<Timestamp>,
    /// Whether the last look has shown that the server cannot evict.
    is_harmless: bool,
}

/// Why a server may have evicted the key of a lock that is still held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "each reason needs its own message")]
pub enum Pressure {
    /// The server has evicted keys, and uses 90 % of its memory limit or more.
    Full,
    /// The server has evicted keys, and hides its memory limit, so nothing shows that it has room.
    LimitHidden,
    /// The server's count of evicted keys has risen within the last minute.
    Rising,
}

impl Eviction {
    /// Whether a look must precede the next request. `reads_job` says that this request reads the
    /// record of a job.
    #[must_use]
    pub fn is_look_due(&self, now: Timestamp, reads_job: bool) -> bool {
        self.next_look.is_some_and(|due| now >= due || reads_job && !self.is_harmless)
    }

    /// Records a look. `reply` is empty if the server hides `INFO`.
    pub fn record_look(&mut self, now: Timestamp, reply: &str) {
        let limit = info::number(reply, "maxmemory");
        let shown_policy = info::field(reply, "maxmemory_policy");
        // Without a limit of memory, no policy evicts anything.
        let policy = shown_policy.filter(|policy| *policy != "noeviction" && limit != Some(0));
        self.policy = policy.map(|policy| Shown::new(policy).to_string());
        self.is_harmless = policy.is_none();
        // An operator may set the policy or the limit at any time.
        self.next_look = shown_policy.map(|_| now + LOOK_INTERVAL);
        self.fullness = fullness(info::number(reply, "used_memory"), limit);
        let count = info::number(reply, "evicted_keys");
        if count.is_some_and(|count| self.has_risen_to(count, now)) {
            self.rise_ends = now + RISE_LASTS;
        }
        self.count = count.map(|count| (count, now));
        self.check_state(now);
    }

    /// Whether this count shows an eviction within the last minute.
    ///
    /// A restart, a failover and `CONFIG RESETSTAT` begin the count anew, so even a lower count is
    /// a rise unless it is zero. After a longer gap between two looks, the eviction may be hours
    /// old, and the client knows no more than a new one would.
    fn has_risen_to(&self, count: u64, now: Timestamp) -> bool {
        let Some((earlier, read_at)) = self.count else { return false };
        count > 0 && count != earlier && now.since(read_at) <= RISE_LASTS
    }

    /// Records that a look has met a transient error, such as `BUSY`. The last look stays in force.
    pub fn record_failed_look(&mut self, now: Timestamp) {
        self.next_look = Some(now + RETRY_PAUSE);
        self.check_state(now);
    }

    /// Checks, in debug builds, what holds after any look.
    fn check_state(&self, now: Timestamp) {
        if self.policy.is_none() {
            debug_assert!(
                self.pressure(now).is_none() && !self.has_evicted(),
                "a server that cannot evict is trusted"
            );
            return;
        }
        debug_assert!(self.is_look_due(now, true), "a job's record is read behind a fresh look");
        debug_assert!(
            self.is_look_due(now + LOOK_INTERVAL, false),
            "only a further look can begin or end a refusal"
        );
        if !self.has_evicted() {
            debug_assert!(
                matches!(self.pressure(now), None | Some(Pressure::Rising)),
                "a full server is trusted until it evicts a key"
            );
        }
    }

    /// The policy by which the server evicts keys; `None` if it evicts none, or does not say so.
    #[must_use]
    pub fn policy(&self) -> Option<&str> {
        self.policy.as_deref()
    }

    /// Whether the server has evicted keys, so that a job's missing record proves nothing.
    #[must_use]
    pub fn has_evicted(&self) -> bool {
        self.policy.is_some() && self.count.is_some_and(|(count, _)| count > 0)
    }

    /// Why new acquisitions must be refused now; `None` if they may go on.
    #[must_use]
    pub fn pressure(&self, now: Timestamp) -> Option<Pressure> {
        if self.has_evicted() && self.fullness.is_some() {
            return self.fullness;
        }
        (self.policy.is_some() && now < self.rise_ends).then_some(Pressure::Rising)
    }
}

fn fullness(used: Option<u64>, limit: Option<u64>) -> Option<Pressure> {
    let Some(limit) = limit else { return Some(Pressure::LimitHidden) };
    (used? >= limit - limit / 10).then_some(Pressure::Full)
}

/// Whether a job may start at `wall_us` although its record may have been evicted. Near its
/// scheduled time it may, since a record of that run would be too new for an eviction to be likely.
/// A named period has no such time. Both times are by the servers' clocks.
#[must_use]
pub fn is_on_time(wall_us: u64, scheduled_us: Option<u64>) -> bool {
    scheduled_us.is_some_and(|scheduled_us| wall_us.abs_diff(scheduled_us) <= ON_TIME_US)
}

/// How old the last look may be while a server is in use. A look costs the server about as much as
/// one lock.
const LOOK_INTERVAL: Duration = Duration::from_secs(10);

/// The pause after a look that has failed, which is that before any other feature is tried again.
const RETRY_PAUSE: Duration = Duration::from_millis(250);
const _: () = assert!(RETRY_PAUSE.as_millis() < LOOK_INTERVAL.as_millis());

/// How long a rise of the count refuses locks. It exceeds the default TTLs, so a holder whose key
/// was evicted has noticed by then.
pub const RISE_LASTS: Duration = Duration::from_secs(60);

// A rise shows only between two looks that are at most this far apart.
const _: () = assert!(RISE_LASTS.as_millis() > LOOK_INTERVAL.as_millis());

/// How far from its scheduled time a start is on time: the resolution of cron.
const ON_TIME_US: u64 = 60_000_000;
