//! The runs of a job that keeps its own schedule.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::{AbortHandle, Abortable};
use tenure::job::Period;

use crate::{
    call::Call,
    engine::Engine,
    failure::Failure,
    lock::{Lock, due_run},
    process::locked,
    value::Value,
};

/// The runs that one loop of the host gets. It works only in the process that created it.
#[derive(Debug)]
pub struct ScheduledRuns {
    state: Arc<Mutex<State>>,
    engine: Arc<Engine>,
}

#[derive(Debug)]
enum State {
    Idle(Box<tenure::job::ScheduledRuns>),
    /// A call has the runs, and this handle ends it.
    Waiting(AbortHandle),
    Stopped,
}

impl ScheduledRuns {
    /// Checks the lock and the period, and sends nothing.
    pub fn new(lock: &Lock, period: &Period, catch_up: Duration) -> Result<Self, Failure> {
        let (lock, engine) = lock.handle()?;
        let runs = lock.scheduled_runs(period)?.catch_up(catch_up);
        Ok(Self { state: Arc::new(Mutex::new(State::Idle(Box::new(runs)))), engine })
    }

    /// Returns a call that waits for the next run, whose result is that of [`Lock::once`]. It fails
    /// as closed after [`ScheduledRuns::stop`], and once the client is closed. Cancelling the call
    /// makes all later calls fail as closed too.
    pub fn next(&self) -> Call<Value> {
        let state = Arc::clone(&self.state);
        let engine = Arc::clone(&self.engine);
        Call::new(&self.engine, async move {
            let (handle, registration) = AbortHandle::new_pair();
            let mut runs = locked(&state).begin_wait(handle).ok_or_else(ended)?;
            let run = Abortable::new(runs.next(), registration).await;
            locked(&state).end_wait(runs);
            let run = run.ok().flatten().ok_or_else(ended)??;
            Ok(due_run(engine, run))
        })
    }

    /// Ends the wait, also from another thread, and refuses further ones. A run whose start is being
    /// recorded is withdrawn.
    pub fn stop(&self) {
        let before = std::mem::replace(&mut *locked(&self.state), State::Stopped);
        if let State::Waiting(wait) = before {
            wait.abort();
        }
    }
}

impl State {
    fn begin_wait(&mut self, handle: AbortHandle) -> Option<Box<tenure::job::ScheduledRuns>> {
        let Self::Idle(runs) = std::mem::replace(self, Self::Stopped) else { return None };
        *self = Self::Waiting(handle);
        Some(runs)
    }

    fn end_wait(&mut self, runs: Box<tenure::job::ScheduledRuns>) {
        if matches!(self, Self::Waiting(_)) {
            *self = Self::Idle(runs);
        }
    }
}

fn ended() -> Failure {
    Failure::closed("the job is stopped, or its client is closed")
}
