//! One failover of a primary with two replicas, under two clients of one lock.
//!
//! # What can happen
//!
//! Each replica applies the primary's writes in order, at its own pace. Either is promoted at any
//! time, and the old primary goes on taking writes. Each client learns of that at any later time,
//! or never. Clients acquire, queue, steal, renew and release. A request runs when it is sent, and
//! its answer arrives at any later time or is lost; a repeated acquisition resumes its grant. Time
//! passes, and keys expire.
//!
//! # The rules
//!
//! With `replicas=N`, a grant of any kind reaches the caller only after a renewal, on a second
//! connection, that `WAIT` has acknowledged. No other renewal counts. Releases are not
//! acknowledged. In both modes, validity counts from the request, and a client that knows the new
//! primary ignores the answers and messages of the old one.
//!
//! # What must hold
//!
//! There is one holder at most ([`Kind::TwoBelieve`]), apart from those whose lock was stolen. No
//! hold outlasts the key that its last counted request wrote ([`Kind::Belief`]). A client that knows
//! the new primary begins or prolongs a hold only if that primary has its key ([`Kind::StaleHold`]).
//!
//! # How the number of states is limited
//!
//! Clients are interchangeable, so client 0 begins; so are replicas, so replica 0 is promoted. A
//! replica advances only when that shows: for a `WAIT`, and at its promotion.
//!
//! Not modelled: a second failover, so the new primary's `WAIT` may always succeed; a primary that
//! restarts empty; clocks that disagree.

use crate::{
    Kind, Limits, Report, Violation, print::print_fields, search::search_world, world::World,
};

/// The size of the model of a failover, its mode, and its flaw.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "plain settings of a search")]
pub struct FailoverConfig {
    /// How many of the two replicas must acknowledge; 0 is the default mode, without `WAIT`.
    pub replicas: usize,
    /// Which failovers happen.
    pub promotion: Promotion,
    /// How many requests the clients send in total.
    pub requests: u8,
    /// How many ticks pass. A lease lasts two.
    pub ticks: u8,
    /// The flaw, if any.
    pub flaw: Option<FailoverFlaw>,
}

/// Which failovers happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all kinds that there are")]
pub enum Promotion {
    /// Either replica is promoted, however far it lags.
    Any,
    /// The same, but a hold counts only if the promoted replica acknowledged its last renewal.
    Acknowledging,
    /// The replica has all writes, and the old primary takes no more.
    Lossless,
}

/// A simpler way to meet a failover, which is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all flaws that there are")]
pub enum FailoverFlaw {
    /// A grant is followed by `WAIT` on the second connection, without a renewal that writes.
    BareWait,
    /// Only the first renewal of a lease must be acknowledged.
    UnacknowledgedRenewals,
    /// The message of a hand-over begins a hold, without a renewal.
    UnacknowledgedHandOver,
    /// Validity counts from the answer, which `WAIT` has delayed.
    CountsFromTheAnswer,
    /// An answer of the old primary counts although the client knows the new one.
    TrustsOldAnswers,
    /// A waiter listens to the old primary until it has joined the queue of the new one.
    TrustsOldMessages,
}

/// Searches all states breadth first, so a violation is found with the fewest steps.
#[must_use]
pub fn search_failover(config: FailoverConfig, limits: Limits) -> Report {
    search_world(&FailoverModel(config), limits, print_fields)
}

/// The shortest lease that a renewal can prolong.
const LEASE_TICKS: u8 = 2;

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
enum Primary {
    #[default]
    Old,
    New,
}

/// A lock key. Its expiry is a point in time, as in the replication stream.
#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq)]
struct ReplicatedLock {
    holder: u8,
    expires: u8,
}

#[derive(Clone, Copy, Debug, Default, Hash)]
struct ReplicatedRow {
    lock: Option<ReplicatedLock>,
    /// The waiter, and the primary at which it listens.
    waiter: Option<(u8, Primary)>,
}

/// An answer or a message on its way, which says that the client has the lock.
#[derive(Clone, Copy, Debug, Hash)]
struct Assurance {
    from: Primary,
    expires: u8,
    /// The offset that a `WAIT` at the old primary waits for: its connection's last write.
    wait_offset: Option<u8>,
}

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
enum AttemptStage {
    #[default]
    Asking,
    /// It has a grant, which its caller has not got yet.
    Provisional,
    Holding {
        until: u8,
        /// Whether the replica to be promoted had the last counted renewal when it counted.
        acknowledged: bool,
    },
}

#[derive(Clone, Copy, Debug, Default, Hash)]
struct FailoverClient {
    stage: AttemptStage,
    primary: Primary,
    /// The primary whose messages it accepts.
    channel: Option<Primary>,
    answer: Option<Assurance>,
    message: Option<Assurance>,
    /// Stealing makes two holders on purpose, so the rules leave out its victim.
    robbed: bool,
}

#[derive(Clone, Debug, Default, Hash)]
struct FailoverState {
    old_row: ReplicatedRow,
    /// The number of writes at the old primary.
    offset: u8,
    /// How many of these each replica has applied.
    offsets: [u8; 2],
    /// The row after each write that replica 0 lacks, until it is promoted.
    backlog: Vec<ReplicatedRow>,
    promoted: bool,
    /// The row of replica 0, before and after its promotion.
    new_row: ReplicatedRow,
    clients: [FailoverClient; 2],
    now: u8,
    requests: u8,
}

impl FailoverState {
    fn client(&mut self, who: u8) -> &mut FailoverClient {
        &mut self.clients[usize::from(who)]
    }

    fn row(&self, primary: Primary) -> ReplicatedRow {
        let mut row = match primary {
            Primary::Old => self.old_row,
            Primary::New => self.new_row,
        };
        row.lock.take_if(|lock| lock.expires <= self.now);
        row
    }

    fn write(&mut self, primary: Primary, row: ReplicatedRow) {
        if primary == Primary::New {
            self.new_row = row;
            return;
        }
        self.old_row = row;
        self.offset += 1;
        if !self.promoted {
            self.backlog.push(row);
        }
    }

    /// Writes a client's lock key with a full TTL, and removes it from the queue.
    fn write_lock(&mut self, from: Primary, holder: u8) -> Assurance {
        let expires = self.now + LEASE_TICKS;
        let mut row = self.row(from);
        row.lock = Some(ReplicatedLock { holder, expires });
        row.waiter.take_if(|(waiter, _)| *waiter == holder);
        self.write(from, row);
        Assurance { from, expires, wait_offset: None }
    }

    fn acquire(&mut self, who: u8, steals: bool) {
        let primary = self.client(who).primary;
        let mut row = self.row(primary);
        if let Some(lock) = row.lock
            && lock.holder != who
        {
            if !steals {
                row.waiter = Some((who, primary));
                self.write(primary, row);
                self.client(who).channel = Some(primary);
                return;
            }
            self.client(lock.holder).robbed = true;
        }
        self.client(who).answer = Some(self.write_lock(primary, who));
    }

    fn release(&mut self, who: u8) {
        let primary = self.client(who).primary;
        *self.client(who) = FailoverClient { primary, ..FailoverClient::default() };
        let row = self.row(primary);
        match row.waiter {
            Some((waiter, listens_at)) if listens_at == primary => {
                self.client(waiter).message = Some(self.write_lock(primary, waiter));
            }
            _ => self.write(primary, ReplicatedRow::default()),
        }
    }

    fn replicate(&mut self, replica: usize, offset: u8) {
        let writes = usize::from(offset - self.offsets[replica]);
        self.offsets[replica] = offset;
        if replica == 0 {
            self.new_row = self.backlog.drain(..writes).next_back().unwrap_or(self.new_row);
        }
    }

    fn promote(&mut self, offset: u8) {
        self.replicate(0, offset);
        self.backlog.clear();
        self.promoted = true;
    }

    /// Forgets what can no longer matter, so that more states are equal.
    fn forget(&mut self) {
        self.old_row = self.row(Primary::Old);
        self.new_row = self.row(Primary::New);
        let now = self.now;
        for client in &mut self.clients {
            if client.stage != AttemptStage::Asking {
                client.channel = None;
                client.message = None;
            }
            if let AttemptStage::Holding { until, .. } = client.stage
                && until <= now
            {
                client.stage = AttemptStage::Holding { until: 0, acknowledged: true };
            }
        }
        if !self.promoted {
            return;
        }
        // Only the order of offsets matters, and only while a `WAIT` compares them.
        let waits = |client: &FailoverClient| client.answer.and_then(|answer| answer.wait_offset);
        if self.clients.iter().all(|client| waits(client).is_none()) {
            self.offset = 0;
            self.offsets = [0; 2];
        }
    }

    fn acknowledged(&self, assurance: Assurance) -> [bool; 2] {
        self.offsets.map(|has| assurance.wait_offset.is_none_or(|offset| has >= offset))
    }
}

#[derive(Clone, Copy, Debug)]
enum FailoverStep {
    /// This and the next three send a request, and give up on the answer to the last one.
    Acquire(u8),
    Steal(u8),
    Renew(u8),
    Release(u8),
    /// A client receives its answer, and that of `WAIT` with the acknowledgements of this moment.
    Answer(u8),
    /// A waiter receives the message of a hand-over.
    Message(u8),
    /// A client learns of the new primary.
    Learn(u8),
    /// A replica applies the writes up to an offset.
    Replicate(usize, u8),
    /// Replica 0 is promoted, with the writes up to an offset.
    Promote(u8),
    Tick,
}

struct FailoverModel(FailoverConfig);

impl World for FailoverModel {
    type State = FailoverState;
    type Step = FailoverStep;

    fn first(&self) -> FailoverState {
        FailoverState::default()
    }

    fn steps(&self, state: &FailoverState, steps: &mut Vec<FailoverStep>) {
        if state.requests == 0 {
            steps.push(FailoverStep::Acquire(0));
            return;
        }
        self.client_steps(state, 0, steps);
        self.client_steps(state, 1, steps);
        if !state.promoted {
            let lossless = self.0.promotion == Promotion::Lossless;
            let least = if lossless { state.offset } else { state.offsets[0] };
            steps.extend((least..=state.offset).map(FailoverStep::Promote));
        }
        if state.now < self.0.ticks {
            steps.push(FailoverStep::Tick);
        }
    }

    fn take(&self, state: &mut FailoverState, step: FailoverStep) -> Result<(), Violation> {
        use FailoverStep::{Acquire, Release, Renew, Steal};
        if let Acquire(who) | Steal(who) | Renew(who) | Release(who) = step {
            state.client(who).answer = None;
            state.requests += 1;
        }
        match step {
            Acquire(who) => state.acquire(who, false),
            Steal(who) => state.acquire(who, true),
            Renew(who) => self.renew(state, who),
            Release(who) => state.release(who),
            FailoverStep::Answer(who) => self.receive_answer(state, who)?,
            FailoverStep::Message(who) => self.receive_message(state, who)?,
            FailoverStep::Learn(who) => {
                state.client(who).primary = Primary::New;
                if !self.has(FailoverFlaw::TrustsOldMessages) {
                    state.client(who).channel = None;
                }
            }
            FailoverStep::Replicate(replica, offset) => state.replicate(replica, offset),
            FailoverStep::Promote(offset) => state.promote(offset),
            FailoverStep::Tick => state.now += 1,
        }
        state.forget();
        if state.clients.iter().all(|client| self.holds(state, client)) {
            return Err(Violation::new(Kind::TwoBelieve, "both clients hold the lock".to_owned()));
        }
        Ok(())
    }

    fn in_words(_before: &FailoverState, step: FailoverStep, after: &FailoverState) -> String {
        let old = after.row(Primary::Old).lock;
        let new = after.row(Primary::New).lock;
        let stages = after.clients.map(|client| client.stage);
        format!("{step:?}  [tick {}, old {old:?}, new {new:?}, {stages:?}]", after.now)
    }
}

impl FailoverModel {
    fn has(&self, flaw: FailoverFlaw) -> bool {
        self.0.flaw == Some(flaw)
    }

    fn client_steps(&self, state: &FailoverState, who: u8, steps: &mut Vec<FailoverStep>) {
        let client = state.clients[usize::from(who)];
        let is_late = state.promoted && client.primary == Primary::Old;
        let is_refused = is_late && self.0.promotion == Promotion::Lossless;
        if state.requests < self.0.requests && !is_refused {
            let holder = state.row(client.primary).lock.map(|lock| lock.holder);
            if client.stage == AttemptStage::Asking {
                steps.push(FailoverStep::Acquire(who));
                if holder == Some(1 - who) {
                    steps.push(FailoverStep::Steal(who));
                }
            } else if holder == Some(who) {
                // A client that never hears of a loss holds longest, so that answer is left out.
                steps.push(FailoverStep::Renew(who));
            }
            if holder == Some(who) {
                steps.push(FailoverStep::Release(who));
            }
        }
        if is_late {
            steps.push(FailoverStep::Learn(who));
        }
        if client.message.is_some() {
            steps.push(FailoverStep::Message(who));
        }
        let Some(answer) = client.answer else { return };
        steps.push(FailoverStep::Answer(who));
        let Some(offset) = answer.wait_offset else { return };
        for replica in usize::from(state.promoted)..state.offsets.len() {
            if state.offsets[replica] < offset {
                steps.push(FailoverStep::Replicate(replica, offset));
            }
        }
    }

    /// Whether a client has a hold that exclusion is promised for.
    fn holds(&self, state: &FailoverState, client: &FailoverClient) -> bool {
        let AttemptStage::Holding { until, acknowledged } = client.stage else { return false };
        let promised = acknowledged || self.0.promotion != Promotion::Acknowledging;
        promised && state.now < until && !client.robbed
    }

    fn renew(&self, state: &mut FailoverState, who: u8) {
        let FailoverClient { stage, primary, .. } = *state.client(who);
        let Some(lock) = state.row(primary).lock else { return };
        let is_first = stage == AttemptStage::Provisional;
        if is_first && self.has(FailoverFlaw::BareWait) {
            let answer = Assurance { from: primary, expires: lock.expires, wait_offset: Some(0) };
            state.client(who).answer = Some(answer);
            return;
        }
        let mut answer = state.write_lock(primary, who);
        let waits = is_first || !self.has(FailoverFlaw::UnacknowledgedRenewals);
        if waits && self.0.replicas > 0 && primary == Primary::Old {
            answer.wait_offset = Some(state.offset);
        }
        state.client(who).answer = Some(answer);
    }

    fn receive_answer(&self, state: &mut FailoverState, who: u8) -> Result<(), Violation> {
        let client = state.client(who);
        let Some(answer) = client.answer.take() else { return Ok(()) };
        if answer.from != client.primary && !self.has(FailoverFlaw::TrustsOldAnswers) {
            return Ok(());
        }
        if self.0.replicas > 0 && client.stage == AttemptStage::Asking {
            client.stage = AttemptStage::Provisional;
            return Ok(());
        }
        let acknowledgements = state.acknowledged(answer).into_iter().filter(|has| *has).count();
        if acknowledgements < self.0.replicas {
            return Ok(());
        }
        self.hold(state, who, answer)
    }

    fn receive_message(&self, state: &mut FailoverState, who: u8) -> Result<(), Violation> {
        let client = state.client(who);
        let Some(message) = client.message.take() else { return Ok(()) };
        if client.stage != AttemptStage::Asking || client.channel != Some(message.from) {
            return Ok(());
        }
        // The answer to an acquisition must not pass for that to a renewal.
        client.answer = None;
        if self.0.replicas > 0 && !self.has(FailoverFlaw::UnacknowledgedHandOver) {
            client.stage = AttemptStage::Provisional;
            return Ok(());
        }
        self.hold(state, who, message)
    }

    /// Begins or prolongs a hold.
    fn hold(&self, state: &mut FailoverState, who: u8, word: Assurance) -> Result<(), Violation> {
        let mut until = word.expires;
        if self.has(FailoverFlaw::CountsFromTheAnswer) {
            until = state.now + LEASE_TICKS;
        }
        let acknowledged = state.acknowledged(word)[0];
        state.client(who).stage = AttemptStage::Holding { until, acknowledged };
        if until <= state.now || state.client(who).robbed {
            return Ok(());
        }
        let lasts = |lock: ReplicatedLock| lock.holder == who && lock.expires >= until;
        if !state.row(word.from).lock.is_some_and(lasts) {
            let words = format!("client {who} holds until tick {until}, which outlasts its key");
            return Err(Violation::new(Kind::Belief, words));
        }
        if state.client(who).primary == Primary::New && !state.new_row.lock.is_some_and(lasts) {
            let words = format!("client {who} knows the new primary, which lacks its lease");
            return Err(Violation::new(Kind::StaleHold, words));
        }
        Ok(())
    }
}
