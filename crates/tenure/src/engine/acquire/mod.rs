//! Acquisitions, for both protocols.
//!
//! ```text
//! caller         serves one call: by its own attempts, or from a local queue
//! shared_entry   acquires for the callers of a local queue
//! attempts       attempts, decides and pauses until the lock is held
//! ```

mod acquisition;
mod attempts;
mod caller;
mod decision;
mod distance;
mod shared_entry;

#[cfg(test)]
pub(super) use self::caller::acquire;
pub(super) use self::{
    acquisition::{Acquiring, Acquisition, discard, token_for},
    attempts::{Applicant, until_settled},
    caller::begin,
    decision::{Decision, Progress, Retry, must_ask_again},
};
