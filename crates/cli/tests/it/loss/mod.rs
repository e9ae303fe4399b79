//! The lock is lost while the command runs: the command and its descendants end in time.

mod descendants;
mod outside_group;
mod reported;
mod rights;
