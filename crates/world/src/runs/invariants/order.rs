//! Without faults, a single server serves waiters in the order of their first requests.

use crate::runs::{program::key_name, stage::Stage};

pub(super) fn breach(stage: &Stage) -> Option<String> {
    if !stage.plan.promises_order() {
        return None;
    }
    let claims = stage.claims.borrow();
    let newest = claims.all.last()?;
    let asked = stage.arrivals.order_of(newest.lease.token().as_bytes())?;
    let waiters = stage.servers[0].waiters(key_name(newest.key));
    let mut others =
        waiters.iter().filter_map(|it| stage.arrivals.promised_order_of(it.as_bytes()));
    let is_passed = others.any(|other| other < asked);
    is_passed.then(|| {
        format!("client {} holds job{}, and a waiter asked before", newest.client, newest.key)
    })
}
