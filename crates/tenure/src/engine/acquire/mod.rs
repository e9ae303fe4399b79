//! Acquisitions, for both protocols.
//!
//! ```text
//! call       runs one call
//! caller     has it wait at the gate of its local queue
//! backoff    delays its first attempt at a slow server
//! deadline   tells it "busy" or "unavailable" if it has no answer of its own
//! attempts   attempts, decides and pauses until the lock is held
//! ```

mod acquisition;
mod attempts;
mod backoff;
mod call;
mod caller;
mod deadline;
mod decision;
mod distance;

#[cfg(test)]
pub(super) use self::call::acquire;
pub(super) use self::{
    acquisition::{Acquiring, Acquisition, discard, token_for},
    attempts::until_settled,
    call::begin,
    caller::Caller,
    decision::{Decision, Progress, Retry, must_ask_again},
};
