//! Requests to one primary that leave no lease behind: inspections, records of jobs, and reports.

use std::rc::Rc;

use tenure_core::{Inspection, LockKey, Policy, Recorded, RenewRequest, RenewalAnswer, Token, Ttl};

use super::PrimaryProtocol;
use crate::{
    clock,
    engine::{
        acquire::Acquiring as _,
        command::RecordRead,
        limits::MAX_LIMIT,
        marker_use::MarkerUse,
        ops::{self, Recipient as _, StoredRecord},
        protocol::{Answering, Inspecting, blank_report},
        quorum,
        unconfirmed::until_confirmed,
    },
    error::{NodeError, NodeErrors},
    report::NodeReport,
};

impl Inspecting for PrimaryProtocol {
    fn inspect(&self, inspect: ops::Inspect, _: Ttl) -> Answering<Result<Inspection, NodeErrors>> {
        let answer = self.node.ask(inspect, MAX_LIMIT);
        Box::pin(async move { Ok(answer.await?) })
    }

    fn read_record(
        &self,
        read: ops::ReadRecord,
        _since: Option<Ttl>,
    ) -> Answering<Result<RecordRead, NodeErrors>> {
        let node = Rc::clone(&self.node);
        let key = read.key.clone();
        let answer = node.ask(read, MAX_LIMIT);
        Box::pin(async move {
            let StoredRecord { record, wall_us } = answer.await?;
            let evicted =
                if record.is_none() { node.link(Some(&key)).evicted_record() } else { None };
            let evicted = NodeErrors::of(evicted);
            Ok(RecordRead {
                record,
                wall_us,
                answered: clock::now(),
                is_missing_somewhere: false,
                doubt: None,
                evicted,
            })
        })
    }

    fn write_record(&self, write: ops::WriteRecord) -> Answering<Result<Recorded, NodeErrors>> {
        let answer = self.node.ask(write, MAX_LIMIT);
        Box::pin(async move { Ok(answer.await?) })
    }

    fn report(
        self: &Rc<Self>,
        key: Option<LockKey>,
        _: Ttl,
        trial: Option<Token>,
        _awaits_all: bool,
    ) -> Answering<Vec<NodeReport>> {
        let policy = self.adapt(Policy::default());
        let trial = key.clone().zip(trial).map(|(key, it)| ops::Release::new(key, it, policy));
        let ttl = self.trial_ttl(key.as_ref());
        let probe = trial.as_ref().map_or(ops::Probe::CLOCK, |it| ops::Probe::trial(it, ttl, None));
        let answer = self.node.ask(probe, MAX_LIMIT);
        let inspect = key.clone().map(|key| ops::Inspect::with_entries(key, false));
        let inspection = inspect.map(|inspect| self.node.ask(inspect, MAX_LIMIT));
        let primary = Rc::clone(self);
        Box::pin(async move {
            let mut answer = answer.await;
            let mut acknowledgement = Ok(true);
            if let Some(release) = trial {
                if answer.is_ok() {
                    acknowledgement = primary.acknowledge_trial(&release, ttl).await;
                }
                answer = primary.end_trial(release, ttl, answer).await;
            }
            let node = &primary.node;
            let mut report = blank_report(node, key.as_ref(), answer.is_ok(), MAX_LIMIT).await;
            report.is_inconclusive = matches!(acknowledgement, Ok(false));
            report.trouble = answer.and(acknowledgement).err();
            if let Some((key, inspection)) = key.clone().zip(inspection)
                && let Ok(Inspection { fault: Some(fault), .. }) = inspection.await
            {
                report.trouble.get_or_insert_with(|| NodeError::of_fault(node.name(), fault, &key));
            }
            // Ask last, since in a cluster only the inspection has reached the lock's primary.
            let evicting = || Rc::clone(node).link(key.as_ref()).eviction_refusal();
            report.trouble = report.trouble.or_else(evicting);
            vec![report]
        })
    }

    /// Opens the server's marker. A single primary needs none, but an operator may prepare a server
    /// that will join a quorum.
    fn open_markers(&self, max_ttl: Ttl, marker_use: MarkerUse) -> Answering<Vec<NodeReport>> {
        quorum::prepare_voter(&self.node, &self.address, max_ttl, marker_use)
    }
}

impl PrimaryProtocol {
    /// Returns the TTL for a trial acquisition: the shortest possible, unless the lock may have to
    /// last until a renewal that replicas acknowledge.
    fn trial_ttl(&self, key: Option<&LockKey>) -> Ttl {
        let owner = key.and_then(|key| self.node.owner_of(key));
        if owner.map_or_else(|| self.node.is_server(), |owner| owner.has_replicas) {
            return Ttl::new(MAX_LIMIT).unwrap_or(Ttl::MIN_TTL);
        }
        Ttl::MIN_TTL
    }

    /// Has replicas acknowledge a trial as they would a grant. `false` if it did not get the lock.
    async fn acknowledge_trial(&self, trial: &ops::Release, ttl: Ttl) -> Result<bool, NodeError> {
        if !self.link(&trial.key).needs_acknowledgement() {
            return Ok(true);
        }
        let renewal = RenewRequest {
            key: trial.key.clone(),
            token: trial.token.clone(),
            ttl,
            retention: None,
        };
        let ask = || self.node.ask(ops::RenewOne(renewal.clone()), MAX_LIMIT);
        let answer = until_confirmed(&self.context.timers, ask).await?;
        Ok(answer == RenewalAnswer::Renewed)
    }

    /// Releases the lock after a trial. Returns the error of the trial, or that of the release.
    async fn end_trial(
        self: &Rc<Self>,
        release: ops::Release,
        ttl: Ttl,
        mut answer: Result<(), NodeError>,
    ) -> Result<(), NodeError> {
        let expiry = clock::now() + ttl.get();
        if answer.is_ok() {
            answer = self.node.ask(release.clone(), MAX_LIMIT).await.map(drop);
        }
        if answer.as_ref().is_err_and(NodeError::may_be_applied) {
            self.undo(release.with_tombstone(), expiry);
        }
        answer
    }
}
