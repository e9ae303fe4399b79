//! The steps of the model.

use tenure_core::{Channel, Op, RenewalAnswer, Reply};

use super::{
    check,
    config::SharesConfig,
    names::{self, ClientNames, NOW, Requests},
    server::{self, SharesServer},
    state::{ClientState, SharePhase, SharesState, members, value},
};
use crate::{Kind, Violation, world::World};

/// The model, with its clients.
#[derive(Debug)]
pub(super) struct SharesModel<'a> {
    config: SharesConfig<'a>,
    names: Vec<ClientNames>,
}

/// A step of the model.
#[derive(Clone, Copy, Debug)]
pub(super) enum SharesStep {
    /// A client sends a request, and gets the reply.
    Ask(usize, ShareRequest),
    /// A request arrives late, or its reply is lost.
    Unheard(usize, ShareRequest),
    /// A writer stops relying on its lease, and takes the token of a reader.
    Downgrade(usize),
    GiveUp(usize),
    Die(usize),
    ForceRelease,
    Tick,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ShareRequest {
    /// For a downgraded writer, a request to resume.
    Acquire,
    Renew,
    Release,
}

impl World for SharesModel<'_> {
    type State = SharesState;
    type Step = SharesStep;

    fn first(&self) -> SharesState {
        let clients = vec![ClientState::default(); self.names.len()];
        SharesState { row: tenure_core::Row::default(), clients, last_number: 0, was_forced: false }
    }

    fn steps(&self, state: &SharesState, steps: &mut Vec<SharesStep>) {
        use ShareRequest::{Acquire, Release, Renew};
        let deaths = state.clients.iter().filter(|client| client.is_dead).count();
        for (who, client) in state.clients.iter().enumerate() {
            let unheard: &[_] = match client.phase {
                SharePhase::Asking => &[Acquire],
                SharePhase::Holding { .. } => &[Acquire, Renew],
                SharePhase::Evicted => &[Renew],
                SharePhase::Over | SharePhase::Released => &[Acquire, Renew, Release],
            };
            steps.extend(unheard.iter().map(|request| SharesStep::Unheard(who, *request)));
            match client.phase {
                SharePhase::Asking => steps.push(SharesStep::Ask(who, Acquire)),
                SharePhase::Holding { .. } | SharePhase::Evicted => {
                    steps.extend([SharesStep::Ask(who, Renew), SharesStep::GiveUp(who)]);
                }
                SharePhase::Over | SharePhase::Released => {}
            }
            if client.phase == SharePhase::Asking {
                steps.push(SharesStep::GiveUp(who));
                if deaths < self.config.deaths {
                    steps.push(SharesStep::Die(who));
                }
            }
            let may_downgrade = self.config.clients[who].downgrades && !client.is_downgraded;
            if may_downgrade && matches!(client.phase, SharePhase::Holding { .. }) {
                steps.push(SharesStep::Downgrade(who));
            }
        }
        if state.row.lock.is_some() && self.config.is_forced && !state.was_forced {
            steps.push(SharesStep::ForceRelease);
        }
        steps.push(SharesStep::Tick);
    }

    fn take(&self, state: &mut SharesState, step: SharesStep) -> Result<(), Violation> {
        match step {
            SharesStep::Ask(who, request) => {
                let reply = self.send(state, who, request)?;
                self.hear(state, who, reply)?;
            }
            SharesStep::Unheard(who, request) => _ = self.send(state, who, request)?,
            SharesStep::Downgrade(who) => {
                state.clients[who].phase = SharePhase::Asking;
                state.clients[who].is_downgraded = true;
            }
            SharesStep::GiveUp(who) => state.clients[who].phase = SharePhase::Over,
            SharesStep::Die(who) => {
                state.clients[who].phase = SharePhase::Over;
                state.clients[who].is_dead = true;
            }
            SharesStep::ForceRelease => self.force_release(state),
            SharesStep::Tick => tick(state),
        }
        let requests = |who| self.requests(&state.clients, who);
        check::believers(state, &requests)
    }

    fn in_words(_before: &SharesState, step: SharesStep, after: &SharesState) -> String {
        let SharesState { row, clients, .. } = after;
        // The label of a token is the number of its client.
        let short = |bytes: &[u8]| String::from_utf8_lossy(bytes).replace(&"0".repeat(31), "");
        let lock = value(row).map(short);
        let queue: Vec<_> = members(row.queue.as_ref()).map(|(_, it)| short(it)).collect();
        let member = |(score, member): &(u64, Vec<u8>)| (*score, short(member));
        let shares: Vec<_> = members(row.shares.as_ref()).map(member).collect();
        let phases: Vec<_> = clients.iter().map(|client| &client.phase).collect();
        format!("{step:?}  [{phases:?}, lock {lock:?}, queue {queue:?}, shares {shares:?}]")
    }
}

impl<'a> SharesModel<'a> {
    pub(super) fn new(config: SharesConfig<'a>) -> Self {
        let clients = config.clients.iter().enumerate();
        Self { config, names: clients.map(|(who, it)| ClientNames::new(who, *it)).collect() }
    }

    fn requests(&self, clients: &[ClientState], who: usize) -> &Requests {
        let names = &self.names[who];
        if clients[who].is_downgraded { &names.downgraded } else { &names.own }
    }

    /// Carries out a request, and checks what the server has done.
    fn send(
        &self,
        state: &mut SharesState,
        who: usize,
        request: ShareRequest,
    ) -> Result<Reply, Violation> {
        let requests = self.requests(&state.clients, who);
        let op = match request {
            ShareRequest::Acquire if state.clients[who].is_downgraded => &requests.resume,
            ShareRequest::Acquire => &requests.acquire,
            ShareRequest::Renew => &requests.renew,
            ShareRequest::Release => &requests.release,
        };
        let is_share = requests.token.share().is_some();
        let queued = self.queued(state);
        let had_share = check::has_share(&state.row, &requests.token);
        let had_key = value(&state.row) == Some(requests.token.as_bytes());
        let reply = self.apply(state, op, is_share);
        let phase = &mut state.clients[who].phase;
        if *phase == SharePhase::Released {
            check::gets_nothing(&reply)?;
        }
        if request == ShareRequest::Release {
            *phase = SharePhase::Released;
        }
        if is_share && server::is_shared(&state.row) {
            let is_new = matches!(op, Op::Acquire { .. }) && !had_share && !had_key;
            let mut waiting = self.queued(state);
            waiting.retain(|other| !state.clients[*other].is_dead);
            if is_new && matches!(reply, Reply::Shared { .. }) {
                check::passed_nobody(who, &queued, &waiting)?;
            }
            // A refused late command, or a refusal to resume, changes nothing.
            let was_refused = matches!(reply, Reply::Cancelled | Reply::Held(_) | Reply::Free);
            if !was_refused && let Some(first) = waiting.first() {
                check::does_not_fit(&state.row, *first, self.config.clients[*first].share)?;
            }
        }
        Ok(reply)
    }

    fn apply(&self, state: &mut SharesState, op: &Op, is_share: bool) -> Reply {
        let SharesState { row, clients, .. } = state;
        let of = |channel: &Channel| self.names.iter().position(|it| it.channel == *channel);
        let present = |channel: &Channel| of(channel).is_some_and(|who| !clients[who].is_dead);
        if !is_share {
            return row.apply(NOW, &present, op).0;
        }
        let is_writer = |channel: &Channel| {
            of(channel).is_some_and(|who| self.config.clients[who].share.is_none())
        };
        SharesServer { row, present: &present, is_writer: &is_writer }.apply(op, self.config.flaw)
    }

    /// The clients in the queue, in order.
    fn queued(&self, state: &SharesState) -> Vec<usize> {
        let of = |member: &[u8]| self.names.iter().position(|names| names.member == member);
        members(state.row.queue.as_ref()).filter_map(|(_, member)| of(member)).collect()
    }

    fn hear(&self, state: &mut SharesState, who: usize, reply: Reply) -> Result<(), Violation> {
        let ttl = self.config.clients[who].ticks;
        let phase = &mut state.clients[who].phase;
        let (number, slots) = match reply {
            Reply::Granted(number) => (number.get(), Vec::new()),
            Reply::Shared { fencing_token, slots } => (fencing_token.get(), slots),
            Reply::Renewed(answers) if answers == [RenewalAnswer::Renewed] => {
                let SharePhase::Holding { ticks, .. } = phase else {
                    let words = format!("client {who} has renewed after a forced release");
                    return Err(Violation::new(Kind::Belief, words));
                };
                *ticks = ttl;
                return Ok(());
            }
            Reply::Renewed(_) => {
                *phase = SharePhase::Over;
                return Ok(());
            }
            _ => return Ok(()),
        };
        *phase = SharePhase::Holding { ticks: ttl, slots };
        if number <= state.last_number {
            let words = format!("client {who} has {number}, after {}", state.last_number);
            return Err(Violation::new(Kind::Numbers, words));
        }
        state.last_number = number;
        Ok(())
    }

    fn force_release(&self, state: &mut SharesState) {
        self.apply(state, &names::force_release(), false);
        state.was_forced = true;
        for client in &mut state.clients {
            if matches!(client.phase, SharePhase::Holding { .. }) {
                client.phase = SharePhase::Evicted;
            }
        }
    }
}

fn tick(state: &mut SharesState) {
    server::tick(&mut state.row);
    for client in &mut state.clients {
        match &mut client.phase {
            SharePhase::Holding { ticks: 1, .. } => client.phase = SharePhase::Over,
            SharePhase::Holding { ticks, .. } => *ticks -= 1,
            _ => {}
        }
    }
}
