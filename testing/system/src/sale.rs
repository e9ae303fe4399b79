//! The order `sale` in tenure's own program: callers with a deadline, at one lock.

use std::ops::Range;
use std::thread;
use std::time::Duration;

use tenure::data::cmd;
use tenure::error::AcquireError;
use tenure::{Lock, LockGuard};
use tokio::task::{JoinSet, block_in_place};
use tokio::time::{Instant, sleep_until};

use crate::Trouble;

/// Returns the answer to a `sale`, when the last call has ended.
pub(crate) async fn sell(lock: &Lock, key: &str, words: &[&str]) -> Result<String, Trouble> {
    let [numbers @ .., work, amount] = words else { return Err("a sale needs work".into()) };
    let numbers: Vec<u32> = numbers.iter().map(|word| word.parse()).collect::<Result<_, _>>()?;
    let [callers, times @ ..] = <[u32; 5]>::try_from(numbers).map_err(|_| "five numbers")?;
    let [wait, _retry, warm_up, time] = times.map(|millis| Duration::from_millis(millis.into()));
    let work = match *work {
        "hold" => Work::Hold(Duration::from_millis(amount.parse()?)),
        "sell" => Work::Sell { stock: format!("{key}:stock"), orders: format!("{key}:orders") },
        _ => return Err(format!("unknown work {work}").into()),
    };
    let start = Instant::now();
    let measured = start + warm_up..start + warm_up + time;
    let terms = Terms { wait, work, measured };
    let mut tasks = JoinSet::new();
    for caller in 0..callers {
        let first_call = start + warm_up / 2 * caller / callers;
        tasks.spawn(call(lock.clone(), first_call, terms.clone()));
    }
    let mut sum = Outcomes::default();
    for outcomes in tasks.join_all().await {
        sum.held += outcomes.held;
        sum.unknown += outcomes.unknown;
        sum.timeouts += outcomes.timeouts;
        sum.longest = sum.longest.max(outcomes.longest);
        sum.all += outcomes.all;
    }
    let Outcomes { held, unknown, timeouts, longest, all } = sum;
    Ok(format!("outcomes {held} {unknown} {timeouts} {} {all}", longest.as_micros()))
}

#[derive(Clone)]
struct Terms {
    wait: Duration,
    work: Work,
    measured: Range<Instant>,
}

#[derive(Clone)]
enum Work {
    Hold(Duration),
    Sell { stock: String, orders: String },
}

#[derive(Default)]
struct Outcomes {
    held: u32,
    unknown: u32,
    timeouts: u32,
    longest: Duration,
    all: u32,
}

async fn call(lock: Lock, first_call: Instant, terms: Terms) -> Outcomes {
    let Terms { wait, work, measured } = terms;
    let mut outcomes = Outcomes::default();
    sleep_until(first_call).await;
    while Instant::now() < measured.end {
        let asked = Instant::now();
        let acquired = lock.acquire_within(wait).await;
        let answered = Instant::now();
        if answered >= measured.start {
            outcomes.longest = outcomes.longest.max(answered - asked);
        }
        match acquired {
            Ok(guard) => match work_and_release(guard, &work).await {
                Ok(()) => {
                    outcomes.all += 1;
                    outcomes.held += u32::from(measured.contains(&Instant::now()));
                }
                Err(_) => outcomes.unknown += 1,
            },
            Err(AcquireError::TimedOut { .. }) => {
                outcomes.timeouts += u32::from(measured.contains(&answered));
            }
            Err(_) => outcomes.unknown += 1,
        }
    }
    outcomes
}

async fn work_and_release(guard: LockGuard, work: &Work) -> Result<(), Trouble> {
    let worked = match work {
        Work::Hold(time) => {
            // A timer of tokio would add up to a millisecond.
            block_in_place(|| thread::sleep(*time));
            Ok(())
        }
        Work::Sell { stock, orders } => deduct(&guard, stock, orders).await,
    };
    guard.release().await?;
    worked
}

/// Sells one item to a new order.
async fn deduct(guard: &LockGuard, stock: &str, orders: &str) -> Result<(), Trouble> {
    let order_id = new_order_id()?;
    let reads = [cmd("SISMEMBER", orders).arg(&order_id), cmd("GET", stock)];
    let (is_sold, left): (bool, i64) = guard.data().read_all(reads).await?;
    if is_sold {
        return Err("the order is not new".into());
    }
    if left <= 0 {
        return Err("sold out".into());
    }
    let writes = [cmd("SET", stock).arg(left - 1), cmd("SADD", orders).arg(order_id)];
    Ok(guard.data().commit(writes).await?)
}

fn new_order_id() -> Result<String, Trouble> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| error.to_string())?;
    Ok(format!("{:032x}", u128::from_le_bytes(bytes)))
}
