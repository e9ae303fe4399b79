//! `tenure once` on many hosts at the same moment.

mod hosts;
mod minute;
