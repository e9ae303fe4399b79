//! The attempt of a caller that has been blocked for a TTL, as on a busy event loop.
//!
//! The other instances have had their turn by then, so the caller keeps its next grant: if it is
//! the only instance, and blocked at every step, it would otherwise never run the job. Each request
//! may cost it another block, so the engine makes all those before the start.

use std::ops::ControlFlow::{self, Break, Continue};

use super::{
    Once,
    attempt::Claim,
    call::Call,
    grant::{GrantTerms, has_ended},
};
use crate::{
    clock,
    engine::{ONE_ATTEMPT, RecordRead},
    error::AcquireError,
    lock::Lock,
};

impl Lock {
    /// Whether the call has forfeited a grant, or sees only after a TTL that the job was not done.
    pub(super) fn was_blocked(&self, call: &Call<'_>, read: &RecordRead) -> bool {
        let is_stale = clock::now().since(read.answered) >= self.options.ttl;
        call.has_forfeited || is_stale && !matches!(call.decide(read), Ok(Break(Once::Done(_))))
    }

    /// Like `claim` with a new read, but on the engine's thread. It does not wait for the lock,
    /// since a grant that is kept must not come long after the caller's last step.
    pub(super) async fn claim_on_engine(
        &self,
        call: &mut Call<'_>,
    ) -> Result<ControlFlow<Once, Claim>, AcquireError> {
        call.has_forfeited = false;
        let lock = self.clone();
        let key = call.key.clone();
        let period = call.period.clone();
        let name = call.name.clone();
        let withdrawal = call.withdrawal.clone();
        let Call { began_us, max_outage, answered, .. } = *call;
        let work = async move |_| {
            let new = Call::new(&key, &period, &name, began_us);
            let mut call = Call { withdrawal, max_outage, answered, ..new };
            let terms = GrantTerms { wait: ONE_ATTEMPT, must_be_collected: false, max_outage };
            let claimed = match lock.read_for_run(&name, None).await {
                Ok(read) => lock.claim(&mut call, &read, terms).await,
                Err(error) => Err(error),
            };
            (claimed, call.seen, call.answered)
        };
        let Some((claimed, seen, answered)) = self.engine.with_nodes(work).await else {
            return Err(AcquireError::EngineStopped { key: call.key.clone() });
        };
        call.seen = seen;
        call.answered = answered;
        match claimed? {
            Continue(claim) if has_ended(&claim.guard) => Ok(Break(Once::Running(None))),
            claimed => Ok(claimed),
        }
    }
}
