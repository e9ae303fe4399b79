//! Model checker for `?replicas=N`: when a commit may be reported as successful.
//!
//! # What can happen
//!
//! A holder commits once, at a server that has its grant. Each of two shards has a primary with one
//! replica, which gets the primary's writes in order, and lags by any amount. A failover promotes
//! that replica, and the former primary goes on alone. The slot migrates from the first shard to the
//! second, key by key. Before the commit, the lock's own client notes which server it takes for the
//! slot's owner, which may be outdated. It confirms the commit at that server and no other: it
//! touches the receipt, and then sends `WAIT` on the same connection.
//!
//! Over its own connections, the client also sends `WAIT` behind the commit, wherever that runs, and
//! touches the receipt only if that `WAIT` fails. It sends the commit again after a refusal such as
//! `NOSCRIPT`, or after a lost reply. A copy that is refused or finds its receipt writes nothing, so
//! a `WAIT` behind it succeeds at once, and the client must ignore that.
//!
//! # What must hold
//!
//! A commit that was reported as successful is in the data that survives
//! ([`Kind::AcknowledgedButLost`]). [`ConfirmationHazard`] lists what this promise excludes.
//!
//! # What is not modelled
//!
//! Other holders and delayed requests, which `guarded.rs` has. A second failover.

use crate::{
    Kind, Limits, Report, Violation, print::print_fields, search::search_world, world::World,
};

/// The rule, and what may happen.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "plain settings of a search")]
pub struct ConfirmationConfig {
    /// A simpler rule instead of the real one.
    pub flaw: Option<ConfirmationFlaw>,
    /// Lets something happen that the promise excludes.
    pub hazard: Option<ConfirmationHazard>,
    /// Whether the slot may migrate.
    pub has_migration: bool,
}

/// A rule that is simpler than the real one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all flaws that there are")]
pub enum ConfirmationFlaw {
    /// The client touches the receipt, and does not wait for the replica.
    NoWait,
    /// The client renews the lease instead of touching the receipt.
    Renewal,
    /// The client only reads the receipt, so `WAIT` has no write to wait for.
    ReadsReceipt,
    /// The client confirms the commit at whichever server owns the slot by then.
    AnyOwner,
    /// The client also follows `ASK` to the target of a migration, as a renewal does.
    FollowsAsk,
    /// The client trusts the `WAIT` behind a copy although an earlier copy may have run.
    TrustsResend,
    /// The client keeps the answer to the `WAIT` behind a refused copy.
    KeepsFirstAnswer,
}

/// What the promise excludes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all hazards that there are")]
pub enum ConfirmationHazard {
    /// A replica that `N` does not count is promoted.
    UncountedReplica,
    /// The target of the migration fails before its replica has the keys that were moved.
    TargetFailsEarly,
}

/// Searches all states breadth first, so a violation is found with the fewest steps.
#[must_use]
pub fn search_confirmation(config: ConfirmationConfig, limits: Limits) -> Report {
    search_world(&ConfirmationModel { config }, limits, print_fields)
}

struct ConfirmationModel {
    config: ConfirmationConfig,
}

#[derive(Clone, Debug, Hash)]
struct ConfirmationState {
    /// The first primaries of both shards, and then the replica that was promoted.
    servers: Vec<ReplicatedServer>,
    /// The current primary of each shard.
    primaries: [usize; 2],
    caller: CommitProgress,
    /// The owner that the client has noted before the commit.
    noted: Option<usize>,
    /// Whether the reply to a copy was lost.
    may_have_run: bool,
    /// Whether a `WAIT` has succeeded behind a refused copy.
    has_empty_answer: bool,
}

#[derive(Clone, Debug, Hash)]
struct ReplicatedServer {
    /// The keys at its start, and after each write.
    history: Vec<SlotKeys>,
    /// The position of its replica in the history.
    replicated: usize,
    /// The position of the last key that a migration has brought.
    imported: usize,
    role: SlotRole,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct SlotKeys {
    has_lock: bool,
    has_receipt: bool,
    /// Whether the data has the commit; `None` if its key is not here.
    data: Option<bool>,
}

/// What a server believes about the slot. A former primary learns nothing new.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum SlotRole {
    Owner,
    Migrating,
    Importing,
    Stranger,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum CommitProgress {
    Holding,
    Committed,
    /// The commit's exchange, whose `WAIT` succeeds once this server's replica is at this position.
    Exchanging {
        server: usize,
        position: usize,
    },
    /// `WAIT` returns once this server's replica has reached this position.
    Waiting {
        server: usize,
        position: usize,
    },
    Acknowledged,
}

#[derive(Clone, Copy, Debug)]
enum SlotKey {
    Lock,
    Receipt,
    Data,
}

#[derive(Clone, Copy, Debug)]
enum ConfirmationStep {
    NoteOwner { server: usize },
    Commit { server: usize },
    Refuse,
    LoseReply,
    FindReceipt { server: usize },
    WaitBehindCommitReturns,
    WaitBehindCommitFails,
    Touch { server: usize },
    WaitReturns,
    Replicate { server: usize },
    Failover { shard: usize, position: usize },
    BeginMigration,
    Move(SlotKey),
    EndMigration,
}

impl World for ConfirmationModel {
    type State = ConfirmationState;
    type Step = ConfirmationStep;

    fn first(&self) -> ConfirmationState {
        let granted = SlotKeys { has_lock: true, has_receipt: false, data: Some(false) };
        let source = ReplicatedServer::with(granted, SlotRole::Owner);
        let target = ReplicatedServer::with(SlotKeys::default(), SlotRole::Stranger);
        let caller = CommitProgress::Holding;
        ConfirmationState {
            servers: vec![source, target],
            primaries: [0, 1],
            caller,
            noted: None,
            may_have_run: false,
            has_empty_answer: false,
        }
    }

    fn steps(&self, state: &ConfirmationState, steps: &mut Vec<ConfirmationStep>) {
        self.steps_of_caller(state, steps);
        for (shard, server) in state.primaries.into_iter().enumerate() {
            let primary = &state.servers[server];
            if primary.replicated + 1 < primary.history.len() {
                steps.push(ConfirmationStep::Replicate { server });
            }
            let has_had_failover = state.servers.len() > 2;
            let may_fail = primary.replicated >= primary.imported
                || self.config.hazard == Some(ConfirmationHazard::TargetFailsEarly);
            if may_fail && !has_had_failover {
                let is_uncounted = self.config.hazard == Some(ConfirmationHazard::UncountedReplica);
                let position = if is_uncounted { 0 } else { primary.replicated };
                steps.push(ConfirmationStep::Failover { shard, position });
            }
        }
        if self.config.has_migration {
            Self::steps_of_migration(state, steps);
        }
    }

    fn take(&self, state: &mut ConfirmationState, step: ConfirmationStep) -> Result<(), Violation> {
        let [source, target] = state.primaries;
        match step {
            ConfirmationStep::NoteOwner { server } => state.noted = Some(server),
            ConfirmationStep::Commit { server } => {
                let keys = SlotKeys { has_lock: true, has_receipt: true, data: Some(true) };
                state.servers[server].history.push(keys);
                let position = state.servers[server].history.len() - 1;
                state.caller = CommitProgress::Exchanging { server, position };
            }
            ConfirmationStep::Refuse => state.has_empty_answer = true,
            ConfirmationStep::LoseReply => {
                state.may_have_run = true;
                state.caller = CommitProgress::Holding;
            }
            ConfirmationStep::FindReceipt { server } => {
                state.caller = CommitProgress::Exchanging { server, position: 0 };
            }
            ConfirmationStep::WaitBehindCommitReturns => state.caller = self.judge(state, true),
            ConfirmationStep::WaitBehindCommitFails => state.caller = self.judge(state, false),
            ConfirmationStep::Touch { server } => state.caller = self.touch(state, server),
            ConfirmationStep::WaitReturns => state.caller = CommitProgress::Acknowledged,
            ConfirmationStep::Replicate { server } => state.servers[server].replicated += 1,
            ConfirmationStep::Failover { shard, position } => {
                let old = &state.servers[state.primaries[shard]];
                let new = ReplicatedServer::with(old.history[position], old.role);
                state.primaries[shard] = state.servers.len();
                state.servers.push(new);
            }
            ConfirmationStep::BeginMigration => {
                state.servers[source].role = SlotRole::Migrating;
                state.servers[target].role = SlotRole::Importing;
            }
            ConfirmationStep::Move(key) => state.move_key(key),
            ConfirmationStep::EndMigration => {
                state.servers[source].role = SlotRole::Stranger;
                state.servers[target].role = SlotRole::Owner;
            }
        }
        state.check_acknowledgement()
    }

    fn in_words(
        _: &ConfirmationState,
        step: ConfirmationStep,
        after: &ConfirmationState,
    ) -> String {
        let data: Vec<_> = after.servers.iter().map(|server| server.keys().data).collect();
        format!("{step:?}  [data {data:?}, primaries {:?}]", after.primaries)
    }
}

impl ConfirmationModel {
    fn steps_of_caller(&self, state: &ConfirmationState, steps: &mut Vec<ConfirmationStep>) {
        for (server, data) in state.servers.iter().enumerate() {
            let keys = data.keys();
            // The client may still believe in the first source.
            let may_be_noted =
                server == 0 || matches!(data.role, SlotRole::Owner | SlotRole::Migrating);
            match state.caller {
                CommitProgress::Holding if state.noted.is_none() && may_be_noted => {
                    steps.push(ConfirmationStep::NoteOwner { server });
                }
                CommitProgress::Holding if keys.has_receipt => {
                    steps.push(ConfirmationStep::FindReceipt { server });
                }
                // The receipt is a new key, so a migrating slot runs no commit.
                CommitProgress::Holding
                    if state.noted.is_some() && data.role == SlotRole::Owner && keys.has_lock =>
                {
                    steps.extend([ConfirmationStep::Commit { server }, ConfirmationStep::Refuse]);
                }
                CommitProgress::Exchanging { server: asked, position } if asked == server => {
                    steps.push(ConfirmationStep::LoseReply);
                    // This step also stands for the user's own client, which sends no `WAIT`.
                    steps.push(ConfirmationStep::WaitBehindCommitFails);
                    if data.replicated >= position {
                        steps.push(ConfirmationStep::WaitBehindCommitReturns);
                    }
                }
                CommitProgress::Committed if self.confirms(data, state.noted == Some(server)) => {
                    steps.push(ConfirmationStep::Touch { server });
                }
                CommitProgress::Waiting { server: asked, position }
                    if asked == server && data.replicated >= position =>
                {
                    steps.push(ConfirmationStep::WaitReturns);
                }
                _ => {}
            }
        }
    }

    /// What the client concludes from the `WAIT` behind its commit.
    fn judge(&self, state: &ConfirmationState, has_succeeded: bool) -> CommitProgress {
        let is_confirmed = match self.config.flaw {
            Some(ConfirmationFlaw::TrustsResend) => has_succeeded,
            _ if state.may_have_run => false,
            Some(ConfirmationFlaw::KeepsFirstAnswer) => has_succeeded || state.has_empty_answer,
            _ => has_succeeded,
        };
        if is_confirmed { CommitProgress::Acknowledged } else { CommitProgress::Committed }
    }

    /// Whether this server gives the answer that the client needs. Any other makes the outcome
    /// unknown, which promises nothing.
    fn confirms(&self, server: &ReplicatedServer, is_noted: bool) -> bool {
        let follows_ask = self.config.flaw == Some(ConfirmationFlaw::FollowsAsk);
        // A renewal goes wherever the lock is.
        let follows_owner = follows_ask
            || matches!(
                self.config.flaw,
                Some(ConfirmationFlaw::AnyOwner | ConfirmationFlaw::Renewal)
            );
        let is_asked = match server.role {
            SlotRole::Owner | SlotRole::Migrating => is_noted || follows_owner,
            SlotRole::Importing => follows_ask,
            SlotRole::Stranger => false,
        };
        if self.config.flaw == Some(ConfirmationFlaw::Renewal) {
            return is_asked && server.keys().has_lock;
        }
        is_asked && server.keys().has_receipt
    }

    fn touch(&self, state: &mut ConfirmationState, server: usize) -> CommitProgress {
        match self.config.flaw {
            Some(ConfirmationFlaw::NoWait) => CommitProgress::Acknowledged,
            Some(ConfirmationFlaw::ReadsReceipt) => CommitProgress::Waiting { server, position: 0 },
            _ => {
                let data = &mut state.servers[server];
                data.history.push(data.keys());
                CommitProgress::Waiting { server, position: data.history.len() - 1 }
            }
        }
    }

    fn steps_of_migration(state: &ConfirmationState, steps: &mut Vec<ConfirmationStep>) {
        let source = &state.servers[state.primaries[0]];
        let keys = source.keys();
        match source.role {
            SlotRole::Owner => steps.push(ConfirmationStep::BeginMigration),
            SlotRole::Migrating if keys == SlotKeys::default() => {
                steps.push(ConfirmationStep::EndMigration);
            }
            SlotRole::Migrating => {
                steps.extend(keys.has_lock.then_some(ConfirmationStep::Move(SlotKey::Lock)));
                steps.extend(keys.has_receipt.then_some(ConfirmationStep::Move(SlotKey::Receipt)));
                steps.extend(keys.data.map(|_| ConfirmationStep::Move(SlotKey::Data)));
            }
            SlotRole::Importing | SlotRole::Stranger => {}
        }
    }
}

impl ConfirmationState {
    fn move_key(&mut self, key: SlotKey) {
        let [source, target] = self.primaries;
        let mut left = self.servers[source].keys();
        let mut arrived = self.servers[target].keys();
        match key {
            SlotKey::Lock => {
                left.has_lock = false;
                arrived.has_lock = true;
            }
            SlotKey::Receipt => {
                left.has_receipt = false;
                arrived.has_receipt = true;
            }
            SlotKey::Data => arrived.data = left.data.take(),
        }
        self.servers[source].history.push(left);
        let target = &mut self.servers[target];
        target.imported = target.history.len();
        target.history.push(arrived);
    }

    fn check_acknowledgement(&self) -> Result<(), Violation> {
        let [source, target] = self.primaries.map(|server| &self.servers[server]);
        // During a migration, the source answers for each key that it has.
        let at_source = if source.role == SlotRole::Stranger { None } else { source.keys().data };
        let surviving = at_source.or_else(|| target.keys().data);
        if self.caller == CommitProgress::Acknowledged && surviving != Some(true) {
            let words = format!("the commit was acknowledged, and the data is {surviving:?}");
            return Err(Violation::new(Kind::AcknowledgedButLost, words));
        }
        Ok(())
    }
}

impl ReplicatedServer {
    /// A primary whose replica is up to date.
    fn with(keys: SlotKeys, role: SlotRole) -> Self {
        Self { history: vec![keys], replicated: 0, imported: 0, role }
    }

    fn keys(&self) -> SlotKeys {
        *self.history.last().expect("a start")
    }
}
