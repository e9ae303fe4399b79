//! The rounds with buyers who arrive at random times, and do not wait for each other.

use std::ops::Range;
use std::slice;
use std::time::Duration;

use tenure_system::Program;
use tenure_testkit::Rng;

use super::callers::Callers;
use super::sale::{Costs, check_stock, new_item};
use super::stage::Stage;
use crate::Trouble;
use crate::figures::{millis, number, quantile};

/// Returns the figures of one round, in the order of the row's measures. The number of the round
/// seeds the arrivals, so all sides get the same.
pub(super) fn measure(
    per_second: u32,
    round: u64,
    callers: Callers,
    programs: &mut [Program],
    stage: &Stage,
    time: Duration,
) -> Result<Vec<f64>, Trouble> {
    let key = new_item(stage.only()?);
    let measured = callers.warm_up..callers.warm_up + time;
    let schedules = schedules(per_second, round, programs.len(), measured.end)?;
    send(callers, programs, &key, &schedules)?;
    let costs = Costs::during(stage, &[], callers.warm_up, time)?;
    let calls: Vec<Call> = receive(programs, &schedules)?.into_iter().flatten().collect();
    let mut tally = Tally::of(&calls, &measured);
    check_stock(stage.only()?, slice::from_ref(&key), tally.all_sales)?;
    // The orders of a rush would make the server larger for each later side.
    stage.only()?.cmd(&["DEL", &format!("{key}:orders")]);
    if tally.sales == 0 {
        return Err("nothing was sold after the warm-up".into());
    }
    let sales = f64::from(tally.sales);
    Ok(vec![
        quantile(&mut tally.times_ms, 0.5),
        quantile(&mut tally.times_ms, 0.99),
        sales / time.as_secs_f64(),
        f64::from(tally.timeouts) / number(tally.times_ms.len())? * 100.0,
        f64::from(tally.unknown),
        f64::from(costs.requests) / sales,
        millis(costs.cpu) / sales,
    ])
}

/// The arrivals before `end` at each program.
pub(super) fn schedules(
    per_second: u32,
    seed: u64,
    programs: usize,
    end: Duration,
) -> Result<Vec<Vec<Duration>>, Trouble> {
    let rate_of_each = f64::from(per_second) / number(programs)?;
    let mut rng = Rng::new(seed);
    (0..programs).map(|_| poisson_arrivals(&mut rng, rate_of_each, end)).collect()
}

/// Gives each program its buyers. The orders are formatted first, so that all start together.
pub(super) fn send(
    callers: Callers,
    programs: &mut [Program],
    key: &str,
    schedules: &[Vec<Duration>],
) -> Result<(), Trouble> {
    let orders = schedules.iter().map(|arrivals| callers.order_for_buyers(key, arrivals));
    let orders: Vec<String> = orders.collect();
    programs.iter_mut().zip(&orders).try_for_each(|(program, order)| program.order(order))
}

/// Waits for the calls of each program.
pub(super) fn receive(
    programs: &[Program],
    schedules: &[Vec<Duration>],
) -> Result<Vec<Vec<Call>>, Trouble> {
    let pairs = programs.iter().zip(schedules);
    pairs.map(|(program, arrivals)| read_calls(&program.answer()?.1, arrivals)).collect()
}

/// Times before `end`, with exponentially distributed gaps.
fn poisson_arrivals(
    rng: &mut Rng,
    per_second: f64,
    end: Duration,
) -> Result<Vec<Duration>, Trouble> {
    let mut arrivals = Vec::new();
    let mut next = Duration::ZERO;
    loop {
        let draw = u32::try_from(rng.between(1, u32::MAX.into()))?;
        let uniform = f64::from(draw) / f64::from(u32::MAX);
        next += Duration::from_secs_f64(uniform.recip().ln() / per_second);
        if next >= end {
            return Ok(arrivals);
        }
        arrivals.push(next);
    }
}

#[derive(Debug)]
pub(super) struct Call {
    /// As planned, from the start of the round.
    arrival: Duration,
    /// From the arrival to the answer.
    pub(super) time: Duration,
    pub(super) outcome: Outcome,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Sold,
    Timeout,
    Unknown,
}

/// Reads a program's answer, which must have a call for each arrival.
fn read_calls(answer: &str, arrivals: &[Duration]) -> Result<Vec<Call>, Trouble> {
    let words: Vec<&str> =
        answer.strip_prefix("calls ").ok_or(answer)?.split_whitespace().collect();
    if words.len() != arrivals.len() {
        return Err(format!("{} answers for {} buyers", words.len(), arrivals.len()).into());
    }
    let mut calls = Vec::new();
    for (word, &arrival) in words.into_iter().zip(arrivals) {
        let (outcome, micros) = match word.split_once(':') {
            Some(("sold", micros)) => (Outcome::Sold, micros),
            Some(("timeout", micros)) => (Outcome::Timeout, micros),
            Some(("unknown", micros)) => (Outcome::Unknown, micros),
            _ => return Err(format!("{word:?} is no call").into()),
        };
        calls.push(Call { arrival, time: Duration::from_micros(micros.parse()?), outcome });
    }
    Ok(calls)
}

#[derive(Debug, Default, PartialEq)]
struct Tally {
    /// Of all calls that arrived in the measured time, however and whenever they ended. Without
    /// its timeouts, a lock that starves some buyers would look fast.
    times_ms: Vec<f64>,
    /// Among those calls.
    timeouts: u32,
    /// Those that were answered in the measured time. Later ones would overstate the capacity.
    sales: u32,
    /// Of the whole round.
    all_sales: u32,
    /// Of the whole round.
    unknown: u32,
}

impl Tally {
    fn of(calls: &[Call], measured: &Range<Duration>) -> Self {
        let mut tally = Self::default();
        for call in calls {
            let is_measured = measured.contains(&call.arrival);
            if is_measured {
                tally.times_ms.push(millis(call.time));
            }
            match call.outcome {
                Outcome::Sold => {
                    tally.all_sales += 1;
                    tally.sales += u32::from(measured.contains(&(call.arrival + call.time)));
                }
                Outcome::Timeout => tally.timeouts += u32::from(is_measured),
                Outcome::Unknown => tally.unknown += 1,
            }
        }
        tally
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrivals_depend_only_on_the_seed_and_have_the_rate_and_the_gaps_of_a_poisson_process() {
        let draw = |seed| poisson_arrivals(&mut Rng::new(seed), 100.0, Duration::from_secs(100));
        let arrivals = draw(0).unwrap();
        assert_eq!(arrivals, draw(0).unwrap());
        assert_ne!(arrivals, draw(1).unwrap());
        assert!((9_700..10_300).contains(&arrivals.len()), "{}", arrivals.len());
        // A share of 1/e of the gaps is longer than their mean.
        let is_long = |pair: &&[Duration]| pair[1] - pair[0] > Duration::from_millis(10);
        let long_gaps = arrivals.windows(2).filter(is_long).count();
        assert!((3_500..3_850).contains(&long_gaps), "{long_gaps}");
    }

    #[test]
    fn a_call_counts_by_its_arrival_even_if_it_fails_and_a_sale_by_its_answer() {
        let answer = "calls timeout:500000 sold:2000000 timeout:1000000 unknown:0 sold:2000000";
        let arrivals = [0, 0, 1, 2, 2].map(Duration::from_secs);
        let calls = read_calls(answer, &arrivals).unwrap();
        let tally = Tally::of(&calls, &(Duration::from_secs(1)..Duration::from_secs(3)));
        let times_ms = vec![1_000.0, 0.0, 2_000.0];
        assert_eq!(tally, Tally { times_ms, timeouts: 1, sales: 1, all_sales: 2, unknown: 1 });
    }

    #[test]
    fn each_buyer_needs_an_answer() {
        let error = |answer| read_calls(answer, &[Duration::ZERO; 2]).unwrap_err().to_string();
        assert_eq!(error("calls sold:1"), "1 answers for 2 buyers");
        assert_eq!(error("calls sold:1 held:1"), "\"held:1\" is no call");
        assert_eq!(error("failed no server"), "failed no server");
    }
}
