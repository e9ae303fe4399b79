//! Shows measured durations in messages.

use std::{fmt, time::Duration};

/// A duration that was measured, or computed from a measurement. It is shown rounded down to whole
/// milliseconds, or to whole microseconds if it is shorter than a millisecond.
///
/// Show a user's own setting with `{:?}` instead, which is exact.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Measured(pub(crate) Duration);

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(exact) = *self;
        let rounded = if exact < Duration::from_millis(1) {
            Duration::from_micros(exact.subsec_micros().into())
        } else {
            Duration::new(exact.as_secs(), exact.subsec_millis() * 1_000_000)
        };
        write!(f, "{rounded:?}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_measured_duration_is_shown_rounded_down() {
        for (nanos, expected) in [
            (312_456, "312µs"),
            (1_000_000, "1ms"),
            (249_999_999, "249ms"),
            (1_023_445_928, "1.023s"),
            (30_000_400_000, "30s"),
        ] {
            assert_eq!(Measured(Duration::from_nanos(nanos)).to_string(), expected);
        }
    }
}
