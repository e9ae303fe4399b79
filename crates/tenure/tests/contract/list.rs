//! The list of locks.

use std::thread;

use tenure::{
    error::ListError,
    job::{Once, Period},
    list::{ListOptions, ListedLock, LockKind},
};
use tenure_testkit::eventually;

use super::{
    place::{Place, Store},
    subject::{Client, patient},
};
use crate::{LIMIT, LONG};

/// The locks in the order of their keys.
pub(super) fn list(client: &Client, options: ListOptions) -> Result<Vec<ListedLock>, ListError> {
    let listed: Result<Vec<_>, _> = match client {
        Client::Async(client) => {
            let mut listing = client.list(options);
            std::iter::from_fn(|| smol::block_on(listing.next())).collect()
        }
        Client::Blocking(client) => client.list(options).collect(),
    };
    let mut locks = listed?;
    locks.sort_by(|one, other| one.key.cmp(&other.key));
    Ok(locks)
}

/// Whether a proxy without `SCAN` is in the way. If so, checks that the listing says that.
pub(super) fn lacks_scan(at: &Place) -> bool {
    let is_proxy = matches!(at.store, Store::Twemproxy | Store::Sharded);
    if is_proxy {
        let error = list(&at.client(), ListOptions::new()).unwrap_err();
        assert!(error.to_string().contains("a listing needs SCAN"), "{error}");
    }
    is_proxy
}

pub(super) fn each_kind_of_lock_is_listed_once_and_a_free_one_is_not(at: &Place) {
    if lacks_scan(at) {
        return;
    }
    let client = at.client().with_prefix(&at.key);
    let lock = client.lock(":held").with_options(patient().label("first"));
    let guard = lock.acquire().unwrap();
    client.lock(":released").acquire().unwrap().release().unwrap();
    let Once::Due(run) = client.lock(":job").once(&Period::named("today")).unwrap() else {
        panic!("the job is due")
    };
    let run_fencing_token = run.fencing_token();
    run.succeed().unwrap();
    at.all_catch_up(&lock);
    let mut expected = vec![LockKind::Lock, LockKind::Job];
    let mut shares = Vec::new();
    if at.voters().is_none() {
        shares.push(client.semaphore(":pool", 5).permits(3).acquire().unwrap());
        shares.push(client.rw_lock(":prices").read().acquire().unwrap());
        expected.extend([LockKind::Semaphore, LockKind::Readers]);
    }
    let has_queue = at.has_queue(&lock);
    let other = at.client().with_prefix(&at.key).lock(":held");
    let token = guard.token().clone();
    let fencing_token = guard.fencing_token();
    let locks = thread::scope(|scope| {
        at.enqueue(scope, &other, || drop(other.acquire_within(LIMIT).unwrap()));
        let locks = list(&client, ListOptions::new());
        guard.release().unwrap();
        locks.unwrap()
    });

    assert_eq!(locks.iter().map(|lock| lock.kind).collect::<Vec<_>>(), expected, "{locks:?}");
    assert!(!format!("{locks:?}").contains(&token.as_str()[..32]));
    assert_eq!(&locks[0].key, lock.key().unwrap());
    let state = &locks[0].inspection;
    let held = state.held.as_ref().unwrap();
    assert_eq!(held.holder.to_string(), "first");
    assert!(held.ttl_left.get().is_some_and(|left| LONG / 2 < left && left <= LONG), "{held:?}");
    assert_eq!(state.last_number, Some(fencing_token));
    if has_queue {
        assert_eq!(state.waiting, Some(1));
        assert!(state.waiting_for(&state.waiters[0]).unwrap() <= state.held_for().unwrap());
    }
    assert_eq!(locks[1].inspection.held, None);
    assert_eq!(locks[1].last_run.as_ref().unwrap().fencing_token, run_fencing_token);
    if let Some(pool) = locks.get(2) {
        let shares = pool.inspection.shares.as_ref().unwrap();
        assert_eq!((shares.count, shares.permits_in_use, shares.holders.len()), (1, 3, 1));
    }
}

pub(super) fn a_released_lock_is_listed_during_its_minimum_hold(at: &Place) {
    if lacks_scan(at) {
        return;
    }
    let client = at.client().with_prefix(&at.key);
    let options = patient().label("me").min_hold(LONG);
    let lock = client.lock(":short").with_options(options);
    let guard = lock.acquire().unwrap();
    at.all_catch_up(&lock);
    guard.release().unwrap();
    // A release returns when a majority has answered, and the listing may hear from others.
    eventually(LIMIT, "it is listed as cooling down", || {
        let locks = list(&client, ListOptions::new()).unwrap();
        let holders = locks.iter().filter_map(|lock| lock.inspection.held.as_ref());
        holders.map(|held| held.holder.to_string()).eq(["me, cooling down"])
    });
}

pub(super) fn a_prefix_a_pattern_and_given_keys_select_locks(at: &Place) {
    if lacks_scan(at) {
        return;
    }
    let client = at.client().with_prefix(&at.key);
    let locks = ["[*]a1", "[*]a2", "[*]b1", "*a1"].map(|name| client.lock(name));
    let _guards = locks.each_ref().map(|lock| lock.acquire().unwrap());
    let keys = locks.each_ref().map(|lock| lock.key().unwrap().clone());
    let tenant = client.with_prefix("[*]");
    let listed = |options| -> Vec<_> {
        list(&tenant, options).unwrap().into_iter().map(|lock| lock.key).collect()
    };
    assert_eq!(listed(ListOptions::new()), keys[..3]);
    assert_eq!(listed(ListOptions::new().pattern("[^b]?")), keys[..2]);
    let free = tenant.lock("free").key().unwrap().clone();
    let given = [&keys[1], &free, &keys[2], &keys[1], &keys[3]].map(Clone::clone);
    assert_eq!(listed(ListOptions::new().only(given)), keys[1..3]);
    for bad in [ListOptions::new().pattern("[a"), ListOptions::new().other_libraries(true)] {
        let error = list(&tenant, bad).unwrap_err();
        assert!(matches!(error, ListError::InvalidPattern { .. }), "{error}");
    }
}
