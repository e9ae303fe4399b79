//! A blocking client that is closed while a thread works under one of its locks.

use std::{sync::mpsc, thread};

use tenure::{
    Lease, LossReason,
    blocking::{Client, Owner},
};
use tenure_testkit::{
    TempDir,
    times::{LIMIT, LONG},
    unique_key,
};

use crate::servers::{any, connect};

/// Runs a step under the lock at this key.
type Kind = fn(&Client, &str, &dyn Fn(&Lease));

const KINDS: [Kind; 4] = [
    |client, key, step| drop(client.lock(key).ttl(LONG).run(|lease| step(&lease))),
    |client, key, step| drop(client.lock_all([key]).ttl(LONG).run(|leases| step(&leases[0]))),
    |client, key, step| drop(client.election(key).ttl(LONG).run("me", |lease| step(&lease))),
    |client, key, step| drop(Owner::new().run(&client.lock(key).ttl(LONG), |lease| step(&lease))),
];

/// Runs a test for each kind of work, with two clients of a server and of the embedded store.
fn for_all_work(test: impl Fn(Kind, &Client, &Client, &str) + Sync) {
    let directory = TempDir::new();
    let mut addresses = vec![any().url()];
    if cfg!(feature = "sqlite") {
        addresses.push(format!("file://{}", directory.path().join("locks.db").display()));
    }
    thread::scope(|scope| {
        for address in &addresses {
            for kind in KINDS {
                let (ours, theirs, test) = (connect(address), connect(address), &test);
                scope.spawn(move || test(kind, &ours, &theirs, &unique_key("closing")));
            }
        }
    });
}

fn is_held(client: &Client, key: &str) -> bool {
    client.lock(key).inspect().unwrap().held.is_some()
}

#[test]
fn a_thread_keeps_its_key_through_a_shutdown_and_releases_it_afterwards() {
    for_all_work(|kind, ours, theirs, key| {
        let (began, beginning) = mpsc::channel();
        thread::scope(|scope| {
            let (end, ending) = mpsc::channel::<()>();
            scope.spawn(move || {
                kind(ours, key, &|lease| {
                    began.send(lease.clone()).unwrap();
                    ending.recv().unwrap_err();
                });
            });
            let lease = beginning.recv().unwrap();

            ours.shutdown().unwrap();

            assert_eq!(lease.ensure_held().unwrap_err().reason, LossReason::EngineStopped);
            assert!(is_held(theirs, key));
            drop(end);
        });
        theirs.lock(key).acquire_within(LIMIT).unwrap().release().unwrap();
    });
}

#[test]
fn a_shutdown_inside_the_work_leaves_the_release_to_that_work() {
    for_all_work(|kind, ours, theirs, key| {
        kind(ours, key, &|lease| {
            ours.shutdown().unwrap();
            assert!(lease.ensure_held().is_err() && is_held(theirs, key));
        });
        theirs.lock(key).acquire_within(LIMIT).unwrap().release().unwrap();
    });
}
