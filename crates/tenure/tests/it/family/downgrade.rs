//! A downgrade that does not end with a reader leaves nothing held.

use tenure::{AcquireError, Client, LockOptions, LossReason, RwLock};
use tenure_testkit::{Proxy, eventually, unique_key};

use super::{in_time, start};
use crate::{
    LIMIT, LONG, ms,
    servers::{any, eventually_free, get},
};

/// Its keys outlast the test, so only a release frees them.
fn rw_lock(address: &str, key: &str) -> RwLock {
    Client::connect(address).unwrap().rw_lock(key).with_options(LockOptions::new().ttl(LONG))
}

fn is_shared(key: &str) -> bool {
    get(any(), key).text().is_some_and(|value| value.ends_with("@shared"))
}

#[tokio::test]
async fn a_downgrade_that_is_cancelled_at_any_step_frees_the_lock() {
    let proxy = Proxy::to(any());
    let key = unique_key("downgrade");
    let lock = rw_lock(&proxy.url(), &key);

    drop(lock.downgrade(lock.write().acquire().await.unwrap()));
    eventually_free(any(), &key);

    let writing = lock.write().acquire().await.unwrap();
    proxy.delay(ms(100));
    start(Box::pin(lock.downgrade(writing)).as_mut());
    eventually_free(any(), &key);

    // The server has made it a reader, and the caller never learns that.
    let mut downgrade = Box::pin(lock.downgrade(lock.write().acquire().await.unwrap()));
    start(downgrade.as_mut());
    eventually(LIMIT, "the writer is a reader", || is_shared(&key));
    drop(downgrade);
    eventually_free(any(), &key);
}

#[tokio::test]
async fn a_downgrade_without_an_answer_is_unknown_and_frees_the_lock() {
    let proxy = Proxy::to(any());
    let key = unique_key("downgrade");
    let lock = rw_lock(&proxy.url(), &key);
    let writing = lock.write().acquire().await.unwrap();
    let lock = lock.with_options(LockOptions::new().ttl(LONG).node_limit(ms(100)));
    proxy.drop_replies();
    let error = in_time(lock.downgrade(writing)).await.unwrap_err();
    assert!(matches!(error, AcquireError::NoQuorum(_)), "{error}");
    eventually_free(any(), &key);
}

#[tokio::test]
async fn a_writer_that_was_replaced_gets_no_reader_and_frees_nothing() {
    let lock = rw_lock("memory://", "prices");
    let writing = lock.write().acquire().await.unwrap();
    let thief = lock.write().steal().await.unwrap();
    let error = lock.downgrade(writing).await.unwrap_err();
    let AcquireError::Lost(loss) = error else { panic!("{error}") };
    assert!(matches!(loss.reason, LossReason::Taken { .. }), "{loss}");
    thief.release().await.unwrap();
}
