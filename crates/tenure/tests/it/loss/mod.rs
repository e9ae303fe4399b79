//! Losses: what real servers report and refuse, and the result of work.

mod watched;
mod work;
