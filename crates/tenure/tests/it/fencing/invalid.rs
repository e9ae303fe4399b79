//! A counter that cannot be used.

use tenure::{blocking::Client, error::NodeErrorKind};
use tenure_testkit::unique_key;

use crate::{
    results::node_error,
    servers::{any, exists, put},
};

#[test]
fn an_invalid_fence_key_is_a_clear_error_and_leaves_no_lock() {
    let client = Client::connect(&any().url()).unwrap();
    let last = "9007199254740991";
    for words in [
        &["RPUSH", "K", "x"][..],
        &["HSET", "K", "f", "1"],
        &["SET", "K", "not a number"],
        &["SET", "K", "-1"],
        &["SET", "K", "1e3"],
        &["SET", "K", ""],
        &["SET", "K", "9007199254740992"],
        &["SET", "K", last],
    ] {
        let key = unique_key("fence");
        let fence = format!("{{{key}}}:tenure.fence");
        put(words, &fence);
        let lock = client.lock(&key);
        for failed in [lock.acquire(), lock.steal()] {
            let failed = failed.unwrap_err();
            let error = node_error(&failed);
            assert_eq!(error.kind(), NodeErrorKind::FenceUnusable, "{words:?}");
            assert!(!error.is_retryable());
            assert!(error.to_string().contains("fence key"), "{error}");
        }
        assert!(!exists(any(), &key), "{words:?} left a lock");
        // Foreign data stays unchanged.
        assert!(exists(any(), &fence), "{words:?}");
        assert_eq!(lock.inspect().unwrap().held, None);
    }
}
