//! When a sentinel has last heard from its primary.

use std::time::Duration;

use super::host_port::{field, text};
use crate::{Timestamp, script::Answer};

/// What one sentinel knows of its primary's last sign of life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "tests of the client build it")]
pub struct Hearing {
    /// When the sentinel's reply arrived.
    pub reported: Timestamp,
    /// How long the primary had not answered the sentinel's pings by then.
    pub silence: Duration,
    /// Whether this sentinel leads a failover.
    pub is_failing_over: bool,
    /// How many replicas the sentinel knows, including dead ones.
    pub replicas: usize,
}

impl Hearing {
    /// Parses the reply to `SENTINEL MASTER`; `None` if it leaves out the silence.
    #[must_use]
    pub fn read(now: Timestamp, fields: &Answer) -> Option<Self> {
        let silence = text(field(fields, "last-ok-ping-reply")?)?.parse().ok()?;
        let flags = field(fields, "flags").and_then(text).unwrap_or_default();
        let is_failing_over = flags.split(',').any(|flag| flag == "failover_in_progress");
        let replicas = field(fields, "num-slaves").and_then(|count| text(count)?.parse().ok());
        Some(Self {
            reported: now,
            silence: Duration::from_millis(silence),
            is_failing_over,
            replicas: replicas.unwrap_or(0),
        })
    }

    /// The time from the last known sign of life until `now`.
    #[must_use]
    pub fn age(&self, now: Timestamp) -> Duration {
        now.since(self.reported).saturating_add(self.silence)
    }
}
