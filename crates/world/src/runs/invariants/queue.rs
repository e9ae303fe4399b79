//! No queue has a waiter twice.

use crate::runs::{program::key_name, stage::Stage};

pub(super) fn breach(stage: &Stage) -> Option<String> {
    for key in [0, 1].map(key_name) {
        for server in stage.servers_of(&key) {
            let mut waiters = server.waiters(&key);
            waiters.sort();
            if let Some(pair) = waiters.windows(2).find(|pair| pair[0] == pair[1]) {
                return Some(format!("{} is twice in the queue of {key}", pair[0]));
            }
        }
    }
    None
}
