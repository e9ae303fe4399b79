//! The possible steps.

use crate::{
    attempt::{Force, Keep, Phase},
    config::{Config, Flaw},
    ids::{Line, Who},
    message::{Ask, Content, Delivery, overtaking},
    state::QueueState,
};

/// One step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueueStep {
    /// An attempt begins.
    Begin(Who),
    /// An attempt steals the lock, or releases it by force.
    Force(Who, Force),
    /// A holder sends a request other than a renewal.
    Keep(Who, Keep),
    /// The server executes the first request that has arrived on a connection.
    Run(Line),
    /// The server refuses to set the lock's key for the next waiter in a release.
    Refuse(Line),
    /// A client receives the first reply or notification.
    Deliver(u8),
    /// A client receives a numbered grant, and acquires the lock although it might believe the
    /// grant. Every client may do so.
    Confirm(u8),
    /// A client receives the first message from its other connection.
    Overtake(u8),
    /// A waiter polls because its timer has fired.
    Poll(Who),
    Resend(Who),
    Cancel(Who),
    Release(Who),
    Renew(Who),
    Disconnect(u8),
    Reconnect(u8),
    /// The server notices that a connection has ended.
    Notice(Line),
    Crash(u8),
    /// Somebody deletes the lock's key.
    Delete,
    /// A client of another library takes the lock.
    ForeignHold,
    /// It releases the lock.
    ForeignRelease,
    Tick,
    /// The server's clock steps forward by a tick.
    StepForward,
    /// The server's clock steps back by a tick.
    StepBack,
}

/// Returns all possible steps.
pub(crate) fn possible(config: &Config, state: &QueueState, steps: &mut Vec<QueueStep>) {
    steps.clear();
    let faults = &state.faults;
    for (client, one) in (0..).zip(&state.clients) {
        for line in state.lines(client) {
            let current = state.current(client) == Some(line);
            if one.requests.iter().any(|request| request.epoch == line.epoch) {
                steps.push(QueueStep::Run(line));
                if faults.refusals > 0 && hands_over(state, line) {
                    steps.push(QueueStep::Refuse(line));
                }
            }
            if !current {
                steps.push(QueueStep::Notice(line));
            }
        }
        if !one.inbox.is_empty() {
            steps.push(QueueStep::Deliver(client));
        }
        if matches!(one.inbox.front(), Some(Delivery { content: Content::Grant(Some(_)), .. })) {
            steps.push(QueueStep::Confirm(client));
        }
        if config.pushes_apart && overtaking(&one.inbox).is_some() {
            steps.push(QueueStep::Overtake(client));
        }
        if one.crashed {
            continue;
        }
        // Events for a client that has finished do not matter.
        let is_done = one.attempts.iter().all(|attempt| attempt.phase == Phase::Done);
        if faults.crashes > 0 && !is_done {
            steps.push(QueueStep::Crash(client));
        }
        if !one.connected {
            steps.push(QueueStep::Reconnect(client));
        } else if faults.disconnects > 0 && !is_done {
            steps.push(QueueStep::Disconnect(client));
        }
    }
    for who in state.everyone() {
        own_steps(config, state, who, steps);
    }
    if faults.deletes > 0 && state.server.lock.is_some() {
        steps.push(QueueStep::Delete);
    }
    if state.server.others.holds.is_some() {
        steps.push(QueueStep::ForeignRelease);
    } else if faults.foreign > 0 && state.server.lock.is_none() {
        steps.push(QueueStep::ForeignHold);
    }
    if faults.ticks != Some(0) {
        steps.push(QueueStep::Tick);
    }
    if faults.steps_forward > 0 {
        steps.push(QueueStep::StepForward);
    }
    if faults.steps_back > 0 && state.server.lock.is_some() {
        steps.push(QueueStep::StepBack);
    }
}

/// Whether the first request on a connection releases the lock while others wait.
fn hands_over(state: &QueueState, line: Line) -> bool {
    let requests = &state.clients[usize::from(line.client)].requests;
    let first = requests.iter().find(|request| request.epoch == line.epoch);
    first.is_some_and(|request| {
        matches!(request.ask, Ask::Release { .. })
            && state.server.lock.is_some_and(|(owner, _)| owner == request.who)
            && !state.server.queue.is_empty()
    })
}

/// The steps that one attempt can take by itself.
fn own_steps(config: &Config, state: &QueueState, who: Who, steps: &mut Vec<QueueStep>) {
    let attempt = state.attempt(who);
    let client = &state.clients[usize::from(who.client)];
    let faults = &state.faults;
    match attempt.phase {
        Phase::Idle if client.connected && may_begin(config, state, who) => {
            steps.push(QueueStep::Begin(who));
            if config.by_force {
                steps.extend([Force::Steal, Force::Release].map(|how| QueueStep::Force(who, how)));
            }
        }
        Phase::Waiting => {
            if client.connected && !attempt.asking && attempt.due == Some(0) {
                steps.push(QueueStep::Poll(who));
            }
            let resends = config.flaw == Some(Flaw::Resend) && faults.resends > 0;
            if resends && client.connected && attempt.asking {
                steps.push(QueueStep::Resend(who));
            }
            if config.cancels {
                steps.push(QueueStep::Cancel(who));
            }
        }
        Phase::Forcing(_) if config.cancels => steps.push(QueueStep::Cancel(who)),
        Phase::Holding => {
            steps.push(QueueStep::Release(who));
            let believes = attempt.belief.is_some();
            if client.connected && believes && !attempt.renewing && faults.renewals > 0 {
                steps.push(QueueStep::Renew(who));
                if config.keeps && !attempt.asking {
                    let ways = [Keep::Resume, Keep::Confirm, Keep::Repair];
                    steps.extend(ways.map(|way| QueueStep::Keep(who, way)));
                }
            }
        }
        Phase::Idle | Phase::Forcing(_) | Phase::Releasing { .. } | Phase::Done => {}
    }
}

fn may_begin(config: &Config, state: &QueueState, who: Who) -> bool {
    let Some(before) = who.attempt.checked_sub(1) else { return true };
    let before = state.attempt(Who { attempt: before, ..who });
    let given_up = matches!(before.phase, Phase::Releasing { .. } | Phase::Done);
    given_up || (config.together && before.phase != Phase::Idle)
}
