//! Ops that share a script.

use proptest::collection::vec;
use proptest::option::weighted;
use proptest::prelude::{Just, Strategy, any, prop_oneof};
use proptest::sample::select;
use tenure_core::{FencingToken, LockKey, MarkerCheck, MarkerMode, Op, Policy, Token, WaiterInfo};

use super::{Step, fencing_token, locks, marker, queue, tokens, ttl};
use crate::node::START_US;

pub(super) fn step() -> impl Strategy<Value = Step> {
    prop_oneof![acquisitions().boxed(), releases().boxed()].prop_map(Step::Batch)
}

/// Mostly the same token and fencing token at each lock, so that releases find what acquisitions
/// have left.
fn callers() -> impl Strategy<Value = Vec<(LockKey, Token, FencingToken)>> {
    let usual = |index: usize| {
        let fencing_token = FencingToken::new(START_US + index as u64).unwrap();
        (locks().remove(index), tokens().remove(index), fencing_token)
    };
    let any = (select(locks()), select(tokens()), fencing_token());
    let caller = prop_oneof![4 => (0..locks().len()).prop_map(usual), 1 => any];
    prop_oneof![3 => vec(caller, 1..=5), 1 => Just((0..locks().len()).map(usual).collect())]
}

fn acquisitions() -> impl Strategy<Value = Vec<Op>> {
    let check = marker::check().prop_map(|check| MarkerCheck { mode: MarkerMode::Check, ..check });
    let shared = (ttl(), weighted(0.5, queue::entry()), any::<bool>(), weighted(0.3, check));
    (callers(), shared).prop_map(|(callers, (ttl, entry, votes, check))| {
        let waiter_info = entry.map(|entry| WaiterInfo {
            entry,
            ticket: None,
            backdate: None,
            previous: None,
            suspect: None,
        });
        let acquire = |(key, token, fencing_token)| {
            let proposal = votes.then_some(fencing_token);
            let policy = Policy::default();
            let op =
                Op::Acquire { key, token, policy, ttl, proposal, waiter_info: waiter_info.clone() };
            check.into_iter().fold(op, Op::checked)
        };
        callers.into_iter().map(acquire).collect()
    })
}

fn releases() -> impl Strategy<Value = Vec<Op>> {
    let shared = (weighted(0.3, queue::entry()), any::<bool>());
    (callers(), shared).prop_map(|(callers, (entry, votes))| {
        let release = |(key, token, fencing_token)| Op::Release {
            key,
            token,
            policy: Policy::default(),
            entries: entry.iter().cloned().collect(),
            leave_tombstone: false,
            cool_down: None,
            fencing_token: votes.then_some(fencing_token),
            timeouts: None,
        };
        callers.into_iter().map(release).collect()
    })
}
