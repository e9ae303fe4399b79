//! A waiting acquisition is cancelled at each of its awaits, while each of the server's replies
//! arrives, is late, is lost, or ends with its connection.

use std::{thread, time::Duration};

use smol::{block_on, future::poll_once};
use tenure::{AcquireError, Client, LockOptions, blocking};
use tenure_testkit::{Gated, Proxy, eventually, scale, unique_key};

use super::line::{Acquiring, Line, channels, nothing_is_left};
use crate::{LIMIT, LONG, ms, servers::any};

/// The server's replies to a waiter that gets the lock, in this order.
const SAYS: [&str; 7] = [
    "it is subscribed",
    "its place in the queue",
    "its own message",
    "the proof",
    "it has the lock",
    "the confirmation",
    "the release",
];
const HAS_THE_LOCK: usize = 4;
const RELEASE: usize = 6;

/// When the caller gives up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Gives {
    /// While it waits for the reply.
    Up,
    /// It does not give up.
    Not,
}

#[test]
fn the_next_waiter_is_served_whatever_reply_a_cancelled_one_loses() {
    each_reply(Gives::Up);
}

#[test]
fn all_waiters_are_served_whatever_reply_one_of_them_loses() {
    each_reply(Gives::Not);
}

fn each_reply(gives: Gives) {
    for fate in [Gated::Held, Gated::Swallowed, Gated::Cut] {
        thread::scope(|scope| {
            let ran: Vec<_> = (0..SAYS.len())
                .map(|reply| scope.spawn(move || Case { reply, fate, gives }.run()))
                .collect();
            for (text, ran) in SAYS.iter().zip(ran) {
                assert!(ran.join().is_ok(), "{text} is {fate:?}, and it gives {gives:?}");
            }
        });
    }
}

struct Case {
    reply: usize,
    fate: Gated,
    gives: Gives,
}

impl Case {
    fn run(&self) {
        let key = unique_key("gate");
        let proxy = Proxy::to(any());
        let [holder, next] = [(); 2].map(|()| blocking::Client::connect(&any().url()).unwrap());
        let guard = holder.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
        let client = Client::connect(&proxy.url()).unwrap();
        // A waiter that needs some validity confirms its grant, and that reply may be lost, too.
        let options = LockOptions::new().ttl(LONG).min_validity(LONG / 2);
        let lock = client.lock(&key).with_options(options);
        // The client was greeted before, and its permissions were checked. So the next reply is the
        // first one above.
        assert!(block_on(lock.try_acquire()).unwrap().is_none());
        // On a busy machine the waiter may poll in between, and that reply must not count.
        if self.reply < RELEASE {
            proxy.gate_replies(self.reply, self.fate);
        }
        let mut acquiring: Acquiring =
            Box::pin(async move { lock.acquire_within(LIMIT * 3).await });
        assert!(block_on(poll_once(&mut acquiring)).is_none());
        let mut line = Line::before(holder.lock(&key));
        eventually(LIMIT, "it is in the queue", || line.waiting() == 1);
        if self.reply < HAS_THE_LOCK {
            eventually(LIMIT, "the gate is met", || proxy.gate_was_met());
        }
        if self.reply < HAS_THE_LOCK && self.gives == Gives::Up {
            drop(acquiring);
            proxy.heal();
            // At once, and not only at its turn.
            eventually(LIMIT, "its place is given up", || line.waiting() == 0);
            line.join(&next.lock(&key).with_options(LockOptions::new().ttl(LONG)));
            guard.release().unwrap();
        } else {
            line.join(&next.lock(&key).with_options(LockOptions::new().ttl(LONG)));
            guard.release().unwrap();
            self.go_on(acquiring, &proxy);
        }
        assert_eq!(line.next().who, 0);
        line.was_served_in_order();
        block_on(client.close()).unwrap();
        eventually(LIMIT, "nothing is left", || nothing_is_left(any(), &key));
    }

    /// It is its turn.
    fn go_on(&self, mut acquiring: Acquiring, proxy: &Proxy) {
        if self.reply < RELEASE {
            eventually(LIMIT, "the gate is met", || proxy.gate_was_met());
            if self.gives == Gives::Up {
                drop(acquiring);
                proxy.heal();
                return;
            }
            proxy.heal();
            block_on(block_on(&mut acquiring).unwrap().release()).unwrap();
            return;
        }
        let guard = block_on(&mut acquiring).unwrap();
        proxy.gate_replies(0, self.fate);
        let mut releasing = Box::pin(guard.release());
        let released = block_on(poll_once(&mut releasing));
        assert!(released.is_none(), "{released:?}");
        eventually(LIMIT, "the gate is met", || proxy.gate_was_met());
        if self.gives == Gives::Up {
            drop(releasing);
            proxy.heal();
        } else {
            proxy.heal();
            // Its reply may be lost, which is reported. The next waiter is served in either case.
            let released = block_on(releasing);
            assert!(released.is_ok() || self.fate != Gated::Held, "{released:?}");
        }
    }
}

/// On a slow network, waiters that come and go at random moments never delay the next one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wait_dropped_at_any_moment_blocks_nobody() {
    let proxy = Proxy::to(any());
    proxy.delay(ms(2));
    let fickle = Client::connect(&proxy.url()).unwrap();
    let steady = Client::connect(&any().url()).unwrap();
    let key = unique_key("fickle");
    let fickle_lock = fickle.lock(&key).with_options(LockOptions::new().ttl(LONG));
    let lock = steady.lock(&key).with_options(LockOptions::new().ttl(LONG));
    for round in 0..scale(60, 2_000) as u64 {
        let guard = lock.acquire_within(LIMIT).await.unwrap();
        // Around the turn itself, which is 4 ms after the wait began.
        let patience = Duration::from_micros(round * 337 % 14_000);
        let released = async {
            tokio::time::sleep(Duration::from_micros(round * 211 % 10_000)).await;
            guard.release().await.unwrap();
        };
        let dropped = tokio::time::timeout(patience, fickle_lock.acquire());
        let (_, dropped) = tokio::join!(released, dropped);
        drop(dropped);
    }
    lock.acquire_within(LIMIT).await.unwrap().release().await.unwrap();
    fickle.close().await.unwrap();
    eventually(LIMIT, "nothing is left", || nothing_is_left(any(), &key));
    assert!(channels(any(), &key).is_empty());
}

/// Closing a client removes all of its waiters from the queue.
#[test]
fn a_closed_client_removes_its_waiters_from_the_queue() {
    let key = unique_key("closed");
    let [holder, closed, next] = [(); 3].map(|()| blocking::Client::connect(&any().url()).unwrap());
    let guard = holder.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire().unwrap();
    let lock = closed.lock(&key).with_options(LockOptions::new().ttl(LONG));
    let ahead: Vec<_> = (0..10)
        .map(|_| {
            let lock = lock.clone();
            thread::spawn(move || lock.acquire())
        })
        .collect();
    let mut line = Line::before(holder.lock(&key));
    eventually(LIMIT, "they are in the queue", || line.waiting() == 10);
    line.join(&next.lock(&key).with_options(LockOptions::new().ttl(LONG)));
    closed.close().unwrap();
    for ahead in ahead {
        let ended = ahead.join().unwrap();
        assert!(matches!(ended, Err(AcquireError::EngineStopped { .. })), "{ended:?}");
    }
    eventually(LIMIT, "they are gone", || line.waiting() == 1);
    guard.release().unwrap();
    line.was_served_in_order();
    eventually(LIMIT, "nothing is left", || nothing_is_left(any(), &key));
}
