//! The order of waiters under overload.
//!
//! When waiters time out, a FIFO queue always serves the one closest to its deadline. So once that
//! wastes the lock, each newcomer draws a [`head_start`], unless it can wait long. Exclusion and
//! fencing do not depend on it.

use std::time::Duration;

use crate::Token;

/// The count in the report of a crowd whose callers mostly time out. It begins an overload.
pub const CROWD_TIMEOUTS: u32 = 8;

/// The largest mean of a head start, and the longest that one report prolongs an overload.
pub const MAX_SPREAD: Duration = Duration::from_secs(5);

/// The first digits of a token that neither draws nor is moved by a draw.
pub(crate) const PATIENT: &str = "ffff";

/// A report of callers whose time has run out while they waited for a lock or held it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a report is these two things")]
pub struct Timeouts {
    /// [`CROWD_TIMEOUTS`] or more for a crowd. Less for the reporting caller alone, which counts as a wasted
    /// grant if that caller has the lock. A report of none is ignored.
    pub count: u32,
    /// For how long an overload lasts if this report begins it. Clients derive it from their waits.
    pub longest_wait: Duration,
}

impl Timeouts {
    /// The wait as a node counts it.
    pub(crate) fn wait_ms(self) -> u64 {
        millis(self.longest_wait.min(MAX_SPREAD))
    }
}

/// Draws a head start from the low 16 bits of `random`. It is exponentially distributed with
/// `spread` as its mean, and below 11.1 spreads. A spread counts as at most [`MAX_SPREAD`].
#[must_use]
pub fn head_start(spread: Duration, random: u64) -> Duration {
    let [.., high, low] = random.to_be_bytes();
    spread.min(MAX_SPREAD).mul_f64(multiple(u16::from_be_bytes([high, low])))
}

/// The head start that a node draws for this token when its reply has this spread.
#[must_use]
pub fn head_start_of(token: &Token, spread: Duration) -> Duration {
    head_start(spread, first_digits(token).into())
}

/// Turns the random bits of a [token](crate::wire::token) into those of a caller that can wait long.
#[must_use]
pub const fn patient_bits(random: u128) -> u128 {
    random | 0xffff << 112
}

/// The first digits of a token, from which a node draws.
pub(crate) fn first_digits(token: &Token) -> u16 {
    let digits = token.as_str().get(..4).unwrap_or(PATIENT);
    u16::from_str_radix(digits, 16).unwrap_or(u16::MAX)
}

/// A head start in spreads.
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
