//! The key of another library remains until its TTL ends.

use crate::runs::{faults::FOREIGN, program::key_name, stage::Stage};

pub(super) fn breach(stage: &Stage) -> Option<String> {
    if !stage.plan.servers_are_sound() {
        return None;
    }
    // The server's clock may run slightly faster than the true time.
    let now = stage.now();
    let claims = stage.claims.borrow();
    let mut held = claims.foreign.iter().filter(|(_, until)| now + SLACK_NS < *until);
    held.find_map(|(key, _)| {
        let value = stage.servers[0].get(key_name(*key));
        (value.as_deref() != Some(FOREIGN))
            .then(|| format!("another library holds job{key}, and its key was touched"))
    })
}

const SLACK_NS: u64 = 10_000_000;
