//! The order `sale` in tenure's own program: more callers than a lock can serve.

use std::ops::Range;
use std::thread;
use std::time::Duration;

use tenure::Lock;
use tenure::error::AcquireError;
use tokio::task::{JoinSet, block_in_place};
use tokio::time::{Instant, sleep_until};

use crate::Trouble;

/// Returns the answer to a `sale`, when the last call has ended.
pub(crate) async fn sell(lock: &Lock, words: &[&str]) -> Result<String, Trouble> {
    let numbers: Vec<u32> = words.iter().map(|word| word.parse()).collect::<Result<_, _>>()?;
    let [callers, times @ ..] = <[u32; 5]>::try_from(numbers).map_err(|_| "five numbers")?;
    let [wait, hold, warm_up, time] = times.map(|millis| Duration::from_millis(millis.into()));
    let start = Instant::now();
    let measured = start + warm_up..start + warm_up + time;
    let mut all = JoinSet::new();
    for caller in 0..callers {
        let first_call = start + wait * caller / callers;
        all.spawn(call(lock.clone(), first_call, wait, hold, measured.clone()));
    }
    let mut sum = Outcomes::default();
    for outcomes in all.join_all().await {
        sum.held += outcomes.held;
        sum.unknown += outcomes.unknown;
    }
    Ok(format!("outcomes {} {}", sum.held, sum.unknown))
}

#[derive(Default)]
struct Outcomes {
    held: u32,
    unknown: u32,
}

async fn call(
    lock: Lock,
    first_call: Instant,
    wait: Duration,
    hold: Duration,
    measured: Range<Instant>,
) -> Outcomes {
    let mut outcomes = Outcomes::default();
    sleep_until(first_call).await;
    while Instant::now() < measured.end {
        match buy(&lock, wait, hold).await {
            Ok(true) if measured.contains(&Instant::now()) => outcomes.held += 1,
            Ok(_) => {}
            Err(_) => outcomes.unknown += 1,
        }
    }
    outcomes
}

/// Returns false if the lock was busy for the whole wait.
async fn buy(lock: &Lock, wait: Duration, hold: Duration) -> Result<bool, Trouble> {
    let guard = match lock.acquire_within(wait).await {
        Err(AcquireError::TimedOut { .. }) => return Ok(false),
        acquired => acquired?,
    };
    // A timer of tokio would add up to a millisecond.
    block_in_place(|| thread::sleep(hold));
    guard.release().await?;
    Ok(true)
}
