//! A set that is not completed leaves nothing held.

use smol::future::{or, zip};
use tenure::{AcquireError, Client, LockOptions, LockSet, LossReason, RunError};
use tenure_testkit::unique_key;

use super::{in_time, until_waiting};
use crate::{
    LONG, ms,
    servers::{any, eventually_free, exists},
};

/// A client with keys of its own, and their prefix.
fn tenant() -> (Client, String) {
    let prefix = unique_key("set");
    (Client::connect(&any().url()).unwrap().with_prefix(&prefix), prefix)
}

#[tokio::test]
async fn a_cancelled_set_releases_its_earlier_locks_and_leaves_the_queue() {
    let (client, prefix) = tenant();
    let last = client.lock("c").ttl(LONG);
    let holder = last.acquire().await.unwrap();
    let set = client.lock_all(["c", "b", "a"]).with_options(LockOptions::new().ttl(LONG));
    let waits = async { panic!("it ended: {:?}", set.acquire().await) };
    or(waits, async {
        until_waiting(&last, 1).await;
        assert!(exists(any(), &format!("{prefix}a")));
    })
    .await;
    eventually_free(any(), &format!("{prefix}a"));
    eventually_free(any(), &format!("{prefix}b"));
    until_waiting(&last, 0).await;
    holder.release().await.unwrap();
    assert!(!exists(any(), &format!("{prefix}c")));
}

#[tokio::test]
async fn a_set_begins_again_if_an_earlier_lock_is_lost_while_it_waits() {
    let (client, _) = tenant();
    let first = client.lock("a").ttl(ms(1500));
    let second = client.lock("b");
    let holder = second.acquire().await.unwrap();
    let set = LockSet::of([first.clone(), second.clone()]);
    let disturb = async {
        until_waiting(&second, 1).await;
        let thief = first.steal().await.unwrap();
        // The set has noticed, has left the second queue, and waits for the first lock again.
        until_waiting(&first, 1).await;
        until_waiting(&second, 0).await;
        let stolen = thief.fencing_token();
        holder.release().await.unwrap();
        thief.release().await.unwrap();
        stolen
    };
    let (guard, stolen) = in_time(zip(set.acquire(), disturb)).await;
    let guard = guard.unwrap();
    assert!(guard.lease("a").unwrap().fencing_token() > stolen);
    guard.release().await.unwrap();
}

#[tokio::test]
async fn a_failed_try_starts_no_minimum_hold() {
    let client = Client::connect("memory://").unwrap();
    let _holder = client.lock("b").acquire().await.unwrap();
    let set = client.lock_all(["a", "b"]).with_options(LockOptions::new().min_hold(LONG));
    assert!(set.try_acquire().await.unwrap().is_none());
    assert!(client.lock("a").try_acquire().await.unwrap().is_some());
}

#[tokio::test]
async fn the_loss_of_one_lock_drops_the_work_and_releases_the_others() {
    let client = Client::connect("memory://").unwrap();
    let set = LockSet::of([client.lock("a").ttl(LONG), client.lock("b").max_hold(ms(200))]);
    let ran = in_time(set.run(|_| std::future::pending::<()>())).await;
    let Err(RunError::Lost { loss, output: None }) = ran else { panic!("{ran:?}") };
    assert_eq!(loss.key.as_bytes(), b"b");
    assert_eq!(loss.reason, LossReason::MaxHold);
    in_time(client.lock("a").acquire()).await.unwrap().release().await.unwrap();
}

#[tokio::test]
async fn a_set_that_loses_a_lock_in_each_round_ends_at_its_deadline() {
    let client = Client::connect("memory://").unwrap();
    let _holder = client.lock("b").acquire().await.unwrap();
    let set = LockSet::of([client.lock("a").max_hold(ms(10)), client.lock("b")]);
    let error = in_time(set.acquire_within(ms(150))).await.unwrap_err();
    assert!(matches!(error, AcquireError::Lost(_) | AcquireError::TimedOut { .. }), "{error}");
}

#[tokio::test]
async fn a_name_under_two_prefixes_finds_no_lease() {
    let client = Client::connect("memory://").unwrap();
    let set = LockSet::of(["x:", "y:"].map(|prefix| client.with_prefix(prefix).lock("stock")));
    let guard = set.acquire().await.unwrap();
    assert!(guard.lease("stock").is_none());
    assert_eq!(guard.lease("y:stock").unwrap().key().as_bytes(), b"y:stock");
}

#[tokio::test]
async fn the_largest_set_is_acquired_and_released() {
    let client = Client::connect("memory://").unwrap();
    let set = client.lock_all((0..1024).map(|index| index.to_string()));
    let guard = set.with_options(LockOptions::new().ttl(LONG)).acquire().await.unwrap();
    assert_eq!(guard.leases().len(), 1024);
    guard.release().await.unwrap();
    assert!(client.lock("999").try_acquire().await.unwrap().is_some());
}
