//! The order `buyers` in tenure's own program: a call at each planned arrival, even if earlier
//! calls still wait.

use std::thread;
use std::time::{Duration, Instant};

use tenure::Lock;
use tokio::task::block_in_place;

use crate::Trouble;
use crate::sale::Buyer;

/// Returns the answer to `buyers`, when the last call has ended.
pub(crate) async fn serve_buyers(lock: Lock, key: &str, words: &[&str]) -> Result<String, Trouble> {
    let [wait, _retry, work, amount, arrivals @ ..] = words else {
        return Err("buyers need two times and work".into());
    };
    let wait = Duration::from_millis(wait.parse()?);
    let buyer = Buyer::new(lock, key, wait, work, amount)?;
    let mut calls = Vec::new();
    let start = Instant::now();
    for arrival in arrivals {
        let planned = start + Duration::from_micros(arrival.parse()?);
        // A timer of tokio would add up to a millisecond.
        block_in_place(|| thread::sleep(planned.saturating_duration_since(Instant::now())));
        calls.push(tokio::spawn(time_call(buyer.clone(), planned)));
    }
    let mut answers = Vec::new();
    for call in calls {
        answers.push(call.await?);
    }
    Ok(format!("calls {}", answers.join(" ")))
}

/// Returns the outcome of a call, and its time since the planned arrival.
async fn time_call(buyer: Buyer, planned: Instant) -> String {
    let (_, served) = buyer.buy().await;
    let outcome = match served {
        Ok(true) => "sold",
        Ok(false) => "timeout",
        Err(_) => "unknown",
    };
    format!("{outcome}:{}", planned.elapsed().as_micros())
}
