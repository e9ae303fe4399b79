//! The order of waiters under overload.
//!
//! When waiters time out, a FIFO queue always serves the one closest to its deadline, whose time
//! then runs out while it holds the lock. Once grants are wasted in this way, each new waiter is
//! queued as if it had arrived earlier by a random [`head_start`]. Waiters that can wait long get
//! none. Exclusion and fencing do not depend on this order.

use std::time::Duration;

use crate::Token;

/// The count of timeouts that a client reports when it has many callers for one lock (a *crowd*)
/// and most of them time out. Such a report begins an overload.
pub const CROWD_TIMEOUTS: u32 = 8;

/// The upper limit of the mean head start (the *spread*), and the longest time by which one report
/// prolongs an overload.
pub const MAX_SPREAD: Duration = Duration::from_secs(5);

/// The upper bound of a [`head_start`]. Its largest factor is the natural logarithm of 2^16, which is
/// just below 11.1.
pub const MAX_HEAD_START: Duration = Duration::from_millis(MAX_SPREAD.as_secs() * 11_100);

/// The first hex digits of the lock token of a caller that can wait long. Such a caller gets no
/// head start: neither when it joins the queue, nor later when another caller joins behind it.
pub(crate) const PATIENT: &str = "ffff";

/// A report of callers whose time has run out while they waited for a lock or held it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a report is these two things")]
pub struct Timeouts {
    /// The kind of report. [`CROWD_TIMEOUTS`] or more means that most of a client's many callers
    /// time out. A lower value means that only the reporting caller timed out; if it holds the
    /// lock, the node records a wasted grant. Zero is ignored.
    pub count: u32,
    /// How long an overload lasts if this report begins it. Clients derive it from how long their
    /// callers wait.
    pub longest_wait: Duration,
}

impl Timeouts {
    /// Returns `longest_wait` in milliseconds, limited to `MAX_SPREAD`.
    pub(crate) fn wait_ms(self) -> u64 {
        millis(self.longest_wait.min(MAX_SPREAD))
    }
}

/// Draws a head start from the low 16 bits of `random`. It is exponentially distributed with
/// `spread` as its mean, and less than 11.1 times that mean. `spread` is limited to [`MAX_SPREAD`].
#[must_use]
pub fn head_start(spread: Duration, random: u64) -> Duration {
    let [.., high, low] = random.to_be_bytes();
    let head_start = spread.min(MAX_SPREAD).mul_f64(multiple(u16::from_be_bytes([high, low])));
    debug_assert!(head_start <= MAX_HEAD_START, "a patient caller outlasts every head start");
    head_start
}

/// Returns the head start that a node draws for this lock token when the mean head start is
/// `spread`.
#[must_use]
pub fn head_start_of(token: &Token, spread: Duration) -> Duration {
    head_start(spread, first_digits(token).into())
}

/// Marks the random bits of a [token](crate::wire::token) as those of a caller that can wait long,
/// and so draws no head start.
#[must_use]
pub const fn patient_bits(random: u128) -> u128 {
    random | 0xffff << 112
}

/// Returns the first four hex digits of a lock token, from which a node computes the head start.
pub(crate) fn first_digits(token: &Token) -> u16 {
    let digits = token.as_str().get(..4).unwrap_or(PATIENT);
    u16::from_str_radix(digits, 16).unwrap_or(u16::MAX)
}

/// Maps 16 random bits to an exponentially distributed factor with mean 1. Multiply it by the mean
/// head start.
pub(crate) fn multiple(random: u16) -> f64 {
    (65_536.0 / (1.0 + f64::from(random))).ln()
}

pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn head_starts_have_the_spread_as_their_mean_and_a_limit() {
        let spread = Duration::from_secs(1);
        let all = || (0..=0xffff).map(|random| head_start(spread, random));
        assert_eq!((all().sum::<Duration>() / 0x1_0000).as_millis(), 999);
        assert_eq!(all().min(), Some(Duration::ZERO));
        assert_eq!(all().max().unwrap().as_millis(), 11_090);
        assert_eq!(head_start(Duration::MAX, 0).as_millis(), 55_451);
    }
}
