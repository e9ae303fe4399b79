//! Model checker for the default rule about replicas: which of them must confirm a write. The rule
//! is the real one, [`Primary`].
//!
//! # What can happen
//!
//! A primary has two replicas and a migration tool. Each gets the writes in order, and lags by any
//! amount. One may be absent at first. A follower falls silent, hangs up, and comes back, perhaps
//! without its data. A client looks at the primary, is idle, and writes. Its `WAIT` returns or times
//! out, and further acknowledgements may arrive before the look behind it. A partition cuts the
//! primary off from the sentinels and from some replicas, while the client still reaches it. Or the
//! primary's address moves to a replica, or leads to both servers, while the client's connection
//! stays where it is. At any time, a replica is promoted.
//!
//! # What must hold
//!
//! The promoted replica has each confirmed write ([`Kind::AcknowledgedButLost`]), unless the client
//! has given it up and not seen it return, or has never seen it level with the primary. A replica
//! that was working when a partition began, and at the client's last look, has no such excuse: the
//! client must not give it up. Neither has one that the client has not seen, if it was promoted at a
//! single address while the client was idle.
//!
//! # What is not modelled
//!
//! A replica that hangs up between a `WAIT` and the look behind it, which a server runs in one turn.
//! The ends of the 40 s of silence and of the 15 s after a failover. The trials of a replica that
//! lags, the checks of the address, and a user without `INFO`. What a client does at a new primary,
//! which `confirmation.rs` has.

use std::{fmt::Write as _, time::Duration};

use tenure_core::{
    Timestamp,
    primary::{Look, LookReply, Primary, Scope, ServerInfo, Settings},
    replicas::{Verdict, Wait, Warning, Witness},
};

use crate::{
    Kind, Limits, Report, Violation, print::print_fields, search::search_world, world::World,
};

/// The rule, and what may happen.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "plain settings of a search")]
pub struct CountingConfig {
    /// A simpler rule instead of the real one.
    pub flaw: Option<CountingFlaw>,
    /// What a partition may do; `None` for no partition.
    pub partition: Option<Partition>,
    /// Whether sentinels watch the primary.
    pub has_sentinels: bool,
    /// Whether a migration tool follows the primary.
    pub has_tool: bool,
    /// Whether even a replica that was given up, or never seen, is promoted.
    pub promotes_any: bool,
    /// How often a follower may fall silent, hang up or come back.
    pub changes: u8,
    /// How often the client may look without a write, as it does while it waits for a lock.
    pub looks: u8,
    /// How often it may write.
    pub writes: u8,
}

/// A rule that is simpler than the real one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all flaws that there are")]
pub enum CountingFlaw {
    /// The client compares the answer to `WAIT` with the number of counted replicas, and does not
    /// ask who has confirmed.
    TrustsNumber,
    /// The same, after subtracting the tools that are ahead of every replica.
    SubtractsLeadingTools,
    /// One confirmation is enough.
    OneReplica,
    /// The client does not ask the sentinels.
    IgnoresSentinels,
    /// Looks count in full, although the client has not followed the address since.
    TrustsOldConnection,
    /// The client does not ask how often replicas have left.
    IgnoresDepartures,
    /// The client does not read which history of writes a primary has.
    IgnoresHistory,
}

/// What a partition does to the links of the replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all partitions that there are")]
pub enum Partition {
    /// All links fall silent.
    Silent,
    /// The links fall silent, and may then be reset.
    Reset,
    /// The second replica stays on the primary's side.
    WithReplica,
    /// The links are reset, and a new connection to the address would lead to a new primary.
    AddressMoves,
    /// The same, but a later connection may lead to the former primary again.
    TwoPrimaries,
    /// The links are reset, and the address stays with the former primary.
    AllLeave,
}

/// Searches all states breadth first, so a violation is found with the fewest steps.
#[must_use]
pub fn search_counting(config: CountingConfig, limits: Limits) -> Report {
    search_world(&CountingModel { config }, limits, print_fields)
}

struct CountingModel {
    config: CountingConfig,
}

#[derive(Clone, Debug, Hash)]
struct CountingState {
    rule: Primary,
    now: Timestamp,
    /// The primary's offset, which each write raises by one.
    offset: u8,
    /// The offset of the last write that the client has reported.
    confirmed: u8,
    /// The two replicas, and then the tool.
    followers: [ModelFollower; 3],
    writer: Writer,
    /// When the client opened its connection.
    connected: Timestamp,
    partitioned_at: Option<Timestamp>,
    /// How often a follower has connected.
    arrivals: u8,
    has_been_idle: bool,
    looks: u8,
    changes: u8,
}

#[derive(Clone, Copy, Debug, Hash)]
struct ModelFollower {
    offset: u8,
    link: ModelLink,
    standing: Standing,
    /// Whether the latest look has shown it gone or silent.
    is_missed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum ModelLink {
    Up,
    SilentSince(Timestamp),
    Gone,
}

/// What the promise says about a replica. It is kept apart from the rule's own state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Standing {
    Unseen,
    Protected,
    /// It was protected and working when a partition cut it off.
    CutOff,
    /// It was working but not protected when the address moved, and the client has not written since.
    LeftUnseen,
    /// It was given up while it was heard, and so may miss each of its trials.
    Lagging,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Writer {
    Idle,
    Waiting {
        asked: usize,
        timeout: Duration,
        sent: Timestamp,
    },
    Answered {
        asked: usize,
        timeout: Duration,
        sent: Timestamp,
        count: usize,
    },
    /// The client has reconnected, and so left this primary.
    Moved,
}

#[derive(Clone, Copy, Debug)]
enum CountingStep {
    Look,
    Idle,
    Write,
    WaitReturns,
    WaitTimesOut,
    Judge,
    Replicate(usize),
    FallSilent(usize),
    HangUp(usize),
    Connect(usize),
    Restart(usize),
    Partition,
    GoBack,
    Promote(usize),
}

impl World for CountingModel {
    type State = CountingState;
    type Step = CountingStep;

    fn first(&self) -> CountingState {
        let follower =
            |link| ModelFollower { offset: 1, link, standing: Standing::Unseen, is_missed: false };
        let tool = if self.config.has_tool { ModelLink::Up } else { ModelLink::Gone };
        CountingState {
            rule: Primary::new(Settings {
                accepts_eviction: false,
                counts_replicas: true,
                is_at_single_address: !self.config.has_sentinels,
            }),
            now: Timestamp::default() + Duration::from_secs(100),
            offset: 1,
            confirmed: 0,
            followers: [ModelLink::Up, ModelLink::Up, tool].map(follower),
            writer: Writer::Idle,
            connected: Timestamp::default(),
            partitioned_at: None,
            arrivals: 2 + u8::from(self.config.has_tool),
            has_been_idle: false,
            looks: 0,
            changes: 0,
        }
    }

    fn steps(&self, state: &CountingState, steps: &mut Vec<CountingStep>) {
        match state.writer {
            Writer::Idle => {
                steps.extend((state.looks < self.config.looks).then_some(CountingStep::Look));
                let may_write = state.looks > 0 && state.offset <= self.config.writes;
                steps.extend(may_write.then_some(CountingStep::Write));
                let may_idle = self.has_moved_address(state) && !state.has_been_idle;
                steps.extend(may_idle.then_some(CountingStep::Idle));
                let may_part = self.config.partition.is_some() && state.partitioned_at.is_none();
                steps.extend(may_part.then_some(CountingStep::Partition));
            }
            Writer::Waiting { asked, .. } if state.level() >= asked => {
                steps.push(CountingStep::WaitReturns);
            }
            Writer::Waiting { .. } => steps.push(CountingStep::WaitTimesOut),
            Writer::Answered { .. } => steps.push(CountingStep::Judge),
            Writer::Moved => {
                let has_two = self.config.partition == Some(Partition::TwoPrimaries);
                steps.extend(has_two.then_some(CountingStep::GoBack));
            }
        }
        for index in 0..if self.config.has_tool { 3 } else { 2 } {
            self.steps_of_follower(state, index, steps);
        }
    }

    fn take(&self, state: &mut CountingState, step: CountingStep) -> Result<(), Violation> {
        match step {
            CountingStep::Look => {
                state.looks += 1;
                state.now = state.now + Duration::from_secs(1);
                self.look(state, None);
            }
            CountingStep::Idle => state.be_idle(),
            CountingStep::Write => self.write(state),
            CountingStep::WaitReturns => state.end_wait(false),
            CountingStep::WaitTimesOut => state.end_wait(true),
            CountingStep::Judge => self.judge(state),
            CountingStep::Replicate(index) => state.followers[index].offset += 1,
            CountingStep::FallSilent(index) => {
                state.change(index, ModelLink::SilentSince(state.now));
            }
            CountingStep::HangUp(index) => state.change(index, ModelLink::Gone),
            CountingStep::Connect(index) => state.change(index, ModelLink::Up),
            CountingStep::Restart(index) => state.restart(index),
            CountingStep::Partition => self.partition(state),
            CountingStep::GoBack => {
                if self.greet(state, self.info(state)) {
                    state.writer = Writer::Idle;
                }
            }
            CountingStep::Promote(index) => return state.check_promotion(index),
        }
        Ok(())
    }

    fn in_words(_: &CountingState, step: CountingStep, after: &CountingState) -> String {
        let offsets = after.followers.map(|follower| follower.offset);
        let counted: Vec<_> = after.rule.replicas().counted().map(ToString::to_string).collect();
        let CountingState { offset, confirmed, .. } = after;
        format!("{step:?}  [{offset}, confirmed {confirmed}, followers {offsets:?}, {counted:?}]")
    }
}

impl CountingModel {
    fn steps_of_follower(
        &self,
        state: &CountingState,
        index: usize,
        steps: &mut Vec<CountingStep>,
    ) {
        let ModelFollower { offset, link, standing, .. } = state.followers[index];
        if link == ModelLink::Up && offset < state.offset {
            steps.push(CountingStep::Replicate(index));
        }
        let is_promised = matches!(standing, Standing::Protected | Standing::CutOff);
        if index != TOOL && (is_promised || self.config.promotes_any) {
            steps.push(CountingStep::Promote(index));
        }
        if state.changes == self.config.changes || matches!(state.writer, Writer::Answered { .. }) {
            return;
        }
        if state.partitioned_at.is_some() {
            let may_reset = self.config.partition == Some(Partition::Reset);
            steps.extend(
                (may_reset && link != ModelLink::Gone).then_some(CountingStep::HangUp(index)),
            );
            return;
        }
        steps.push(match link {
            ModelLink::Up => CountingStep::FallSilent(index),
            ModelLink::SilentSince(_) | ModelLink::Gone => CountingStep::Connect(index),
        });
        steps.push(match link {
            ModelLink::Gone => CountingStep::Restart(index),
            ModelLink::Up | ModelLink::SilentSince(_) => CountingStep::HangUp(index),
        });
    }

    fn partition(&self, state: &mut CountingState) {
        state.partitioned_at = Some(state.now);
        let cut = if self.config.partition == Some(Partition::WithReplica) { 1 } else { 2 };
        let is_reset = self.moves_address() || self.config.partition == Some(Partition::AllLeave);
        let link = if is_reset { ModelLink::Gone } else { ModelLink::SilentSince(state.now) };
        // The first write takes the first count, and a write that is being repeated may have passed
        // its new connection already.
        let is_watching = self.moves_address() && state.confirmed == state.offset;
        for follower in &mut state.followers[..cut] {
            if follower.link != ModelLink::Up {
                continue;
            }
            follower.link = link;
            if is_watching && matches!(follower.standing, Standing::Unseen | Standing::Lagging) {
                follower.standing = Standing::LeftUnseen;
            }
            // One that has missed the last write or look was failing before, perhaps by its own fault.
            let was_failing = state.confirmed < state.offset || follower.is_missed;
            if follower.standing == Standing::Protected && !was_failing {
                follower.standing = Standing::CutOff;
            }
        }
    }

    fn moves_address(&self) -> bool {
        matches!(self.config.partition, Some(Partition::AddressMoves | Partition::TwoPrimaries))
    }

    fn has_moved_address(&self, state: &CountingState) -> bool {
        self.moves_address() && state.partitioned_at.is_some()
    }

    /// The former primary's reply to `INFO replication`.
    fn info(&self, state: &CountingState) -> String {
        state.info() + self.history("master_replid:former\r\n")
    }

    fn history(&self, lines: &'static str) -> &'static str {
        if self.config.flaw == Some(CountingFlaw::IgnoresHistory) { "" } else { lines }
    }

    fn look(&self, state: &mut CountingState, statistics: Option<String>) {
        let witness = self.witness(state);
        let look = Look { statistics, ..look_at(state.now, self.info(state)) };
        _ = state.rule.record_look(state.now, &look, || witness);
        state.record_look();
    }

    /// Returns whether the client accepts a new connection to a server with this reply.
    fn greet(&self, state: &mut CountingState, reply: String) -> bool {
        let witness = self.witness(state);
        let look = look_at(state.now, reply);
        !state.rule.record_greeting(state.now, &ServerInfo::default(), &look, || witness).refuse
    }

    fn write(&self, state: &mut CountingState) {
        if let Some(due) = state.rule.take_due_look(state.now, false) {
            let counts = self.config.flaw != Some(CountingFlaw::IgnoresDepartures);
            let statistics = format!("cmdstat_psync:calls={}\r\n", state.arrivals);
            self.look(state, (due.has_statistics && counts).then_some(statistics));
        }
        state.offset += 1;
        for follower in &mut state.followers {
            if follower.standing == Standing::LeftUnseen {
                follower.standing = Standing::Unseen;
            }
        }
        if !state.rule.standing().must_confirm {
            state.confirmed = state.offset;
            return;
        }
        let next = state.rule.next_wait(TIMEOUT);
        state.writer =
            Writer::Waiting { asked: next.asked, timeout: next.timeout, sent: state.now };
    }

    fn witness(&self, state: &CountingState) -> Witness {
        if !self.config.has_sentinels || self.config.flaw == Some(CountingFlaw::IgnoresSentinels) {
            return Witness::Nobody;
        }
        let silence = state.partitioned_at.map_or(Duration::ZERO, |at| state.now.since(at));
        Witness::Sentinels {
            since_heard: Some(silence),
            longest_silence: silence,
            is_failing_over: false,
            known_replicas: 2,
            is_any_awaited: false,
        }
    }

    fn judge(&self, state: &mut CountingState) {
        let Writer::Answered { asked, timeout, sent, count } = state.writer else { return };
        state.writer = Writer::Idle;
        let heeds_connection = !self.config.has_sentinels
            && self.config.flaw != Some(CountingFlaw::TrustsOldConnection);
        let wait = Wait {
            asked,
            timeout,
            sent,
            connected: heeds_connection.then_some(state.connected),
            round_trip: Duration::ZERO,
            count: Some(count),
        };
        let witness = self.witness(state);
        let look = look_at(sent, self.info(state));
        let (verdict, actions) = state.rule.judge(state.now, wait, Some(&look), || witness);
        state.record_look();
        if let Some(Warning::GaveUp(names)) = actions.warning {
            names.iter().for_each(|name| state.record_given_up(&name.to_string()));
        }
        if verdict == Verdict::InDoubt && !self.config.has_sentinels {
            state.connected = state.now;
            if self.has_moved_address(state) {
                let history = self.history("master_replid:new\r\nmaster_replid2:former\r\n");
                self.greet(state, format!("role:master\r\n{history}"));
                state.writer = Writer::Moved;
            }
        }
        let counted = state.rule.replicas().counted().len();
        let is_confirmed = match self.config.flaw {
            Some(CountingFlaw::TrustsNumber) => count >= counted,
            Some(CountingFlaw::SubtractsLeadingTools) => {
                count >= counted + usize::from(state.is_tool_leading())
            }
            Some(CountingFlaw::OneReplica) => count >= counted.min(1),
            Some(
                CountingFlaw::IgnoresSentinels
                | CountingFlaw::TrustsOldConnection
                | CountingFlaw::IgnoresDepartures
                | CountingFlaw::IgnoresHistory,
            )
            | None => verdict == Verdict::Confirmed,
        };
        if is_confirmed {
            state.confirmed = state.offset;
        }
    }
}

impl CountingState {
    /// Lets more time pass than any look or count lasts.
    fn be_idle(&mut self) {
        self.has_been_idle = true;
        self.now = self.now + Duration::from_secs(4);
        for follower in &mut self.followers {
            if follower.standing == Standing::LeftUnseen && follower.offset == self.offset {
                follower.standing = Standing::CutOff;
            }
        }
    }

    /// The number of connected followers that have all writes.
    fn level(&self) -> usize {
        let is_level = |it: &&ModelFollower| it.link != ModelLink::Gone && it.offset == self.offset;
        self.followers.iter().filter(is_level).count()
    }

    fn is_tool_leading(&self) -> bool {
        let tool = self.followers[TOOL];
        tool.link != ModelLink::Gone
            && self.followers[..TOOL].iter().all(|it| it.offset < tool.offset)
    }

    fn end_wait(&mut self, has_timed_out: bool) {
        if let Writer::Waiting { asked, timeout, sent } = self.writer {
            self.now = self.now + if has_timed_out { timeout } else { Duration::ZERO };
            self.writer = Writer::Answered { asked, timeout, sent, count: self.level() };
        }
    }

    fn change(&mut self, index: usize, link: ModelLink) {
        self.arrivals += u8::from(self.followers[index].link == ModelLink::Gone);
        self.followers[index].link = link;
        self.changes += 1;
    }

    /// Brings a follower back without its data, which nobody would promote until it has them again.
    fn restart(&mut self, index: usize) {
        self.change(index, ModelLink::Up);
        let follower = &mut self.followers[index];
        follower.offset = 0;
        if follower.standing == Standing::Protected {
            follower.standing = Standing::Unseen;
        }
    }

    /// What the primary shows of its followers.
    fn info(&self) -> String {
        let mut reply = "role:master\r\nrepl_backlog_active:1\r\n".to_owned();
        _ = write!(reply, "master_repl_offset:{}\r\n", self.offset);
        for (address, ModelFollower { offset, link, .. }) in ADDRESSES.iter().zip(self.followers) {
            let lag = match link {
                ModelLink::Up => 0,
                ModelLink::SilentSince(since) => self.now.since(since).as_secs(),
                ModelLink::Gone => continue,
            };
            let (ip, port) = address.split_once(':').expect("an address");
            _ = write!(
                reply,
                "slave0:ip={ip},port={port},state=online,offset={offset},lag={lag}\r\n"
            );
        }
        reply
    }

    /// Extends the promise to the replicas that a look has just shown level with the primary, and
    /// notes those that it has missed.
    fn record_look(&mut self) {
        for follower in &mut self.followers {
            follower.is_missed = follower.offset == 0
                || match follower.link {
                    ModelLink::Up => false,
                    ModelLink::SilentSince(since) => self.now.since(since).as_secs() >= 2,
                    ModelLink::Gone => true,
                };
            let is_level = follower.link == ModelLink::Up && follower.offset == self.offset;
            if is_level && follower.standing == Standing::Unseen {
                follower.standing = Standing::Protected;
            }
        }
    }

    fn record_given_up(&mut self, name: &str) {
        let Some(index) = ADDRESSES.iter().position(|address| *address == name) else { return };
        let follower = &mut self.followers[index];
        follower.standing = match follower.standing {
            Standing::CutOff => Standing::CutOff,
            _ if follower.is_missed => Standing::Unseen,
            _ => Standing::Lagging,
        };
    }

    fn check_promotion(&self, index: usize) -> Result<(), Violation> {
        let ModelFollower { offset, standing, .. } = self.followers[index];
        if offset < self.confirmed {
            let words =
                format!("write {} was confirmed; {standing:?}, at {offset}", self.confirmed);
            return Err(Violation::new(Kind::AcknowledgedButLost, words));
        }
        Ok(())
    }
}

fn look_at(sent: Timestamp, reply: String) -> Look {
    Look { scope: Scope::Replication, sent, reply: LookReply::Text(reply), statistics: None }
}

const ADDRESSES: [&str; 3] = ["a:1", "b:1", "tool:0"];
const TOOL: usize = 2;

/// The timeout of `WAIT`. After two in a row, a replica may be given up.
const TIMEOUT: Duration = Duration::from_secs(2);
