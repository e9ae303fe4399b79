//! Requests to a quorum that leave no lease behind, and the state of a lock on a majority.

use std::rc::Rc;

use tenure_core::{
    FencingToken, Inspection, LockKey, MarkerMode, NodeId, Quorum, Recorded, Source, Token, Ttl,
    is_far_ahead, wire,
};

use super::{QuorumProtocol, majority::most_frequent, records, report};
use crate::{
    engine::{
        command::RecordRead,
        limits::MAX_LIMIT,
        marker_use::MarkerUse,
        ops,
        protocol::{Answering, Inspecting},
    },
    error::{NodeError, NodeErrors},
    report::NodeReport,
};

impl Inspecting for QuorumProtocol {
    fn inspect(
        &self,
        inspect: ops::Inspect,
        max_ttl: Ttl,
    ) -> Answering<Result<Inspection, NodeErrors>> {
        let answers = self.voters.ids().map(|id| self.inspect_at(id, &inspect, max_ttl)).collect();
        self.voters.until_certain(answers, |quorum, answers| {
            merge_inspections(quorum, answers.iter().flatten().cloned().collect())
        })
    }

    fn read_record(
        &self,
        read: ops::ReadRecord,
        since: Option<Ttl>,
    ) -> Answering<Result<RecordRead, NodeErrors>> {
        records::read(&self.voters, &read, since)
    }

    fn write_record(&self, write: ops::WriteRecord) -> Answering<Result<Recorded, NodeErrors>> {
        self.voters.until_certain(self.voters.ask_all(&write, MAX_LIMIT), records::merge_writes)
    }

    fn report(
        self: &Rc<Self>,
        key: Option<LockKey>,
        max_ttl: Ttl,
        trial: Option<Token>,
        awaits_all: bool,
    ) -> Answering<Vec<NodeReport>> {
        report::examine(self, key, max_ttl, trial, awaits_all)
    }

    fn open_markers(&self, max_ttl: Ttl, marker_use: MarkerUse) -> Answering<Vec<NodeReport>> {
        report::open_markers(&self.voters, max_ttl, marker_use)
    }
}

impl QuorumProtocol {
    /// Inspects the lock at one node. Unless stale answers will do, it is an error if an ineligible
    /// node reports the lock as free: it may have forgotten the holder.
    fn inspect_at(
        &self,
        id: NodeId,
        inspect: &ops::Inspect,
        max_ttl: Ttl,
    ) -> Answering<Result<Inspection, NodeError>> {
        let voters = Rc::clone(&self.voters);
        let inspection = voters.ask(id, inspect.clone(), MAX_LIMIT);
        if inspect.allow_stale {
            return Box::pin(inspection);
        }
        // Read the marker after the inspection, in case the node loses its data in between.
        let peek = MarkerMode::Peek.into();
        let marker = voters.ask_with_marker(id, ops::Probe::CLOCK, max_ttl, peek, MAX_LIMIT);
        Box::pin(async move {
            let inspection = inspection.await?;
            if inspection.held.is_none() {
                voters.judge_checked(id, max_ttl, marker.await?)?;
            }
            Ok(inspection)
        })
    }
}

/// Merges the nodes' inspections into the lock's state on a majority. Returns `None` if that
/// depends on nodes that have not answered. If no holder can have a majority, the lock is reported
/// as free, since keys on a minority will soon be released or expire.
pub(in crate::engine) fn merge_inspections(
    quorum: Quorum,
    mut inspections: Vec<Inspection>,
) -> Option<Inspection> {
    let holder_of = |one: &Inspection| one.held.as_ref().map(|held| held.holder.clone());
    let (most, count) = most_frequent(inspections.iter().filter_map(holder_of).collect());
    let silent = quorum.nodes() - inspections.len();
    let holder = if count >= quorum.needed() { most } else { None };
    if holder.is_none() && count + silent >= quorum.needed() {
        return None;
    }
    let spare = quorum.nodes() - quorum.needed();
    let fault = inspections.iter().filter_map(|one| one.fault).nth(spare);
    let mut sources = inspections.iter().map(|one| one.source);
    let source = sources.find(|source| *source != Source::Primary).unwrap_or(Source::Primary);
    inspections.retain(|one| holder.is_none() || holder_of(one) == holder);
    let held = holder.is_some().then(|| {
        // The shortest TTL that a majority still has.
        let mut held: Vec<_> = inspections.iter().filter_map(|one| one.held.clone()).collect();
        held.sort_by_key(|held| (held.ttl_left.get().is_none(), held.ttl_left.get()));
        held.swap_remove(held.len() - quorum.needed())
    });
    let is_near =
        |last: &FencingToken, one: &Inspection| !is_far_ahead(*last, None, wire::wall_us(one));
    let mut counters: Vec<_> = inspections
        .iter()
        .map(|one| one.last_number.filter(|last| holder.is_some() || is_near(last, one)))
        .collect();
    counters.sort_unstable();
    // If the lock is held, take the largest fencing token that a majority has reached, which is the
    // holder's. A larger one comes from a node outside that majority. If the lock is free, take the
    // largest that is not far ahead of its node's clock.
    let rank = if holder.is_some() { quorum.needed() } else { 1 };
    let last_fencing_token =
        counters.len().checked_sub(rank).and_then(|index| counters.get(index).copied().flatten());
    // The median clock, so that one wrong clock of three does not distort ages.
    let mut clocks: Vec<_> = inspections.iter().map(wire::wall_us).collect();
    clocks.sort_unstable();
    let wall_us = clocks.get(clocks.len() / 2).copied().unwrap_or_default();
    let mut inspection = wire::inspection(wall_us, source);
    inspection.has_leader = held.is_some() && inspections.iter().any(|one| one.has_leader);
    inspection.held = held;
    inspection.last_number = last_fencing_token;
    inspection.fault = fault;
    Some(inspection)
}

#[cfg(test)]
mod tests {
    use tenure_core::TtlLeft;

    use super::*;

    fn seen(holder: Option<&[u8]>) -> Inspection {
        let mut inspection = wire::inspection(0, Source::Primary);
        inspection.held = holder.map(|holder| wire::held(wire::holder(holder), TtlLeft::Never));
        inspection.waiting = Some(0);
        inspection
    }

    /// Of three nodes.
    #[test]
    fn two_equal_replies_are_enough_and_one_is_not() {
        let certain = |holders: &[Option<&[u8]>]| {
            let inspections = holders.iter().copied().map(seen).collect();
            merge_inspections(Quorum::new(3).unwrap(), inspections).is_some()
        };
        assert!(!certain(&[None]) && !certain(&[Some(b"x")]));
        assert!(certain(&[None, None]) && certain(&[Some(b"x"), Some(b"x")]));
        assert!(!certain(&[None, Some(b"x")]) && !certain(&[Some(b"y"), Some(b"x")]));
        assert!(certain(&[None, Some(b"x"), Some(b"y")]));
    }
}
