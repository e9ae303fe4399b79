//! The settings of a lock.

use std::{sync::LazyLock, time::Duration};

use tenure_core::{OtherLibraries, Retention, Wait, eviction::RISE_LASTS, replicas::Replicas};

use crate::event::Class;
#[cfg(doc)]
use crate::{Lock, LockGuard};

/// The settings of a lock: how it is acquired and held, async or [`blocking`](crate::blocking).
///
/// [`Lock::with_options`] applies them to one lock, and
/// [`Client::with_options`](crate::Client::with_options) to all locks of a client. A bad value is
/// stored, and the first operation on the lock returns it as an error before anything is sent.
/// Permits, readers and candidates refuse [`LockOptions::min_hold`].
///
/// ```
/// # fn example(client: &tenure::Client) -> tenure::Lock {
/// use std::time::Duration;
/// use tenure::LockOptions;
///
/// let options = LockOptions::new().ttl(Duration::from_secs(30)).max_wait(Duration::from_secs(5));
/// client.lock("order:7").with_options(options)
/// # }
/// ```
///
/// # Settings by kind of lock
///
/// In this table, "yes" means that the setting works as described, "refused" that the call fails
/// with a `Config` error before it sends anything, and "–" that the setting is accepted and has no
/// effect.
///
/// | setting | lock | permit | reader | writer | downgrade | multi-lock | election | owner | re-entry | `once` |
/// |---|---|---|---|---|---|---|---|---|---|---|
/// | `ttl` | yes | yes | yes | yes | yes | yes | yes | yes | – | yes |
/// | `wait` | yes | yes | yes | yes | – | yes | yes | yes | – | – |
/// | `renewal` | yes | yes | yes | yes | yes | yes | yes | yes | – | yes |
/// | `max_hold` | yes | yes | yes | yes | yes | yes | yes | yes | – | yes |
/// | `min_hold` | yes | refused | refused | yes | refused | yes | refused | yes | – | yes |
/// | `min_validity` | yes | yes | yes | yes | yes | yes | yes | yes | – | yes |
/// | `node_limit` | yes | yes | yes | yes | yes | yes | yes | yes | – | yes |
/// | `max_ttl` | yes | refused | refused | yes | refused | yes | yes | yes | – | yes |
/// | `repair` | yes | refused | refused | yes | refused | yes | yes | yes | – | yes |
/// | `fence_retention` | yes | yes | yes | yes | yes | yes | yes | yes | – | yes |
/// | `other_libraries` | yes | yes | yes | yes | yes | yes | yes | yes | – | yes |
/// | `label` | yes | yes | yes | yes | – | yes | – | yes | – | yes |
/// | `class` | yes | yes | yes | yes | yes | yes | yes | yes | – | yes |
/// | `overwrite_data` | yes | yes | yes | yes | – | – | yes | – | – | – |
///
/// `max_ttl` and `repair` concern only a quorum, which refuses permits and readers anyway. With one
/// server, every kind accepts both.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockOptions {
    pub(super) ttl: Duration,
    pub(super) wait: Wait,
    pub(super) renewal: Renewal,
    pub(super) max_hold: Option<Duration>,
    pub(super) min_hold: Option<Duration>,
    pub(super) min_validity: Option<Duration>,
    pub(super) node_limit: Option<Duration>,
    pub(super) max_ttl: Option<Duration>,
    pub(super) repair: bool,
    pub(super) fence_retention: Duration,
    pub(super) other_libraries: OtherLibraries,
    pub(super) label: Option<String>,
    pub(super) class: Class,
    pub(super) overwrite_data: bool,
}

impl LockOptions {
    /// The defaults: a TTL of 10 s, renewed in the background, and a wait without a limit.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// The TTL of the key: how long others wait if the holder crashes.
    ///
    /// 10 s unless set; from 100 ms (10 ms with [`Renewal::Manual`]) to 2^53 ms. A longer TTL
    /// outlasts longer outages of the server. A shorter one frees the lock sooner after a crash,
    /// and costs more renewals. It does not limit how long the lock is held: see
    /// [`LockOptions::renewal`] and [`LockOptions::max_hold`].
    #[must_use]
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.ttl = ttl;
        self
    }

    /// How long `acquire` and `run` wait; [`Wait::Forever`] unless set. To make one attempt without
    /// waiting, call [`Lock::try_acquire`]. [`LockOptions::max_wait`] takes a `Duration`.
    ///
    /// A wait without a limit fails if this client has never reached its servers, since the address
    /// may be wrong. Otherwise it outlasts every transient error, such as an outage, a migration,
    /// or a server that is loading or full. It also continues while too many servers of a quorum do
    /// not vote yet: see [`LockOptions::max_ttl`].
    #[must_use]
    pub fn wait(mut self, wait: Wait) -> Self {
        self.wait = wait;
        self
    }

    /// The longest time that `acquire` and `run` wait: short for [`LockOptions::wait`] with
    /// [`Wait::Within`].
    ///
    /// ```
    /// let options = tenure::LockOptions::new().max_wait(std::time::Duration::from_secs(5));
    /// ```
    #[doc(alias("timeout", "waitTime"))]
    #[must_use]
    pub fn max_wait(self, longest: Duration) -> Self {
        self.wait(Wait::Within(longest))
    }

    /// Whether the lease is renewed in the background; [`Renewal::Background`] unless set.
    #[doc(alias = "watchdog")]
    #[must_use]
    pub fn renewal(mut self, renewal: Renewal) -> Self {
        self.renewal = renewal;
        self
    }

    /// The longest time that a lease may be held; no limit unless set.
    ///
    /// When it is over, [`LockGuard::lost`] resolves and renewals stop: a limit for work that never
    /// ends. The key then still exists for up to the TTL, so the holder has time to stop. For a
    /// [`LockSet`](crate::LockSet), the time counts from the moment that the set is complete.
    #[must_use]
    pub fn max_hold(mut self, longest: Duration) -> Self {
        self.max_hold = Some(longest);
        self
    }

    /// How long the lock stays held at least, counted from its acquisition; no minimum unless set.
    ///
    /// If its guard releases it earlier, its key expires when this time is over, and until then
    /// others see the holder as "cooling down". So a host whose clock is late by less than this
    /// does not run a short job again. [`Lock::once`] prevents that whatever the clocks show.
    ///
    /// It must not exceed [`LockOptions::max_hold`], the length of a lease that is not renewed
    /// ([`Renewal::Manual`]) or, in a quorum, [`LockOptions::max_ttl`]. A steal, a forced release
    /// and a release by token ([`Lock::release`]) free the lock at once, and so does the end of a
    /// lease that was lost. The time counts from [`Lock::resume`] for a resumed lease, and from the
    /// moment that the set is complete for a [`LockSet`](crate::LockSet). It does not apply to a
    /// cancelled acquisition.
    #[must_use]
    pub fn min_hold(mut self, least: Duration) -> Self {
        self.min_hold = Some(least);
        self
    }

    /// The minimum validity that a new lease must have left; none unless set.
    ///
    /// If the answer arrives so late that less is left, it counts as no answer, and the attempt is
    /// undone.
    ///
    /// With this setting, a waiter also confirms each hand-over to the server. That costs a round
    /// trip, but a waiter that freezes then blocks the lock for a second, and not for a TTL.
    /// Hand-overs are always confirmed for readers, permits, leases without renewal, a TTL above
    /// 30 s, and at a primary with replicas.
    #[must_use]
    pub fn min_validity(mut self, least: Duration) -> Self {
        self.min_validity = Some(least);
        self
    }

    /// How long each server may take to grant or refuse the lock.
    ///
    /// By default it depends on the TTL and the distance to the servers. A single server gets a
    /// quarter of the TTL, from 50 ms to 2 s. Each server of a quorum gets a twentieth, from 50 ms
    /// to 1 s. A distant server gets four measured round trips, or 500 ms before the first
    /// measurement, as long as its answer is still useful. All servers are asked at once, so a hung
    /// server delays an attempt at most by this limit, and only if the others do not decide it.
    ///
    /// This setting does not limit a call that waits. Such a call repeats an unanswered attempt for
    /// up to 2 s, since the server may only be slow, or for the whole wait if that has a limit.
    ///
    /// A lease that is renewed needs two round trips within its TTL. If the servers are too far
    /// away for that, the lock is refused ([`TooFar`](crate::error::NodeErrorKind::TooFar)).
    #[must_use]
    pub fn node_limit(mut self, longest: Duration) -> Self {
        self.node_limit = Some(longest);
        self
    }

    /// The longest TTL that any client uses for this lock, other processes and extensions included:
    /// 30 s unless set, and never below the lock's own TTL. [`LockOptions::min_hold`] counts, too.
    ///
    /// It matters only for several servers. A server that is new, was emptied, restarted, or was a
    /// replica may have forgotten locks that others hold. It does not vote until this TTL, and
    /// about 1 % more, has passed. The same applies to a server whose wall clock was stepped by
    /// more than that 1 %. `?durable=yes` in its address declares that a server keeps its keys over
    /// a restart; [`Client::open_new`](crate::Client::open_new) lets new servers vote at once.
    #[must_use]
    pub fn max_ttl(mut self, longest: Duration) -> Self {
        self.max_ttl = Some(longest);
        self
    }

    /// Whether to set the key again, in the background, on a server that has lost it. Only with
    /// several servers; on unless set.
    ///
    /// Each grant or renewal detects such servers. With the key restored, the lease survives when
    /// another server loses it; otherwise each loss brings the lease closer to losing its majority.
    /// A restored key says nothing about the time before, so it counts as a vote only after a
    /// renewal has shown that a majority kept their keys in the meantime. Turn this off if a key
    /// that an administrator deletes on some of the servers must stay deleted.
    #[must_use]
    pub fn repair(mut self, again: bool) -> Self {
        self.repair = again;
        self
    }

    /// How long the server remembers the last fencing token after the lock's TTL has ended: ten
    /// minutes unless set, from 1 s to 3 650 days. The servers of a quorum remember it for an hour
    /// longer.
    ///
    /// Until then, each name that was locked takes about 150 bytes there. Tokens follow the
    /// server's clock, so they keep growing afterwards, unless that clock steps back by more than
    /// this time.
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// // Each order is locked once, and there are thousands of them a second.
    /// let options = tenure::LockOptions::new().fence_retention(Duration::from_secs(60));
    /// ```
    #[must_use]
    pub fn fence_retention(mut self, retention: Duration) -> Self {
        self.fence_retention = retention;
        self
    }

    /// Whether clients of other lock libraries use this key, and so whether a busy queue leaves the
    /// lock free for them now and then; [`OtherLibraries::Unknown`] unless set.
    ///
    /// ```
    /// use tenure::{LockOptions, options::OtherLibraries};
    ///
    /// // A service in Go polls for this lock with redsync.
    /// let options = LockOptions::new().other_libraries(OtherLibraries::Present);
    /// ```
    #[must_use]
    pub fn other_libraries(mut self, others: OtherLibraries) -> Self {
        self.other_libraries = others;
        self
    }

    /// The label that others see as the holder: `host/pid` unless set, at most 64 bytes.
    #[must_use]
    pub fn label(mut self, label: impl Into<String>) -> Self {
        self.label = Some(label.into());
        self
    }

    /// Whether [`Lock::steal`] and [`Lock::force_release`] destroy values that no lock library
    /// writes; off unless set.
    ///
    /// They refuse a value of another type than string, an empty string, one longer than 255 bytes,
    /// and one that begins like JSON or XML (`{`, `[`, `<`): such a value is probably other data
    /// under a mistaken key. Any other short string is taken for a lock, since nothing
    /// distinguishes it from one.
    #[must_use]
    pub fn overwrite_data(mut self, anything: bool) -> Self {
        self.overwrite_data = anything;
        self
    }

    /// The name under which this lock is counted in metrics: `default` unless set.
    ///
    /// Name the kind of lock here. Keys would make a poor metric label, since their number has no
    /// bound.
    #[must_use]
    pub fn class(mut self, class: &str) -> Self {
        self.class = class.into();
        self
    }
}

impl Default for LockOptions {
    fn default() -> Self {
        Self {
            ttl: DEFAULT_TTL,
            wait: Wait::Forever,
            renewal: Renewal::Background,
            max_hold: None,
            min_hold: None,
            min_validity: None,
            node_limit: None,
            max_ttl: None,
            repair: true,
            fence_retention: Retention::DEFAULT.get(),
            other_libraries: OtherLibraries::Unknown,
            label: None,
            class: Class::clone(&DEFAULT_CLASS),
            overwrite_data: false,
        }
    }
}

/// The default class for metrics, allocated once and shared by all leases.
static DEFAULT_CLASS: LazyLock<Class> = LazyLock::new(|| "default".into());

/// The default TTL, which is how long others wait if the holder crashes. It leaves enough time to
/// restart the server.
const DEFAULT_TTL: Duration = Duration::from_secs(10);

// A lease has two thirds left at its renewal, which must outlast the wait for a failing replica.
// After an eviction, new locks are refused until such a lease has ended.
const _: () = assert!(2 * DEFAULT_TTL.as_millis() / 3 > Replicas::REPEAT_FOR.as_millis());
const _: () = assert!(DEFAULT_TTL.as_millis() < RISE_LASTS.as_millis());

/// Whether a lease is renewed in the background.
///
/// ```
/// # smol::block_on(async {
/// # let client = tenure::Client::connect("memory://")?;
/// let guard = client.lock("stock").renewal(tenure::options::Renewal::Manual).acquire().await?;
/// guard.extend(std::time::Duration::from_secs(30)).await?;
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(alias = "watchdog")]
#[non_exhaustive]
pub enum Renewal {
    /// The client renews at a third of the validity, as long as the guard lives. The TTL then only
    /// says how long others wait after a crash.
    #[default]
    Background,
    /// Only the caller renews, with [`LockGuard::extend`](crate::LockGuard::extend). Without that,
    /// the lock is held at most for the TTL.
    Manual,
}
