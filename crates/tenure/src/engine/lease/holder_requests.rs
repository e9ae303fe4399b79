//! What a holder is told when it extends or revalidates its lease.
//!
//! A lease that expired by the local clock may still have its key on the servers. Only a request
//! with the lease's own lock token can create that key. So if a renewal succeeds on nodes where no
//! such request was still in flight, the key has existed all along. `revalidate` sends such a
//! renewal, and restores the lease if it succeeds.
//!
//! In both functions, the future `renewal` asks the servers to raise the TTL. The future is lazy,
//! and yields `None` if the holder has released the lease in the meantime.

use tenure_core::LossReason;

use super::{
    cell::Leased,
    key_state::Verdict,
    table::{LeaseDetails, Leases},
};
use crate::error::{ExtendError, RevalidateError};

impl<D: LeaseDetails> Leases<D> {
    pub(in crate::engine) async fn extend(
        &self,
        (id, cell): &Leased,
        renewal: impl Future<Output = Option<Verdict>>,
    ) -> Result<(), ExtendError> {
        let not_held = |reason| Err(ExtendError::NotHeld(cell.lost_by(reason)));
        if let Some(reason) = self.lost(*id) {
            return not_held(reason);
        }
        match renewal.await {
            Some(Verdict::Indeterminate(errors)) => {
                Err(ExtendError::Unconfirmed(errors.of_lock(cell.key())))
            }
            _ => self.lost(*id).map_or(Ok(()), not_held),
        }
    }

    pub(in crate::engine) async fn revalidate(
        &self,
        (id, cell): &Leased,
        renewal: impl Future<Output = Option<Verdict>>,
    ) -> Result<(), RevalidateError> {
        let not_held = |reason| Err(RevalidateError::NotHeld(cell.lost_by(reason)));
        if let Some(reason) = self.final_loss(*id) {
            return not_held(reason);
        }
        match renewal.await {
            Some(Verdict::Indeterminate(errors)) => {
                Err(RevalidateError::Unconfirmed(errors.of_lock(cell.key())))
            }
            Some(Verdict::Gone | Verdict::AlreadyReleased) => not_held(LossReason::Gone),
            Some(Verdict::Other(holder)) => not_held(LossReason::Taken { holder }),
            Some(Verdict::Ours) | None => self.lost(*id).map_or(Ok(()), not_held),
        }
    }
}
