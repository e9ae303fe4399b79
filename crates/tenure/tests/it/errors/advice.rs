//! Errors name the true cause.

use tenure::error::AcquireError;
use tenure_testkit::{eventually, unique_key};

use crate::{
    LIMIT,
    servers::{any, connect},
};

#[test]
fn data_without_a_ttl_is_not_waited_for() {
    let long = "x".repeat(10 << 20);
    for value in [&*long, &long[..256], "{\"stock\": 7}", "<order/>"] {
        let key = unique_key("data");
        let lock = connect(&any().url()).lock(&key);
        any().cmd(&["SET", &key, value]);
        let error = lock.acquire_within(LIMIT).unwrap_err();
        assert!(matches!(error, AcquireError::NotALock { .. }), "{error}");
        eventually(LIMIT, "it has left the queue", || lock.inspect().unwrap().waiting == Some(0));
        // With a TTL it may be the lock of a library that stores its state.
        any().cmd(&["PEXPIRE", &key, "600000"]);
        assert!(lock.try_acquire().unwrap().is_none());
        any().cmd(&["DEL", &key]);
    }
}
