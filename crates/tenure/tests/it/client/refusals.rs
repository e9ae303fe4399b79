//! `tenure_refused_total` and `tenure_granted_total` count each call once.

use std::time::Duration;

use futures_util::{FutureExt as _, future::join_all};
use tenure::{
    Client, LockOptions, Owner,
    error::NodeErrorKind,
    job::{Once, Period},
    testing,
};
use tenure_testkit::unique_key;

use super::metrics::Table;
use crate::{LIMIT, LONG, servers};

const SHORT: Duration = Duration::from_millis(100);

fn connect(address: &str) -> Client {
    let options = LockOptions::new().class("sale").ttl(LONG).node_limit(LIMIT);
    Client::connect(address).unwrap().with_options(options)
}

/// The refusals of the calls: as busy, and as unavailable. They are counted on the caller's thread.
fn refusals(calls: impl Future<Output = ()>) -> [u64; 2] {
    let table = Table::default();
    metrics::with_local_recorder(&table, || smol::block_on(calls));
    ["busy", "unavailable"]
        .map(|reason| table.of(&format!("tenure_refused_total class=sale reason={reason}")))
}

/// Makes one call of each kind that needs the key `k`, and drops it at its first wait if asked to.
fn refusals_of_each_kind(client: &Client, is_cancelled: bool) -> Vec<(&'static str, [u64; 2])> {
    let client = client.with_options(client.options().clone().wait(tenure::Wait::Within(SHORT)));
    let lock = client.lock("k");
    let set = client.lock_all(["a", "k", "z"]);
    let permit = client.semaphore("k", 2).permits(1);
    let reader = client.rw_lock("k").read();
    let election = client.election("k");
    let owner = Owner::new();
    let period = Period::named("today");
    let calls = [
        ("acquire", lock.acquire().map(drop).boxed_local()),
        ("try", lock.try_acquire().map(drop).boxed_local()),
        ("run", lock.run(|_| async {}).map(drop).boxed_local()),
        ("permit", permit.acquire().map(drop).boxed_local()),
        ("reader", reader.acquire().map(drop).boxed_local()),
        ("set", set.acquire().map(drop).boxed_local()),
        ("try of a set", set.try_acquire().map(drop).boxed_local()),
        ("campaign", election.campaign("v").map(drop).boxed_local()),
        ("lead", election.lead("v", |_| async {}).map(drop).boxed_local()),
        ("owner", owner.acquire(&lock).map(drop).boxed_local()),
        ("set of an owner", owner.acquire_all(&set).map(drop).boxed_local()),
        ("once", lock.once(&period).map(drop).boxed_local()),
        ("once within", lock.once_within(&period, SHORT).map(drop).boxed_local()),
    ];
    let count = |(name, call)| match is_cancelled {
        true => (name, refusals(async { _ = smol::future::poll_once(call).await })),
        false => (name, refusals(call)),
    };
    calls.into_iter().map(count).collect()
}

#[track_caller]
fn assert_each(counted: &[(&str, [u64; 2])], expected: [u64; 2]) {
    assert!(counted.iter().all(|(_, counts)| *counts == expected), "{counted:?}");
}

#[test]
fn each_kind_of_call_is_refused_once_while_the_lock_is_held() {
    let client = connect("memory://");
    let _held = smol::block_on(client.lock("k").acquire()).unwrap();
    assert_each(&refusals_of_each_kind(&client, false), [1, 0]);
    assert_each(&refusals_of_each_kind(&client, true), [1, 0]);
}

#[test]
fn each_kind_of_call_is_refused_once_in_an_outage_however_often_it_tries() {
    let client = connect("memory://");
    testing::refuse(&client, NodeErrorKind::TimedOut);
    assert_each(&refusals_of_each_kind(&client, false), [0, 1]);
}

#[test]
fn a_set_is_granted_once_however_many_keys_it_has_acquired() {
    let client = connect("memory://");
    let _held = smol::block_on(client.lock("k").acquire()).unwrap();
    let table = Table::default();
    let granted = |keys: [&str; 3]| {
        let set = client.lock_all(keys);
        metrics::with_local_recorder(&table, || smol::block_on(set.try_acquire()).unwrap());
        table.of("tenure_granted_total class=sale")
    };
    assert_eq!(granted(["a", "b", "k"]), 0);
    assert_eq!(granted(["x", "y", "z"]), 1);
}

#[test]
fn callers_that_wait_only_in_their_client_are_refused_too() {
    let lock = connect(&servers::any().url()).lock(unique_key("crowd"));
    let _held = smol::block_on(lock.acquire()).unwrap();
    let mut kinds = Vec::new();
    let counted = refusals(async {
        let results = join_all((0..200).map(|_| lock.acquire_within(SHORT))).await;
        kinds.extend(results.into_iter().map(|result| result.unwrap_err().kind().name()));
    });
    let own = ["busy", "unavailable"].map(|name| kinds.iter().filter(|it| **it == name).count());
    assert_eq!(counted, own.map(|count| count as u64));
    assert_eq!(counted.iter().sum::<u64>(), 200);
}

#[test]
fn grants_bad_input_finished_jobs_and_closed_clients_are_no_refusals() {
    let client = connect("memory://");
    let lock = client.lock("k");
    let counted = refusals(async {
        drop(lock.acquire());
        let token = lock.acquire().await.unwrap().detach();
        let stolen = lock.steal().await.unwrap();
        assert!(lock.resume(token).await.unwrap().is_none());

        // The second call of the owner stops waiting, and enters what the first one has acquired.
        let owner = Owner::new();
        let both = join_all([owner.acquire(&lock), owner.acquire(&lock)]);
        let (entered, released) = smol::future::zip(both, stolen.release()).await;
        released.unwrap();
        assert!(entered.iter().all(Result::is_ok));

        assert!(client.lock("").acquire().await.is_err());
        assert!(client.lock_all(["a", ""]).acquire().await.is_err());

        let job = client.lock("job");
        let period = Period::named("today");
        let Ok(Once::Due(run)) = job.once(&period).await else { panic!("it is due") };
        run.succeed().await.unwrap();
        assert!(matches!(job.once(&period).await, Ok(Once::Done(_))));

        let mut waiting = Box::pin(lock.acquire());
        assert!(smol::future::poll_once(&mut waiting).await.is_none());
        client.shutdown().await.unwrap();
        assert!(waiting.await.is_err());
        assert!(lock.try_acquire().await.is_err());
    });
    assert_eq!(counted, [0, 0]);
}
