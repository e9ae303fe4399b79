//! Acquisitions, for both protocols.
//!
//! ```text
//! caller     serves one call, which waits at the gate of its local queue
//! attempts   attempts, decides and pauses until the lock is held
//! ```

mod acquisition;
mod attempts;
mod caller;
mod decision;
mod distance;
mod slow_server;

#[cfg(test)]
pub(super) use self::caller::acquire;
pub(super) use self::{
    acquisition::{Acquiring, Acquisition, discard, token_for},
    attempts::until_settled,
    caller::{Caller, begin},
    decision::{Decision, Progress, Retry, must_ask_again},
};
