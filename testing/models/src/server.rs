//! The server: executes requests with the real row.

use tenure_core::{
    Channel, Confirm, FencingToken, ForceRelease, Next, Notification, Op, OtherLibraries, Policy,
    Release, Released, RenewRequest, RenewalAnswer, Reply, WaiterInfo,
};

use crate::{
    Violation,
    attempt::{Force, Keep, Phase},
    check::passed_over,
    config::{Flaw, HandOver},
    grant::server_age,
    ids::{Line, Who},
    message::{Ask, Content, Delivery, PendingRequest},
    model::Model,
    names::{Names, line, rank, rank_of, ticket, who},
    proof::{NumberedGrant, Proof},
    state::QueueState,
    time::{LEASE, Left, NOW, RENEWED, lasting},
    violation::Kind,
};

impl Model {
    /// Executes a request. The reply goes to the client, unless its connection has ended.
    pub(crate) fn carry_out(
        &self,
        state: &mut QueueState,
        request: &PendingRequest,
    ) -> Result<(), Violation> {
        let before = state.clone();
        let PendingRequest { who: caller, epoch, age, ask } = *request;
        let mut row = self.names.row(state);
        let op = self.op(request);
        // A single server has a queue, so nobody listens to the lock's own channel.
        let of_lock = Channel::of_lock(&self.names.key);
        let present = |channel: &Channel| *channel != of_lock && before.is_seen(line(channel));
        let hidden = self.hides_lock(&before, request);
        let hiding = self.names.foreign_holder();
        let lock = hidden.then(|| row.lock.replace(hiding));
        let forces = matches!(ask, Ask::Force(_));
        if forces && self.config.flaw == Some(Flaw::ForceIgnoresTombstone) {
            self.names.forget_tombstone(&mut row, caller);
        }
        if self.config.flaw == Some(Flaw::TurnIsIgnored) && before.server.others.have_a_turn() {
            Names::forget_others(&mut row);
        }
        let (reply, wakes) = row.apply_within(self.config.most_served, NOW, &present, &op);
        if let Some(lock) = lock {
            row.lock = lock;
        }
        self.names.keep(row, state).map_err(|words| Violation::new(Kind::Row, words))?;
        self.lower_ttl(&before, state, request);
        if forces {
            self.takes_by_force(&before, state, request)?;
        }

        let granted = state.server.number != before.server.number;
        if granted && !forces && before.server.others.have_a_turn() {
            return Err(Violation::new(Kind::Turn, format!("{caller} asks in their turn")));
        }
        if granted && !forces {
            let (owner, _) = state.server.lock.ok_or_else(|| {
                Violation::new(Kind::Row, "a number was given and the lock is not set".into())
            })?;
            passed_over(&before, owner, request)?;
        }
        let queue = &state.server.queue;
        let joined = queue.iter().find(|entry| entry.who == caller).map(|entry| entry.ticket);
        let attempt = state.attempt_mut(caller);
        if matches!(ask, Ask::Acquire { .. }) && attempt.phase != Phase::Done {
            attempt.joined = attempt.joined.or(joined);
        }

        let proof = self.proof(state, age);
        let content = content(ask, reply, age, proof)?;
        let reply = Delivery { who: caller, content };
        let client = state.client(caller.client);
        let answers = client.connected && client.epoch == epoch;
        if !self.config.pushes_first && answers {
            client.inbox.push_back(reply.clone());
        }
        for wake in wakes {
            self.push(state, &wake, caller);
        }
        if self.config.pushes_first && answers {
            state.client(caller.client).inbox.push_back(reply);
        }
        Ok(())
    }

    /// Without other libraries, their turns would only multiply the states.
    fn policy(&self) -> Policy {
        let other_libraries = if self.config.invites {
            OtherLibraries::Present
        } else if self.config.faults.foreign > 0 {
            OtherLibraries::Unknown
        } else {
            OtherLibraries::Absent
        };
        Policy { other_libraries, ..Policy::default() }
    }

    fn op(&self, request: &PendingRequest) -> Op {
        let PendingRequest { who, epoch, age: _, ask } = *request;
        let key = self.names.key.clone();
        let token = self.names.token(who).clone();
        let policy = self.policy();
        let line = |epoch| Line { client: who.client, epoch };
        match ask {
            Ask::Acquire { ticket: brought, previous, suspect } => {
                let waiter_info = WaiterInfo {
                    entry: self.names.entry(line(epoch)),
                    ticket: brought.map(ticket),
                    backdate: None,
                    previous: previous.map(|epoch| self.names.entry(line(epoch))),
                    suspect: suspect.map(|suspect| self.names.channel(suspect).clone()),
                };
                Op::Acquire {
                    key,
                    token,
                    policy,
                    ttl: self.names.ttl,
                    proposal: None,
                    waiter_info: Some(waiter_info),
                }
            }
            Ask::Renew => Op::Renew(vec![RenewRequest {
                key,
                token,
                ttl: lasting(RENEWED),
                retention: Some(policy.retention),
            }]),
            Ask::Force(Force::Steal) => {
                Op::Steal { key, token, policy, ttl: self.names.ttl, any: false }
            }
            Ask::Force(Force::Release) => {
                Op::ForceRelease(ForceRelease { key, token, policy, any: false })
            }
            Ask::Keep(Keep::Resume) => Op::Resume { key, token, policy, ttl: lasting(RENEWED) },
            Ask::Keep(Keep::Confirm) => {
                let fencing_token = self.names.least_fencing_token();
                Op::Confirm(Confirm { key, token, policy, ttl: self.names.ttl, fencing_token })
            }
            Ask::Keep(Keep::Repair) => {
                let proposal = Some(self.names.least_fencing_token());
                Op::Acquire { key, token, policy, ttl: self.names.ttl, proposal, waiter_info: None }
            }
            Ask::Release { asked, leave_tombstone, waited: _ } => {
                let epochs = (0..8).filter(|epoch| asked & (1 << epoch) != 0);
                let entries = epochs.map(|epoch| self.names.entry(line(epoch))).collect();
                Op::Release {
                    key,
                    token,
                    policy,
                    entries,
                    leave_tombstone,
                    cool_down: None,
                    fencing_token: None,
                    timeouts: None,
                }
            }
        }
    }

    /// Executes a release whose script fails when it sets the lock's key for the next waiter. The
    /// changes of the queue remain, and the client does not learn the result.
    pub(crate) fn refuse(
        &self,
        state: &mut QueueState,
        request: &PendingRequest,
    ) -> Result<(), Violation> {
        let before = state.clone();
        self.carry_out(state, request)?;
        state.server.lock = before.server.lock;
        state.server.number = before.server.number;
        let notifies = self.config.flaw == Some(Flaw::NotifyBeforeSet);
        for (client, old) in (0..).zip(before.clients) {
            if !notifies || client == request.who.client {
                state.client(client).inbox = old.inbox;
            }
        }
        Ok(())
    }

    /// What a reply to a waiter proves.
    fn proof(&self, state: &QueueState, age: u8) -> Option<Proof> {
        let is_numbered = self.config.hand_over == HandOver::Numbered;
        let number = state.server.number;
        let server_age = server_age(&self.config);
        is_numbered.then_some(Proof { number, age, server_age })
    }

    /// The number in the notification of a grant, if clients use it.
    fn numbered(&self, number: FencingToken) -> Option<NumberedGrant> {
        let number = rank(number.get());
        let server_age = server_age(&self.config);
        let is_used = self.config.hand_over == HandOver::Numbered;
        is_used.then_some(NumberedGrant { number, server_age })
    }

    /// Marks a holder whose lock was taken by force, since its belief is then not an error of the
    /// protocol. A forced command must have no effect if its client knows that it was undone.
    fn takes_by_force(
        &self,
        before: &QueueState,
        state: &mut QueueState,
        request: &PendingRequest,
    ) -> Result<(), Violation> {
        let Some((owner, _)) = before.server.lock.filter(|(owner, _)| *owner != request.who) else {
            return Ok(());
        };
        if state.server.lock.is_some_and(|(now, _)| now == owner) {
            return Ok(());
        }
        if before.attempt(request.who).release_known {
            let words = format!("{} takes the lock of {owner}", request.who);
            return Err(Violation::new(Kind::LateForce, words));
        }
        state.attempt_mut(owner).robbed = true;
        Ok(())
    }

    /// Sends a notification. It is lost if the connection has ended.
    fn push(&self, state: &mut QueueState, wake: &Notification, caller: Who) {
        let (token, content) = match wake {
            Notification::Grant { token, fencing_token, .. } => (
                token,
                Content::Grant(
                    fencing_token.and_then(|fencing_token| self.numbered(fencing_token)),
                ),
            ),
            Notification::SuccessorWatch { token, granted, .. } => {
                (token, Content::SuccessorWatch { granted: line(granted) })
            }
            // A single server has a queue, so nobody listens to the lock's own channel.
            Notification::Free { .. } => return,
        };
        let to = line(wake.to());
        let client = state.client(to.client);
        if !client.connected || client.epoch != to.epoch {
            return;
        }
        let who = who(token.as_bytes());
        let is_grant = matches!(content, Content::Grant(_));
        let hushed = match self.config.flaw {
            Some(Flaw::NoSuccessorWatch) => !is_grant,
            Some(Flaw::CallerIsNoSuccessorWatch) => !is_grant && who == caller,
            _ => false,
        };
        if !hushed {
            client.inbox.push_back(Delivery { who, content });
        }
    }

    /// Whether the release must not find the token's lock, and so serve nobody. For two of the
    /// flaws.
    fn hides_lock(&self, state: &QueueState, request: &PendingRequest) -> bool {
        let Ask::Release { waited, .. } = request.ask else { return false };
        let owns = state.server.lock.is_some_and(|(owner, _)| owner == request.who);
        match self.config.flaw {
            Some(Flaw::ReleaseOfNoneServesNone) => !owns,
            Some(Flaw::CancelOnlyDequeues) => waited,
            _ => false,
        }
    }

    /// For [`Flaw::LowerTtl`]: an acquisition lowers the TTL of a lock that its token already
    /// holds.
    fn lower_ttl(&self, before: &QueueState, state: &mut QueueState, request: &PendingRequest) {
        let owner = |state: &QueueState| state.server.lock.map(|(owner, _)| owner);
        let kept = owner(before) == Some(request.who) && owner(state) == Some(request.who);
        if self.config.flaw == Some(Flaw::LowerTtl)
            && matches!(request.ask, Ask::Acquire { .. })
            && kept
        {
            state.server.lock = Some((request.who, LEASE));
        }
    }
}

/// Converts a reply into a message.
fn content(ask: Ask, reply: Reply, age: u8, proof: Option<Proof>) -> Result<Content, Violation> {
    if matches!(ask, Ask::Keep(_)) {
        return Ok(Content::Kept);
    }
    Ok(match reply {
        Reply::Granted(number) => Content::Granted { number: rank(number.get()), age },
        Reply::Queued { held, ticket, position, last_fencing_token, .. } => {
            let left = held.ttl_left.get().map_or(u128::MAX, |left| left.as_millis());
            let left = Left::try_from(left).unwrap_or(Left::MAX);
            let position = u8::try_from(position).unwrap_or(u8::MAX);
            let number = last_fencing_token.map(|last| rank(last.get()));
            let proof = proof.map(|proof| Proof { number, ..proof });
            Content::Queued { left, ticket: rank_of(ticket), position, proof }
        }
        Reply::More => Content::More,
        Reply::Cancelled => Content::Cancelled,
        Reply::Renewed(answers) => match answers.first() {
            Some(RenewalAnswer::Renewed) => Content::Renewed { age },
            _ => Content::Lost,
        },
        Reply::Released(Released {
            release:
                Release::Released(_) | Release::Free | Release::Other(_) | Release::AlreadyReleased,
            next,
        }) => Content::Released { more: next == Next::More },
        reply @ (Reply::Held(_)
        | Reply::Shared { .. }
        | Reply::Free
        | Reply::Faulty(_)
        | Reply::Polled(_)
        | Reply::Checked { .. }
        | Reply::Voted { .. }
        | Reply::Confirmed { .. }
        | Reply::Clock { .. }
        | Reply::Inspected(_)
        | Reply::Record(_)
        | Reply::Recorded(_)
        | Reply::Touched { .. }) => {
            return Err(Violation::new(Kind::Row, format!("the reply {reply:?}")));
        }
    })
}
