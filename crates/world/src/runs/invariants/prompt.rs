//! Waiters that are stopped or dead delay a live one no longer than its plan permits.

use crate::runs::stage::Stage;

pub(super) fn breach(stage: &Stage) -> Option<String> {
    let (client, ms) = stage.claims.borrow().late?;
    Some(format!("client {client} got the lock {ms} ms later than promised"))
}
