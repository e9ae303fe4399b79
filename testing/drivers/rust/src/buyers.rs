//! The order `buyers`: a call at each planned arrival, even if earlier calls still wait.

use std::time::Duration;

use redis::aio::MultiplexedConnection;
use tokio::time::Instant;

use crate::libraries::{Failure, Lock};
use crate::sale::{Work, poll, work_and_release};
use crate::turns::sleep;

/// Returns the answer to `buyers`, when the last call has ended.
pub async fn serve_buyers(
    lock: impl Fn(&str) -> Lock,
    data: &MultiplexedConnection,
    words: &[&str],
) -> Result<String, Failure> {
    let [key, wait, retry, work, amount, arrivals @ ..] = words else {
        return Err("buyers need a key, two times and work".into());
    };
    let wait = Duration::from_millis(wait.parse()?);
    let retry = Duration::from_millis(retry.parse()?);
    let work = Work::read(work, amount, data, key)?;
    let mut calls = Vec::new();
    let start = Instant::now();
    for arrival in arrivals {
        let planned = start + Duration::from_micros(arrival.parse()?);
        sleep(planned.saturating_duration_since(Instant::now()));
        let call = buy(lock(key), work.clone(), wait, retry);
        calls.push(tokio::spawn(async move { (call.await, planned.elapsed()) }));
    }
    let mut answers = Vec::new();
    for call in calls {
        let (served, time) = call.await?;
        let outcome = match served {
            Ok(true) => "sold",
            Ok(false) => "timeout",
            Err(_) => "unknown",
        };
        answers.push(format!("{outcome}:{}", time.as_micros()));
    }
    Ok(format!("calls {}", answers.join(" ")))
}

/// Returns false if the lock was busy for the whole wait.
async fn buy(
    mut lock: Lock,
    mut work: Work,
    wait: Duration,
    retry: Duration,
) -> Result<bool, Failure> {
    if !poll(&mut lock, Instant::now() + wait, retry).await? {
        return Ok(false);
    }
    work_and_release(&mut lock, &mut work).await?;
    Ok(true)
}
