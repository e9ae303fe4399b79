//! The sales: more callers than one lock can serve, each with a deadline.

use std::time::Duration;

use tenure_system::{Program, new_key};
use tenure_testkit::Server;

use super::row::{BenchRow, HOLD_MS, HOT_PROCESSES};
use super::stage::Stage;
use crate::Trouble;
use crate::process::scheduled_time;

/// The callers of each process. The lock can serve at most a quarter of them within their wait.
pub(super) fn callers(row: BenchRow) -> Vec<u32> {
    match row {
        BenchRow::SaleFar => vec![4; 25],
        BenchRow::SaleSlow => vec![1; 60],
        BenchRow::SaleMixed => [vec![1_000; 2], vec![SMALL; 12]].concat(),
        BenchRow::SaleLimit => vec![50; HOT_PROCESSES],
        _ => vec![1_250; HOT_PROCESSES],
    }
}

/// Returns the figures of one round, in the order of the row's measures.
pub(super) fn measure(
    row: BenchRow,
    programs: &mut [Program],
    server: &Server,
    time: Duration,
) -> Result<Vec<f64>, Trouble> {
    let key = new_key();
    let callers = callers(row);
    let terms = terms(row, time);
    let before = scheduled_time(server.pid())?;
    for (program, count) in programs.iter_mut().zip(&callers) {
        program.order(&format!("sale {key} {count} {terms}"))?;
    }
    let mut held = 0.0;
    let mut held_by_small = 0.0;
    let mut unknown = 0.0;
    for (program, count) in programs.iter().zip(&callers) {
        let (_, answer) = program.answer()?;
        let counts = answer.strip_prefix("outcomes ").and_then(|counts| counts.split_once(' '));
        let Some((holds, failures)) = counts else { return Err(answer.into()) };
        let holds: f64 = holds.parse()?;
        held += holds;
        if *count == SMALL {
            held_by_small += holds;
        }
        unknown += failures.parse::<f64>()?;
    }
    let used = scheduled_time(server.pid())? - before;
    let mut figures = vec![held / time.as_secs_f64(), used.as_secs_f64(), unknown];
    if row == BenchRow::SaleMixed {
        let small: u32 = callers.iter().filter(|count| **count == SMALL).sum();
        let fair_share = f64::from(small) / f64::from(callers.iter().sum::<u32>());
        figures.push(held_by_small / held.max(1.0) / fair_share * 100.0);
    }
    Ok(figures)
}

/// The same for the sale at a slow server, which has its usual speed before and after it.
pub(super) fn measure_slowed(
    programs: &mut [Program],
    stage: &Stage,
    time: Duration,
) -> Result<Vec<f64>, Trouble> {
    let network = stage.network.as_ref().ok_or("no proxy")?;
    network.set_script_time(SLOW_SCRIPT)?;
    let figures = measure(BenchRow::SaleSlow, programs, stage.only()?, time);
    network.set_script_time(Duration::ZERO)?;
    figures
}

/// The words of the order that all processes share.
fn terms(row: BenchRow, time: Duration) -> String {
    let (wait_ms, hold_ms, covers) = match row {
        BenchRow::SaleFar => (WAIT_MS / 2, HOLD_MS, "wait"),
        BenchRow::SaleSlow => (WAIT_MS / 2, LONG_HOLD_MS, "wait"),
        BenchRow::SaleLimit => (WAIT_MS, LONG_HOLD_MS, "work"),
        _ => (WAIT_MS, HOLD_MS, "wait"),
    };
    // The callers arrive during one wait, and after another each has reached its first deadline.
    let warm_up_ms = 2 * wait_ms;
    format!("{wait_ms} {hold_ms} {warm_up_ms} {} {covers}", time.as_millis())
}

/// Two scripts for each call would need more time than the server has.
const SLOW_SCRIPT: Duration = Duration::from_millis(5);

/// The callers of a small client beside large ones.
const SMALL: u32 = 8;

/// As long as a customer's request may take.
const WAIT_MS: u32 = 1_000;

/// Long enough for a deadline to fall into it.
const LONG_HOLD_MS: u32 = 20;
