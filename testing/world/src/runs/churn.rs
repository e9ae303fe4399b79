//! Plans in which the replicas of a primary lag, freeze, restart, join and leave, and in which
//! failovers promote any of them. The clients have default settings, and keep one lock busy.
//!
//! `promotions.rs` says which of these failovers must lose nothing.

use std::time::Duration;

use super::{
    claims::Promotion,
    maintenance::{Maintenance, Procedure, Standby, Step},
    operated::LONG_TTL_MS,
    operator::{Operator, crash, replace_dead, sleep},
    plan::{ClientPlan, Handle, HoldEnd, Plan, PlannedHold},
    replica_events::{Cause, Churn, ReplicaFault},
    sharing,
};
use crate::{Cluster, SentinelGroup, Server, Setup, handles::Parts, now, random::Draw};

impl Plan {
    /// Draws a plan in which replicas come and go, and failovers promote them.
    #[must_use]
    pub fn with_churn(seed: u64) -> Self {
        let draw = &mut Draw::new(seed);
        let setup = draw.one_of(&[Setup::Server, Setup::Cluster, Setup::Sentinel]);
        let step = |pause_ms, churn| Step { pause_ms, key: 0, procedure: Procedure::Churn(churn) };
        let joins = draw.below(2) + usize::from(setup == Setup::Server);
        let mut steps = vec![step(0, Churn::Join); joins];
        for _ in 0..draw.between(1, 2) {
            // The clients get time to see the replicas.
            let mut pause_ms = draw.between_ms(3_000, 5_000);
            for _ in 0..draw.between(1, 4) {
                steps.push(step(pause_ms, Churn::draw(draw)));
                pause_ms = draw.spread(8_000);
            }
            steps.push(step(draw.between_ms(100, 2_500), Churn::failover(draw)));
        }
        let ttl_ms = draw.one_of(&[3_000, 10_000]);
        let client = |draw: &mut Draw| ClientPlan {
            drift_ppm: 0,
            tasks: draw.one_of(&[1, 1, 2]),
            holds: (0..HOLDS).map(|_| hold(draw, ttl_ms)).collect(),
        };
        let clients = (0..draw.between(2, 3)).map(|_| client(draw)).collect();
        let maintenance = Maintenance {
            setup,
            has_one_seed: false,
            ignores_replicas: false,
            lag_ms: 0,
            steps,
            standby: Standby::Idle,
        };
        Self {
            maintenance: Some(maintenance),
            permits_kill: true,
            has_resp3: true,
            has_data: true,
            end_ms: LONG_TTL_MS,
            ..Self::calm(seed, 1, clients, draw)
        }
    }
}

/// With so many, a client is usually still at work after the last failover.
const HOLDS: usize = 40;

fn hold(draw: &mut Draw, ttl_ms: u64) -> PlannedHold {
    let handle = if draw.chance(10) { Handle::Set } else { Handle::Lock };
    let is_shared = handle == Handle::Lock && draw.chance(20);
    PlannedHold {
        pause_ms: draw.between_ms(200, 900),
        handle,
        share: if is_shared { sharing::terms(draw) } else { None },
        ttl_ms,
        wait_ms: draw.chance(30).then(|| draw.spread(2_000)),
        hold_ms: draw.spread(1_000),
        end: draw.one_of(&[HoldEnd::Release, HoldEnd::Release, HoldEnd::Drop, HoldEnd::Extend]),
        ..PlannedHold::BRIEF
    }
}

impl Churn {
    fn draw(draw: &mut Draw) -> Self {
        let nth = draw.below(6);
        let fault = match draw.below(100) {
            0..10 => return Self::Join,
            10..18 => return Self::JoinTool,
            18..26 => return Self::Leave { nth },
            26..30 => return Self::ResetLinks,
            30..60 => ReplicaFault::Lag { lag_ms: draw.between_ms(30, 900) },
            60..75 => ReplicaFault::Freeze,
            75..85 => ReplicaFault::Isolate,
            _ => ReplicaFault::Restart,
        };
        Self::Fail { nth, fault, ms: draw.between_ms(200, 6_000) }
    }

    fn failover(draw: &mut Draw) -> Self {
        let crash = Cause::Crash { loses_host: draw.chance(50) };
        let partition = Cause::Partition { keeps_replica: draw.chance(40) };
        let cause = draw.one_of(&[Cause::Operator, crash, crash, partition, partition]);
        Self::FailOver { nth: draw.below(6), cause, noticed_ms: draw.between_ms(500, 6_000) }
    }
}

impl Operator {
    pub(super) async fn churn(&self, primary: &Server, churn: Churn) {
        let replicas = primary.listed_replicas();
        let pick = |nth: usize| replicas.get(nth % replicas.len().max(1));
        match churn {
            Churn::Join => self.add_replica(primary),
            Churn::JoinTool => _ = primary.add_migration_tool(),
            Churn::Leave { nth } => pick(nth).into_iter().for_each(|it| self.retire(it)),
            Churn::Fail { nth, fault, ms } => {
                if let Some(replica) = pick(nth) {
                    tokio::task::spawn_local(fault.afflict(replica.clone(), ms));
                }
            }
            Churn::ResetLinks => primary.kill_replica_links(),
            Churn::FailOver { nth, cause, noticed_ms } => {
                if let Some(successor) = pick(nth) {
                    self.fail_over(primary, successor, cause, noticed_ms).await;
                }
            }
        }
    }

    fn add_replica(&self, primary: &Server) {
        _ = match &self.deployment.parts {
            Parts::Cluster(cluster) => cluster.add_replica(primary),
            Parts::Sentinels(group) => group.add_replica(),
            _ => primary.add_replica(),
        };
    }

    fn retire(&self, replica: &Server) {
        replica.kill();
        if let Parts::Cluster(cluster) = &self.deployment.parts {
            cluster.forget(replica);
        }
    }

    async fn fail_over(&self, primary: &Server, successor: &Server, cause: Cause, noticed_ms: u64) {
        let mut others = primary.listed_replicas();
        others.retain(|it| it != successor);
        match cause {
            Cause::Operator => {}
            Cause::Crash { loses_host } => crash(primary, loses_host),
            Cause::Partition { keeps_replica } => {
                primary.isolate();
                others.iter().take(keeps_replica.into()).for_each(|it| it.isolate_with(primary));
            }
        }
        // Nobody promotes a replica that does not answer.
        successor.thaw();
        successor.rejoin();
        sleep(match (cause, &self.deployment.parts) {
            (Cause::Operator, _) => 0,
            (Cause::Partition { .. }, Parts::Cluster(_)) => NODE_TIMEOUT_MS,
            _ => noticed_ms,
        })
        .await;
        let promotion = Promotion { at: now(), former: primary.id, replica: successor.address() };
        self.claims.borrow_mut().promotions.push(promotion);
        match &self.deployment.parts {
            Parts::Cluster(cluster) => elect(cluster, primary, successor, cause).await,
            Parts::Sentinels(group) => promote_by_sentinels(group, successor, cause).await,
            _ => move_address(primary, successor, &others, cause),
        }
        successor.set_lag(Duration::ZERO);
        // The former primary goes on serving its clients for a while.
        sleep(4_000).await;
        others.iter().for_each(Server::rejoin);
        if primary.is_primary() {
            primary.kill();
        }
    }
}

/// No cluster elects a replica before a primary that is cut off has stopped serving.
const NODE_TIMEOUT_MS: u64 = 15_000;

async fn elect(cluster: &Cluster, primary: &Server, successor: &Server, cause: Cause) {
    if cause == Cause::Operator {
        cluster.fail_over_to(successor);
    } else {
        replace_dead(cluster, primary, successor).await;
    }
}

async fn promote_by_sentinels(group: &SentinelGroup, successor: &Server, cause: Cause) {
    group.begin_failover_to(successor);
    sleep(if cause == Cause::Operator { 1_000 } else { 100 }).await;
    group.fail_over_to(successor);
    _ = group.add_replica();
}

/// A managed service promotes a replica, and lets the primary's name lead to it.
fn move_address(primary: &Server, successor: &Server, others: &[Server], cause: Cause) {
    if cause == Cause::Operator {
        primary.fail_over_to(successor);
    } else {
        successor.promote();
        successor.take_address_of(primary);
        _ = successor.add_replica();
    }
    others.iter().for_each(|it| it.replicate(successor));
}

impl ReplicaFault {
    async fn afflict(self, replica: Server, ms: u64) {
        match self {
            Self::Lag { lag_ms } => replica.set_lag(Duration::from_millis(lag_ms)),
            Self::Freeze => replica.freeze(),
            Self::Isolate => replica.isolate(),
            Self::Restart => replica.kill(),
        }
        sleep(ms).await;
        match self {
            Self::Lag { .. } => replica.set_lag(Duration::ZERO),
            Self::Freeze => replica.thaw(),
            Self::Isolate => replica.rejoin(),
            Self::Restart if replica.is_up() => {}
            Self::Restart => replica.start_empty(),
        }
    }
}
