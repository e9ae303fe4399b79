//! Model checker for a queue whose waiters overtake each other, and leave. The server is the real
//! [`Row`].
//!
//! # What can happen
//!
//! Three callers arrive in any order, and may ask again or leave at any time. A holder releases the
//! lock, with or without a minimum hold, or lets it expire. Another library may take the lock once.
//! Under overload, a caller may bring a head start or any ticket, and each release may report
//! a crowd or its own miss. Two of the callers may be patient instead. A tick of time passes when each waiter has done what its messages ask for. Only a waiter
//! that was told that it is the first polls, and the others only after a lease has expired.
//!
//! # What must hold
//!
//! * At most one caller believes that it holds the lock ([`Kind::TwoBelieve`]), and fencing tokens
//!   grow ([`Kind::Numbers`]).
//! * No patient caller enters while an earlier one waits ([`Kind::Fifo`]).
//! * No tick passes while the lock is free beside a waiter ([`Kind::Stuck`]).
//!
//! # What is not modelled
//!
//! Lost replies and messages, and deaths of waiters, which the model of the queue has.

use std::time::Duration;

use tenure_core::{
    Channel, CoolDown, Entry, HolderLabel, LockKey, NodeTime, Notification, Op, OtherLibraries,
    Policy, Reply, Row, Stored, StoredValue, Ticket, Timeouts, Token, Ttl, WaiterInfo,
    overload::{CROWD_TIMEOUTS, MAX_SPREAD, patient_bits},
    wire,
};

use crate::{
    Kind, Limits, Report, Violation,
    print::{Fingerprint, print_fields},
    search::search_world,
    world::World,
};

/// What may happen in the model, and its flaw.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "plain settings of a search")]
pub struct OrderConfig {
    /// Whether callers bring any place, and report misses.
    pub is_overloaded: bool,
    /// Whether the first two callers can wait long. A crowd elsewhere then reports at any time.
    pub has_patient_callers: bool,
    /// Whether another library may take the lock.
    pub has_other_library: bool,
    /// How many ticks may pass.
    pub ticks: u64,
    /// The flaw, if any.
    pub flaw: Option<OrderFlaw>,
}

/// A simpler rule that is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all flaws that there are")]
pub enum OrderFlaw {
    /// When the first waiter leaves, the next one gets no message.
    NextIsNotTold,
    /// A holder that has waited uses its ticket as its fencing token.
    TicketIsFencingToken,
    /// A waiter that is told that it is the first enters.
    FirstPlaceIsGrant,
    /// The token of a patient caller only has very little luck, and the server treats it like any.
    PatienceIsNotMarked,
}

/// Searches all states breadth first, so a violation is found with the fewest steps.
#[must_use]
pub fn search_order(config: OrderConfig, limits: Limits) -> Report {
    search_world(&OrderModel { config }, limits, print)
}

struct OrderModel {
    config: OrderConfig,
}

#[derive(Clone, Debug, Default)]
struct OrderState {
    row: Row,
    tick: u64,
    callers: [Caller; 3],
    /// The patient caller that has arrived first.
    first_patient: Option<usize>,
    last_number: u64,
    has_other_library_held: bool,
}

#[derive(Clone, Copy, Debug, Default, Hash)]
enum Caller {
    #[default]
    New,
    /// `due` is the tick at which it must ask.
    Waiting {
        ticket: Ticket,
        due: Option<u64>,
    },
    Holding {
        since: u64,
    },
    Gone,
}

/// What a caller brings to its first request.
#[derive(Clone, Copy, Debug)]
enum Claim {
    Nothing,
    HeadStart,
    LowestTicket,
}

#[derive(Clone, Copy, Debug)]
enum OrderStep {
    Ask(usize, Claim),
    Release { who: usize, has_minimum_hold: bool, report: Option<u32> },
    CrowdReports,
    OtherLibraryTakes,
    Tick,
}

impl World for OrderModel {
    type State = OrderState;
    type Step = OrderStep;

    fn first(&self) -> OrderState {
        OrderState::default()
    }

    fn steps(&self, state: &OrderState, steps: &mut Vec<OrderStep>) {
        let OrderConfig { is_overloaded, has_patient_callers, has_other_library, ticks, .. } =
            self.config;
        for (who, caller) in state.callers.iter().enumerate() {
            if matches!(caller, Caller::New | Caller::Waiting { .. }) {
                steps.push(OrderStep::Ask(who, Claim::Nothing));
            }
            let release =
                |has_minimum_hold, report| OrderStep::Release { who, has_minimum_hold, report };
            match caller {
                Caller::New if is_overloaded && !self.is_patient(who) => {
                    steps.push(OrderStep::Ask(who, Claim::HeadStart));
                    steps.push(OrderStep::Ask(who, Claim::LowestTicket));
                }
                Caller::New | Caller::Gone => {}
                Caller::Waiting { .. } | Caller::Holding { .. } => {
                    steps.push(release(false, None));
                    if is_overloaded {
                        steps.extend([1, CROWD_TIMEOUTS].map(|count| release(false, Some(count))));
                    }
                }
            }
            if matches!(caller, Caller::Holding { .. }) {
                steps.push(release(true, None));
            }
        }
        if has_patient_callers {
            steps.push(OrderStep::CrowdReports);
        }
        if has_other_library && !state.has_other_library_held && state.row.lock.is_none() {
            steps.push(OrderStep::OtherLibraryTakes);
        }
        let is_due = |caller: &Caller| matches!(caller, Caller::Waiting { due: Some(due), .. } if *due <= state.tick);
        if state.tick < ticks && !state.callers.iter().any(is_due) {
            steps.push(OrderStep::Tick);
        }
    }

    fn take(&self, state: &mut OrderState, step: OrderStep) -> Result<(), Violation> {
        match step {
            OrderStep::Ask(who, claim) => return self.ask(state, who, claim),
            OrderStep::Release { who, has_minimum_hold, report } => {
                state.callers[who] = Caller::Gone;
                self.apply(state, &release(self.token(who), who, has_minimum_hold, report));
            }
            OrderStep::CrowdReports => {
                self.apply(
                    state,
                    &release(token(ELSEWHERE), ELSEWHERE, false, Some(CROWD_TIMEOUTS)),
                );
            }
            OrderStep::OtherLibraryTakes => {
                state.has_other_library_held = true;
                let ends_ms = Some(time(state.tick).ttl_ms + SHORT_HOLD_MS);
                state.row.lock = Some(Stored { value: StoredValue::Bytes(b"x".to_vec()), ends_ms });
            }
            OrderStep::Tick => return tick(state),
        }
        Ok(())
    }

    fn in_words(_before: &OrderState, step: OrderStep, after: &OrderState) -> String {
        format!("{step:?}  [tick {}, callers {:?}]", after.tick, after.callers)
    }
}

impl OrderModel {
    const fn is_patient(&self, who: usize) -> bool {
        self.config.has_patient_callers && who < 2
    }

    fn token(&self, who: usize) -> Token {
        if !self.is_patient(who) {
            return token(who);
        }
        let mut bits = patient_bits(who as u128);
        if self.config.flaw == Some(OrderFlaw::PatienceIsNotMarked) {
            bits -= 1 << 112;
        }
        wire::token(bits, &HolderLabel::default())
    }

    fn ask(&self, state: &mut OrderState, who: usize, claim: Claim) -> Result<(), Violation> {
        let known = match state.callers[who] {
            Caller::Waiting { ticket, .. } => Some(ticket),
            _ => None,
        };
        let flaw = self.config.flaw;
        let earlier = self.is_patient(who).then(|| *state.first_patient.get_or_insert(who));
        let earlier = earlier.filter(|earlier| *earlier != who);
        match self.apply(state, &acquire(self.token(who), who, known, claim)) {
            Reply::Granted(_)
                if earlier
                    .is_some_and(|it| matches!(state.callers[it], Caller::Waiting { .. })) =>
            {
                Err(Violation::new(Kind::Fifo, format!("caller {who} passes a patient one")))
            }
            Reply::Granted(number) => {
                let ticket = known.filter(|_| flaw == Some(OrderFlaw::TicketIsFencingToken));
                enter(state, who, ticket.map_or_else(|| number.get(), Ticket::get))
            }
            Reply::Queued { position: 0, .. } if flaw == Some(OrderFlaw::FirstPlaceIsGrant) => {
                enter(state, who, state.last_number + 1)
            }
            Reply::Queued { ticket, position, .. } => {
                let due = (position == 0).then_some(state.tick + 1);
                state.callers[who] = Caller::Waiting { ticket, due };
                Ok(())
            }
            other => unreachable!("{other:?} to a caller that waits"),
        }
    }

    /// Carries out an op, and delivers its messages.
    fn apply(&self, state: &mut OrderState, op: &Op) -> Reply {
        let (reply, notifications) = state.row.apply(time(state.tick), &|_| true, op);
        for notification in notifications {
            let ticks = match &notification {
                Notification::SuccessorWatch { granted, grant_ttl_ms, .. } => {
                    let is_reminder = *granted == Channel::named("?");
                    if is_reminder && self.config.flaw == Some(OrderFlaw::NextIsNotTold) {
                        continue;
                    }
                    grant_ttl_ms.div_ceil(TICK_MS)
                }
                _ => 0,
            };
            let is_addressed = |who: &usize| entry(*who).channel == *notification.to();
            let who = (0..state.callers.len()).find(is_addressed).expect("a caller");
            if let Caller::Waiting { due, .. } = &mut state.callers[who] {
                *due = Some(state.tick + ticks);
            }
        }
        reply
    }
}

fn enter(state: &mut OrderState, who: usize, number: u64) -> Result<(), Violation> {
    if state.callers.iter().any(|caller| matches!(caller, Caller::Holding { .. })) {
        return Err(Violation::new(
            Kind::TwoBelieve,
            format!("caller {who} enters beside a holder"),
        ));
    }
    if number <= state.last_number {
        let words = format!("caller {who} has {number} after {}", state.last_number);
        return Err(Violation::new(Kind::Numbers, words));
    }
    state.last_number = number;
    state.callers[who] = Caller::Holding { since: state.tick };
    Ok(())
}

fn tick(state: &mut OrderState) -> Result<(), Violation> {
    let is_waiting = |caller: &Caller| matches!(caller, Caller::Waiting { .. });
    if state.row.lock.is_none() && state.callers.iter().any(is_waiting) {
        return Err(Violation::new(Kind::Stuck, "the lock is free beside a waiter".to_owned()));
    }
    state.tick += 1;
    let now = state.tick;
    state.row.expire(time(now));
    let has_expired = |caller: &Caller| matches!(caller, Caller::Holding { since } if (now - since) * TICK_MS > LEASE_MS);
    if state.callers.iter().any(has_expired) {
        for caller in &mut state.callers {
            match caller {
                Caller::Holding { .. } => *caller = Caller::Gone,
                Caller::Waiting { due, .. } => *due = Some(now),
                Caller::New | Caller::Gone => {}
            }
        }
    }
    Ok(())
}

/// Identifies a state. The end of the queue's key has no effect on a run.
fn print(state: &OrderState) -> Fingerprint {
    let OrderState { row, tick, callers, first_patient, last_number, has_other_library_held } =
        state;
    let text = |stored: &Stored| match &stored.value {
        StoredValue::Bytes(bytes) => (bytes.clone(), stored.ends_ms),
        other => unreachable!("{other:?} in place of a string"),
    };
    let queue = match &row.queue {
        Some(Stored { value: StoredValue::Sorted(members), .. }) => Some(members),
        _ => None,
    };
    let fence = row.fence.as_ref().map(|stored| text(stored).0);
    let keys = (row.lock.as_ref().map(text), fence, queue);
    print_fields(&(keys, tick, callers, first_patient, last_number, has_other_library_held))
}

fn acquire(token: Token, who: usize, known: Option<Ticket>, claim: Claim) -> Op {
    let (ticket, backdate) = match claim {
        Claim::Nothing => (known, None),
        Claim::HeadStart => (None, Some(Duration::from_millis(SHORT_HOLD_MS))),
        Claim::LowestTicket => (Ticket::new(0), None),
    };
    let waiter_info =
        Some(WaiterInfo { entry: entry(who), ticket, backdate, previous: None, suspect: None });
    Op::Acquire {
        key: key(),
        token,
        policy: policy(),
        ttl: ttl(LEASE_MS),
        proposal: None,
        waiter_info,
    }
}

fn release(own: Token, who: usize, has_minimum_hold: bool, report: Option<u32>) -> Op {
    Op::Release {
        key: key(),
        token: own,
        policy: policy(),
        entries: vec![entry(who)],
        leave_tombstone: false,
        cool_down: has_minimum_hold.then(|| CoolDown { token: token(NOBODY), ms: SHORT_HOLD_MS }),
        fencing_token: None,
        timeouts: report.map(|count| Timeouts { count, longest_wait: MAX_SPREAD }),
    }
}

/// Each caller's token draws another head start.
fn token(who: usize) -> Token {
    wire::token((who as u128) << 125, &HolderLabel::default())
}

fn entry(who: usize) -> Entry {
    Entry { channel: Channel::named(&format!("c{who}:2")), grant_ttl: ttl(TICK_MS / 2) }
}

/// The clock shows no whole millisecond, which would look like a drawn ticket.
const fn time(tick: u64) -> NodeTime {
    let ms = 1_760_000_000_000 + tick * TICK_MS;
    NodeTime { ttl_ms: ms, wall_us: ms * 1_000 + 7 }
}

fn ttl(ms: u64) -> Ttl {
    Ttl::new(Duration::from_millis(ms)).expect("a TTL")
}

fn policy() -> Policy {
    Policy { other_libraries: OtherLibraries::Absent, ..Policy::default() }
}

fn key() -> LockKey {
    LockKey::new("k").expect("a key")
}

/// The number of the token that keeps the lock during a minimum hold.
const NOBODY: usize = 3;

/// The number of a caller that has left a crowd.
const ELSEWHERE: usize = 4;

const TICK_MS: u64 = 1_000;
const LEASE_MS: u64 = 1_500;

/// A minimum hold, and the hold of another library, end before the next tick.
const SHORT_HOLD_MS: u64 = 500;
