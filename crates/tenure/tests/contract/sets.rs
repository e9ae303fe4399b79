//! Several keys under one guard.

use std::{sync::Barrier, thread};

use tenure_testkit::eventually;

use super::{
    members::{LockSet, cancel},
    place::Place,
};
use crate::LIMIT;

/// The TTLs are long, so a key that becomes free was released.
pub(super) fn a_set_is_held_whole_or_not_at_all(at: &Place) {
    const CALLERS: usize = 10;
    let keys = ["a", "b", "c"].map(|name| format!("{}-{name}", at.key));
    let client = at.client();
    let set = |rotation: usize| {
        let mut keys = keys.clone();
        keys.rotate_left(rotation % 3);
        client.lock_all(&keys)
    };
    let is_held = |key: &String| client.lock(key).inspect().unwrap().held.is_some();
    let start = Barrier::new(CALLERS);
    let call = |nth| {
        start.wait();
        set(nth).try_acquire().unwrap()
    };
    let mut winners: Vec<_> = thread::scope(|scope| {
        let callers: Vec<_> = (0..CALLERS).map(|nth| scope.spawn(move || call(nth))).collect();
        callers.into_iter().filter_map(|caller| caller.join().unwrap()).collect()
    });
    assert_eq!(winners.len(), 1);
    at.all_catch_up(&client.lock(&keys[0]));
    assert!(keys.iter().all(is_held));

    let next = thread::scope(|scope| {
        let wait = || set(1).acquire_within(LIMIT).unwrap();
        let waiter = at.enqueue(scope, &client.lock(&keys[0]), wait);
        winners.remove(0).release().unwrap();
        waiter.join().unwrap()
    });
    let leases = next.leases();
    let held: Vec<_> = leases.iter().map(|lease| lease.key().as_bytes()).collect();
    assert_eq!(held, [1, 2, 0].map(|nth| keys[nth].as_bytes()), "in the order given");
    next.release().unwrap();

    let last = client.lock(&keys[2]).acquire_within(LIMIT).unwrap();
    let the_others_become_free = || {
        eventually(LIMIT, "the other keys are free", || !keys[..2].iter().any(is_held));
    };
    assert!(set(0).try_acquire().unwrap().is_none());
    the_others_become_free();
    let cancelled = at.async_client().lock_all(&keys);
    let (give_up, signal) = smol::channel::bounded(1);
    thread::scope(|scope| {
        let waiter = scope.spawn(|| cancel(cancelled.acquire(), &signal));
        eventually(LIMIT, "it has two keys", || is_held(&keys[1]) || waiter.is_finished());
        drop(give_up);
    });
    the_others_become_free();
    last.release().unwrap();

    let twice = LockSet::of(client.lock(&at.key), client.lock(&at.key));
    let guard = twice.acquire_within(LIMIT).unwrap();
    assert_eq!(guard.leases().len(), 2, "equal entries share one lease");
    guard.release().unwrap();
}
