//! Model checker for a first waiter that does not fit beside a group of shares, and may be stopped.
//! The server is the real [`Row`].
//!
//! # What can happen
//!
//! One share holds the lock throughout, and may renew at any time. A second may be released. The
//! waiters arrive in any order, and may ask again at any time. One of them is stopped, and may go
//! on. A tick of time passes, but only when each waiter that runs has done what its messages ask
//! for. No waiter has a timer of its own, so only the server's messages make progress certain.
//!
//! # What must hold
//!
//! * No share enters before an earlier waiter that was never stopped ([`Kind::Fifo`]).
//! * A share that fits, with only a stopped waiter before it, enters within three ticks
//!   ([`Kind::Stuck`]): one for the last answer, one to make room between two tickets, and one for
//!   the question that stays unanswered.
//!
//! # What is not modelled
//!
//! Lost replies and messages, deaths, and the end of the group, which the model of shares has.

use std::collections::BTreeSet;

use tenure_core::{
    Channel, Entry, HolderLabel, LockKey, NodeTime, Notification, Op, OtherLibraries, Policy,
    RenewRequest, Reply, Row, Share, Stored, StoredValue, Ticket, Token, Ttl, WaiterInfo, wire,
};

use crate::{
    Kind, Limits, Report, Violation,
    print::{Fingerprint, print_fields},
    search::search_world,
    world::World,
};

/// The clients of the model, and its flaw.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "plain settings of a search")]
pub struct HeadsConfig<'a> {
    /// The terms of both holders.
    pub holders: Share,
    /// The terms of each waiter; `None` for a writer.
    pub waiters: &'a [Option<Share>],
    /// Whether the writers run the scripts of a release, which remove no mark.
    pub has_released_writers: bool,
    /// The flaw, if any.
    pub flaw: Option<HeadsFlaw>,
}

/// A simpler rule that is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all flaws that there are")]
pub enum HeadsFlaw {
    /// A waiter counts as alive while its channel has a subscriber.
    NobodyIsAsked,
    /// The first waiter is asked, but no share is told to come back for the answer.
    NobodyWatches,
    /// A waiter answers only by removing the mark, and not by restoring its ticket.
    OnlyTheMarkCounts,
    /// The score is raised even if the next waiter has that score.
    AlwaysRaises,
}

/// Searches all states breadth first, so a violation is found with the fewest steps.
#[must_use]
pub fn search_heads(config: HeadsConfig<'_>, limits: Limits) -> Report {
    search_world(&HeadsModel { config }, limits, print)
}

struct HeadsModel<'a> {
    config: HeadsConfig<'a>,
}

#[derive(Clone, Debug, Default)]
struct HeadsState {
    row: Row,
    tick: u64,
    waiters: Vec<WaiterState>,
    /// The waiters that have asked, in that order.
    arrivals: Vec<usize>,
    has_released: bool,
}

#[derive(Clone, Debug, Default, Hash)]
struct WaiterState {
    ticket: Option<u64>,
    /// The tick at which a message has told it to ask.
    due: Option<u64>,
    is_holding: bool,
    is_stopped: bool,
    was_stopped: bool,
    /// For how many ticks only a stopped waiter has kept it out.
    hindered: u8,
}

#[derive(Clone, Copy, Debug)]
enum HeadsStep {
    Ask(usize),
    Stop(usize),
    GoOn(usize),
    Renew,
    Release,
    Tick,
}

impl World for HeadsModel<'_> {
    type State = HeadsState;
    type Step = HeadsStep;

    fn first(&self) -> HeadsState {
        let waiters = vec![WaiterState::default(); self.config.waiters.len()];
        let mut state = HeadsState { waiters, ..HeadsState::default() };
        for holder in [STAYS, LEAVES] {
            self.apply(&mut state, &acquire(self.token(holder), None));
        }
        state
    }

    fn steps(&self, state: &HeadsState, steps: &mut Vec<HeadsStep>) {
        let may_stop = !state.waiters.iter().any(|waiter| waiter.was_stopped);
        let mut is_idle = true;
        for (who, waiter) in state.waiters.iter().enumerate() {
            if waiter.is_stopped {
                steps.push(HeadsStep::GoOn(who));
            } else if !waiter.is_holding {
                steps.push(HeadsStep::Ask(who));
                is_idle &= waiter.due.is_none_or(|due| due > state.tick);
                if may_stop && waiter.ticket.is_some() {
                    steps.push(HeadsStep::Stop(who));
                }
            }
        }
        steps.push(HeadsStep::Renew);
        if !state.has_released {
            steps.push(HeadsStep::Release);
        }
        if is_idle && state.tick < LAST_TICK {
            steps.push(HeadsStep::Tick);
        }
    }

    fn take(&self, state: &mut HeadsState, step: HeadsStep) -> Result<(), Violation> {
        match step {
            HeadsStep::Ask(who) => self.ask(state, who),
            HeadsStep::Stop(who) => {
                state.waiters[who].is_stopped = true;
                state.waiters[who].was_stopped = true;
            }
            HeadsStep::GoOn(who) => state.waiters[who].is_stopped = false,
            HeadsStep::Renew => _ = self.apply(state, &renew(self.token(STAYS))),
            HeadsStep::Release => {
                state.has_released = true;
                self.apply(state, &release(self.token(LEAVES)));
            }
            HeadsStep::Tick => self.tick(state)?,
        }
        self.check_order(state)
    }

    fn in_words(_before: &HeadsState, step: HeadsStep, after: &HeadsState) -> String {
        let short = |(score, member): &(u64, Vec<u8>)| {
            (*score, String::from_utf8_lossy(member).replace(&"0".repeat(31), ""))
        };
        let queue: Vec<_> = members(after.row.queue.as_ref()).iter().map(short).collect();
        format!("{step:?}  [tick {}, queue {queue:?}]", after.tick)
    }
}

impl HeadsModel<'_> {
    fn token(&self, who: usize) -> Token {
        let bare = wire::token(who as u128 + 1, &HolderLabel::default());
        match self.config.waiters.get(who) {
            Some(None) => bare,
            Some(Some(share)) => wire::share_token(&bare, *share),
            None => wire::share_token(&bare, self.config.holders),
        }
    }

    fn ask(&self, state: &mut HeadsState, who: usize) {
        if !state.arrivals.contains(&who) {
            state.arrivals.push(who);
        }
        let ticket = state.waiters[who].ticket.and_then(Ticket::new);
        let waiter_info =
            WaiterInfo { entry: entry(who), ticket, backdate: None, previous: None, suspect: None };
        let before = members(state.row.queue.as_ref()).clone();
        state.waiters[who].due = None;
        match self.apply(state, &acquire(self.token(who), Some(waiter_info))) {
            Reply::Queued { ticket, .. } => state.waiters[who].ticket = Some(ticket.get()),
            Reply::Shared { .. } => state.waiters[who].is_holding = true,
            other => unreachable!("{other:?} beside a group"),
        }
        if self.config.has_released_writers && self.config.waiters[who].is_none() {
            let marks = before.iter().filter(|(_, member)| is_mark(member));
            change_queue(&mut state.row, |queue| queue.extend(marks.cloned()));
        }
        let own = entry(who).member(&self.token(who));
        if self.config.flaw == Some(HeadsFlaw::OnlyTheMarkCounts)
            && let Some((score, _)) = before.iter().find(|(_, member)| *member == own)
        {
            set_score(&mut state.row, &own, *score);
        }
    }

    /// Carries out an op with the flaw, and delivers its messages.
    fn apply(&self, state: &mut HeadsState, op: &Op) -> Reply {
        let head = members(state.row.queue.as_ref()).first().cloned();
        let (reply, notifications) = state.row.apply(time(state.tick), &|_| true, op);
        if self.config.flaw == Some(HeadsFlaw::NobodyIsAsked) {
            change_queue(&mut state.row, |queue| queue.retain(|(_, member)| !is_mark(member)));
        }
        if self.config.flaw == Some(HeadsFlaw::AlwaysRaises)
            && let Some((score, member)) = head
            && members(state.row.queue.as_ref()).contains(&(score - 1, member.clone()))
            && !matches!(op, Op::Acquire { token, .. } if member.starts_with(token.as_bytes()))
        {
            set_score(&mut state.row, &member, score + 1);
        }
        for notification in notifications {
            let ticks = match notification {
                Notification::SuccessorWatch { grant_ttl_ms: 2.., .. } => 1,
                _ => 0,
            };
            let is_dropped = match self.config.flaw {
                Some(HeadsFlaw::NobodyIsAsked) => ticks == 0 && !is_grant(&notification),
                Some(HeadsFlaw::NobodyWatches) => ticks == 1,
                _ => false,
            };
            let is_addressed = |who: &usize| entry(*who).channel == *notification.to();
            let who = (0..state.waiters.len()).find(is_addressed).expect("a waiter");
            if !is_dropped {
                state.waiters[who].due = Some(state.tick + ticks);
            }
        }
        reply
    }

    fn tick(&self, state: &mut HeadsState) -> Result<(), Violation> {
        for who in 0..state.waiters.len() {
            let is_hindered = self.is_hindered(state, who);
            let hindered = &mut state.waiters[who].hindered;
            *hindered = if is_hindered { *hindered + 1 } else { 0 };
            if *hindered > MAX_HINDERED {
                let words = format!("client {who} fits, and waits for a stopped waiter");
                return Err(Violation::new(Kind::Stuck, words));
            }
        }
        state.tick += 1;
        Ok(())
    }

    /// Whether a waiter runs and fits, and all waiters before it are stopped.
    fn is_hindered(&self, state: &HeadsState, who: usize) -> bool {
        let Some(share) = self.config.waiters[who] else { return false };
        let waiter = &state.waiters[who];
        if waiter.is_stopped || waiter.is_holding || waiter.ticket.is_none() {
            return false;
        }
        let slots = members(state.row.shares.as_ref()).iter();
        let in_use = slots.filter(|(_, member)| member.starts_with(b"#")).count();
        let is_no_reason = |other: &usize| {
            let other = &state.waiters[*other];
            other.is_stopped || other.is_holding
        };
        in_use + share.permits() as usize <= share.limit() as usize
            && state.arrivals.iter().take_while(|other| **other != who).all(is_no_reason)
    }

    fn check_order(&self, state: &HeadsState) -> Result<(), Violation> {
        let shares = members(state.row.shares.as_ref());
        let mut waiting = None;
        for who in &state.arrivals {
            let token = self.token(*who);
            let has_share = shares.iter().any(|(_, member)| member == token.as_bytes());
            if has_share && let Some(other) = waiting {
                let words = format!("client {who} has passed client {other}");
                return Err(Violation::new(Kind::Fifo, words));
            }
            if !has_share && !state.waiters[*who].was_stopped {
                waiting = Some(*who);
            }
        }
        Ok(())
    }
}

/// Identifies a state. The fencing token, and the ends of the keys, have no effect on a run.
fn print(state: &HeadsState) -> Fingerprint {
    let HeadsState { row, tick, waiters, arrivals, has_released } = state;
    let queue = members(row.queue.as_ref());
    let names = members(row.shares.as_ref()).iter().map(|(score, member)| {
        let is_lasting = *score > ENDS + time(LAST_TICK + 1).ttl_ms;
        ((!is_lasting).then_some(score), member)
    });
    let shares: BTreeSet<_> = names.collect();
    print_fields(&(queue, shares, tick, waiters, arrivals, has_released))
}

type Members = BTreeSet<(u64, Vec<u8>)>;

fn members(set: Option<&Stored>) -> &Members {
    const NONE: &Members = &Members::new();
    match set {
        Some(Stored { value: StoredValue::Sorted(members), .. }) => members,
        _ => NONE,
    }
}

fn change_queue(row: &mut Row, change: impl FnOnce(&mut Members)) {
    if let Some(Stored { value: StoredValue::Sorted(members), .. }) = &mut row.queue {
        change(members);
    }
}

fn set_score(row: &mut Row, member: &[u8], score: u64) {
    change_queue(row, |queue| {
        queue.retain(|(_, other)| other != member);
        queue.insert((score, member.to_vec()));
    });
}

/// No release in this model leaves a tombstone, so each such member is the mark of a question.
fn is_mark(member: &[u8]) -> bool {
    member.starts_with(b"!")
}

const fn is_grant(notification: &Notification) -> bool {
    matches!(notification, Notification::Grant { .. })
}

fn acquire(token: Token, waiter_info: Option<WaiterInfo>) -> Op {
    Op::Acquire {
        key: key(),
        token,
        policy: policy(),
        ttl: ttl(HOUR_MS),
        proposal: None,
        waiter_info,
    }
}

fn renew(token: Token) -> Op {
    Op::Renew(vec![RenewRequest { key: key(), token, ttl: ttl(HOUR_MS), retention: None }])
}

fn release(token: Token) -> Op {
    Op::Release {
        key: key(),
        token,
        policy: policy(),
        entries: Vec::new(),
        leave_tombstone: false,
        cool_down: None,
        fencing_token: None,
        timeouts: None,
    }
}

/// Each entry asks for a long TTL, which must not lengthen the time for an answer.
fn entry(who: usize) -> Entry {
    Entry { channel: Channel::named(&format!("c{who}:2")), grant_ttl: ttl(HOUR_MS) }
}

const fn time(tick: u64) -> NodeTime {
    let ms = 1_760_000_000_000 + tick * TICK_MS;
    NodeTime { ttl_ms: ms, wall_us: ms * 1_000 }
}

fn ttl(ms: u64) -> Ttl {
    Ttl::new(std::time::Duration::from_millis(ms)).expect("a TTL")
}

fn policy() -> Policy {
    Policy { other_libraries: OtherLibraries::Absent, ..Policy::default() }
}

fn key() -> LockKey {
    LockKey::new("k").expect("a key")
}

/// The numbers of the holders, beyond those of all waiters.
const STAYS: usize = 8;
const LEAVES: usize = 9;

const MAX_HINDERED: u8 = 3;

/// A waiter that is stopped after a tick can still hinder a share for too long.
const LAST_TICK: u64 = MAX_HINDERED as u64 + 2;

const TICK_MS: u64 = 1_000;
const HOUR_MS: u64 = 3_600_000;

/// The score of a share's end is this much above the end.
const ENDS: u64 = 20_000_000_000;
