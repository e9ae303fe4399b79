//! Sets, downgrades, leaders and owners under cancellation and faults. Their ordinary promises are
//! in [`contract`](crate::contract).

mod downgrade;
mod lead;
mod owner;
mod set;
mod tokens;
mod traits;

use std::{
    pin::Pin,
    task::{Context, Waker},
};

use smol::Timer;
use tenure::Lock;

use crate::{LIMIT, ms};

/// Lets a future send its first request.
fn start(future: Pin<&mut impl Future>) {
    assert!(future.poll(&mut Context::from_waker(Waker::noop())).is_pending());
}

/// Awaits a future that must end. The timer needs no runtime.
async fn in_time<T>(future: impl Future<Output = T>) -> T {
    let limit = async {
        Timer::after(LIMIT).await;
        panic!("it did not end within {LIMIT:?}");
    };
    smol::future::or(future, limit).await
}

/// Waits until this many clients are in the lock's queue.
async fn until_waiting(lock: &Lock, waiters: u64) {
    in_time(async {
        while lock.inspect().await.unwrap().waiting != Some(waiters) {
            Timer::after(ms(2)).await;
        }
    })
    .await;
}
