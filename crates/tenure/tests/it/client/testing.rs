//! `tenure::testing`, on each kind of client: one server, several, and a table in memory.

use tenure::{
    LockOptions, LossReason, NodeErrorKind, Wait,
    blocking::{Client, Lock},
    testing,
};
use tenure_testkit::unique_key;

use crate::{
    LIMIT, ms,
    results::{kind_of, when_lost},
    secs, servers,
};

/// Runs it with each kind of client, and a key.
fn with_each(test: impl Fn(&Client, &str)) {
    for url in [servers::any().url(), servers::mixed(3), "memory://".into()] {
        test(&servers::connect(&url), &unique_key("testing"));
    }
}

fn short(client: &Client, key: &str) -> Lock {
    client.lock(key).with_options(LockOptions::new().ttl(secs(1)).wait(Wait::Within(LIMIT)))
}

#[test]
fn a_lock_taken_away_is_lost_at_once_and_no_other() {
    with_each(|client, key| {
        let taken = client.lock(key);
        let kept = client.lock(format!("{key}-kept"));
        let options = LockOptions::new().ttl(secs(30));
        let kept = kept.with_options(options.clone()).acquire().unwrap();
        // The next renewal is many seconds away.
        let guard = taken.with_options(options).acquire().unwrap();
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

#[test]
fn a_stalled_client_loses_its_lease_by_time_and_works_once_restored() {
    with_each(|client, key| {
        let guard = short(client, key).acquire().unwrap();
        testing::stall(client);
        assert_eq!(when_lost(&guard), LossReason::Expired);
        let failure = guard.renewal_failure().unwrap();
        assert_eq!(failure.errors.first().kind(), NodeErrorKind::TimedOut, "{failure}");
        assert_eq!(kind_of(short(client, key).acquire_within(ms(100))), NodeErrorKind::TimedOut);
        testing::restore(client);
        short(client, key).acquire().unwrap().release().unwrap();
    });
}

#[test]
fn a_refused_client_reports_the_error_and_works_once_restored() {
    with_each(|client, key| {
        let guard = short(client, key).acquire().unwrap();
        testing::refuse(client, NodeErrorKind::ReadOnly);
        assert_eq!(when_lost(&guard), LossReason::Expired);
        let failure = guard.renewal_failure().unwrap();
        assert_eq!(failure.errors.first().kind(), NodeErrorKind::ReadOnly, "{failure}");
        assert_eq!(kind_of(short(client, key).try_acquire()), NodeErrorKind::ReadOnly);
        testing::restore(client);
        short(client, key).acquire().unwrap().release().unwrap();
    });
}

/// The functions take async clients, and may be called in their runtime.
#[tokio::test]
async fn an_async_client_loses_its_lock_too() {
    let client = tenure::Client::connect("memory://").unwrap();
    let guard = client.lock("stock").acquire().await.unwrap();
    testing::lose(&client, "stock");
    assert_eq!(guard.lost().await, LossReason::Gone);
}
