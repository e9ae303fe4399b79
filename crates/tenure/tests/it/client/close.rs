//! Closing a client waits for the replies to its releases.

use tenure_testkit::{scale, unique_key};

use super::exit::hold_all;
use crate::servers::{any, connect};

/// `close` waits for the replies, so the keys are gone when it returns.
#[test]
fn close_waits_for_the_answers_to_all_releases() {
    for guards in [1, 2, 300] {
        for _ in 0..scale(5, 100) {
            let client = connect(&any().url());
            let key = unique_key("close");
            let guards = hold_all(&client, &key, guards);
            let keys: Vec<_> = guards.iter().map(|guard| guard.key().clone()).collect();
            drop(guards);
            client.close().unwrap();
            let mut raw = any().raw();
            for key in keys {
                assert_eq!(raw.cmd(&[b"EXISTS", key.as_bytes()]).int(), 0, "{key} is left");
            }
        }
    }
}
