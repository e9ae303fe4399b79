//! The nodes of a quorum, and which of them may vote.
//!
//! A quorum guarantees mutual exclusion only if each node remembers its grants for as long as the
//! locks are held. A server may forget them if it restarts without its keys, or if its wall clock
//! is stepped, since TTLs depend on that clock. Such a node is *ineligible* until every lease that
//! it may have forgotten has expired. It still gets all requests, and its answers about existing
//! keys are true, but its grants are not votes. A second address of the same server never counts,
//! since one grant would be counted twice.
//!
//! Each server's own marker shows whether it may have forgotten locks, even to a client that meets
//! it for the first time. Each client detects clock steps and second addresses by itself, and they
//! concern all locks. How long a node is ineligible depends on the longest TTL that any client uses
//! for the lock.

mod clock_steps;
mod gather;
mod nodes;
mod record;
#[cfg(test)]
mod tests;

pub(super) use self::{
    gather::{Answers, each, each_until, each_with_grace},
    nodes::{Checked, Voter, Voters},
};
