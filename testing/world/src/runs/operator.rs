//! Carries out the procedures of a plan, and then checks that the clients have recovered.

use std::{cell::RefCell, rc::Rc, time::Duration};

use tenure_core::{LockKey, wire};

use super::{
    breach::{NOTHING_LEFT, RECOVERY, WHOLE_RELEASE},
    claims::Claims,
    leftovers::{is_empty_group, left_at},
    maintenance::{Maintenance, Procedure, Standby, Step},
    plan::{Plan, key_name},
    recovery::Examination,
};
use crate::{
    Client, Cluster, Deployment, SentinelGroup, Server, Setup, Trouble, handles::Parts,
    network::Latency, now, world::WorldState,
};

pub(super) struct Operator {
    pub(super) world: Rc<WorldState>,
    pub(super) deployment: Deployment,
    /// Another cluster, whose nodes get the addresses of dead ones.
    pub(super) stranger: Option<Cluster>,
    pub(super) clients: Vec<Client>,
    pub(super) claims: Rc<RefCell<Claims>>,
}

pub(super) async fn sleep(ms: u64) {
    crate::sleep(Duration::from_millis(ms)).await;
}

impl Operator {
    pub(super) async fn run(self, plan: Plan, maintenance: Maintenance) {
        let examination = Examination {
            deployment: &self.deployment,
            clients: &self.clients,
            key: maintenance.steps.last().map_or(0, |step| step.key),
        };
        let witness = examination.prepare(maintenance.standby).await;
        // The clients meet their servers first.
        sleep(1_000).await;
        for Step { pause_ms, key, procedure } in maintenance.steps {
            sleep(pause_ms).await;
            self.carry_out(procedure, &key_name(key)).await;
            // News and writes reach all servers before the next procedure begins.
            sleep(maintenance.lag_ms).await;
        }
        let deadline = now() + Duration::from_millis(plan.allowed_ms());
        while self.claims.borrow().finished < self.clients.len() {
            if now() > deadline {
                let words = "a caller still waits, long after the servers became healthy";
                return self.claims.borrow_mut().notice(RECOVERY, words.to_owned());
            }
            sleep(500).await;
        }
        self.calm_down();
        sleep(IDLE_MS).await;
        self.check_keys();
        if maintenance.standby == Standby::Idle && plan.seed % 2 == 1 {
            self.freeze_clients().await;
        }
        if let Err(breach) = examination.run(witness).await {
            self.claims.borrow_mut().noticed.get_or_insert(breach);
        }
        self.claims.borrow_mut().may_close = true;
    }

    /// As between two calls of a serverless function: the processes are frozen, and a NAT forgets
    /// their connections.
    async fn freeze_clients(&self) {
        for client in &self.clients {
            client.stop();
            for key in [0, 1].map(key_name) {
                self.deployment.routes_of(client, key).iter().for_each(crate::Route::forget);
            }
        }
        sleep(IDLE_MS).await;
        self.clients.iter().for_each(Client::go_on);
    }

    /// No guard exists any more, so no lock may be held or waited for.
    fn check_keys(&self) {
        for key in [0, 1].map(key_name) {
            let servers = self.deployment.servers_of(&key);
            let left: Vec<_> = servers.iter().filter_map(|it| left_at(it, &key, 0)).collect();
            let mut claims = self.claims.borrow_mut();
            let tolerated = if claims.minority_may_keep { (servers.len() - 1) / 2 } else { 0 };
            if left.len() > tolerated {
                claims.notice(NOTHING_LEFT, left.join("; "));
            }
        }
    }

    fn check_releases(&self, source: &Server) {
        for command in source.take_received() {
            let is_release = command.script.is_some_and(|name| name.contains("release"));
            if is_release && command.reply.error().is_some_and(|it| it.contains("non local key")) {
                self.claims.borrow_mut().notice(WHOLE_RELEASE, command.to_string());
            }
        }
    }

    /// Ends slow packets and the lag of replicas, so that delays measure the clients.
    fn calm_down(&self) {
        self.world.network.borrow_mut().latency = Latency::Even;
        for server in &mut self.world.datacenter.borrow_mut().servers {
            server.settings.lag = 0;
        }
    }

    async fn carry_out(&self, procedure: Procedure, key: &str) {
        let primary = self.deployment.servers_of(key).remove(0);
        match (procedure, &self.deployment.parts) {
            (Procedure::Restart { down_ms }, _) => {
                primary.kill();
                sleep(down_ms).await;
                primary.set_trouble(Some(Trouble::Loading));
                primary.start_again();
                sleep(down_ms / 4).await;
                primary.set_trouble(None);
            }
            (Procedure::Freeze { ms }, _) => {
                primary.freeze();
                sleep(ms).await;
                primary.thaw();
            }
            (Procedure::Impair { impairment, ms, kills_clients }, _) => {
                if kills_clients {
                    primary.kill_clients();
                }
                impairment.afflict(&primary, ms).await;
                if impairment.interrupts_scripts() {
                    self.expire_empty_groups(&primary).await;
                }
            }
            (Procedure::Demote, _) => {
                let successor = primary.add_replica();
                if self.deployment.setup() == Setup::OldProtocol {
                    successor.remove_command("hello");
                }
                primary.fail_over_to(&successor);
            }
            (Procedure::KillClients, _) => primary.kill_clients(),
            (Procedure::LoseReplies, _) => {
                let routes = self.clients.iter().flat_map(|it| self.deployment.routes_of(it, key));
                let routes: Vec<_> = routes.collect();
                routes.iter().for_each(|route| route.drop_next_replies_then_cut(1));
                sleep(3_000).await;
                routes.iter().for_each(crate::Route::heal);
            }
            (Procedure::Churn(churn), _) => self.churn(&primary, churn).await,
            (_, Parts::Cluster(cluster)) => self.in_cluster(cluster, procedure, key).await,
            (_, Parts::Sentinels(group)) => under_sentinels(group, procedure).await,
            _ => unreachable!("{procedure:?} needs replicas"),
        }
    }

    /// The promises let a script that loses a permission leave a group's key until its TTL ends. That
    /// would outlast the plan, so the key ends now, and its waiters get the time for one poll.
    async fn expire_empty_groups(&self, server: &Server) {
        const POLL_MS: u64 = 60_000;
        let mut keys = [0, 1].map(key_name).to_vec();
        keys.retain(|key| {
            self.deployment.servers_of(key).contains(server) && is_empty_group(server, key)
        });
        for key in &keys {
            let shares = wire::shares_key(&LockKey::new(key.as_str()).expect("a key"));
            assert!(server.pttl(&shares) <= server.pttl(key), "the set must end with the key");
            server.cmd(&[b"DEL".as_slice(), key.as_bytes(), &shares]);
        }
        if !keys.is_empty() {
            sleep(POLL_MS).await;
        }
    }

    async fn in_cluster(&self, cluster: &Cluster, procedure: Procedure, key: &str) {
        let primary = cluster.primary_of(key);
        let replica = cluster.replicas_of(&primary).remove(0);
        match procedure {
            Procedure::RestartReplica { down_ms } => restart_empty(&replica, down_ms).await,
            Procedure::FailOver { .. } => cluster.fail_over_to(&replica),
            Procedure::Crash { noticed_ms, loses_host } => {
                crash(&primary, loses_host);
                sleep(noticed_ms).await;
                replace_dead(cluster, &primary, &replica).await;
            }
            Procedure::Migrate { pause_ms } => {
                let target = cluster.primaries().into_iter().find(|it| *it != primary);
                let migration = cluster.begin_migration(key, &target.expect("another primary"));
                for key in migration.keys_left() {
                    // A pause for each of the many receipts would outlast the plan.
                    if !key.contains("commit.") {
                        sleep(pause_ms).await;
                    }
                    migration.move_key(key);
                }
                sleep(pause_ms).await;
                migration.finish();
                self.check_releases(&primary);
            }
            Procedure::ReuseAddress => {
                primary.kill();
                replace_dead(cluster, &primary, &replica).await;
                let stranger = self.stranger.as_ref().expect("another cluster");
                let heir = stranger.add_replica(&stranger.primary_of(key));
                heir.take_address_of(&primary);
                stranger.meet(&heir);
                stranger.fail_over_to(&heir);
            }
            Procedure::MoveName => {
                replica.take_address_of(&primary);
                primary.change_address();
                cluster.meet(&primary);
                cluster.meet(&replica);
                cluster.fail_over_to(&replica);
            }
            Procedure::ReplaceAllNodes => {
                for old in cluster.primaries() {
                    let successor = cluster.add_replica(&old);
                    sleep(SHARD_MS).await;
                    cluster.fail_over_to(&successor);
                    let retired = cluster.replicas_of(&successor);
                    _ = cluster.add_replica(&successor);
                    sleep(SHARD_MS).await;
                    for node in retired {
                        cluster.forget(&node);
                        node.kill();
                    }
                }
            }
            Procedure::StrandNode => {
                replica.isolate();
                cluster.forget(&replica);
                let successor = cluster.add_replica(&primary);
                primary.kill();
                replace_dead(cluster, &primary, &successor).await;
            }
            _ => unreachable!("{procedure:?} is not for a cluster"),
        }
    }
}

async fn under_sentinels(group: &SentinelGroup, procedure: Procedure) {
    let primary = group.primary();
    let is_replica = |server: &Server| server.is_up() && !server.is_primary();
    let replica = group.replicas().into_iter().find(is_replica).expect("a replica");
    match procedure {
        Procedure::RestartReplica { down_ms } => restart_empty(&replica, down_ms).await,
        Procedure::FailOver { .. } => {
            group.fail_over_to(&replica);
            while primary.is_primary() {
                sleep(500).await;
            }
        }
        Procedure::Crash { noticed_ms, loses_host } => {
            crash(&primary, loses_host);
            sleep(noticed_ms).await;
            group.fail_over_to(&replica);
            _ = group.add_replica();
        }
        Procedure::RestartSentinels => {
            let mut sentinels = group.sentinels();
            sentinels.retain(Server::is_up);
            for sentinel in &sentinels {
                sentinel.kill();
                sleep(1_000).await;
                sentinel.start_again();
                sleep(1_000).await;
            }
            // A failover needs a majority of them.
            if sentinels.len() == 3 {
                sentinels[0].kill();
            }
            primary.kill();
            sleep(2_000).await;
            group.fail_over_to(&replica);
            _ = group.add_replica();
        }
        Procedure::MonitorAnew => {
            // Before the successor exists, or the sentinels would make it a replica again.
            group.monitor(&primary, &group.sentinels());
            let successor = primary.add_replica();
            let mut sentinels = group.sentinels();
            sentinels.retain(Server::is_up);
            successor.promote();
            let told = if sentinels.len() == 3 { &sentinels[..2] } else { &sentinels };
            group.monitor(&successor, told);
            _ = [group.add_replica(), group.add_replica()];
        }
        _ => unreachable!("{procedure:?} is not for sentinels"),
    }
}

pub(super) fn crash(server: &Server, loses_host: bool) {
    if loses_host {
        server.unplug();
    }
    server.kill();
}

async fn restart_empty(server: &Server, down_ms: u64) {
    server.kill();
    sleep(down_ms).await;
    server.start_empty();
}

/// The cluster elects a replica, and the operator gives that a replica of its own.
pub(super) async fn replace_dead(cluster: &Cluster, dead: &Server, successor: &Server) {
    cluster.declare_failed(dead);
    // A replica waits at least half a second before it asks for votes.
    sleep(700).await;
    cluster.elect(successor);
    cluster.forget(dead);
    _ = cluster.add_replica(successor);
}

/// How long the clients are idle before they are examined. It is longer than their short TTLs.
const IDLE_MS: u64 = 12_000;

/// Each half of the replacement of a shard.
const SHARD_MS: u64 = 8_000;
