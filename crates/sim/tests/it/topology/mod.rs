//! A primary that changes: the real rules, and simpler ones that fail.

mod failover;
mod migration;
mod sentinels;

use tenure_sim::{Kind, Limits, Report};

const ALL: Limits =
    Limits { states: usize::MAX, liveness_every: 1, seeking: None, as_they_are: true };

const fn seeking(kind: Kind) -> Limits {
    Limits { seeking: Some(kind), ..ALL }
}

/// The least number of states guards against a model in which nothing happens.
fn assert_holds(report: &Report, least_states: usize) {
    println!("{report}");
    assert!(report.found.is_none(), "{report}");
    assert!(report.states > least_states, "{report}");
}

fn assert_refuted(report: &Report, kind: Kind) {
    println!("{report}");
    let found = report.found.as_ref().expect("a violation");
    assert_eq!(found.violation.kind(), kind);
}
