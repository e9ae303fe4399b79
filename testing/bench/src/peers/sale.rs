//! The row `sale`: more callers than one lock can serve, each with a deadline.

use std::time::Duration;

use tenure_system::{Program, new_key};
use tenure_testkit::Server;

use super::load::HOLD_MS;
use crate::Trouble;
use crate::process::scheduled_time;

/// Returns the figures of one round, in the order of the row's measures.
pub(super) fn measure(
    programs: &mut [Program],
    server: &Server,
    time: Duration,
) -> Result<Vec<f64>, Trouble> {
    let key = new_key();
    let callers = CALLERS / programs.len();
    let order =
        format!("sale {key} {callers} {WAIT_MS} {HOLD_MS} {WARM_UP_MS} {}", time.as_millis());
    let before = scheduled_time(server.pid())?;
    programs.iter_mut().try_for_each(|program| program.order(&order))?;
    let mut held = 0.0;
    let mut unknown = 0.0;
    for program in programs {
        let (_, answer) = program.answer()?;
        let counts = answer.strip_prefix("outcomes ").and_then(|counts| counts.split_once(' '));
        let Some((holds, failures)) = counts else { return Err(answer.into()) };
        held += holds.parse::<f64>()?;
        unknown += failures.parse::<f64>()?;
    }
    let used = scheduled_time(server.pid())? - before;
    Ok(vec![held / time.as_secs_f64(), used.as_secs_f64(), unknown])
}

/// In all processes together. The lock can serve at most a tenth of them within their wait.
const CALLERS: usize = 5_000;

/// As long as a customer's request may take.
const WAIT_MS: u32 = 1_000;

/// The callers arrive during one wait, and after another each has reached its first deadline.
const WARM_UP_MS: u32 = 2 * WAIT_MS;
