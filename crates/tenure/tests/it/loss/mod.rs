//! Losses: what real servers report and refuse, and the result of work.

mod fenced;
mod watched;
mod work;

/// The programs that these tests start, by name.
pub(crate) const PROGRAMS: &[(&str, fn())] = &[];
