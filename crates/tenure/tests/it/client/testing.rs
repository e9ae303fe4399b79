//! `tenure::testing`, on each kind of client: one server, several, and a table in memory.

use tenure::{LockOptions, LossReason, blocking::Client, testing};
use tenure_testkit::unique_key;

use crate::{LIMIT, LONG, servers};

/// Runs it with each kind of client, and a key.
fn with_each(test: impl Fn(&Client, &str)) {
    for url in [servers::any().url(), servers::mixed(3), "memory://".into()] {
        test(&servers::connect(&url), &unique_key("testing"));
    }
}

#[test]
fn a_lock_taken_away_is_lost_at_once_and_no_other() {
    with_each(|client, key| {
        let client = &client.with_options(LockOptions::new().ttl(LONG).node_limit(LIMIT));
        let taken = client.lock(key);
        let kept = client.lock(format!("{key}-kept")).acquire().unwrap();
        // The next renewal is minutes away.
        let guard = taken.acquire().unwrap();
        testing::lose(client, key);
        assert_eq!(guard.ensure_held().unwrap_err().reason, LossReason::Gone);
        assert!(kept.ensure_held().is_ok());
        assert!(taken.try_acquire().unwrap().is_some());
    });
}

#[test]
#[should_panic(expected = "nobody holds")]
fn a_lock_that_nobody_holds_cannot_be_taken_away() {
    testing::lose(&Client::connect("memory://").unwrap(), "free");
}

/// The functions take async clients, and may be called in their runtime.
#[tokio::test]
async fn an_async_client_loses_its_lock_too() {
    let client = tenure::Client::connect("memory://").unwrap();
    let guard = client.lock("stock").acquire().await.unwrap();
    testing::lose(&client, "stock");
    assert_eq!(guard.lost().await, LossReason::Gone);
}
