//! What a caller is told at its deadline, if no attempt of its own has given it a result.

use std::{rc::Rc, time::Duration};

use tenure_core::Timestamp;

use super::{acquisition::Acquiring, caller::Caller};
use crate::{
    clock,
    engine::{
        command::Acquired,
        limits::LAST_TRY,
        local_queue::{Observation, RECENT},
    },
    error::{AcquireError, NoQuorum, NodeError, NodeErrorKind},
    measured::Measured,
};

impl<P: Acquiring> Caller<'_, P> {
    /// Returns the result for a caller at its deadline, or `None` if it should make a last attempt
    /// itself. A caller that the local queue has not admitted gets the outcome of an admitted
    /// caller's attempt instead.
    pub(super) async fn answer_at(
        &self,
        deadline: Timestamp,
        may_start: bool,
    ) -> Option<Result<Acquired, AcquireError>> {
        let (queue, member) = self.membership.get()?;
        if !may_start {
            return Some(self.without_answer(self.why_unsent()));
        }
        // During a backoff, give up without a last attempt if the lock was recently seen held. The
        // attempt would cost the slow server another script, and would often show nothing new.
        if self.next_start().is_some()
            && let Some(evidence) = self.evidence()
        {
            return Some(self.give_up(&evidence));
        }
        if queue.gate.is_overloaded()
            && let Some(latest) = queue.gate.latest()
            && deadline.since(latest.at) < RECENT
            && (latest.outcome.is_ok() || !member.is_admitted())
        {
            return Some(self.give_up(&latest));
        }
        if member.is_admitted() {
            return None;
        }
        queue.gate.begin_last_try(member);
        let timers = &self.protocol.context().timers;
        timers.within_limit(clock::now() + LAST_TRY, member.admitted_or_answered()).await;
        if let Some(observation) = member.take_last_try() {
            return Some(self.give_up(&observation));
        }
        if member.is_admitted() {
            return None;
        }
        let error = NodeError::new(self.protocol.name(), NodeErrorKind::TimedOut)
            .with_source(format!("no answer within {LAST_TRY:?}, at the end of the wait"));
        Some(self.without_answer(error))
    }

    /// Returns the local queue's latest observation if it shows that the lock is held. With it, a
    /// caller can report "busy" without a reply of its own. Returns `None` if the observation is
    /// too old, or the server has stopped answering.
    pub(super) fn evidence(&self) -> Option<Rc<Observation>> {
        let (queue, _) = self.membership.get()?;
        let latest = queue.gate.latest().filter(|latest| latest.outcome.is_ok())?;
        let is_current = clock::now().since(latest.at) < MAX_AGE;
        (is_current && !self.backlog().is_silent).then_some(latest)
    }

    fn without_answer(&self, error: NodeError) -> Result<Acquired, AcquireError> {
        if let Some(evidence) = self.evidence() {
            return self.give_up(&evidence);
        }
        Err(AcquireError::NoQuorum(NoQuorum::new(0, self.protocol.quorum().needed(), vec![error])))
    }

    fn give_up(&self, observation: &Observation) -> Result<Acquired, AcquireError> {
        let held = match &observation.outcome {
            Ok(held) => held.clone(),
            Err(failure) => return Err(AcquireError::NoQuorum(failure.duplicate())),
        };
        let is_own = *observation.is_own.get_or_init(|| self.protocol.holds(&self.request.key));
        let is_at_call_limit = self.protocol.is_at_call_limit(&self.request.key);
        Ok(Acquired::Held { held, waited: self.waited(), is_own, is_at_call_limit })
    }

    /// The error of a caller whose time has ended during a backoff.
    fn why_unsent(&self) -> NodeError {
        let backlog = self.backlog();
        let name = self.protocol.name();
        let error = if backlog.is_silent {
            NodeError::new(name, NodeErrorKind::TimedOut)
        } else {
            let error = NodeError::new(name, NodeErrorKind::Overloaded);
            error.reworded(Some("is slow"), "wait longer, or reduce the server's load")
        };
        let delay = Measured(backlog.delay);
        error.with_source(format!("its answers are {delay} late, so this call has sent nothing"))
    }
}

/// How long after the lock was last seen held a caller may still report "busy" without a reply of
/// its own. With only 250 ms, a tenth of the calls in a flash sale would end as unavailable if each
/// script takes a millisecond.
const MAX_AGE: Duration = Duration::from_secs(2);
