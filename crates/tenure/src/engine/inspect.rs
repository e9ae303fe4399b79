//! Requests to all nodes that leave no lease behind: inspections, releases by force or by token,
//! and checks whether the nodes vote.

use std::rc::Rc;

use tenure_core::{
    FencingToken, Holder, Inspection, LockKey, MarkerMode, Next, NodeId, Op, Policy, Quorum,
    Release, Reply, Source, Token, Ttl, is_far_ahead, wire,
};

use super::{
    limits::MAX_LIMIT,
    parts::Parts,
    records,
    voters::{
        Answering, Answers, Checked, KeyState, MajorityCount, MarkerUse, QuorumResult, each,
        each_until, errors_of,
    },
};
use crate::{
    clock,
    error::{NodeError, NodeErrorKind, NodeErrors},
    node::{PendingReply, Residue},
    report::NodeReport,
};

impl Parts {
    /// Sends the op to every node, and merges the answers into one. The ops are queued when this
    /// returns.
    pub(super) fn ask_all(
        self: &Rc<Self>,
        mut op: Op,
        max_ttl: Option<Ttl>,
    ) -> impl Future<Output = Result<Reply, NodeErrors>> + use<> {
        if let Op::Release { policy, .. } | Op::ForceRelease { policy, .. } = &mut op {
            *policy = self.nodes.fit(*policy);
        }
        if let (Op::Release { number, .. }, None) = (&mut op, self.nodes.sole()) {
            // Only a release with a number notifies the waiters, and a release by token does not
            // know the lease's number.
            number.get_or_insert(FencingToken::MIN);
        }
        // One of several nodes may have forgotten the holder.
        let needs_check =
            self.nodes.sole().is_none() && matches!(op, Op::Inspect { allow_stale: false, .. });
        let max_ttl = if needs_check { max_ttl } else { None };
        let calls = self.nodes.iter().map(|(id, _)| self.ask_one(id, &op, max_ttl)).collect();
        let this = Rc::clone(self);
        let merge: Merge = match &op {
            Op::Inspect { .. } => inspected,
            Op::ForceRelease { .. } => forced,
            Op::WriteRecord { .. } => records::written,
            _ => released_by_token,
        };
        async move {
            let quorum = this.nodes.quorum();
            // Stops waiting as soon as the result is certain. A release by token still reaches the
            // other nodes. A forced release waits for all answers, since a request that nobody
            // waits for may never be sent.
            let is_forced = matches!(op, Op::ForceRelease { .. });
            let are_enough = |answers| !is_forced && merge(quorum, answers).is_ok();
            let answers = each_until(calls, are_enough).await;
            if let Op::ForceRelease { key, token, .. } = &op {
                this.undo_unanswered(key, token, op.policy(), &answers);
            }
            if let Op::Release { key, token, .. } | Op::ForceRelease { key, token, .. } = &op
                && let [Ok(Reply::Released { next: Next::More, .. })] = answers.as_slice()
            {
                this.reaper.serve_rest(NodeId(0), key, token, op.policy()).await;
            }
            let out_of_step = || this.nodes.error(NodeId(0), NodeErrorKind::Protocol).into();
            // Without an error, either there is a result or a node sent the wrong kind of answer.
            merge(quorum, answers).map_err(|errors| errors.unwrap_or_else(out_of_step))
        }
    }

    /// Asks one node. A fault of the lock's keys there is an error. With `max_ttl`, it is also an
    /// error if a node without a vote reports the lock as free.
    pub(super) fn ask_one(
        self: &Rc<Self>,
        id: NodeId,
        op: &Op,
        max_ttl: Option<Ttl>,
    ) -> PendingReply {
        let key = op.keys().first().map(|key| (*key).clone());
        let call = self.nodes.call(id, op.clone(), MAX_LIMIT);
        let this = Rc::clone(self);
        // Queued behind the op, in case the node loses its data in between.
        let check = max_ttl.map(|longest| {
            let mode = MarkerMode::Peek;
            (longest, self.nodes.call_marker(id, Op::Clock, longest, mode, MAX_LIMIT))
        });
        Box::pin(async move {
            let reply = call.await?;
            if let (Reply::Faulty(fault), Some(key)) = (&reply, key) {
                return Err(this.nodes.of_fault(id, *fault, &key));
            }
            if let (Reply::Inspected(Inspection { held: None, .. }), Some((longest, check))) =
                (&reply, check)
            {
                this.nodes.judge_checked(id, longest, check.await?)?;
            }
            Ok(reply)
        })
    }

    /// Makes each node that did not answer a forced release refuse the request: if it arrived late,
    /// it would delete the next holder's key.
    fn undo_unanswered(
        self: &Rc<Self>,
        key: &LockKey,
        token: &Token,
        policy: Policy,
        answers: &Answers,
    ) {
        for ((id, _), answer) in self.nodes.iter().zip(answers) {
            if answer.as_ref().is_err_and(NodeError::may_be_applied) {
                let residue = Residue { ambiguous: true, ..Residue::default() };
                self.reaper.undo(id, key.clone(), token.clone(), policy, residue, clock::now());
            }
        }
    }

    /// Checks whether each node would vote now. Reads its clock and, if a lock is named, the values
    /// at the lock's keys. On request, opens nodes without a marker, or tries the lock under a
    /// token. The ops are queued when this returns.
    pub(super) fn report(
        self: &Rc<Self>,
        key: Option<LockKey>,
        max_ttl: Ttl,
        mode: MarkerUse,
        trial: Option<&Token>,
    ) -> impl Future<Output = Vec<NodeReport>> + use<> {
        let calls = self.nodes.iter().map(|(id, _)| -> Answering<_> {
            let trial = key.clone().zip(trial.cloned());
            let op = trial.clone().map_or(Op::Clock, |(key, token)| {
                let proposal = tenure_core::proposal(None, self.nodes.wall_us());
                let proposal = self.nodes.sole().is_none().then_some(proposal);
                let policy = self.nodes.fit(Policy::default());
                Op::Acquire { key, token, policy, ttl: Ttl::MIN_TTL, proposal, place: None }
            });
            let marked = self.nodes.call_marker(id, op, max_ttl, mode, MAX_LIMIT);
            let look = key
                .clone()
                .map(|key| self.nodes.call(id, Op::Inspect { key, allow_stale: false }, MAX_LIMIT));
            let this = Rc::clone(self);
            let key = key.clone();
            Box::pin(async move {
                let mut marked = marked.await;
                if let Some(trial) = trial {
                    marked = this.end_trial(id, trial, marked).await;
                }
                let level = match marked {
                    Ok(_) => this.nodes.link(id, key.as_ref()).level(key, MAX_LIMIT).await,
                    Err(_) => None,
                };
                let look = match look {
                    Some(look) => look.await.ok(),
                    None => None,
                };
                (marked, level, look)
            })
        });
        let calls = calls.collect();
        let this = Rc::clone(self);
        async move {
            let answers = each(calls).await;
            // Judged once all have answered, since two addresses may lead to one server.
            let nodes = this.nodes.iter().zip(answers);
            let reports = nodes.map(|((id, node), (marked, level, look))| {
                let is_opened = marked.as_ref().is_ok_and(|marked| marked.is_opened);
                let judged =
                    marked.and_then(|marked| this.nodes.judge_checked(id, max_ttl, marked));
                let of_key = key.as_ref().zip(look);
                let of_key = of_key.and_then(|(key, look)| this.key_trouble(id, key, look));
                NodeReport {
                    node: node.name().to_string(),
                    is_store: node.is_store(),
                    is_opened,
                    trouble: judged.err().or(of_key),
                    level,
                    eviction_policy: this.nodes.link(id, key.as_ref()).eviction_policy(),
                }
            });
            reports.collect()
        }
    }

    /// Releases the lock at one node after a trial. Returns the trial's answer, or the error of the
    /// release.
    async fn end_trial(
        self: &Rc<Self>,
        id: NodeId,
        (key, token): (LockKey, Token),
        answer: Result<Checked, NodeError>,
    ) -> Result<Checked, NodeError> {
        let until = clock::now() + Ttl::MIN;
        let policy = self.nodes.fit(Policy::default());
        let release = Op::Release {
            key: key.clone(),
            token: token.clone(),
            policy,
            entries: Vec::new(),
            leave_tombstone: false,
            cool_down: None,
            number: self.nodes.sole().is_none().then_some(FencingToken::MIN),
        };
        let answer = match answer {
            Ok(answer) => self.ask_one(id, &release, None).await.map(|_| answer),
            Err(error) => Err(error),
        };
        if answer.as_ref().is_err_and(NodeError::may_be_applied) {
            let residue = Residue { ambiguous: true, ..Residue::default() };
            self.reaper.undo(id, key, token, policy, residue, until);
        }
        answer
    }

    /// Why a node cannot vote on the lock, according to the values at the lock's keys.
    fn key_trouble(&self, id: NodeId, key: &LockKey, look: Reply) -> Option<NodeError> {
        let Reply::Inspected(look) = look else { return None };
        match look.fault {
            Some(fault) => Some(self.nodes.of_fault(id, fault, key)),
            None if self.nodes.sole().is_some() => None,
            None => self.nodes.number_trouble(id, look.last_number, wire::wall_us(&look)),
        }
    }
}

/// Makes one answer of all nodes' answers; an error if they do not suffice.
type Merge = fn(Quorum, Answers) -> Result<Reply, Option<NodeErrors>>;

const fn released(release: Release) -> Reply {
    Reply::Released { release, next: Next::Nobody }
}

/// The state of the lock on a majority of all nodes. It is reported as free if no holder can have a
/// majority: a client with fewer nodes is about to release them, or to lose them.
pub(super) fn inspected(quorum: Quorum, answers: Answers) -> Result<Reply, Option<NodeErrors>> {
    let inspections = answers.iter().filter_map(|answer| match answer {
        Ok(Reply::Inspected(inspection)) => Some(inspection.clone()),
        _ => None,
    });
    let mut inspections: Vec<_> = inspections.collect();
    if quorum == Quorum::ONE
        && let Some(only) = inspections.pop()
    {
        // Only a single node has a queue to report.
        return Ok(Reply::Inspected(only));
    }
    let holder_of = |one: &Inspection| one.held.as_ref().map(|held| held.holder.clone());
    let (most, count) = most_frequent(inspections.iter().filter_map(holder_of));
    let silent = quorum.nodes() - inspections.len();
    let holder = if count >= quorum.needed() { most } else { None };
    if holder.is_none() && count + silent >= quorum.needed() {
        return Err(errors_of(answers));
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
        |number: &FencingToken, one: &Inspection| !is_far_ahead(*number, None, wire::wall_us(one));
    let mut numbers: Vec<_> = inspections
        .iter()
        .map(|one| one.last_number.filter(|number| holder.is_some() || is_near(number, one)))
        .collect();
    numbers.sort_unstable();
    // Every node of the majority knows the holder's number. A larger one comes from a node without
    // it.
    let rank = if holder.is_some() { quorum.needed() } else { 1 };
    let last_number =
        numbers.len().checked_sub(rank).and_then(|index| numbers.get(index).copied().flatten());
    // The median clock, so that one wrong clock of three does not distort ages.
    let mut clocks: Vec<_> = inspections.iter().map(wire::wall_us).collect();
    clocks.sort_unstable();
    let wall_us = clocks.get(clocks.len() / 2).copied().unwrap_or_default();
    let mut inspection = wire::inspection(wall_us, source);
    inspection.held = held;
    inspection.last_number = last_number;
    inspection.fault = fault;
    Ok(Reply::Inspected(inspection))
}

/// The holder whose keys were deleted on most nodes, once a majority has answered. Or the foreign
/// value that was left alone, if a majority has it or nothing was deleted.
fn forced(quorum: Quorum, answers: Answers) -> Result<Reply, Option<NodeErrors>> {
    let mut holders = Vec::new();
    let mut left = Vec::new();
    let mut answered = 0;
    for answer in &answers {
        let Ok(Reply::Released { release, .. }) = answer else { continue };
        answered += 1;
        match release.clone() {
            Release::Released(holder) => holders.push(holder),
            Release::Other(holder) => left.push(holder),
            Release::Free | Release::AlreadyReleased => {}
        }
    }
    if answered < quorum.needed() {
        return Err(errors_of(answers));
    }
    if left.len() >= quorum.needed() || holders.is_empty() {
        return Ok(released(left.into_iter().next().map_or(Release::Free, Release::Other)));
    }
    let (most, _) = most_frequent(holders);
    Ok(released(most.map_or(Release::Free, Release::Released)))
}

/// The holder that most nodes have, and how many have it.
fn most_frequent(holders: impl IntoIterator<Item = Holder>) -> (Option<Holder>, usize) {
    let holders: Vec<_> = holders.into_iter().collect();
    let count = |holder: &Holder| holders.iter().filter(|other| *other == holder).count();
    let most = holders.iter().max_by_key(|holder| count(holder));
    (most.cloned(), most.map_or(0, count))
}

/// The merged result of a release by token.
fn released_by_token(quorum: Quorum, answers: Answers) -> Result<Reply, Option<NodeErrors>> {
    let mut majority = MajorityCount::new(quorum);
    let mut ours = None;
    for answer in answers {
        let answer = match answer {
            Ok(Reply::Released { release, .. }) => Ok(release),
            Ok(_) => continue,
            Err(error) => Err(error),
        };
        majority.add(KeyState::of_release(answer.as_ref()));
        if let Ok(Release::Released(holder)) = answer {
            ours = Some(holder);
        }
    }
    Ok(released(match majority.result().ok_or(None)? {
        QuorumResult::Ours => Release::Released(ours.ok_or(None)?),
        QuorumResult::Gone => Release::Free,
        QuorumResult::Other(holder) => Release::Other(holder),
        QuorumResult::AlreadyReleased => Release::AlreadyReleased,
        QuorumResult::Indeterminate(errors) => return Err(Some(errors)),
    }))
}

#[cfg(test)]
mod tests {
    use tenure_core::TtlLeft;

    use super::*;

    fn quorum() -> Quorum {
        Quorum::new(3).unwrap()
    }

    fn seen(holder: Option<&[u8]>) -> Result<Reply, NodeError> {
        let holder = holder.map(wire::holder);
        let held = holder.map(|holder| wire::held(holder, TtlLeft::Never));
        let mut inspection = wire::inspection(0, Source::Primary);
        (inspection.held, inspection.waiting) = (held, Some(0));
        Ok(Reply::Inspected(inspection))
    }

    /// Of three nodes.
    #[test]
    fn two_equal_replies_are_enough_and_one_is_not() {
        let certain = |answers: &[Option<&[u8]>]| {
            inspected(quorum(), answers.iter().copied().map(seen).collect()).is_ok()
        };
        assert!(!certain(&[None]) && !certain(&[Some(b"x")]));
        assert!(certain(&[None, None]) && certain(&[Some(b"x"), Some(b"x")]));
        assert!(!certain(&[None, Some(b"x")]) && !certain(&[Some(b"y"), Some(b"x")]));
        assert!(certain(&[None, Some(b"x"), Some(b"y")]));
        let given = |releases: &[Release]| {
            let answers = releases.iter().cloned().map(|release| Ok(released(release)));
            released_by_token(quorum(), answers.collect()).is_ok()
        };
        let ours = Release::Released(wire::holder(b"x"));
        assert!(!given(std::slice::from_ref(&ours)) && !given(&[Release::Free]));
        assert!(given(&[ours.clone(), ours.clone()]) && given(&[Release::Free, Release::Free]));
        assert!(!given(&[ours, Release::Free]));
    }
}
