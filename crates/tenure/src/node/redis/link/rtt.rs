//! The round-trip time (RTT) of a link.

use std::time::Duration;

use tenure_core::Timestamp;

/// Statistics of a link's round-trip time. All values are zero before the first sample.
#[derive(Debug, Default)]
pub(super) struct Rtt {
    /// The last sample of this connection.
    pub(super) latest: Duration,
    /// The moving average, which moves by an eighth of each difference, as in TCP (RFC 6298).
    pub(super) smoothed: Duration,
    /// The smallest samples of this period and of the one before. Older ones are forgotten, since
    /// the route may change.
    minimums: [Option<Duration>; 2],
    period_end: Timestamp,
}

impl Rtt {
    pub(super) fn record(&mut self, now: Timestamp, sample: Duration) {
        self.latest = sample;
        self.smoothed =
            if self.smoothed.is_zero() { sample } else { (self.smoothed * 7 + sample) / 8 };
        let [current, previous] = &mut self.minimums;
        if now >= self.period_end {
            *previous = current.take();
            self.period_end = now + PERIOD;
        }
        *current = Some(current.map_or(sample, |min| min.min(sample)));
    }

    /// The smallest recent RTT, which stands for a server without a backlog.
    pub(super) fn min(&self) -> Option<Duration> {
        self.minimums.into_iter().flatten().min()
    }

    /// Returns by how much `took` exceeds the smallest recent RTT.
    pub(super) fn delay_of(&self, took: Duration) -> Duration {
        self.min().map_or(Duration::ZERO, |min| took.saturating_sub(min))
    }
}

const PERIOD: Duration = Duration::from_secs(60);
