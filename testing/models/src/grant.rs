//! When a waiter may believe the notification of a hand-over without another request.
//!
//! The notification contains the number of the grant, and each reply to a waiter contains the last
//! number of the lock. If the grant has a larger number, it was made after that request was sent,
//! and its TTL began after that too. So a waiter that counts the TTL from before the request may
//! stop too early, but never too late. This needs no clock of the server.

use crate::{
    attempt::{ClientAttempt, Phase},
    config::{Config, Flaw, HandOver},
    message::Content,
    proof::{NumberedGrant, Proof, ServerAge},
    state::QueueState,
    time::{GRANT_TTL, LEASE, Left, OLDEST, TICK, validity},
};

/// The TTL that a hand-over gives the key: the full one, unless the waiter confirms the grant.
pub(crate) const fn grant_ttl(config: &Config) -> Left {
    match config.hand_over {
        HandOver::Confirmed => GRANT_TTL,
        HandOver::Numbered => LEASE,
    }
}

/// The time of the server's clock in a new reply or notification.
pub(crate) fn server_age(config: &Config) -> ServerAge {
    matches!(config.flaw, Some(Flaw::SameClock | Flaw::ServerTime)).then_some(0)
}

/// A proof as the waiter keeps it when the reply arrives.
pub(crate) fn received(config: &Config, proof: Proof) -> Proof {
    let late = config.flaw == Some(Flaw::ProofFromReply);
    Proof { age: if late { 0 } else { proof.age }, ..proof }
}

/// For how long a waiter may believe a notification. `None`: it must acquire the lock.
pub(crate) fn validity_of_grant(
    config: &Config,
    attempt: &ClientAttempt,
    grant: NumberedGrant,
) -> Option<Left> {
    let is = |flaw| config.flaw == Some(flaw);
    // That acquisition may run after the TTL, and join the queue. The release would not remove the
    // entry.
    if attempt.asking && !is(Flaw::BelieveWhileAsking) {
        return None;
    }
    let proof = attempt.proof?;
    if Some(grant.number) <= proof.number && !is(Flaw::AnyNumber) {
        return None;
    }
    let age = match (config.flaw, grant.server_age, proof.server_age) {
        (Some(Flaw::BelieveMessage), ..) => 0,
        (Some(Flaw::SameClock), Some(granted), _) => granted.saturating_sub(1),
        (Some(Flaw::ServerTime), Some(granted), Some(proved)) => {
            (proof.age + granted).saturating_sub(proved)
        }
        _ => proof.age,
    };
    Some(validity(grant_ttl(config), age)).filter(|left| *left > 0)
}

/// Ages all proofs and grants by a tick of real time.
pub(crate) fn age(state: &mut QueueState) {
    each(state, |proof| proof.age = OLDEST.min(proof.age + 1));
    age_by_server(state);
}

/// The server's clock steps forward. The present key ends early, which no rule can prevent.
pub(crate) fn step_forward(config: &Config, state: &mut QueueState) {
    if let Some((owner, left)) = state.server.lock {
        let attempt = state.attempt_mut(owner);
        let is_passive = attempt.phase == Phase::Waiting && !attempt.asking;
        attempt.robbed |= !(is_passive && config.flaw == Some(Flaw::StepAfterHandOver));
        state.server.lock = left.checked_sub(TICK).map(|left| (owner, left));
    }
    age_by_server(state);
}

/// The server's clock steps back, so the key lasts longer.
pub(crate) fn step_back(state: &mut QueueState) {
    state.server.lock = state.server.lock.map(|(owner, left)| (owner, left + TICK));
}

fn age_by_server(state: &mut QueueState) {
    let older = |age: &mut ServerAge| *age = age.map(|age| age.saturating_add(1).min(MAX_AGE));
    each(state, |proof| older(&mut proof.server_age));
    for message in state.clients.iter_mut().flat_map(|client| &mut client.inbox) {
        if let Content::Grant(Some(grant)) = &mut message.content {
            older(&mut grant.server_age);
        }
    }
}

/// Visits all proofs, also those in transit.
fn each(state: &mut QueueState, mut visit: impl FnMut(&mut Proof)) {
    for client in &mut state.clients {
        let proofs = client.attempts.iter_mut().filter_map(|attempt| attempt.proof.as_mut());
        proofs.for_each(&mut visit);
        for message in &mut client.inbox {
            if let Content::Queued { proof: Some(proof), .. } = &mut message.content {
                visit(proof);
            }
        }
    }
}

/// Longer than any search lasts.
const MAX_AGE: u8 = 9;
