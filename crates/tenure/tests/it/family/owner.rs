//! Tasks of one owner that ask for a lock at the same time.

use smol::future::zip;
use tenure::{Client, Owner};

use super::{in_time, start, until_waiting};
use crate::LONG;

#[tokio::test]
async fn waiting_tasks_of_one_owner_enter_together_although_the_first_is_cancelled() {
    let lock = Client::connect("memory://").unwrap().lock("order").ttl(LONG);
    let holder = lock.acquire().await.unwrap();
    let owner = Owner::new();
    let mut cancelled = Box::pin(owner.acquire(&lock));
    start(cancelled.as_mut());
    let hand_over = async {
        until_waiting(&lock, 3).await;
        drop(cancelled);
        holder.release().await.unwrap();
    };
    let both = zip(owner.acquire(&lock), owner.acquire(&lock));
    let ((one, other), ()) = in_time(zip(both, hand_over)).await;
    let one = one.unwrap();
    let other = other.unwrap();
    assert_eq!(one.depth(), 2);
    assert_eq!(one.lease().fencing_token(), other.lease().fencing_token());
    until_waiting(&lock, 0).await;
    drop(one);
    other.release().await.unwrap();
    assert!(lock.try_acquire().await.unwrap().is_some());
}

#[tokio::test]
async fn tasks_of_one_owner_that_each_get_a_permit_keep_one() {
    let gpus = Client::connect("memory://").unwrap().semaphore("gpu", 2);
    let permit = gpus.permit().ttl(LONG);
    let owner = Owner::new();
    let (one, other) = in_time(zip(owner.acquire(&permit), owner.acquire(&permit))).await;
    let one = one.unwrap();
    let other = other.unwrap();
    assert_eq!(one.lease().slot(), other.lease().slot());
    in_time(permit.acquire()).await.unwrap().release().await.unwrap();
}
