//! A runtime with a paused clock advances it as soon as all tasks are idle. A call to a table in
//! memory must not look idle while its engine works.

use std::{thread, time::Duration};

use tenure::{Client, Lock, LockOptions};
use tokio::time::{Instant, sleep, timeout};

use crate::{ms, secs};

/// A duration on the runtime's clock, which never advances by itself.
const HOUR: Duration = secs(3_600);

/// A new name for each test, since named tables belong to the process.
fn lock(client: &str, key: &str) -> Lock {
    Client::connect(client).unwrap().lock(key).with_options(LockOptions::new().ttl(HOUR * 24))
}

#[tokio::test(start_paused = true)]
async fn no_time_out_around_a_call_to_memory_fires_under_a_paused_clock() {
    let began = Instant::now();
    for address in ["memory://", "memory://paused-a,memory://paused-b,memory://paused-c"] {
        let lock = lock(address, "calls");
        for round in 0..50 {
            let guard = timeout(HOUR, lock.acquire()).await.expect("acquire").unwrap();
            timeout(HOUR, guard.extend(HOUR * 24)).await.expect("extend").unwrap();
            timeout(HOUR, guard.revalidate()).await.expect("revalidate").unwrap();
            assert!(timeout(HOUR, lock.try_acquire()).await.expect("try").unwrap().is_none());
            assert!(timeout(HOUR, lock.inspect()).await.expect("inspect").unwrap().held.is_some());
            if round % 2 == 0 {
                timeout(HOUR, guard.release()).await.expect("release").unwrap();
            } else {
                drop(guard);
            }
            timeout(HOUR, lock.run(async |_| ())).await.expect("run").unwrap();
            drop(timeout(HOUR, lock.steal()).await.expect("steal").unwrap());
        }
    }
    assert_eq!(began.elapsed(), Duration::ZERO);
}

/// The holder works for a minute of the runtime's time, and then another client gets the lock.
#[tokio::test(start_paused = true)]
async fn a_waiter_in_memory_gets_the_lock_when_its_holder_releases() {
    let began = Instant::now();
    for round in 0..50 {
        let address = format!("memory://paused-{round}");
        let first = lock(&address, "work");
        let second = lock(&address, "work");
        let guard = first.acquire().await.unwrap();
        let waiter = tokio::spawn(async move { timeout(HOUR, second.acquire()).await });
        sleep(HOUR / 60).await;
        drop(guard);
        waiter.await.unwrap().expect("no time-out").unwrap().release().await.unwrap();
    }
    assert_eq!(began.elapsed(), HOUR / 60 * 50);
}

/// Many tasks use one engine.
#[tokio::test(start_paused = true)]
async fn many_waiters_in_memory_are_served_before_their_time_outs() {
    let lock = lock("memory://", "crowd");
    let work = |lock: Lock| async move {
        let hold = async |_| {
            // As on a busy machine. The lock is in use for longer than before an invitation.
            thread::sleep(ms(3));
            sleep(HOUR / 100).await;
        };
        timeout(HOUR, lock.run(hold)).await.expect("served").unwrap();
    };
    let tasks: Vec<_> = (0..50).map(|_| tokio::spawn(work(lock.clone()))).collect();
    for task in tasks {
        task.await.unwrap();
    }
}
