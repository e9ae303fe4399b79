//! Model checker for periodic jobs, with clients that decide by the real
//! [`JobDecision`](tenure_core::JobDecision), a lock, and the record of the last run.
//!
//! # What can happen
//!
//! A client reads the record. If the job is due, it acquires the lock, reads the record again,
//! records the start, runs the job, records the result, and releases the lock. It may die before
//! each step. The lock's key may expire at any time without its holder noticing. Time moves from
//! one period to the next. A client may still see any earlier period, since a server's clock may be
//! set back, and with several servers two clients may use different clocks.
//!
//! # What must hold
//!
//! The job begins at most once in a period, plus once for each retry. It never begins after its
//! success was recorded ([`Kind::RanTwice`]).
//!
//! [`Kind::RanTwice`]: crate::Kind::RanTwice

#[cfg(test)]
mod calendars;
mod model;
#[cfg(test)]
mod quorum;
mod state;
#[cfg(test)]
mod time_zones;

pub use state::{PeriodsConfig, PeriodsFlaw};

use self::model::PeriodsModel;
use crate::{Limits, Report, search::search_world};

/// Searches all states breadth first, so a violation is found with the fewest steps.
#[must_use]
pub fn search_periods(config: PeriodsConfig, limits: Limits) -> Report {
    search_world(&PeriodsModel(config), limits, state::print)
}
