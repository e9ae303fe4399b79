//! Read-write locks.

use std::thread;

use tenure::Share;

use super::{
    members::cancel,
    place::{Place, refused_setting},
    subject::{Guard, patient},
};
use crate::{LIMIT, LONG, secs};

pub(super) fn readers_hold_together_and_a_writer_alone(at: &Place) {
    let prices = at.client().rw_lock(&at.key);
    let other = at.client().rw_lock(&at.key);
    let earlier = prices.write().acquire().unwrap();
    assert!(other.write().try_acquire().unwrap().is_none());
    if at.refuses_shares(&prices.read()) {
        return;
    }
    assert!(other.read().try_acquire().unwrap().is_none());
    let written = earlier.fencing_token();
    earlier.release().unwrap();

    let first = prices.read().try_acquire().unwrap().expect("the writer has left");
    let second = other.read().try_acquire().unwrap().expect("readers hold together");
    let fencing_tokens = [first.fencing_token(), second.fencing_token()];
    assert!(fencing_tokens.iter().all(|fencing_token| *fencing_token > written));
    let shares = prices.write().inspect().unwrap().shares.unwrap();
    assert_eq!(shares.count, 2);
    assert!(shares.holders.iter().all(|holder| holder.share == Share::READER), "{shares:?}");
    first.release().unwrap();
    assert!(prices.write().try_acquire().unwrap().is_none(), "one reader is left");
    if let Some(server) = at.server() {
        assert!(server.cmd(&["SET", &at.key, "another library", "NX", "PX", "600000"]).is_nil());
    }

    let writing = at.acquire_after(&prices.write(), || {
        if at.has_queue(&prices.write()) {
            assert!(other.read().try_acquire().unwrap().is_none(), "it passed a waiting writer");
        }
        second.release().unwrap();
    });
    assert!(fencing_tokens.iter().all(|fencing_token| *fencing_token < writing.fencing_token()));
    writing.release().unwrap();
    assert!(!at.is_held());
}

/// The TTLs are long, so neither an expiry nor a renewal helps the readers.
pub(super) fn waiting_readers_enter_together_however_the_writer_before_them_ends(at: &Place) {
    let prices = at.client().rw_lock(&at.key);
    let reader = at.client().rw_lock(&at.key).read();
    if at.refuses_shares(&reader) {
        return;
    }
    let writing = prices.write().acquire().unwrap();
    let readers_enter_after = |end: Box<dyn FnOnce() + '_>| {
        let guards: Vec<Guard> = thread::scope(|scope| {
            let read = || reader.acquire_within(LIMIT).unwrap();
            let waiters: Vec<_> = (0..3).map(|_| at.enqueue(scope, &reader, read)).collect();
            end();
            waiters.into_iter().map(|waiter| waiter.join().unwrap()).collect()
        });
        guards.into_iter().for_each(|guard| guard.release().unwrap());
    };
    readers_enter_after(Box::new(|| writing.release().unwrap()));

    let reading = prices.read().acquire().unwrap();
    let writer = prices.write();
    let cancelled = at.async_client().lock(&at.key);
    let (give_up, signal) = smol::channel::bounded(1);
    thread::scope(|scope| {
        at.enqueue(scope, &writer, || cancel(cancelled.acquire(), &signal));
        readers_enter_after(Box::new(|| drop(give_up)));
    });
    reading.release().unwrap();
    at.becomes_free();
}

pub(super) fn each_reader_has_a_ttl_of_its_own(at: &Place) {
    let prices = at.client().rw_lock(&at.key);
    if at.refuses_shares(&prices.read()) {
        return;
    }
    let reader = |ttl| prices.read().with_options(patient().ttl(ttl)).acquire().unwrap();
    let long = reader(LONG);
    let short = reader(secs(60));
    assert!(at.ttl_left() > LONG / 2, "a short reader has shortened a long one");
    long.release().unwrap();
    assert!(at.ttl_left() < secs(61), "a reader that has left prolongs the others");
    short.release().unwrap();
    at.becomes_free();
}

pub(super) fn a_downgrade_lets_readers_in_and_keeps_writers_out(at: &Place) {
    let client = at.client();
    let prices = client.rw_lock(&at.key);
    let writing = prices.write().acquire().unwrap();
    if at.refuses_shares(&prices.read()) {
        assert_eq!(refused_setting(prices.downgrade(writing)), "the number of servers");
        return;
    }
    let written = writing.fencing_token();
    let reading = prices.downgrade(writing).unwrap();
    assert!(reading.fencing_token() > written);
    assert!(prices.write().try_acquire().unwrap().is_none());
    let beside = prices.read().try_acquire().unwrap().expect("readers hold together");
    assert_eq!(refused_setting(prices.downgrade(beside)), "the guard");
    let elsewhere = client.lock(format!("{}-other", at.key)).acquire().unwrap();
    assert_eq!(refused_setting(prices.downgrade(elsewhere)), "the guard");
    reading.release().unwrap();

    // A writer that already waits does not get in between, either.
    let writing = prices.write().acquire_within(LIMIT).unwrap();
    let next = at.acquire_after(&prices.write(), || {
        let reading = prices.downgrade(writing).unwrap();
        assert_eq!(prices.write().inspect().unwrap().shares.unwrap().count, 1);
        reading.release().unwrap();
    });
    next.release().unwrap();
}
