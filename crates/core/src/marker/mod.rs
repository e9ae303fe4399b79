//! The marker, by which a client that meets a server for the first time can tell whether it may
//! have forgotten locks.
//!
//! Several servers guarantee mutual exclusion only if each remembers its grants. So each server has
//! a *marker*: a string without a TTL that records the server's identity. If the marker is missing
//! or records another identity, the server may have lost keys. It is then *closed*: its grants do
//! not count as votes until every lock that it may have forgotten has expired, both by the server's
//! clock and by the clock of its clients.
//!
//! `crates/sim` model-checks this rule, and finds the errors in simpler ones.

mod history;
#[cfg(test)]
mod tests;
mod text;

use std::time::Duration;

pub(crate) use self::history::RECEIPT_KEY;
pub use self::history::ReplicaHistory;
use crate::{Drift, Ttl};

/// The key of the marker in each database of a server. No lock may use it.
pub const MARKER_KEY: &[u8] = b"tenure:marker";

/// The longest span, 2^53 - 1 ms, since scripts compute in doubles. A marker that an operator opens
/// gets this value, and so allows locks of every TTL.
const EVERY_SPAN_MS: u64 = (1 << 53) - 1;

/// The contents of a marker.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "all that the text says")]
pub struct Marker {
    /// The database in which it was written.
    pub database: u64,
    /// The server's `master_replid` when it was written.
    pub replid: String,
    /// The server may grant locks with at most this span.
    pub allowed_ms: u64,
    /// The longest span that any client has asked for. It never falls.
    pub longest_ms: u64,
    /// The longest span that was asked for before the marker was closed. Every lock waits at least
    /// this long.
    pub floor_ms: u64,
    /// Why it was last closed.
    pub cause: MarkerCause,
    /// The server's `run_id` when it was written.
    pub run_id: String,
    /// When it was closed, by the server's wall clock, in milliseconds since the epoch.
    pub since_ms: u64,
    /// When it was closed, by the clients' wall clock, in milliseconds since the epoch.
    pub client_since_ms: u64,
}

/// Why a marker was closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "a marker was there or it was not")]
pub enum MarkerCause {
    /// There was no marker: the server is new, or its data was deleted.
    New,
    /// There was a marker with another identity, after a restart, a replication or `SWAPDB`.
    Changed,
}

/// The identity that a server reports. It gets a new `replid` at each start, at each promotion, and
/// when its first replica attaches.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "what the rule compares")]
pub struct ServerIdentity {
    /// `master_replid` of `INFO replication`.
    pub replid: String,
    /// Whether `master_replid2` is not zero: the server was a replica, or continues the data of
    /// another.
    pub has_second_replid: bool,
    /// `run_id` of `INFO server`.
    pub run_id: String,
}

/// The value at the marker's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "what scripts distinguish")]
pub enum MarkerFound<'a> {
    /// No key.
    Nothing,
    /// A string.
    Text(&'a [u8]),
    /// A value of another type. It is not ours, so it is not overwritten.
    OtherType,
}

/// What a client sends to check the marker, with each request whose answer may count as a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "the arguments of the scripts")]
pub struct MarkerCheck {
    /// How long a forgotten lock of this name may still be held: the longest TTL that any client
    /// uses for it, plus the clock drift, in milliseconds.
    pub span_ms: u64,
    /// The client's wall clock, in milliseconds since the epoch.
    pub client_ms: u64,
    /// The database that the client has selected.
    pub database: u64,
    /// Whether the server keeps its keys over a restart, as its address says.
    pub is_durable: bool,
    /// What the check may write.
    pub mode: MarkerMode,
}

/// What a check may write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "tests face all of them")]
pub enum MarkerMode {
    /// Whatever the rule requires.
    Check,
    /// Nothing. The answer is the same as for [`MarkerMode::Check`].
    Peek,
    /// An operator declares that a server without a marker has forgotten no lock, which opens the
    /// server.
    Open,
}

/// Whether a server's grants count as votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "every caller must face every answer")]
pub enum Eligibility {
    /// They count.
    Eligible,
    /// They count from now on, since this request opened the server for the operator.
    Opened,
    /// They do not count.
    Closed(Closure),
}

/// Why a server is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "every caller must face every answer")]
pub enum Closure {
    /// The server may have forgotten locks. They will have expired after this time.
    Forgetful(MarkerCause, Duration),
    /// The server hides its identity: `INFO` is not permitted in scripts.
    Hidden,
    /// The value at [`MARKER_KEY`] is not a marker, or cannot be read.
    Unusable,
}

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MarkerVerdict {
    /// Whether the server's grants count as votes.
    pub eligibility: Eligibility,
    /// The text to write to [`MARKER_KEY`], if any.
    pub marker: Option<String>,
    /// The text to write to [`ReplicaHistory::RECEIPT_KEY`], if any.
    pub receipt: Option<String>,
}

impl MarkerCheck {
    /// How long a forgotten lock with at most this TTL may still be held.
    #[must_use]
    pub fn span(longest: Ttl) -> Duration {
        longest.get() + Drift::of(longest).get()
    }

    /// Turns this check into an operator's declaration that no forgotten lock is held any more:
    /// [`MarkerMode::Open`] with a span of zero. It opens the server whatever closed it, and
    /// withdraws the longest span that was declared before.
    #[must_use]
    pub const fn reopening(self) -> Self {
        Self { span_ms: 0, mode: MarkerMode::Open, ..self }
    }

    /// Checks the marker of a server with this identity (`None` if it is hidden) at `now_ms` by the
    /// server's wall clock. Returns the answer, and the text to write to the marker's key, if any.
    #[must_use]
    pub fn judge(
        &self,
        found: MarkerFound<'_>,
        server: Option<&ServerIdentity>,
        now_ms: u64,
    ) -> (Eligibility, Option<String>) {
        let text = match found {
            MarkerFound::OtherType => return (Eligibility::Closed(Closure::Unusable), None),
            MarkerFound::Text(text) => Some(text),
            MarkerFound::Nothing => None,
        };
        let Some(server) = server else { return (Eligibility::Closed(Closure::Hidden), None) };
        let is_open = |words| text::is_open(words, self.database, &server.replid, self.span_ms);
        if text.is_some_and(is_open) {
            return (Eligibility::Eligible, None);
        }
        let before = text.and_then(Marker::read);
        let mut marker = match before {
            Some(marker) if self.vouches(&marker, server) => {
                let (replid, run_id) = match marker.replid == server.replid {
                    true => (marker.replid, marker.run_id),
                    false => (server.replid.clone(), server.run_id.clone()),
                };
                Marker { replid, run_id, ..marker }
            }
            before => {
                let longest_ms = before.map_or(0, |marker| marker.longest_ms);
                let cause = if text.is_some() { MarkerCause::Changed } else { MarkerCause::New };
                Marker {
                    cause,
                    allowed_ms: 0,
                    longest_ms,
                    floor_ms: longest_ms,
                    database: self.database,
                    replid: server.replid.clone(),
                    run_id: server.run_id.clone(),
                    since_ms: now_ms,
                    client_since_ms: self.client_ms,
                }
            }
        };
        let eligibility = self.open(&mut marker, now_ms);
        let written = marker.to_string();
        let is_written = self.mode != MarkerMode::Peek && text != Some(written.as_bytes());
        (eligibility, is_written.then_some(written))
    }

    /// Whether the marker proves that this server has forgotten nothing since it was written.
    ///
    /// After a restart, a durable server has its old marker, a new `run_id` and no second `replid`.
    /// A new `replid` under the same `run_id` means that the server was a replica in the meantime.
    fn vouches(&self, marker: &Marker, server: &ServerIdentity) -> bool {
        let has_restarted = marker.run_id != server.run_id && !server.has_second_replid;
        marker.database == self.database
            && (marker.replid == server.replid || self.is_durable && has_restarted)
    }

    /// Opens the marker for this span if enough time has passed by both clocks.
    fn open(&self, marker: &mut Marker, now_ms: u64) -> Eligibility {
        marker.longest_ms = marker.longest_ms.max(self.span_ms);
        if self.span_ms <= marker.allowed_ms {
            return Eligibility::Eligible;
        }
        if self.mode == MarkerMode::Open && marker.cause == MarkerCause::New {
            marker.allowed_ms = EVERY_SPAN_MS;
            return Eligibility::Opened;
        }
        let needed = self.span_ms.max(marker.floor_ms);
        // If a clock was set back, its wait starts again now. So no client waits longer than
        // `needed` after its first check.
        marker.since_ms = marker.since_ms.min(now_ms);
        marker.client_since_ms = marker.client_since_ms.min(self.client_ms);
        let of_server = now_ms - marker.since_ms;
        let passed = of_server.min(self.client_ms - marker.client_since_ms);
        if passed >= needed {
            marker.allowed_ms = needed;
            return Eligibility::Eligible;
        }
        let left = Duration::from_millis(needed - passed);
        Eligibility::Closed(Closure::Forgetful(marker.cause, left))
    }
}
