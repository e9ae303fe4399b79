//! Model checker for a hand-over to a client whose requests and notifications use different
//! connections, as those of the Go client do. It uses the real [`Row`] and [`GrantProof`].
//!
//! # What can happen
//!
//! A holder releases the lock, or lets it expire. A waiter asks, stops waiting for the answer, and
//! asks again. Its first request may backdate its entry. A rival tries once. Each request, reply
//! and notification arrives at any time, or never.
//! A failover copies the primary, which goes on alone, so all its later writes are lost.
//! From then on, each request and the subscription may reach either server.
//!
//! # What must hold
//!
//! * A lease ends no later than its key at the server that granted it ([`Kind::Belief`]).
//! * Its key lasts for the lock's full TTL from the request that the lease rests on
//!   ([`Kind::ShortKey`]).
//! * So two clients believe at once only while each has its key at a server of its own, which no
//!   client can prevent ([`Kind::TwoBelieve`]).
//!
//! # What is not modelled
//!
//! Liveness, steps of clocks, and the waiter's renewals and release, which the model of the queue
//! has.

use std::time::Duration;

use tenure_core::{
    Channel, Entry, FencingToken, GrantProof, HolderLabel, LockKey, NodeTime, Notification, Op,
    OtherLibraries, Policy, Reply, Row, StoredValue, Timestamp, Token, Ttl, WaiterInfo, wire,
};

use crate::{
    Kind, Limits, Report, Violation, print::print_fields, search::search_world, world::World,
};

/// The rule of the waiter, and the size of the model.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "plain settings of a search")]
pub struct PooledConfig {
    /// Which answer gives a proof.
    pub rule: PooledRule,
    /// Which TTL a hand-over has.
    pub grants: GrantRule,
    /// How often the waiter may ask.
    pub requests: u8,
    /// Whether a replica may become a second primary.
    pub has_failover: bool,
}

/// Which answer gives a [`GrantProof`]. The next request always ends the proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all rules that there are")]
pub enum PooledRule {
    /// The answer to the first request: the rule of the Go client.
    FirstRequest,
    /// Each answer, if no request has stayed unanswered: the rule for a single connection.
    EachAnswer,
    /// The first answer, even if an unanswered request went before.
    FirstAnswer,
    /// The answer to the first request, but the time counts from its arrival.
    FromArrival,
}

/// The TTL of a hand-over on whose notification the waiter relies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all rules that there are")]
pub enum GrantRule {
    /// The entry asks for the full TTL. An outdated one gets a second, and no fencing token.
    FullTtl,
    /// The entry asks for a second, and the waiter plans to renew the key.
    Provisional,
    /// As the first, but an outdated entry gets a fencing token too, since its waiter's proof
    /// should be as old.
    AlwaysNumbered,
}

/// Searches all states breadth first, so a violation is found with the fewest steps.
#[must_use]
pub fn search_pooled(config: PooledConfig, limits: Limits) -> Report {
    search_world(&PooledModel { config }, limits, |state| {
        let keys = state.servers.iter().flat_map(|row| [&row.lock, &row.fence, &row.queue]);
        let keys = keys.map(|stored| {
            // Only the lock's key can expire during a run.
            let stored = stored.as_ref()?;
            let ends = stored.ends_ms.filter(|ends| *ends < EPOCH_MS + END_MS + 2 * LEASE_MS);
            match &stored.value {
                StoredValue::Bytes(bytes) => Some((bytes.as_slice(), ends)),
                // With one waiter, only the age of its ticket has an effect.
                StoredValue::Sorted(members) => {
                    Some((b"queue".as_slice(), members.first().map(|(score, _)| score / 1_000)))
                }
                StoredValue::OtherType(_) => None,
            }
        });
        print_fields(&(keys.collect::<Vec<_>>(), state.now_ms, &state.waiter, state.leases))
    })
}

struct PooledModel {
    config: PooledConfig,
}

#[derive(Clone, Debug)]
struct PooledState {
    grants: GrantRule,
    servers: Vec<Row>,
    now_ms: u64,
    waiter: Waiter,
    /// Those of the waiter and of the rival.
    leases: [Option<Lease>; 2],
}

#[derive(Clone, Debug, Default, Hash)]
struct Waiter {
    requests: u8,
    answers: u8,
    /// It has waited in its client, or has drawn a head start.
    is_backdated: bool,
    /// When the request was sent whose answer is due, and that answer once it is on its way.
    pending: Option<(u64, Option<Answer>)>,
    /// Requests on their way whose answers nobody will read.
    strays: u8,
    /// The arguments of [`GrantProof::new`].
    proof: Option<(u64, Option<FencingToken>)>,
    /// The server and fencing token of each grant that was announced.
    notifications: Vec<(usize, FencingToken)>,
}

#[derive(Clone, Copy, Debug, Hash)]
enum Answer {
    Granted { server: usize },
    Queued { last_fencing_token: Option<FencingToken> },
}

#[derive(Clone, Copy, Debug, Hash)]
struct Lease {
    server: usize,
    sent_ms: u64,
    ends: Timestamp,
}

#[derive(Clone, Copy, Debug)]
enum PooledStep {
    Backdate,
    Ask,
    RequestArrives { server: usize },
    StrayArrives { server: usize },
    AnswerArrives,
    NotificationArrives { server: usize, fencing_token: FencingToken },
    HolderReleases { server: usize, is_subscribed: bool },
    RivalTries { server: usize, is_subscribed: bool },
    Failover,
    Tick,
}

impl World for PooledModel {
    type State = PooledState;
    type Step = PooledStep;

    fn first(&self) -> PooledState {
        let mut state = PooledState {
            grants: self.config.grants,
            servers: vec![Row::default()],
            now_ms: 0,
            waiter: Waiter::default(),
            leases: [None; 2],
        };
        state.apply(0, false, &state.acquire(HOLDER));
        state
    }

    fn steps(&self, state: &PooledState, steps: &mut Vec<PooledStep>) {
        let waiter = &state.waiter;
        if waiter.requests == 0 && !waiter.is_backdated {
            steps.push(PooledStep::Backdate);
        }
        if state.leases[WAITER].is_none() && waiter.requests < self.config.requests {
            steps.push(PooledStep::Ask);
        }
        if matches!(waiter.pending, Some((_, Some(_)))) {
            steps.push(PooledStep::AnswerArrives);
        }
        for &(server, fencing_token) in &waiter.notifications {
            steps.push(PooledStep::NotificationArrives { server, fencing_token });
        }
        for server in 0..state.servers.len() {
            if matches!(waiter.pending, Some((_, None))) {
                steps.push(PooledStep::RequestArrives { server });
            }
            if waiter.strays > 0 {
                steps.push(PooledStep::StrayArrives { server });
            }
            for is_subscribed in [false, true] {
                if state.key_end(server, HOLDER).is_some() {
                    steps.push(PooledStep::HolderReleases { server, is_subscribed });
                }
                if state.leases[RIVAL].is_none() && state.servers[server].lock.is_none() {
                    steps.push(PooledStep::RivalTries { server, is_subscribed });
                }
            }
        }
        if self.config.has_failover && state.servers.len() == 1 {
            steps.push(PooledStep::Failover);
        }
        if state.now_ms < END_MS {
            steps.push(PooledStep::Tick);
        }
    }

    fn take(&self, state: &mut PooledState, step: PooledStep) -> Result<(), Violation> {
        match step {
            PooledStep::Backdate => state.waiter.is_backdated = true,
            PooledStep::Ask => {
                let waiter = &mut state.waiter;
                waiter.strays += u8::from(matches!(waiter.pending, Some((_, None))));
                waiter.requests += 1;
                waiter.pending = Some((state.now_ms, None));
                waiter.proof = None;
            }
            PooledStep::RequestArrives { server } => {
                let answer = match state.apply(server, true, &state.acquire(WAITER)) {
                    Reply::Granted(_) => Answer::Granted { server },
                    Reply::Queued { last_fencing_token, .. } => {
                        Answer::Queued { last_fencing_token }
                    }
                    other => unreachable!("{other:?} for a waiter"),
                };
                state.waiter.pending.as_mut().expect("a request").1 = Some(answer);
            }
            PooledStep::StrayArrives { server } => {
                state.waiter.strays -= 1;
                state.apply(server, true, &state.acquire(WAITER));
            }
            PooledStep::AnswerArrives => self.read_answer(state),
            PooledStep::NotificationArrives { server, fencing_token } => {
                state.rely_on(server, fencing_token);
            }
            PooledStep::HolderReleases { server, is_subscribed } => {
                state.apply(server, is_subscribed, &release(HOLDER));
            }
            PooledStep::RivalTries { server, is_subscribed } => {
                if let Reply::Granted(_) = state.apply(server, is_subscribed, &state.acquire(RIVAL))
                {
                    state.leases[RIVAL] = Some(lease(server, state.now_ms, LEASE_MS));
                }
            }
            PooledStep::Failover => state.servers.push(state.servers[0].clone()),
            PooledStep::Tick => {
                state.now_ms += TICK_MS;
                for row in &mut state.servers {
                    row.expire(node_time(state.now_ms));
                }
            }
        }
        state.check()
    }

    fn in_words(_before: &PooledState, step: PooledStep, after: &PooledState) -> String {
        format!("{step:?}  [{} ms]", after.now_ms)
    }
}

impl PooledModel {
    fn read_answer(&self, state: &mut PooledState) {
        let waiter = &mut state.waiter;
        let (sent, answer) = waiter.pending.take().expect("a request");
        waiter.answers += 1;
        match answer.expect("an answer") {
            Answer::Granted { server } => {
                state.leases[WAITER] = Some(lease(server, sent, LEASE_MS));
            }
            Answer::Queued { last_fencing_token } => {
                let from = match self.config.rule {
                    PooledRule::FirstRequest => (waiter.requests == 1).then_some(sent),
                    PooledRule::EachAnswer => (waiter.requests == waiter.answers).then_some(sent),
                    PooledRule::FirstAnswer => (waiter.answers == 1).then_some(sent),
                    PooledRule::FromArrival => (waiter.requests == 1).then_some(state.now_ms),
                };
                waiter.proof = from.map(|from| (from, last_fencing_token));
            }
        }
    }
}

impl PooledState {
    fn apply(&mut self, server: usize, is_subscribed: bool, op: &Op) -> Reply {
        let at = node_time(self.now_ms);
        let (reply, notifications) = self.servers[server].apply(at, &|_| is_subscribed, op);
        for notification in notifications {
            let Notification::Grant { mut fencing_token, .. } = notification else { continue };
            if self.grants == GrantRule::AlwaysNumbered {
                fencing_token = self.last_fencing_token(server);
            }
            // Without a fencing token, the waiter asks again, as it may at any time.
            self.waiter
                .notifications
                .extend(fencing_token.map(|fencing_token| (server, fencing_token)));
        }
        self.waiter.notifications.sort_unstable();
        reply
    }

    fn last_fencing_token(&self, server: usize) -> Option<FencingToken> {
        let StoredValue::Bytes(digits) = &self.servers[server].fence.as_ref()?.value else {
            return None;
        };
        FencingToken::new(str::from_utf8(digits).ok()?.parse().ok()?)
    }

    fn grant_ms(&self) -> u64 {
        if self.grants == GrantRule::Provisional { PROVISIONAL_MS } else { LEASE_MS }
    }

    fn acquire(&self, who: usize) -> Op {
        let waiter_info = (who == WAITER).then(|| {
            let entry = Entry { channel: Channel::named("c:2"), grant_ttl: ttl(self.grant_ms()) };
            let backdate = self.waiter.is_backdated.then(|| Duration::from_millis(2 * LEASE_MS));
            WaiterInfo { entry, ticket: None, backdate, previous: None, suspect: None }
        });
        let ttl = ttl(LEASE_MS);
        Op::Acquire {
            key: key(),
            token: token(who),
            policy: policy(),
            ttl,
            proposal: None,
            waiter_info,
        }
    }

    fn rely_on(&mut self, server: usize, fencing_token: FencingToken) {
        let Some((sent, last_fencing_token)) = self.waiter.proof else { return };
        let proof = GrantProof::new(timestamp(sent), last_fencing_token);
        if proof.covers(timestamp(self.now_ms), fencing_token, ttl(self.grant_ms())) {
            self.waiter.proof = None;
            self.leases[WAITER] = Some(lease(server, sent, self.grant_ms()));
        }
    }

    /// When the lock's key expires, if it holds the token of this client.
    fn key_end(&self, server: usize, who: usize) -> Option<Timestamp> {
        let stored = self.servers[server].lock.as_ref()?;
        let is_own = stored.value == StoredValue::Bytes(token(who).as_bytes().to_vec());
        is_own.then_some(timestamp(stored.ends_ms? - EPOCH_MS))
    }

    fn check(&self) -> Result<(), Violation> {
        let valid = self.leases.map(|lease| lease.filter(|it| it.ends > timestamp(self.now_ms)));
        for (who, lease) in valid.iter().enumerate() {
            let Some(lease) = lease else { continue };
            let key_end = self.key_end(lease.server, who);
            if key_end.is_none() && valid.iter().all(Option::is_some) {
                let words = format!("both clients believe, and client {who} has no key");
                return Err(Violation::new(Kind::TwoBelieve, words));
            }
            if key_end < Some(lease.ends) {
                let words = format!("the lease of client {who} outlasts its key");
                return Err(Violation::new(Kind::Belief, words));
            }
            if key_end < Some(timestamp(lease.sent_ms + LEASE_MS)) {
                let words = format!("client {who} works under a key that lacks the lock's TTL");
                return Err(Violation::new(Kind::ShortKey, words));
            }
        }
        Ok(())
    }
}

fn release(who: usize) -> Op {
    Op::Release {
        key: key(),
        token: token(who),
        policy: policy(),
        entries: Vec::new(),
        leave_tombstone: false,
        cool_down: None,
        fencing_token: None,
        timeouts: None,
    }
}

fn lease(server: usize, from_ms: u64, ttl_ms: u64) -> Lease {
    Lease { server, sent_ms: from_ms, ends: timestamp(from_ms) + ttl(ttl_ms).validity() }
}

fn token(who: usize) -> Token {
    wire::token(who as u128 + 1, &HolderLabel::default())
}

const fn timestamp(ms: u64) -> Timestamp {
    Timestamp::from_nanos(ms * 1_000_000)
}

const fn node_time(ms: u64) -> NodeTime {
    NodeTime { ttl_ms: EPOCH_MS + ms, wall_us: (EPOCH_MS + ms) * 1_000 }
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

const WAITER: usize = 0;
const RIVAL: usize = 1;
const HOLDER: usize = 2;

/// A proof still counts after one tick. A provisional grant is gone after three, a lease after four.
const TICK_MS: u64 = 400;
const PROVISIONAL_MS: u64 = 1_000;
const LEASE_MS: u64 = 1_400;
const END_MS: u64 = 4 * TICK_MS;

const EPOCH_MS: u64 = 1_760_000_000_000;
