//! The lock is lost while the command runs: the command and its descendants end in time.

mod before_start;
mod descendants;
mod outside_group;
mod reported;
mod rights;
