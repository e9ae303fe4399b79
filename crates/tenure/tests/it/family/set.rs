//! Sets with a minimum hold, with prefixes, and at their largest.

use tenure::{Client, LockOptions, LockSet};

use crate::LONG;

#[tokio::test]
async fn a_failed_try_starts_no_minimum_hold() {
    let client = Client::connect("memory://").unwrap();
    let _holder = client.lock("b").acquire().await.unwrap();
    let set = client.lock_all(["a", "b"]).with_options(LockOptions::new().min_hold(LONG));
    assert!(set.try_acquire().await.unwrap().is_none());
    assert!(client.lock("a").try_acquire().await.unwrap().is_some());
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
