//! The life of a lease.

mod outages;
