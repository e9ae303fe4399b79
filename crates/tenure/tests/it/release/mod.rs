//! Releases that need a real executor.

mod dropped;
