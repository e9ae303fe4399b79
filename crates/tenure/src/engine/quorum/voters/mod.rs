//! The nodes of a quorum, and which of them may vote.
//!
//! Several nodes guarantee mutual exclusion only if each remembers its grants for as long as the
//! locks are held. A server that restarted without its keys does not. Neither does one whose wall
//! clock was stepped, since TTLs depend on it. And two addresses of one server would count the same
//! grant twice. So a node is *ineligible* until every lease that it may have forgotten has expired.
//! It still gets all requests, and its answers about existing keys are true, but its grants are not
//! votes. A second address of a server does not count at all.
//!
//! Each server's own marker shows whether it may have forgotten locks, even to a client that meets
//! it for the first time. Clock steps and second addresses are found by observation, and concern
//! all locks. How long a node is ineligible depends on the longest TTL that any client uses for the
//! lock.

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
