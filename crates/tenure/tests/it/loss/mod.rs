//! Losses: what real servers report and refuse, and the result of work.

mod fenced;
mod watched;
mod work;
