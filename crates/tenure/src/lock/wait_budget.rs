//! One wait that spans several acquisitions.

use std::time::Duration;

use tenure_core::{Backoff, Timestamp, Wait, Waiting};

use crate::{
    clock,
    engine::{Command, Engine},
    error::AcquireError,
    platform::random,
};

/// The time budget of a wait that spans several acquisitions, and the backoff between them.
#[derive(Debug)]
pub(super) struct WaitBudget {
    began: Timestamp,
    wait: Wait,
    deadline: Timestamp,
    backoff: Backoff,
}

impl WaitBudget {
    pub(super) fn begin(wait: Wait) -> Self {
        let began = clock::now();
        let deadline = Waiting::new(began, wait).deadline();
        Self { began, wait, deadline, backoff: Backoff::new(MIN_PAUSE, MAX_PAUSE) }
    }

    pub(super) fn waited(&self) -> Duration {
        clock::now().since(self.began)
    }

    /// Returns the remaining wait, for the next acquisition. After the deadline it is zero, which
    /// means one attempt.
    pub(super) fn left(&self) -> Wait {
        match self.wait {
            Wait::Forever => Wait::Forever,
            Wait::Within(longest) => Wait::Within(longest.saturating_sub(self.waited())),
        }
    }

    pub(super) fn is_over(&self) -> bool {
        clock::now() >= self.deadline
    }

    /// Returns the deadline for the servers' answers, if the wait has one. As for a single lock, a
    /// wait of zero does not shorten the time for an answer.
    pub(super) fn answer_by(&self) -> Option<Timestamp> {
        match self.wait {
            Wait::Within(longest) if !longest.is_zero() => Some(self.deadline),
            _ => None,
        }
    }

    /// Whether to try again after `error`: it is due to an outage, and the wait has time left.
    pub(super) fn outlasts(&self, error: &AcquireError) -> bool {
        is_outage(error) && !self.is_over()
    }

    /// Pauses after a failure: longer each time, but not past the deadline.
    pub(super) async fn pause(&mut self, engine: &Engine) {
        let end = clock::now() + self.backoff.next_delay(random::jitter());
        sleep_until(engine, end.min(self.deadline)).await;
    }
}

/// Whether the error is a temporary outage: no majority was reached, but a retry may succeed
/// without a change of settings.
pub(super) fn is_outage(error: &AcquireError) -> bool {
    let AcquireError::NoQuorum(none) = error else { return false };
    let lasting = none.failed.iter().filter(|error| !error.is_retryable()).count();
    lasting == 0 || lasting < none.needed.min(none.failed.len())
}

/// Sleeps on the engine's timers, since the caller's executor may have none. It returns early if
/// the engine stops, which the next request reports.
pub(super) async fn sleep_until(engine: &Engine, until: Timestamp) {
    if clock::now() < until {
        engine.ask(|reply| Command::Sleep { until, reply }).await;
    }
}

const MIN_PAUSE: Duration = Duration::from_millis(20);

/// The longest pause between two tries: short enough that an election finds a leader soon after an
/// outage.
const MAX_PAUSE: Duration = Duration::from_secs(1);
