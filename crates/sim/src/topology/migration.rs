//! A slot that migrates key by key between two primaries, under two clients of one lock.
//!
//! # What can happen
//!
//! An operator opens the slot, moves the lock key, the queue and the fence key in any order, and
//! gives the slot first to the target and then to the source, and may get stuck at any point.
//! Clients acquire, wait, renew and release. Each request goes to the primary that its client
//! believes to own the slot, and is answered as Redis answers it. Keys expire.
//!
//! # The rule
//!
//! After `ASK` or `TRYAGAIN`, a renewal declares only its lock key. Only such a renewal follows an
//! `ASK`, and only once. All other requests wait at the slot's owner. A waiter listens on a sharded
//! channel, whose end wakes it.
//!
//! # What must hold
//!
//! There is one holder at most ([`Kind::TwoBelieve`]), and a grant sees the last number
//! ([`Kind::Numbers`]). A lease whose key exists can be renewed ([`Kind::Unrenewable`]) and is never
//! reported as gone ([`Kind::FalseLoss`]). No waiter sleeps through a release ([`Kind::Stuck`]).
//!
//! Not modelled: a migration that is reverted or ended before all keys have moved, and a script
//! that fails halfway.

use crate::{
    Kind, Limits, Report, Violation, print::print_fields, search::search_world, world::World,
};

/// The size of the model of a migration, and its flaw.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "plain settings of a search")]
pub struct MigrationConfig {
    /// How often the slot migrates. The second migration takes it back.
    pub migrations: u8,
    /// The flaw, if any.
    pub flaw: Option<MigrationFlaw>,
}

/// A simpler way to meet a migration, which is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "all flaws that there are")]
pub enum MigrationFlaw {
    /// After an `ASK` for any key of the slot, renewals go to the target.
    RemembersAsk,
    /// A renewal always declares its fence key.
    RenewalKeepsTheFenceKey,
    /// An acquisition declares only the fence key, and follows `ASK`.
    GrantDeclaresTheFenceKey,
    /// An acquisition declares only the lock key, and follows `ASK`.
    GrantDeclaresTheLockKey,
    /// Waiters listen on a classic channel, which outlives the slot.
    ClassicChannel,
}

/// Searches all states breadth first, so a violation is found with the fewest steps.
#[must_use]
pub fn search_migration(config: MigrationConfig, limits: Limits) -> Report {
    search_world(&MigrationModel(config), limits, print_fields)
}

/// The longest way of a renewal: an `ASK` from an earlier migration, `MOVED`, `TRYAGAIN`, `ASK`,
/// and the request that runs.
const REQUESTS_PER_RENEWAL: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RowKey {
    Lock,
    Queue,
    Fence,
}

const ROW_KEYS: [RowKey; 3] = [RowKey::Lock, RowKey::Queue, RowKey::Fence];

/// The keys that one primary has.
#[derive(Clone, Copy, Debug, Default, Hash)]
struct ShardKeys {
    holder: Option<usize>,
    waiter: Option<usize>,
    fence: bool,
}

impl ShardKeys {
    const fn has(&self, key: RowKey) -> bool {
        match key {
            RowKey::Lock => self.holder.is_some(),
            RowKey::Queue => self.waiter.is_some(),
            RowKey::Fence => self.fence,
        }
    }
}

/// How far the operator has got.
#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
enum SlotStage {
    #[default]
    Stable,
    /// The source is migrating, and the target is importing.
    Open,
    /// The target owns the slot, and the source does not know it yet.
    Assigned,
}

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
enum SlotRole {
    #[default]
    Idle,
    /// It waits for a message from this primary.
    Parked(usize),
    /// It still waits, and the end of its subscription is on its way.
    Unsubscribed,
    Holding,
}

#[derive(Clone, Copy, Debug, Default, Hash)]
struct SlotClient {
    role: SlotRole,
    /// The primary that owns the slot according to the client's map.
    owner: usize,
    /// Whether its renewals declare only the lock key.
    lock_key_only: bool,
    /// The primary that gets its next request, after `ASKING`.
    asking: Option<usize>,
}

#[derive(Clone, Debug, Default, Hash)]
struct MigrationState {
    shards: [ShardKeys; 2],
    /// The owner of the slot, which is the source during a migration.
    source: usize,
    stage: SlotStage,
    migrations: u8,
    clients: [SlotClient; 2],
}

/// What a primary does with a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Admission {
    Runs,
    Moved,
    Ask,
    TryAgain,
}

impl MigrationState {
    const fn target(&self) -> usize {
        1 - self.source
    }

    /// Decides as Redis and Valkey do, from the declared keys alone.
    fn admit(&self, shard: usize, keys: &[RowKey], asking: bool) -> Admission {
        let present = keys.iter().filter(|key| self.shards[shard].has(**key)).count();
        let has_all = present == keys.len();
        match (self.stage, shard == self.source) {
            (SlotStage::Stable, true) | (SlotStage::Assigned, false) => Admission::Runs,
            (_, true) if has_all => Admission::Runs,
            (_, true) if present == 0 => Admission::Ask,
            (_, true) => Admission::TryAgain,
            (SlotStage::Open, false) if asking && (has_all || keys.len() == 1) => Admission::Runs,
            (SlotStage::Open, false) if asking => Admission::TryAgain,
            (_, false) => Admission::Moved,
        }
    }

    /// Sends a client's request, and corrects its map after `MOVED`. Returns who answered, and how.
    fn send(&mut self, who: usize, keys: &[RowKey], asking: Option<usize>) -> (usize, Admission) {
        let shard = asking.unwrap_or(self.clients[who].owner);
        let admission = self.admit(shard, keys, asking.is_some());
        if admission == Admission::Moved {
            self.clients[who].owner = 1 - shard;
        }
        (shard, admission)
    }

    fn set_role(&mut self, who: usize, role: SlotRole) {
        let owner = self.clients[who].owner;
        self.clients[who] = SlotClient { role, owner, ..SlotClient::default() };
    }

    fn holder(&self) -> Option<usize> {
        self.clients.iter().position(|client| client.role == SlotRole::Holding)
    }

    fn release(&mut self, who: usize) {
        let (shard, admission) = self.send(who, &ROW_KEYS, None);
        if admission != Admission::Runs {
            return;
        }
        self.set_role(who, SlotRole::Idle);
        self.shards[shard].holder = None;
        let Some(waiter) = self.shards[shard].waiter.take() else { return };
        // A waiter that listens at another primary counts as dead.
        if self.clients[waiter].role == SlotRole::Parked(shard) {
            self.shards[shard].holder = Some(waiter);
            self.shards[shard].fence = true;
            self.set_role(waiter, SlotRole::Holding);
        }
    }

    fn migrate(&mut self, key: RowKey) {
        let [first, second] = &mut self.shards;
        match key {
            RowKey::Lock => std::mem::swap(&mut first.holder, &mut second.holder),
            RowKey::Queue => std::mem::swap(&mut first.waiter, &mut second.waiter),
            RowKey::Fence => std::mem::swap(&mut first.fence, &mut second.fence),
        }
    }

    /// The holder's validity has ended before its key, and the waiter's timer fires with it.
    fn expire_lock(&mut self) {
        for who in 0..self.clients.len() {
            self.set_role(who, SlotRole::Idle);
        }
        for shard in &mut self.shards {
            shard.holder = None;
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum MigrationStep {
    Acquire(usize),
    Renew(usize),
    Release(usize),
    /// A holder's renewals declare the fence key again.
    DeclareBothKeys(usize),
    /// A client reads the map at the target, which already owns the slot.
    ReadMap(usize),
    /// A waiter receives `sunsubscribe`.
    Wake(usize),
    /// A holder receives `ASK` for another lock of the same slot.
    AskForAnotherLock(usize),
    ExpireLock,
    ExpireFence,
    OpenSlot,
    Migrate(RowKey),
    AssignAtTarget,
    AssignAtSource,
}

struct MigrationModel(MigrationConfig);

impl World for MigrationModel {
    type State = MigrationState;
    type Step = MigrationStep;

    fn first(&self) -> MigrationState {
        MigrationState::default()
    }

    fn steps(&self, state: &MigrationState, steps: &mut Vec<MigrationStep>) {
        for (who, client) in state.clients.iter().enumerate() {
            match client.role {
                SlotRole::Idle => steps.push(MigrationStep::Acquire(who)),
                SlotRole::Parked(_) => {}
                SlotRole::Unsubscribed => steps.push(MigrationStep::Wake(who)),
                SlotRole::Holding => {
                    steps.push(MigrationStep::Renew(who));
                    steps.push(MigrationStep::Release(who));
                    if client.asking.is_none() {
                        steps.push(MigrationStep::DeclareBothKeys(who));
                    }
                    if state.stage == SlotStage::Open {
                        steps.push(MigrationStep::AskForAnotherLock(who));
                    }
                }
            }
            if state.stage == SlotStage::Assigned {
                steps.push(MigrationStep::ReadMap(who));
            }
        }
        steps.push(MigrationStep::ExpireLock);
        steps.push(MigrationStep::ExpireFence);
        steps.extend(self.operator_steps(state));
    }

    fn take(&self, state: &mut MigrationState, step: MigrationStep) -> Result<(), Violation> {
        match step {
            MigrationStep::Acquire(who) => return self.acquire(state, who),
            MigrationStep::Renew(who) => return self.renew(state, who).map(drop),
            MigrationStep::Release(who) => state.release(who),
            MigrationStep::DeclareBothKeys(who) => state.clients[who].lock_key_only = false,
            MigrationStep::ReadMap(who) => state.clients[who].owner = state.target(),
            MigrationStep::Wake(who) => state.set_role(who, SlotRole::Idle),
            MigrationStep::AskForAnotherLock(who) => {
                if self.0.flaw == Some(MigrationFlaw::RemembersAsk) {
                    state.clients[who].lock_key_only = true;
                    state.clients[who].asking = Some(state.target());
                }
            }
            MigrationStep::ExpireLock => state.expire_lock(),
            MigrationStep::ExpireFence => {
                state.shards.iter_mut().for_each(|shard| shard.fence = false);
            }
            MigrationStep::OpenSlot => {
                state.stage = SlotStage::Open;
                state.migrations += 1;
            }
            MigrationStep::Migrate(key) => state.migrate(key),
            MigrationStep::AssignAtTarget => state.stage = SlotStage::Assigned,
            MigrationStep::AssignAtSource => self.assign_at_source(state),
        }
        Ok(())
    }

    fn in_words(_before: &MigrationState, step: MigrationStep, after: &MigrationState) -> String {
        let MigrationState { shards, source, stage, .. } = after;
        format!("{step:?}  [{stage:?} at {source}, {shards:?}]")
    }

    fn try_liveness(
        &self,
        state: &MigrationState,
        _seed: usize,
        report: &mut Report,
    ) -> Result<(), (Violation, Vec<MigrationStep>)> {
        report.tried += 1;
        self.renew_while_stuck(state.clone())?;
        self.release_after_migration(state.clone())
    }
}

impl MigrationModel {
    fn operator_steps(&self, state: &MigrationState) -> Vec<MigrationStep> {
        match state.stage {
            SlotStage::Stable if state.migrations == self.0.migrations => Vec::new(),
            SlotStage::Stable => vec![MigrationStep::OpenSlot],
            SlotStage::Open => {
                let left = ROW_KEYS.into_iter().filter(|key| state.shards[state.source].has(*key));
                let mut steps: Vec<_> = left.map(MigrationStep::Migrate).collect();
                if steps.is_empty() {
                    steps.push(MigrationStep::AssignAtTarget);
                }
                steps
            }
            SlotStage::Assigned => vec![MigrationStep::AssignAtSource],
        }
    }

    fn assign_at_source(&self, state: &mut MigrationState) {
        let sharded = self.0.flaw != Some(MigrationFlaw::ClassicChannel);
        for client in &mut state.clients {
            if sharded && client.role == SlotRole::Parked(state.source) {
                client.role = SlotRole::Unsubscribed;
            }
        }
        state.source = state.target();
        state.stage = SlotStage::Stable;
    }

    fn acquire(&self, state: &mut MigrationState, who: usize) -> Result<(), Violation> {
        let keys: &[RowKey] = match self.0.flaw {
            Some(MigrationFlaw::GrantDeclaresTheFenceKey) => &[RowKey::Fence],
            Some(MigrationFlaw::GrantDeclaresTheLockKey) => &[RowKey::Lock],
            _ => &ROW_KEYS,
        };
        let asking = state.clients[who].asking.take();
        let (shard, admission) = state.send(who, keys, asking);
        if admission == Admission::Ask && keys.len() == 1 {
            state.clients[who].asking = Some(1 - shard);
        }
        if admission != Admission::Runs {
            return Ok(());
        }
        if state.shards[shard].holder.is_some() {
            state.shards[shard].waiter = Some(who);
            state.set_role(who, SlotRole::Parked(shard));
            return Ok(());
        }
        // On the source, a script fails when it touches a missing key that it has not declared.
        if shard == state.source && state.stage != SlotStage::Stable {
            return Ok(());
        }
        let other_holder = state.holder();
        state.shards[shard] = ShardKeys { holder: Some(who), waiter: None, fence: true };
        state.set_role(who, SlotRole::Holding);
        if let Some(other) = other_holder {
            let words = format!("clients {other} and {who} hold the lock");
            return Err(Violation::new(Kind::TwoBelieve, words));
        }
        if state.shards[1 - shard].fence {
            let words = format!("client {who} got a number while the last one was elsewhere");
            return Err(Violation::new(Kind::Numbers, words));
        }
        Ok(())
    }

    /// Sends one request of a renewal. Returns whether the lease was renewed.
    fn renew(&self, state: &mut MigrationState, who: usize) -> Result<bool, Violation> {
        let lock_key_only = state.clients[who].lock_key_only;
        let keeps_fence = self.0.flaw == Some(MigrationFlaw::RenewalKeepsTheFenceKey);
        let keys: &[RowKey] = if lock_key_only && !keeps_fence {
            &[RowKey::Lock]
        } else {
            &[RowKey::Lock, RowKey::Fence]
        };
        let asking = state.clients[who].asking.take();
        let (shard, admission) = state.send(who, keys, asking);
        match admission {
            Admission::Runs if state.shards[shard].holder == Some(who) => return Ok(true),
            Admission::Runs => {
                let words = format!("primary {shard} told client {who} that its lock is gone");
                return Err(Violation::new(Kind::FalseLoss, words));
            }
            Admission::Moved => {}
            Admission::Ask if lock_key_only => state.clients[who].asking = Some(1 - shard),
            Admission::Ask | Admission::TryAgain => state.clients[who].lock_key_only = true,
        }
        Ok(false)
    }

    /// The operator does nothing more, and the holder must still get its renewal through.
    fn renew_while_stuck(
        &self,
        mut state: MigrationState,
    ) -> Result<(), (Violation, Vec<MigrationStep>)> {
        let Some(who) = state.holder() else { return Ok(()) };
        let mut way = Vec::new();
        while way.len() < REQUESTS_PER_RENEWAL {
            way.push(MigrationStep::Renew(who));
            match self.renew(&mut state, who) {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(violation) => return Err((violation, way)),
            }
        }
        let words = format!("no primary runs the renewal of client {who}");
        Err((Violation::new(Kind::Unrenewable, words), way))
    }

    /// The migration ends and the holder releases, and no waiter may be left to its timer.
    fn release_after_migration(
        &self,
        mut state: MigrationState,
    ) -> Result<(), (Violation, Vec<MigrationStep>)> {
        let holder = state.holder();
        let mut way = Vec::new();
        loop {
            let step = match holder {
                _ if state.stage != SlotStage::Stable => self.operator_steps(&state)[0],
                Some(who) if state.holder() == holder => MigrationStep::Release(who),
                _ => break,
            };
            way.push(step);
            self.take(&mut state, step).map_err(|violation| (violation, way.clone()))?;
        }
        let is_parked = |client: &SlotClient| matches!(client.role, SlotRole::Parked(_));
        if state.holder().is_none() && state.clients.iter().any(is_parked) {
            let words = "the lock is free, and nothing wakes its waiter".to_owned();
            return Err((Violation::new(Kind::Stuck, words), way));
        }
        Ok(())
    }
}
