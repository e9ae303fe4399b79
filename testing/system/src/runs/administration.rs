//! Faults of everyday operation. Only a forced release and an emptied server may cost a lease.

use std::thread::{self, sleep};

use tenure::blocking::Client;
use tenure_testkit::{Proxy, Server};

use super::run::{Run, millis, secs, wait_until};
use super::stage::{
    GROUP, HOST, forget_primary, info, is_primary, monitor, order, replicas_online, sentinels,
};
use crate::history::Effect;
use crate::holders::{TAG, Workload};

/// A newer primary grants locks, and then hands over to its older replica.
pub(super) fn rolling_upgrade(run: &mut Run<'_>) {
    swap_roles(run);
    let newer = run.site.standby.as_ref().expect("a pair");
    // Outside a cluster, a client sends batches only after its first concurrent requests.
    let keys = occupy_leases(newer);
    run.add_holder();
    wait_until("the holder tries again", || run.history().waits.len() > keys.len());
    order(newer, &format!("DEL {}", keys.join(" ")));
    wait_for_leases(run);
    switch_over(run);
}

/// A failover behind one address. A new client then competes with those that have stayed connected.
pub(super) fn switch_over(run: &mut Run<'_>) {
    run.fault("switch over", Effect::Errors, swap_roles);
    run.add_holder();
}

fn swap_roles(run: &mut Run<'_>) {
    let first = run.primary();
    let second = run.site.standby.as_ref().expect("a pair");
    let (old, new) = if is_primary(first) { (first, second) } else { (second, first) };
    wait_until("the replica follows", || replicas_online(old) == 1);
    // A new replica gets no writes until it has acknowledged its snapshot.
    order(old, "INCR switches");
    order(old, "FAILOVER");
    wait_until("the roles are swapped", || is_primary(new) && replicas_online(new) == 1);
    run.proxies().for_each(|proxy| proxy.redirect(new));
}

/// Locks are granted after the snapshot of an atomic migration, so only its stream carries them.
pub(super) fn atomic_migration(run: &mut Run<'_>) {
    let cluster = run.servers.cluster().expect("a cluster");
    let source = run.primary();
    // A snapshot of eight seconds stands for a slot with much data.
    for index in 0..80 {
        order(source, &format!("SET {TAG}data:{index} 1"));
    }
    order(source, "CONFIG SET rdb-key-save-delay 100000");
    order(source, "CONFIG RESETSTAT");
    run.fault("atomic migration", Effect::Delay, |run| {
        thread::scope(|scope| {
            let migration = scope.spawn(|| cluster.migrate_atomically(TAG));
            wait_until("the snapshot begins", || info(source, "stats").contains("total_forks:1"));
            take_leases(run);
            assert!(!migration.is_finished(), "the migration has ended before the grants");
        });
    });
    run.add_holder();
}

/// The server closes idle connections.
pub(super) fn idle_timeout(run: &mut Run<'_>) {
    run.fault("idle timeout", Effect::Harmless, |run| order(run.primary(), "CONFIG SET timeout 1"));
}

/// A firewall forgets the open connections. New ones work.
pub(super) fn silent_connections(run: &mut Run<'_>) {
    let (url, proxies) = run.site.connect();
    // Slow replies make concurrent calls open a connection each.
    proxies.iter().for_each(|proxy| proxy.delay_replies(millis(50)));
    run.add_holder_at(&url, proxies);
    let keys = wait_for_leases(run);
    let exists = format!("EXISTS {}", keys.join(" "));
    wait_until("only the lease is held", || order(run.primary(), &exists).int() == 1);
    // Before the first renewal, and after the last reply.
    sleep(secs(1));
    run.fault("silent connections", Effect::Errors, |run| run.proxies().for_each(Proxy::silence));
}

/// Writes pause as in a planned failover, for less than the timeout of a request. A new client's
/// first call meets the pause.
pub(super) fn write_pause(run: &mut Run<'_>) {
    let server = run.primary();
    run.fault("write pause", Effect::Delay, |run| {
        order(server, "CLIENT PAUSE 60000 WRITE");
        run.add_holder();
        run.wait_for_holders();
        sleep(secs(1));
        order(server, "CLIENT UNPAUSE");
    });
}

/// One sentinel of three names another primary, at the same epoch. Each client is closest to a
/// different sentinel.
pub(super) fn stale_sentinel(run: &mut Run<'_>) {
    let sentinels = sentinels(run.servers);
    let stale = sentinels.first().expect("a sentinel");
    let former = Server::builder(stale.kind()).tcp().start();
    order(&former, "ACL SETUSER peer on nopass +@all &*");
    run.fault("stale sentinel", Effect::Harmless, |_| {
        forget_primary(stale);
        monitor(stale, &former);
    });
    for closest in 0..sentinels.len() {
        let proxies: Vec<_> = sentinels.iter().map(Proxy::to).collect();
        for (_, proxy) in proxies.iter().enumerate().filter(|(index, _)| *index != closest) {
            proxy.delay(millis(20));
        }
        let hosts: Vec<_> =
            proxies.iter().map(|proxy| format!("{HOST}:{}", proxy.port())).collect();
        let url = format!("redis-sentinel://{}?master_name={GROUP}", hosts.join(","));
        run.add_holder_at(&url, proxies);
    }
    run.wait_for_holders();
    run.wait_for_holds(run.history().holds.len() + 100);
    run.finish();
}

/// A client first waits while the memory is full, and later competes with one that never saw that.
pub(super) fn full_memory(run: &mut Run<'_>) {
    refuse_briefly(run, "full memory", "CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0");
}

/// The same while the user has no channels.
pub(super) fn revoked_channels(run: &mut Run<'_>) {
    let revoke = "ACL SETUSER default resetchannels";
    refuse_briefly(run, "revoked channels", revoke, "ACL SETUSER default allchannels");
}

/// The same while the user may run no script, so that a release is refused.
pub(super) fn revoked_scripts(run: &mut Run<'_>) {
    let revoke = "ACL SETUSER default -@scripting";
    refuse_briefly(run, "revoked scripts", revoke, "ACL SETUSER default +@all");
}

fn refuse_briefly(run: &mut Run<'_>, name: &str, refuse: &str, permit: &str) {
    run.fault(name, Effect::Errors, |run| {
        order(run.primary(), refuse);
        run.add_holder();
        run.wait_for_holders();
        sleep(secs(1));
        order(run.primary(), permit);
    });
    run.add_holder();
}

/// A holder's connections are reset, and an operator frees its lock long before the next renewal.
pub(super) fn forced_release(run: &mut Run<'_>) {
    let keys = take_leases(run);
    run.fault("reset", Effect::Errors, |run| run.proxies().for_each(Proxy::cut));
    let operator = Client::connect(&run.servers.url()).expect("a good address");
    run.fault("forced release", Effect::DataLoss, |_| {
        for key in &keys {
            operator.lock(key.as_str()).force_release().expect("the server is healthy");
        }
    });
    sleep(run.plan.limits.recovery);
    let unaware = run.history().holds.into_iter().take(keys.len()).find(|hold| hold.loss.is_none());
    run.probe("notice of the loss", unaware.map(|hold| format!("none for {}", hold.key)));
}

/// Leases begin with two votes of three, and then one of those two servers crashes.
pub(super) fn crashed_voter(run: &mut Run<'_>) {
    let [voter, _, taken] = run.servers.servers() else { panic!("a quorum of three") };
    let keys = occupy_leases(taken);
    assert!(take_leases(run).iter().all(|key| keys.contains(key)), "a lease has had no rival");
    order(taken, &format!("DEL {}", keys.join(" ")));
    // After the first renewal, and before the second.
    sleep(run.plan.limits.ttl / 2);
    run.fault("crashed voter", Effect::Harmless, |_| voter.kill());
}

/// Leases have two votes of three, and one of those two servers restarts without its data. A rival
/// then finds a majority without the keys, so only the marker keeps it out.
pub(super) fn emptied_voter(run: &mut Run<'_>) {
    let [voter, _, taken] = run.servers.servers() else { panic!("a quorum of three") };
    let keys = occupy_leases(taken);
    take_leases(run);
    run.fault("emptied voter", Effect::Outage, |run| {
        // The holder can neither repair its leases nor learn of their end.
        run.proxies().for_each(Proxy::black_hole);
        order(taken, &format!("DEL {}", keys.join(" ")));
        voter.restart_empty();
        run.add_holder();
        wait_until("the rival has a lock, or has tried each several times", || {
            let history = run.history();
            let tries = history.waits.iter().filter(|wait| wait.worker.0 == 1).count();
            history.holds.len() > keys.len() || tries > 3 * keys.len()
        });
        run.proxies().for_each(Proxy::heal);
        // The server stays closed, so calls may fail until the end.
        run.finish();
    });
}

/// A slow server must permit a third of the holds that a dead one does. Each client is closer to
/// one of the other two servers, so that votes split.
pub(super) fn slow_voter(run: &mut Run<'_>) {
    // A lease that has just begun on a bare majority may depend on that server (promise 8.2).
    run.fault("slow voter", Effect::Errors, |run| {
        for seat in &run.holders {
            let delays = if seat.number % 2 == 0 { [1, 3, 350] } else { [3, 1, 350] };
            for (proxy, delay) in seat.proxies.iter().zip(delays) {
                proxy.delay(millis(delay));
            }
        }
    });
    let slow = run.holds_within(secs(10));
    run.fault("dead voter", Effect::Errors, |run| {
        run.servers.servers().last().expect("a server").kill();
    });
    let dead = run.holds_within(secs(10));
    let error = format!("{slow} holds with a slow server, and {dead} with a dead one");
    run.probe("pace", (slow * 3 < dead).then_some(error));
}

/// A crowd arrives at a client that holds leases. The server is 25 ms away, so that a pool of
/// connections limits the rate of requests.
pub(super) fn sale(run: &mut Run<'_>) {
    take_leases(run);
    run.fault("sale", Effect::Harmless, |run| {
        run.proxies().for_each(|proxy| proxy.delay_replies(millis(25)));
        for seat in &mut run.holders {
            seat.process.send(&Workload::Sale.order(
                seat.number,
                run.plan.limits.ttl,
                run.case.seed,
            ));
        }
    });
}

/// Lets the holders compete after their recovery, until one that starves would stand out.
pub(super) fn compete(run: &mut Run<'_>) {
    sleep(run.plan.limits.reconnect);
    run.wait_for_holds(run.history().holds.len() + 200);
}

/// Sets the keys of [`Workload::Leases`] for a rival, and returns them.
fn occupy_leases(server: &Server) -> Vec<String> {
    let keys: Vec<_> = (0..20).map(|index| format!("{TAG}lease:{index}")).collect();
    for key in &keys {
        order(server, &format!("SET {key} rival PX 60000"));
    }
    keys
}

fn take_leases(run: &mut Run<'_>) -> Vec<String> {
    run.add_holder();
    wait_for_leases(run)
}

/// Waits until the only holder has had all locks that it wants, and returns their keys.
fn wait_for_leases(run: &Run<'_>) -> Vec<String> {
    run.wait_for_holds(1);
    wait_until("each lease is granted", || {
        let history = run.history();
        history.waits.iter().all(|wait| history.holds.iter().any(|hold| hold.key == wait.key))
    });
    run.history().holds.into_iter().map(|hold| hold.key).collect()
}
