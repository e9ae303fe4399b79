//! Model checker for guarded reads and commits: the rule of `guarded.lua`, and how a client judges
//! its replies.
//!
//! # What can happen
//!
//! Two holders each get the lock, read a value, and commit a new one that is based on it. The lock's
//! key ends at any time, which stands for an expiry and for a release. A holder pauses between any
//! two steps. A late acquisition gives its lock token a second grant. A holder's Redis client
//! repeats a commit whose reply is lost or late, and each copy arrives at any time, or never.
//! A receipt expires.
//!
//! A failover promotes a copy of the primary. The former primary goes on alone, and all its later
//! writes are lost, so the copy also stands for a replica that lags by any amount. From then on,
//! each acquisition, read and commit may reach either server.
//!
//! # What must hold
//!
//! In the history that survives, which is that of the newest primary:
//!
//! * A commit is based on exactly the commits before it ([`Kind::LostUpdate`]).
//! * No commit is applied twice, unless it took as long as its receipt ([`Kind::AppliedTwice`]).
//! * A commit runs only under the grant that its holder knows ([`Kind::OutsideGrant`]).
//! * A commit that was reported as refused is never applied ([`Kind::RefusedButStored`]).
//!
//! [`GuardedHazard`] lists what these promises exclude. Each case breaks one of them.
//!
//! # What is not modelled
//!
//! Time: a lease may end at any moment, so every `NOTHELD` counts as a refusal. Sets of locks,
//! commands that fail, a second failover, and servers that evict keys.

use crate::{
    Kind, Limits, Report, Violation, print::print_fields, search::search_world, world::World,
};

/// The rule, and the size of the model.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "plain settings of a search")]
pub struct GuardedConfig {
    /// A simpler rule instead of the real one.
    pub flaw: Option<GuardedFlaw>,
    /// Lets something happen that the promises exclude.
    pub hazard: Option<GuardedHazard>,
    /// How often each holder's client may send one commit.
    pub copies: [u8; 2],
    /// Whether a replica may become a second primary.
    pub has_failover: bool,
}

/// A rule that is simpler than the real one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all flaws that there are")]
pub enum GuardedFlaw {
    /// Only the commit checks the grant.
    PlainRead,
    /// A commit leaves no receipt.
    NoReceipts,
    /// The script checks the grant first, and then looks for the receipt.
    ReceiptAfterGrant,
    /// The script compares the lock token, but not the fencing token.
    LockTokenAlone,
    /// The client trusts a reply however long the commit took.
    NoTimeLimit,
}

/// What the promises exclude.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all hazards that there are")]
pub enum GuardedHazard {
    /// A client sends a commit to the new primary, and repeats it at the former one.
    ReturnToFormerPrimary,
    /// The clocks are behind the last fencing token, so both primaries count on from it.
    EqualFencingTokens,
    /// A holder reads and commits again after its commit has succeeded.
    SecondCommit,
    /// A holder reads and commits again while the outcome of its commit is unknown.
    CommitAfterUnknown,
    /// A copy stays in the network until the receipt has expired, although the call has returned.
    CopyOutlastsReceipt,
}

/// Searches all states breadth first, so a violation is found with the fewest steps.
#[must_use]
pub fn search_guarded(config: GuardedConfig, limits: Limits) -> Report {
    search_world(&GuardedModel { config }, limits, print_fields)
}

struct GuardedModel {
    config: GuardedConfig,
}

#[derive(Clone, Debug, Default, Hash)]
struct GuardedState {
    /// The last one is the newest primary.
    servers: Vec<DataServer>,
    holders: [Committer; 2],
}

/// A set of commits, with one bit for each.
type Commits = u8;

#[derive(Clone, Copy, Debug, Default, Hash)]
struct DataServer {
    lock: Option<GrantSeen>,
    last_number: u8,
    receipts: Commits,
    /// The data, as the commits that have made it.
    applied: Commits,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct GrantSeen {
    /// Stands for the lock token.
    holder: usize,
    number: u8,
    /// Different for each grant. Only the checks know it.
    serial: u8,
}

#[derive(Clone, Debug, Default, Hash)]
struct Committer {
    /// How often its lock token was granted.
    grants: u8,
    lease: Option<GrantSeen>,
    commits: Vec<Commit>,
}

#[derive(Clone, Debug, Default, Hash)]
struct Commit {
    /// The result of the read before it.
    based_on: Commits,
    copies_sent: u8,
    /// Where the last copy went.
    server: usize,
    /// Whether the last copy is on its way. The client reads no other copy's reply.
    is_last_on_its_way: bool,
    /// The number of earlier copies on their way to each server.
    strays: [u8; 2],
    outcome: Option<CommitOutcome>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum CommitOutcome {
    Committed,
    Refused,
    /// The call has taken as long as a receipt lasts, and reports `Unavailable` whatever the reply.
    Overdue,
}

#[derive(Clone, Copy, Debug)]
struct CommitId {
    holder: usize,
    nth: usize,
}

#[derive(Clone, Copy, Debug)]
enum GuardedStep {
    Grant { holder: usize, server: usize },
    LearnOfGrant { holder: usize, server: usize },
    KeyEnds { server: usize },
    Read { holder: usize, server: usize },
    Send { commit: CommitId, server: usize },
    LastCopyArrives { commit: CommitId, is_reply_lost: bool },
    StrayArrives { commit: CommitId, server: usize },
    ReceiptExpires { commit: CommitId },
    Failover,
}

impl World for GuardedModel {
    type State = GuardedState;
    type Step = GuardedStep;

    fn first(&self) -> GuardedState {
        GuardedState { servers: vec![DataServer::default()], ..GuardedState::default() }
    }

    fn steps(&self, state: &GuardedState, steps: &mut Vec<GuardedStep>) {
        for holder in 0..state.holders.len() {
            self.steps_of_holder(state, holder, steps);
            for nth in 0..state.holders[holder].commits.len() {
                self.steps_of_commit(state, CommitId { holder, nth }, steps);
            }
        }
        for (server, data) in state.servers.iter().enumerate() {
            if data.lock.is_some() {
                steps.push(GuardedStep::KeyEnds { server });
            }
        }
        if self.config.has_failover && state.servers.len() == 1 {
            steps.push(GuardedStep::Failover);
        }
    }

    fn take(&self, state: &mut GuardedState, step: GuardedStep) -> Result<(), Violation> {
        match step {
            GuardedStep::Grant { holder, server } => self.grant(state, holder, server),
            GuardedStep::LearnOfGrant { holder, server } => {
                state.holders[holder].lease = state.servers[server].lock;
            }
            GuardedStep::KeyEnds { server } => state.servers[server].lock = None,
            GuardedStep::Read { holder, server } => {
                let based_on = state.servers[server].applied;
                state.holders[holder].commits.push(Commit { based_on, ..Commit::default() });
            }
            GuardedStep::Send { commit, server } => {
                let commit = state.commit_mut(commit);
                commit.strays[commit.server] += u8::from(commit.is_last_on_its_way);
                commit.copies_sent += 1;
                commit.server = server;
                commit.is_last_on_its_way = true;
            }
            GuardedStep::LastCopyArrives { commit, is_reply_lost } => {
                state.commit_mut(commit).is_last_on_its_way = false;
                let reply = self.run_commit(state, commit, state.commit(commit).server)?;
                if !is_reply_lost {
                    state.commit_mut(commit).outcome.get_or_insert(reply);
                }
            }
            GuardedStep::StrayArrives { commit, server } => {
                state.commit_mut(commit).strays[server] -= 1;
                self.run_commit(state, commit, server)?;
            }
            GuardedStep::ReceiptExpires { commit } => {
                for server in &mut state.servers {
                    server.receipts &= !commit.bit();
                }
                if !self.has_flaw(GuardedFlaw::NoTimeLimit) {
                    state.commit_mut(commit).outcome.get_or_insert(CommitOutcome::Overdue);
                }
            }
            GuardedStep::Failover => state.servers.push(state.servers[0]),
        }
        state.check_refusals()
    }

    fn in_words(_before: &GuardedState, step: GuardedStep, after: &GuardedState) -> String {
        let in_words = |server: &DataServer| {
            let lock = server.lock.map(|grant| (grant.holder, grant.number));
            format!("lock {lock:?}, applied {:04b}", server.applied)
        };
        let servers: Vec<_> = after.servers.iter().map(in_words).collect();
        format!("{step:?}  [{}]", servers.join(" | "))
    }
}

impl GuardedModel {
    fn steps_of_holder(&self, state: &GuardedState, holder: usize, steps: &mut Vec<GuardedStep>) {
        let own = &state.holders[holder];
        for (server, data) in state.servers.iter().enumerate() {
            if data.lock.is_none() && own.grants < GRANTS_OF_A_TOKEN {
                steps.push(GuardedStep::Grant { holder, server });
            }
            let Some(lease) = own.lease else {
                if data.lock.is_some_and(|grant| grant.holder == holder) {
                    steps.push(GuardedStep::LearnOfGrant { holder, server });
                }
                continue;
            };
            // A read that is refused changes nothing.
            let is_answered = self.has_flaw(GuardedFlaw::PlainRead) || self.accepts(data, lease);
            if is_answered && self.may_read(own) {
                steps.push(GuardedStep::Read { holder, server });
            }
        }
    }

    fn may_read(&self, holder: &Committer) -> bool {
        match holder.commits.as_slice() {
            [] => true,
            [first] if first.outcome == Some(CommitOutcome::Committed) => {
                self.has_hazard(GuardedHazard::SecondCommit)
            }
            [first] if first.outcome.is_none() && first.copies_sent > 0 => {
                self.has_hazard(GuardedHazard::CommitAfterUnknown)
            }
            _ => false,
        }
    }

    fn steps_of_commit(&self, state: &GuardedState, id: CommitId, steps: &mut Vec<GuardedStep>) {
        let commit = state.commit(id);
        let is_call_running = matches!(commit.outcome, None | Some(CommitOutcome::Overdue));
        let is_newest = id.nth + 1 == state.holders[id.holder].commits.len();
        let may_send =
            is_call_running && is_newest && commit.copies_sent < self.config.copies[id.holder];
        let may_return = self.has_hazard(GuardedHazard::ReturnToFormerPrimary);
        for server in 0..state.servers.len() {
            if may_send && (server >= commit.server || may_return) {
                steps.push(GuardedStep::Send { commit: id, server });
            }
            if commit.strays[server] > 0 {
                steps.push(GuardedStep::StrayArrives { commit: id, server });
            }
        }
        if commit.is_last_on_its_way {
            for is_reply_lost in [false, true] {
                steps.push(GuardedStep::LastCopyArrives { commit: id, is_reply_lost });
            }
        }
        let has_receipt = state.servers.iter().any(|server| server.receipts & id.bit() != 0);
        let may_expire = is_call_running
            || commit.strays == [0, 0]
            || self.has_hazard(GuardedHazard::CopyOutlastsReceipt);
        if has_receipt && may_expire {
            steps.push(GuardedStep::ReceiptExpires { commit: id });
        }
    }

    fn grant(&self, state: &mut GuardedState, holder: usize, server: usize) {
        state.holders[holder].grants += 1;
        let serial = state.holders.iter().map(|holder| holder.grants).sum();
        let server = &mut state.servers[server];
        // A fencing token is the time in microseconds, unless the last one is larger.
        let is_clock_behind = self.has_hazard(GuardedHazard::EqualFencingTokens);
        let number = if is_clock_behind { server.last_number + 1 } else { serial };
        server.last_number = number;
        server.lock = Some(GrantSeen { holder, number, serial });
    }

    /// The script's check of the grant.
    fn accepts(&self, server: &DataServer, lease: GrantSeen) -> bool {
        let has_token = server.lock.is_some_and(|grant| grant.holder == lease.holder);
        let has_number = server.last_number == lease.number;
        has_token && (has_number || self.has_flaw(GuardedFlaw::LockTokenAlone))
    }

    /// The script for one copy of a commit.
    fn run_commit(
        &self,
        state: &mut GuardedState,
        id: CommitId,
        server: usize,
    ) -> Result<CommitOutcome, Violation> {
        let lease = state.holders[id.holder].lease.expect("a read needs a lease");
        let before = state.servers[server];
        let is_held = self.accepts(&before, lease);
        let has_receipt = before.receipts & id.bit() != 0;
        if has_receipt && (is_held || !self.has_flaw(GuardedFlaw::ReceiptAfterGrant)) {
            return Ok(CommitOutcome::Committed);
        }
        if !is_held {
            return Ok(CommitOutcome::Refused);
        }
        if !self.has_flaw(GuardedFlaw::NoReceipts) {
            state.servers[server].receipts |= id.bit();
        }
        state.servers[server].applied |= id.bit();
        if server + 1 == state.servers.len() {
            state.commit(id).check_run(id, lease, before)?;
        }
        Ok(CommitOutcome::Committed)
    }

    fn has_flaw(&self, flaw: GuardedFlaw) -> bool {
        self.config.flaw == Some(flaw)
    }

    fn has_hazard(&self, hazard: GuardedHazard) -> bool {
        self.config.hazard == Some(hazard)
    }
}

impl GuardedState {
    fn commit(&self, id: CommitId) -> &Commit {
        &self.holders[id.holder].commits[id.nth]
    }

    fn commit_mut(&mut self, id: CommitId) -> &mut Commit {
        &mut self.holders[id.holder].commits[id.nth]
    }

    fn check_refusals(&self) -> Result<(), Violation> {
        let surviving = self.servers.last().expect("a primary").applied;
        for (holder, own) in self.holders.iter().enumerate() {
            for (nth, commit) in own.commits.iter().enumerate() {
                let id = CommitId { holder, nth };
                if commit.outcome == Some(CommitOutcome::Refused) && surviving & id.bit() != 0 {
                    let words = format!("{id:?} was refused, and is stored");
                    return Err(Violation::new(Kind::RefusedButStored, words));
                }
            }
        }
        Ok(())
    }
}

impl Commit {
    /// Checks a run at the newest primary, whose data was `before`.
    fn check_run(
        &self,
        id: CommitId,
        lease: GrantSeen,
        before: DataServer,
    ) -> Result<(), Violation> {
        if before.applied & id.bit() != 0 && self.outcome != Some(CommitOutcome::Overdue) {
            return Err(Violation::new(Kind::AppliedTwice, format!("{id:?} ran again")));
        }
        let others = before.applied & !id.bit();
        if others != self.based_on {
            let words = format!("{id:?} has read {:04b}, and replaces {others:04b}", self.based_on);
            return Err(Violation::new(Kind::LostUpdate, words));
        }
        if before.lock != Some(lease) {
            let words = format!("{id:?} of {lease:?} ran under {:?}", before.lock);
            return Err(Violation::new(Kind::OutsideGrant, words));
        }
        Ok(())
    }
}

impl CommitId {
    fn bit(self) -> Commits {
        1 << (2 * self.holder + self.nth)
    }
}

/// One for the request whose reply the holder reads, and one for a late copy.
const GRANTS_OF_A_TOKEN: u8 = 2;
