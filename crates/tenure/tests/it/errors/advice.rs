//! Errors name the true cause, and what may remain.

use std::thread;

use tenure::{AcquireError, blocking::Lock};
use tenure_testkit::{Proxy, eventually, unique_key};

use crate::{
    LIMIT, ms, secs,
    servers::{any, connect, private},
};

#[test]
fn a_lost_reply_is_said_to_leave_a_key() {
    let server = private().start();
    let proxy = Proxy::to(&server);
    let lock = connect(&proxy.url()).lock("k").node_limit(ms(100));
    assert!(lock.inspect().is_ok());
    proxy.drop_replies();
    let error = lock.try_acquire().unwrap_err().to_string();
    assert!(error.contains("its key may stay until its TTL ends"), "{error}");
    server.kill();
    let error = connect(&server.url()).lock("k").try_acquire().unwrap_err().to_string();
    assert!(!error.contains("may stay"), "nothing was sent: {error}");
}

#[test]
fn a_client_that_waits_for_its_own_lock_is_not_told_of_another() {
    let key = unique_key("own");
    let lock = connect(&any().url()).lock(&key);
    let _guard = lock.acquire().unwrap();
    let words = |lock: &Lock| lock.acquire_within(ms(10)).unwrap_err().to_string();
    let own = words(&lock);
    assert!(own.contains("this client itself") && own.contains("not re-entrant"), "{own}");
    assert!(words(&connect(&any().url()).lock(&key)).contains("another client"));
}

#[test]
fn data_without_a_ttl_is_not_waited_for() {
    let long = "x".repeat(10 << 20);
    for value in [&*long, &long[..256], "{\"stock\": 7}", "<order/>"] {
        let key = unique_key("data");
        let lock = connect(&any().url()).lock(&key);
        any().cmd(&["SET", &key, value]);
        let error = lock.acquire_within(LIMIT).unwrap_err();
        assert!(matches!(error, AcquireError::NotALock { .. }), "{error}");
        eventually(LIMIT, "it has left the queue", || lock.inspect().unwrap().waiting == Some(0));
        // With a TTL it may be the lock of a library that stores its state.
        any().cmd(&["PEXPIRE", &key, "600000"]);
        assert!(lock.try_acquire().unwrap().is_none());
        any().cmd(&["DEL", &key]);
    }
}

#[test]
fn a_loss_just_after_a_hand_over_names_the_short_ttl_and_its_cure() {
    let server = private().start();
    let holder = connect(&server.url()).lock("k");
    let handed_over = |lock: &Lock| {
        let guard = holder.acquire_within(LIMIT).unwrap();
        thread::scope(|scope| {
            let waiter = scope.spawn(|| lock.acquire_within(LIMIT).unwrap());
            eventually(LIMIT, "it waits", || holder.inspect().unwrap().waiting == Some(1));
            guard.release().unwrap();
            waiter.join().unwrap()
        })
    };
    let proxy = Proxy::to(&server);
    let lock = connect(&proxy.url()).lock("k").ttl(secs(30));
    // A waiter that learns of its grant late confirms it, and has its full TTL then.
    eventually(LIMIT, "a lease begins with the short TTL", || {
        let guard = handed_over(&lock);
        proxy.black_hole();
        if guard.valid_for() > Some(secs(1)) {
            proxy.heal();
            return false;
        }
        eventually(LIMIT, "it ends, or is renewed", || {
            guard.valid_for().is_none_or(|left| left > secs(1))
        });
        proxy.heal();
        let Err(loss) = guard.ensure_held() else { return false };
        let words = loss.to_string();
        assert!(words.contains("min_validity") && !words.contains("a longer TTL"), "{words}");
        true
    });
    let guard = handed_over(&lock.min_validity(secs(1)));
    assert!(guard.valid_for() > Some(secs(2)));
}
