//! Which nodes vote.

use std::collections::BTreeSet;

use tenure::{error::InspectError, inspect::NodeReport};

use super::{place::Place, subject::patient};
use crate::secs;

/// Each server appears once, whatever the settings of a lock are, and the lock need not exist.
pub(super) fn every_healthy_node_votes(at: &Place) {
    let client = at.client();
    let lock = client.lock(&at.key);
    let expected = at.voters().unwrap_or(1);
    let reports = [lock.nodes(), lock.try_nodes(), client.nodes()];
    let [of_lock, of_trial, of_client] = reports.map(|reports| {
        let reports = reports.unwrap();
        assert_eq!(reports.len(), expected);
        let votes = |report: &NodeReport| report.trouble.is_none() && !report.is_opened;
        assert!(reports.iter().all(votes), "{reports:?}");
        reports.into_iter().map(|report| report.node).collect::<Vec<_>>()
    });
    assert!(of_lock == of_client && of_lock == of_trial, "in the order of the addresses");
    assert!(lock.inspect().unwrap().held.is_none(), "the trial has ended");
    let names: BTreeSet<_> = of_lock.iter().collect();
    assert_eq!(names.len(), expected);
    let bad = lock.with_options(patient().max_ttl(secs(9))).nodes();
    assert!(matches!(bad, Err(InspectError::Config { .. })), "{bad:?}");
}

/// The trial is the first request of its connection, which a proxy may close at `HELLO`.
pub(super) fn a_new_client_finds_that_every_node_grants_locks(at: &Place) {
    let reports = at.client().lock(&at.key).try_nodes().unwrap();
    assert!(reports.iter().all(|report| report.trouble.is_none()), "{reports:?}");
    at.becomes_free();
}
