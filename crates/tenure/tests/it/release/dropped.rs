//! A guard that is dropped during a panic releases its lock.

use tenure::{Client, LockOptions};
use tenure_testkit::{eventually, unique_key};

use crate::{
    LIMIT, LONG,
    servers::{any, exists},
};

/// Reproduces: the task that holds the lock panics, and its lock is renewed forever.
#[tokio::test]
async fn a_task_that_panics_releases() {
    let key = unique_key("threads");
    let client = Client::connect(&any().url()).unwrap();
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(LONG));
    let task = tokio::spawn(async move {
        let guard = lock.acquire().await.unwrap();
        panic!("as planned, with {}", guard.key());
    });
    assert!(task.await.unwrap_err().is_panic());
    eventually(LIMIT, "it is released", || !exists(any(), &key));
}
