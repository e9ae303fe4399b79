//! Faults that give the locks another primary, in a cluster or with Sentinel.

use std::thread::{self, sleep};
use std::time::Duration;

use tenure::blocking::{Client, Lock};
use tenure_testkit::{Deployment, Server, ServerKind, Value};

use super::run::{Replicas, Run, secs, wait_until};
use super::stage::{
    GROUP, Site, forget_primary, is_primary, monitor, order, port_of, replicas_online, replicate,
    sentinels,
};
use crate::history::Effect;
use crate::holders::{TAG, Workload};

/// The primary is killed, and stays away. The clients wait for its replicas, so no write is lost.
pub(super) fn crash(run: &mut Run<'_>) {
    let failover = Failover::prepare(run);
    run.fault("crash", Effect::Outage, |_| {
        failover.old.kill();
        failover.promoted();
    });
    // One grant of the old primary may not be recorded yet.
    run.wait_for_holds(run.history().holds.len() + 2);
}

/// The primary is killed, and later restarted.
pub(super) fn kill(run: &mut Run<'_>) {
    replace_primary(
        run,
        "kill",
        Effect::Outage,
        |_, old| old.kill(),
        |run, old, ()| restart(run.site, old),
    );
}

/// The primary's process is stopped, and later continued.
pub(super) fn freeze(run: &mut Run<'_>) {
    replace_primary(
        run,
        "freeze",
        Effect::Outage,
        |_, old| old.freeze_process(),
        |_, _, frozen| frozen.thaw(),
    );
}

/// Only clients reach the primary.
pub(super) fn partition(run: &mut Run<'_>) {
    let isolate = |run: &Run<'_>, old: &Server| {
        shut_out_peers(old);
        if let Some(bus) = &run.site.bus {
            bus.isolate(old);
        }
    };
    replace_primary(run, "partition", Effect::DataLoss, isolate, |run, old, ()| {
        reconnect(run.site, old);
    });
}

/// An operator promotes a replica. Only a cluster waits until that has all writes.
pub(super) fn promote(run: &mut Run<'_>) {
    let Some(cluster) = run.servers.cluster() else {
        return replace_primary(
            run,
            "promote",
            Effect::Outage,
            |run, _| take_over(run.servers),
            |_, _, ()| (),
        );
    };
    let failover = Failover::prepare(run);
    run.fault("promote", Effect::Outage, |_| {
        cluster.fail_over(failover.replicas.first().expect("a replica"));
        failover.wait_for_replicas();
    });
}

/// The replicas receive nothing for longer than a TTL, and then an operator promotes one.
pub(super) fn lag(run: &mut Run<'_>) {
    let starve = |run: &Run<'_>, old: &Server| {
        starve_replicas(old);
        sleep(run.plan.limits.ttl + secs(1));
        take_over(run.servers);
    };
    replace_primary(run, "lag", Effect::DataLoss, starve, |run, old, ()| reconnect(run.site, old));
}

/// The primary is killed, and an operator tells only two sentinels of its successor.
pub(super) fn replace_by_hand(run: &mut Run<'_>) {
    let (stale, informed) = sentinels(run.servers).split_first().expect("a sentinel");
    let replicas = run.servers.replicas_of(TAG);
    let (new, others) = replicas.split_first().expect("a replica");
    let replace = |_: &Run<'_>, old: &Server| {
        // Without these two, the third has no quorum to fail over.
        informed.iter().for_each(forget_primary);
        old.kill();
        order(new, "REPLICAOF NO ONE");
        others.iter().for_each(|other| replicate(other, new));
        informed.iter().for_each(|sentinel| monitor(sentinel, new));
    };
    replace_primary(run, "replace by hand", Effect::Outage, replace, |run, old, ()| {
        forget_primary(stale);
        monitor(stale, new);
        restart(run.site, old);
        replicate(old, new);
    });
}

/// The slot moves key by key. Renewals must follow a lock whose queue stays behind for over a TTL.
pub(super) fn move_keys(run: &mut Run<'_>) {
    wait_for_a_fresh_hold(run);
    run.fault("move keys", Effect::Outage, |run| {
        let migration = run.servers.cluster().expect("a cluster").begin_migration(TAG);
        migration.move_key(RENEWED);
        sleep(run.plan.limits.ttl + secs(1));
        migration.finish();
    });
}

/// The slot moves at once: atomically, where the server can do that.
pub(super) fn move_slot(run: &mut Run<'_>) {
    let cluster = run.servers.cluster().expect("a cluster");
    wait_for_a_fresh_hold(run);
    run.fault("move slot", Effect::Outage, |run| match run.primary().kind() {
        ServerKind::Redis70 => cluster.begin_migration(TAG).finish(),
        _ => cluster.migrate_atomically(TAG),
    });
}

/// The primary is killed while a client is idle. After the failover, that client has a single try.
pub(super) fn unseen_kill(run: &mut Run<'_>) {
    let idle = probe_lock(run);
    let try_once = |run: &Run<'_>, old: &Server, ()| {
        let error = match idle.try_acquire() {
            Ok(Some(guard)) => guard.release().err().map(|error| error.to_string()),
            Ok(None) => Some("the lock is held".to_owned()),
            Err(error) => Some(error.to_string()),
        };
        run.probe("first try", error);
        restart(run.site, old);
    };
    replace_primary(run, "unseen kill", Effect::Outage, |_, old| old.kill(), try_once);
}

/// The slot stays open for longer than a request may take, while a client waits without a limit.
pub(super) fn open_slot(run: &mut Run<'_>) {
    let lock = probe_lock(run);
    let wait = run.fault("open slot", Effect::Outage, |run| {
        let migration = run.servers.cluster().expect("a cluster").begin_migration(TAG);
        let wait = thread::spawn(move || lock.acquire().err().map(|error| error.to_string()));
        sleep(run.plan.calm);
        migration.finish();
        wait
    });
    sleep(run.plan.limits.recovery);
    assert!(wait.is_finished(), "the wait has outlasted the migration");
    run.probe("wait at an open slot", wait.join().expect("the wait does not panic"));
}

/// A long lease is released at the old primary, just after an operator has promoted a replica.
pub(super) fn late_release(run: &mut Run<'_>) {
    let servers = run.servers;
    let failover = Failover::prepare(run);
    let lock = probe_lock(run);
    let guard = lock.acquire().expect("the servers are healthy");
    run.fault("late release", Effect::DataLoss, |_| {
        thread::scope(|scope| {
            scope.spawn(|| take_over(servers));
            // The sentinels notice the promotion, and tell the holder, up to a second later.
            failover.promoted();
            // If the switch interrupts the release, the client repeats it.
            drop(guard.release());
        });
    });
    let port = i64::from(port_of(failover.promoted()));
    for sentinel in sentinels(servers) {
        wait_until("the sentinel names the new primary", || {
            let named = order(sentinel, &format!("SENTINEL GET-MASTER-ADDR-BY-NAME {GROUP}"));
            named.array().last().map(Value::int) == Some(port)
        });
    }
    let error = probe_lock(run).acquire_within(run.plan.limits.recovery).err();
    run.probe("wait after a late release", error.map(|error| error.to_string()));
    failover.wait_for_replicas();
}

/// A lock of one more Rust client, which has reached the primary. Its TTL is several times the
/// limit for a recovery, so that no expiry hides a lost release.
fn probe_lock(run: &Run<'_>) -> Lock {
    let client = Client::connect(&run.servers.url()).expect("a good address");
    let lock = client.lock(format!("{TAG}probe")).ttl(run.plan.limits.recovery * 4);
    lock.inspect().expect("the servers are healthy");
    lock
}

/// Breaks the primary, and repairs it once the clients have had to recover without it. Clients that
/// name the number of replicas cannot do that, but lose no write.
///
/// `effect` concerns the other clients. They lose writes only if the fault resets the replicas'
/// connections, since they may then give up the replica that is promoted.
fn replace_primary<T>(
    run: &mut Run<'_>,
    name: &str,
    effect: Effect,
    inject: impl FnOnce(&Run<'_>, &Server) -> T,
    repair: impl FnOnce(&Run<'_>, &Server, T),
) {
    let failover = Failover::prepare(run);
    let fail = |run: &mut Run<'_>| {
        let state = inject(run, failover.old);
        failover.promoted();
        state
    };
    let recover = |run: &Run<'_>, state| {
        sleep(run.plan.calm);
        repair(run, failover.old, state);
        failover.wait_for_replicas();
    };
    if run.plan.replicas == Replicas::All {
        run.fault(name, Effect::Outage, |run| {
            let state = fail(run);
            recover(run, state);
        });
    } else {
        let state = run.fault(name, effect, fail);
        recover(run, state);
    }
}

/// The roles before a failover.
pub(super) struct Failover<'a> {
    pub(super) old: &'a Server,
    pub(super) replicas: Vec<&'a Server>,
}

impl<'a> Failover<'a> {
    pub(super) fn of(servers: &'a Deployment) -> Self {
        wait_for_sentinels(servers);
        Self { old: servers.primary_of(TAG), replicas: servers.replicas_of(TAG) }
    }

    /// The same, with the standby behind a single address as a replica.
    pub(super) fn with_standby(site: &'a Site) -> Self {
        let mut roles = Self::of(&site.servers);
        roles.replicas.extend(&site.standby);
        roles
    }

    fn prepare(run: &Run<'a>) -> Self {
        let failover = Self::of(run.servers);
        wait_for_a_fresh_hold(run);
        failover
    }

    /// Waits for the new primary.
    pub(super) fn promoted(&self) -> &'a Server {
        let mut new = None;
        wait_until("a replica is promoted", || {
            new = self.replicas.iter().copied().find(|replica| is_primary(replica));
            new.is_some()
        });
        new.expect("the wait has ended")
    }

    pub(super) fn wait_for_replicas(&self) {
        wait_until("all replicas follow", || {
            replicas_online(self.promoted()) == self.replicas.len()
        });
    }
}

pub(super) fn wait_for_sentinels(servers: &Deployment) {
    for sentinel in sentinels(servers) {
        wait_until("the sentinel knows all roles", || is_settled(sentinel, servers));
    }
}

/// Whether a sentinel knows all members, and has seen that the last primary is a replica now. One
/// that has not would take that server's next promotion for its old role, and undo it.
fn is_settled(sentinel: &Server, servers: &Deployment) -> bool {
    let replicas = order(sentinel, &format!("SENTINEL REPLICAS {GROUP}"));
    let peers = order(sentinel, &format!("SENTINEL SENTINELS {GROUP}"));
    let mut fields = replicas.array().iter().flat_map(|replica| replica.array().chunks(2));
    let still_primary = [Some("role-reported"), Some("master")];
    replicas.array().len() == servers.servers().len() - 1
        && peers.array().len() == sentinels(servers).len() - 1
        && !fields.any(|field| field.iter().map(Value::text).eq(still_primary))
}

/// A hold that ends soon needs no further renewal, so no fault would cost it its lease.
fn wait_for_a_fresh_hold(run: &Run<'_>) {
    if run.plan.workload != Workload::Failover {
        return;
    }
    let primary = run.primary();
    let holder = || primary.cmd_if_live(&["GET", RENEWED]);
    let last = holder();
    wait_until("the renewed lock changes hands", || holder() != last);
    // By then a waiter has the lock that was handed over to it, with its full TTL.
    sleep(Duration::from_millis(300));
}

/// Refuses replicas and sentinels until [`reconnect`]. To a sentinel, a server that refuses its
/// `PING` is down.
pub(super) fn shut_out_peers(server: &Server) {
    order(server, "ACL SETUSER peer -@all");
    order(server, "CLIENT KILL USER peer");
}

/// The replicas receive nothing until [`reconnect`].
pub(super) fn starve_replicas(primary: &Server) {
    order(primary, "ACL SETUSER peer -psync -sync");
    order(primary, "CLIENT KILL TYPE replica");
}

/// Promotes a replica without its primary's consent.
pub(super) fn take_over(servers: &Deployment) {
    match servers.cluster() {
        Some(cluster) => cluster.take_over(servers.replicas_of(TAG).first().expect("a replica")),
        None => servers.sentinel_group().expect("sentinels").fail_over(),
    }
}

pub(super) fn restart(site: &Site, server: &Server) {
    server.start_again();
    if let Some(bus) = &site.bus {
        bus.announce(server);
    }
}

pub(super) fn reconnect(site: &Site, server: &Server) {
    wait_until("the server admits its peers", || {
        // Sentinels disconnect the clients of a server that they demote.
        server.cmd_if_live(&["ACL", "SETUSER", "peer", "+@all"]).is_some()
    });
    if let Some(bus) = &site.bus {
        bus.heal();
    }
}

/// The lock of [`Workload::Failover`] whose holds outlast the TTL.
const RENEWED: &str = "{soak}renewed";
