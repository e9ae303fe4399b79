//! Channels, queue entries, tickets, and notifications.

use std::{borrow::Borrow, fmt, sync::Arc, time::Duration};

use crate::{FencingToken, LockKey, Shown, Token, Ttl, slot::Slot};

/// The channel on which a connection is notified that one of its waiters has the lock. Its name is
/// random and new for each connection, so it has a subscriber only while that connection is alive.
///
/// A lock of several nodes has no queue. It has one channel for all its waiters.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Channel(Arc<[u8]>);

impl Channel {
    /// The channel of a new client of a store, from 64 random bits.
    #[must_use]
    pub fn new(random: u64) -> Self {
        Self::named(&format!("tenure:{random:016x}"))
    }

    /// The channel of a new connection to a server, from 64 random bits.
    ///
    /// The suffix `:2` stands for wire format 2.
    #[must_use]
    pub fn of_connection(random: u64) -> Self {
        Self::named(&format!("tenure:{random:016x}:2"))
    }

    /// The channel of a connection to a cluster node, for the locks in one slot. Its name has a
    /// hash tag that puts it in the same slot.
    #[must_use]
    pub fn of_slot(slot: Slot, random: u64) -> Self {
        Self::named(&format!("tenure:{{{}}}:{random:016x}:2", slot.tag()))
    }

    /// The slot of a channel from [`Channel::of_slot`]; `None` for other names.
    #[must_use]
    pub fn slot_of(name: &[u8]) -> Option<Slot> {
        name.starts_with(b"tenure:{").then(|| Slot::of(name))
    }

    /// The channel of a lock: `tenure:free:` followed by the key. No two locks share a channel, and
    /// none is the channel of a connection.
    #[must_use]
    pub fn of_lock(key: &LockKey) -> Self {
        Self([b"tenure:free:", key.as_bytes()].concat().into())
    }

    /// The channel that a notification names if the lock was granted to no waiter.
    #[must_use]
    pub fn nobody() -> Self {
        Self::named("-")
    }

    /// The placeholder `?`, which replaces the granted channel in a notification. It tells a waiter
    /// to ask again, without suggesting that any client is frozen.
    pub(crate) fn no_suspect() -> Self {
        Self::named("?")
    }

    /// Whether this is a real client's channel, and not one of the placeholders `-` and `?`. Only a
    /// real channel can be reported to a node as that of a frozen client.
    #[must_use]
    pub fn is_of_client(&self) -> bool {
        !matches!(self.as_bytes(), b"-" | b"?")
    }

    /// A connection's channel, by its name, which is printable and has no space.
    #[must_use]
    pub fn named(name: &str) -> Self {
        Self(name.as_bytes().into())
    }

    /// The channel's name on a server.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

/// Allows looking up a channel by its name.
impl Borrow<[u8]> for Channel {
    fn borrow(&self) -> &[u8] {
        &self.0
    }
}

/// Replaces bytes that are not UTF-8.
impl fmt::Display for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&String::from_utf8_lossy(&self.0)) // tidy: allow
    }
}

impl fmt::Debug for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Channel({})", Shown::new(&self.0))
    }
}

/// The sort key of a waiter in the queue: the server's clock when it joined, in microseconds,
/// raised if needed to exceed the previous waiter's ticket. Under overload, a random head start is
/// subtracted.
///
/// ```
/// # use tenure_core as tenure;
/// fn came_first(one: &tenure::Waiter, other: &tenure::Waiter) -> bool {
///     one.ticket.get() < other.ticket.get()
/// }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(u64);

impl Ticket {
    pub(crate) const LAST: Self = Self(TOMBSTONES - 1);

    /// Wraps a ticket from a server; `None` if the number cannot be one.
    #[must_use]
    pub const fn new(ticket: u64) -> Option<Self> {
        if ticket < TOMBSTONES { Some(Self(ticket)) } else { None }
    }

    /// The ticket, in microseconds since the epoch.
    #[must_use]
    pub const fn get(self) -> u64 {
        self.0
    }
}

/// A waiter's entry in the queue, apart from its token.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(clippy::exhaustive_structs, reason = "an entry is these two things")]
pub struct Entry {
    /// The channel on which the waiter is notified.
    pub channel: Channel,
    /// The TTL that the key gets when the lock is handed to this waiter. It is the lock's full TTL
    /// if the waiter may use the lock on the notification alone. It is short if the waiter will
    /// confirm the grant with a request.
    pub grant_ttl: Ttl,
}

impl Entry {
    /// The member of the sorted set: `token SP channel SP grant_ttl_ms`.
    #[must_use]
    pub fn member(&self, token: &Token) -> Vec<u8> {
        self.slices(token.as_bytes(), &mut itoa::Buffer::new()).concat()
    }

    /// Returns the member of the sorted set as slices to concatenate.
    pub(crate) fn slices<'a>(
        &'a self,
        token: &'a [u8],
        digits: &'a mut itoa::Buffer,
    ) -> [&'a [u8]; 5] {
        let grant_ttl = digits.format(self.grant_ttl.as_millis());
        [token, b" ", self.channel.as_bytes(), b" ", grant_ttl.as_bytes()]
    }
}

/// What a waiter sends along with its acquisition.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "all that the protocol asks of a waiter")]
pub struct WaiterInfo {
    /// The waiter's entry in the queue.
    pub entry: Entry,
    /// The waiter's ticket, if it has one. With the ticket, a waiter that was removed from the
    /// queue returns to its position.
    pub ticket: Option<Ticket>,
    /// How far the node should backdate a new ticket: the time that the caller has waited in its
    /// client, plus its head start. Ignored if the waiter has a ticket.
    pub backdate: Option<Duration>,
    /// The waiter's entry from an earlier connection, which the new entry replaces.
    pub previous: Option<Entry>,
    /// The channel of a client whose process may be frozen, because its last grant was neither
    /// renewed nor confirmed in time. If that grant has expired, the node removes the channel's
    /// waiters from the queue.
    pub suspect: Option<Channel>,
}

impl WaiterInfo {
    /// Returns the backdate to send to a node, in microseconds. It is at least 1, and capped so
    /// that Lua's arithmetic stays exact. `None` if the waiter has a ticket or no backdate.
    pub(crate) fn backdate_us(&self) -> Option<u64> {
        if self.ticket.is_some() {
            return None;
        }
        let backdate = self.backdate?;
        Some(u64::try_from(backdate.as_micros()).unwrap_or(u64::MAX).clamp(1, FIRST_TICKET))
    }
}

/// A message to a channel.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a waiter must know every message")]
pub enum Notification {
    /// The lock was handed to this waiter. [`GrantProof`](crate::GrantProof) decides whether the
    /// waiter may use it without confirming the grant.
    Grant {
        /// The waiter's channel.
        to: Channel,
        /// The waiter's token.
        token: Arc<str>,
        /// The fencing token of the grant. Without one, the waiter must confirm the grant.
        fencing_token: Option<FencingToken>,
    },
    /// The lock was handed to another waiter, whose process may be frozen. When that grant ends,
    /// the recipient should poll and pass `granted` as the suspect channel, so that the server can
    /// drop that channel's waiters.
    SuccessorWatch {
        /// The waiter's channel.
        to: Channel,
        /// The waiter's token.
        token: Arc<str>,
        /// The TTL of the grant, in milliseconds.
        grant_ttl_ms: u64,
        /// The channel that the lock was granted to.
        granted: Channel,
    },
    /// The lock was released on one of several nodes. All its waiters are notified.
    Free {
        /// The lock's channel.
        to: Channel,
    },
}

impl Notification {
    /// The channel to which the message is sent.
    #[must_use]
    pub const fn to(&self) -> &Channel {
        match self {
            Self::Grant { to, .. } | Self::SuccessorWatch { to, .. } | Self::Free { to } => to,
        }
    }

    /// The text of the message.
    #[must_use]
    pub fn text(&self) -> String {
        match self {
            Self::Grant { token, fencing_token: Some(fencing_token), .. } => {
                format!("g {token} {fencing_token}")
            }
            Self::Grant { token, fencing_token: None, .. } => format!("g {token}"),
            Self::SuccessorWatch { token, grant_ttl_ms, granted, .. } => {
                format!("w {token} {grant_ttl_ms} {granted}")
            }
            Self::Free { .. } => "f".into(),
        }
    }

    /// Parses a message from a channel; `None` for anything else.
    #[must_use]
    pub fn read(to: &Channel, text: &str) -> Option<Self> {
        let to = to.clone();
        let mut words = text.split(' ');
        let notification = match (words.next()?, words.next()) {
            ("f", None) => Self::Free { to },
            ("g", Some(token)) => {
                let fencing_token = match words.next() {
                    Some(digits) => Some(FencingToken::parse(digits.as_bytes())?),
                    None => None,
                };
                Self::Grant { to, token: token.into(), fencing_token }
            }
            ("w", Some(token)) => Self::SuccessorWatch {
                to,
                token: token.into(),
                grant_ttl_ms: words.next()?.parse().ok()?,
                granted: Channel::named(words.next()?),
            },
            _ => return None,
        };
        words.next().is_none().then_some(notification)
    }
}

/// The message by which an update tells a waiter that it is next after the new holder. Unlike a
/// [`Notification`], it concerns no grant: a waiter that ignores it only reads its data later.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Invitation {
    /// The waiter's token.
    pub token: Arc<str>,
    /// The fencing token of the holder that the waiter follows.
    pub after: FencingToken,
}

impl Invitation {
    /// Parses a message from a channel; `None` for anything else.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let (token, digits) = text.strip_prefix("n ")?.split_once(' ')?;
        Some(Self { token: token.into(), after: FencingToken::parse(digits.as_bytes())? })
    }
}

/// How long a waiter has to show that its process is running: by confirming a provisional grant, or
/// by repeating its request when it is told to. It is enough for ten round trips to another
/// continent.
pub const PROVISIONAL_TTL: Duration = Duration::from_secs(1);

/// The lowest score of a tombstone in the queue's sorted set. A tombstone's score is this value
/// plus a time in milliseconds, and tickets are below it. The value is exact in a double, and above
/// every ticket for the next two centuries.
pub(crate) const TOMBSTONES: u64 = 8_000_000_000_000_000;

/// The lifetime of a tombstone: longer than a command can sit in a dead connection.
pub(crate) const TOMBSTONE_MS: u64 = 60_000;

/// How much longer the queue's key lives than the lock's: longer than any waiter's pause.
pub(crate) const QUEUE_EXTRA_MS: u64 = 90_000;

// The tombstones expire with the queue's key.
const _: () = assert!(QUEUE_EXTRA_MS >= TOMBSTONE_MS);

/// A placeholder lock token for all clients of other libraries. It marks their place in the queue,
/// and is reported as the holder while the lock is left free for them. No client has this token.
pub(crate) const OTHERS: &str =
    concat!("00000000000000000000000000000000", "@clients%20of%20other%20libraries");

/// The queue member whose score records when an overload ends.
pub(crate) const OVERLOAD: &str = "!overload";

/// The queue member whose presence says that some tickets include a random head start.
pub(crate) const DRAWS: &str = "!overload draws";

/// The queue member that counts the wasted grants since a holder last finished in time. A grant is
/// wasted if its caller's time runs out before the release.
pub(crate) const WASTED: &str = "!overload wasted";

/// How long the lock stays free for other libraries: longer than most of them pause between two
/// polls, which is 50 to 250 ms.
pub(crate) const TURN_MS: u64 = 300;

/// The longest time until the lock is next left free for other libraries, if no waiter saw them
/// take it the last time.
pub(crate) const MAX_REST_US: u64 = 2_000_000;

/// The shortest time until the lock is next left free for other libraries, if no waiter saw them
/// take it the last time.
pub(crate) const MIN_REST_US: u64 = 100_000;
const _: () = assert!(MIN_REST_US <= MAX_REST_US);

/// How long a queue must be busy before the lock is left free for other libraries, if none has been
/// seen using it. These pauses cost the queue 1.5 % of its time.
pub(crate) const UNSEEN_REST_US: u64 = 20_000_000;

/// After other libraries have kept the lock from our waiters, the waiters get an equally long time
/// before the lock is left free for those libraries again. This is the limit of that time.
pub(crate) const MAX_KEPT_US: u64 = 1_000_000;

/// How many waiters are served before the lock is left free for other libraries again.
pub(crate) const WAITERS_BETWEEN: usize = 2;

/// The lowest score of a ticket. A lower score means that the lock is being left free for other
/// libraries, and is the time in milliseconds at which that ends.
pub(crate) const FIRST_TICKET: u64 = 100_000_000_000_000;

/// The most queue entries that one hand-over examines: about 0.5 ms of server time if all are dead.
pub(crate) const MAX_SERVED: usize = 64;

/// A hand-over asks one waiter to poll when the grant ends, in case the new holder is frozen. This
/// is the most queue entries examined to find that waiter if the lock stays within the releasing
/// client, which is known to run. Without a limit, each release could examine thousands of that
/// client's waiters.
pub(crate) const NEAR_WATCH_CANDIDATES: usize = 16;

/// A hand-over asks one waiter to poll when the grant ends. This is the most queue entries examined
/// to find that waiter if the lock passes to a client that may be frozen: about 10 ms of server
/// time.
pub(crate) const FAR_WATCH_CANDIDATES: usize = 4_096;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_round_trip() {
        let to = Channel::new(7);
        let grant_with = |fencing_token| Notification::Grant {
            to: to.clone(),
            token: "ab@h/1".into(),
            fencing_token,
        };
        let grant = grant_with(FencingToken::new(7));
        let unnumbered = grant_with(None);
        let successor_watch = Notification::SuccessorWatch {
            to: to.clone(),
            token: "ab@".into(),
            grant_ttl_ms: 1_000,
            granted: Channel::new(9),
        };
        let free = Notification::Free { to: to.clone() };
        assert_eq!(grant.text(), "g ab@h/1 7");
        assert_eq!(unnumbered.text(), "g ab@h/1");
        assert_eq!(successor_watch.text(), "w ab@ 1000 tenure:0000000000000009");
        assert_eq!(free.text(), "f");
        for notification in [grant, unnumbered, successor_watch, free] {
            assert_eq!(Notification::read(&to, &notification.text()), Some(notification));
        }
        for text in [
            "",
            "g",
            "f x",
            "x ab@",
            "g ab@ ",
            "g ab@ 0",
            "g ab@ x",
            "g ab@ 7 8",
            "w ab@ x c",
            "w ab@ 1",
        ] {
            assert_eq!(Notification::read(&to, text), None, "{text}");
        }
    }

    #[test]
    fn each_lock_has_a_channel_of_its_own() {
        for key in [&b"k"[..], b"{k}", b"\0 \xff"] {
            let channel = Channel::of_lock(&LockKey::new(key).unwrap());
            assert_eq!(channel.as_bytes(), [b"tenure:free:", key].concat());
        }
    }
}
