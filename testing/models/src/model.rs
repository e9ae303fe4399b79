//! The steps of the model.

use crate::{
    attempt::{Belief, ClientAttempt, Phase, WaiterNotification},
    check::check,
    config::Config,
    fair::longest_wait,
    grant::{age, grant_ttl, step_back, step_forward},
    ids::Line,
    message::{Content, Delivery, PendingRequest, overtaking},
    names::Names,
    report::Report,
    state::QueueState,
    step::{QueueStep, possible},
    time::{GRANT_TTL, LEASE, OLDEST, TICK},
    trace::in_words,
    violation::Violation,
    world::World,
};

/// A model with this configuration.
#[derive(Debug)]
pub(crate) struct Model {
    pub(crate) config: Config,
    pub(crate) names: Names,
}

impl Model {
    pub(crate) fn new(config: Config) -> Self {
        Self { config, names: Names::new(grant_ttl(&config)) }
    }
}

impl World for Model {
    type State = QueueState;
    type Step = QueueStep;

    fn first(&self) -> QueueState {
        QueueState::new(&self.config)
    }

    fn steps(&self, state: &QueueState, steps: &mut Vec<QueueStep>) {
        possible(&self.config, state, steps);
    }

    fn in_words(before: &QueueState, step: QueueStep, after: &QueueState) -> String {
        in_words(before, step, after)
    }

    fn try_liveness(
        &self,
        state: &QueueState,
        seed: usize,
        report: &mut Report,
    ) -> Result<(), (Violation, Vec<QueueStep>)> {
        report.tried += 1;
        let ticks = longest_wait(self, self.config.patience, state, seed)?;
        report.worst_ticks = report.worst_ticks.max(ticks);
        Ok(())
    }

    fn take(&self, state: &mut QueueState, step: QueueStep) -> Result<(), Violation> {
        match step {
            QueueStep::Begin(who) => {
                state.attempt_mut(who).phase = Phase::Waiting;
                self.acquire(state, who);
            }
            QueueStep::Force(who, force) => Self::force(state, who, force),
            QueueStep::Keep(who, keep) => {
                state.faults.renewals = state.faults.renewals.saturating_sub(1);
                Self::keep(state, who, keep);
            }
            QueueStep::Run(line) => {
                if let Some(request) = take_request(state, line) {
                    self.carry_out(state, &request)?;
                }
            }
            QueueStep::Refuse(line) => {
                state.faults.refusals -= 1;
                if let Some(request) = take_request(state, line) {
                    self.refuse(state, &request)?;
                }
            }
            QueueStep::Deliver(client) => {
                if let Some(message) = state.client(client).inbox.pop_front() {
                    self.receive(state, &message)?;
                }
            }
            QueueStep::Confirm(client) => {
                if let Some(Delivery { who, .. }) = state.client(client).inbox.pop_front() {
                    self.notified(state, who, WaiterNotification::Acquire);
                }
            }
            QueueStep::Overtake(client) => {
                let inbox = &mut state.client(client).inbox;
                if let Some(message) = overtaking(inbox).and_then(|nth| inbox.remove(nth)) {
                    self.receive(state, &message)?;
                }
            }
            QueueStep::Poll(who) => self.acquire(state, who),
            QueueStep::Resend(who) => {
                state.faults.resends -= 1;
                self.acquire(state, who);
            }
            QueueStep::Cancel(who) | QueueStep::Release(who) => self.give_up(state, who),
            QueueStep::Renew(who) => {
                state.faults.renewals = state.faults.renewals.saturating_sub(1);
                Self::renew(state, who);
            }
            QueueStep::Disconnect(client) => {
                state.faults.disconnects -= 1;
                self.cut(state, client);
            }
            QueueStep::Reconnect(client) => self.connect(state, client),
            QueueStep::Notice(line) => notice(state, line),
            QueueStep::Crash(client) => {
                state.faults.crashes -= 1;
                crash(state, client);
            }
            QueueStep::Delete => {
                state.faults.deletes -= 1;
                if let Some((owner, _)) = state.server.lock.take() {
                    state.attempt_mut(owner).robbed = true;
                }
            }
            QueueStep::ForeignHold => {
                state.faults.foreign -= 1;
                state.server.others.holds = Some(LEASE);
            }
            QueueStep::ForeignRelease => state.server.others.holds = None,
            QueueStep::Tick => tick(state),
            QueueStep::StepForward => {
                state.faults.steps_forward -= 1;
                step_forward(&self.config, state);
            }
            QueueStep::StepBack => {
                state.faults.steps_back -= 1;
                step_back(state);
            }
        }
        state.forget_pushes();
        state.rank();
        check(state)
    }
}

/// Takes the first request that has arrived on a connection.
fn take_request(state: &mut QueueState, line: Line) -> Option<PendingRequest> {
    let requests = &mut state.client(line.client).requests;
    let first = requests.iter().position(|request| request.epoch == line.epoch)?;
    requests.remove(first)
}

/// The server notices that a connection has ended, so nothing more arrives on it.
fn notice(state: &mut QueueState, line: Line) {
    let client = state.client(line.client);
    client.seen &= !(1 << line.epoch);
    client.requests.retain(|request| request.epoch != line.epoch);
}

/// A client crashes. Its requests may still arrive.
fn crash(state: &mut QueueState, client: u8) {
    let client = state.client(client);
    (client.crashed, client.connected) = (true, false);
    client.inbox.clear();
    client.attempts.iter_mut().for_each(ClientAttempt::end);
}

/// Advances the time, at the same rate for all.
fn tick(state: &mut QueueState) {
    state.faults.ticks = state.faults.ticks.map(|ticks| ticks.saturating_sub(1));
    let lock = &mut state.server.lock;
    // A server keeps a key until its exact end, but no TTL here ends exactly on a tick.
    *lock = lock.and_then(|(who, left)| Some((who, left.checked_sub(TICK)?)));
    state.server.others.tick();
    age(state);
    let older = |age: &mut u8| *age = OLDEST.min(*age + 1);
    for client in &mut state.clients {
        client.requests.iter_mut().for_each(|request| older(&mut request.age));
        for message in &mut client.inbox {
            if let Content::Granted { age, .. } | Content::Renewed { age } = &mut message.content {
                older(age);
            }
        }
        for attempt in &mut client.attempts {
            attempt.due = attempt.due.map(|due| due.saturating_sub(1));
            attempt.belief = attempt.belief.and_then(|belief| {
                let left = belief.left.checked_sub(TICK).filter(|left| *left > 0)?;
                Some(Belief { left, ..belief })
            });
        }
    }
}

const _: () = assert!(GRANT_TTL < TICK, "a provisional grant ends at the next tick");
