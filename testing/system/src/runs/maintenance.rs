//! Planned failovers, in which the former primary keeps running and accepts writes.
//!
//! These faults start the holders and finish the run, since they choose when a holder begins and
//! where its address leads. Each keeps clear of the cases that SAFETY.md lists under "Failovers".

use std::thread::sleep;
use std::time::{Duration, Instant};

use tenure_testkit::{Proxy, Server, Value};

use super::failovers::{Failover, take_over};
use super::run::{Run, millis, secs, wait_until};
use super::stage::{GROUP, HOST, is_primary, order, port_of, replicate, sentinels};
use super::wire::{follows, wait_for_acknowledgements};
use crate::history::Effect;
use crate::holders::SALES_BEFORE_LULL;

/// The only replica restarts, and is promoted as soon as the clients can have seen it again. A
/// second later the address moves, and the former primary is demoted.
pub(super) fn switch_over_after_a_restart(run: &mut Run<'_>) {
    let roles = Failover::with_standby(run.site);
    let replica = *roles.replicas.first().expect("a replica");
    wait_for_acknowledgements(&roles);
    add_holders_behind_proxies(run, roles.old);
    wait_for_commits(run, 5);
    run.fault("switch over after a restart", Effect::Outage, |run| {
        replica.kill();
        wait_for_a_new_write(run);
        replica.start_again();
        replicate(replica, roles.old);
        wait_for_acknowledgements(&roles);
        wait_for_a_new_write(run);
        order(replica, "REPLICAOF NO ONE");
        sleep(secs(1));
        run.proxies().for_each(|proxy| proxy.redirect(replica));
        replicate(roles.old, replica);
    });
    add_holders_behind_proxies(run, replica);
    finish_after_recovery(run, replica);
}

/// The only replica pauses until the clients have given it up. As soon as they can have heard it
/// again, an operator orders `SENTINEL FAILOVER`.
pub(super) fn fail_over_after_a_pause(run: &mut Run<'_>) {
    let roles = Failover::of(run.servers);
    let replica = *roles.replicas.first().expect("a replica");
    run.add_two_holders();
    wait_for_commits(run, 5);
    run.fault("fail over after a pause", Effect::Outage, |run| {
        let frozen = replica.freeze_process();
        wait_for_a_new_write(run);
        frozen.thaw();
        wait_for_acknowledgements(&roles);
        wait_for_a_new_write(run);
        take_over(run.servers);
    });
    run.add_two_holders();
    finish_after_recovery(run, replica);
}

/// While the clients are idle, a new host copies their server, is promoted, and gets the address.
/// The old host keeps running, and open connections stay with it.
pub(super) fn move_while_idle(run: &mut Run<'_>) {
    let old = run.primary();
    let new = Server::builder(run.case.kind).tcp().start();
    add_holders_behind_proxies(run, old);
    for seat in &run.holders {
        wait_until("the lull begins", || run.count_commits(seat.number) >= SALES_BEFORE_LULL);
    }
    run.fault("move while idle", Effect::Outage, |run| {
        replicate(&new, old);
        wait_until("the new host has all data", || follows(&new, port_of(old)));
        order(&new, "REPLICAOF NO ONE");
        run.proxies().for_each(|proxy| proxy.redirect(&new));
        add_holders_behind_proxies(run, &new);
        wait_for_commits(run, 1);
    });
    finish_after_recovery(run, &new);
}

/// An operator orders `SENTINEL FAILOVER` at a distant sentinel. Two clients make their first calls
/// just after the promotion, of which the near sentinels know nothing yet.
pub(super) fn fail_over_from_afar(run: &mut Run<'_>) {
    let roles = Failover::of(run.servers);
    let (leader, near) = sentinels(run.servers).split_first().expect("a sentinel");
    let route = announce_proxy(leader, near);
    route.delay_replies(DISTANCE);
    let ports = near.iter().map(port_of).chain([route.port()]);
    let hosts: Vec<_> = ports.map(|port| format!("{HOST}:{port}")).collect();
    let url = format!("redis-sentinel://{}?master_name={GROUP}", hosts.join(","));

    // A process may need longer to start than the sentinels need for the failover.
    run.add_idle_holder_at(&url);
    run.add_idle_holder_at(&url);
    let new = run.fault("fail over from afar", Effect::Outage, |run| {
        order_failover(leader);
        let new = roles.promoted();
        run.start_work();
        wait_for_commits(run, 1);
        new
    });
    run.add_holder_at(&url, Vec::new());
    run.add_holder_at(&url, Vec::new());
    finish_after_recovery(run, new);
}

/// After `SENTINEL FAILOVER`, a load balancer sends new connections to both primaries in turn.
pub(super) fn fail_over_behind_round_robin(run: &mut Run<'_>) {
    fail_over_behind_a_balancer(run, "fail over behind round robin", |run, old, new| {
        alternate_until_demotion(run, old, &[new, old]);
    });
}

/// The same, but the former primary gets two connections in a row, so that a client which goes back
/// can use it for both its locks and its data.
pub(super) fn fail_over_behind_weights(run: &mut Run<'_>) {
    fail_over_behind_a_balancer(run, "fail over behind weights", |run, old, new| {
        alternate_until_demotion(run, old, &[new, old, old]);
    });
}

/// After `SENTINEL FAILOVER`, a load balancer stays with the former primary, since the other servers
/// are only its backups.
pub(super) fn fail_over_behind_backups(run: &mut Run<'_>) {
    fail_over_behind_a_balancer(run, "fail over behind backups", |_, old, _| {
        wait_for_demotion(old);
    });
}

/// The clients know only the address of a load balancer, which accepts each server that calls itself
/// a primary. `balance` gets the former primary and the new one, and lasts as long as both do.
fn fail_over_behind_a_balancer(
    run: &mut Run<'_>,
    name: &str,
    balance: impl FnOnce(&Run<'_>, &Server, &Server),
) {
    let roles = Failover::of(run.servers);
    // Each lock has two clients from the start, since no process may begin beside two primaries.
    add_holders_behind_proxies(run, roles.old);
    add_holders_behind_proxies(run, roles.old);
    wait_for_commits(run, 5);
    let new = run.fault(name, Effect::Outage, |run| {
        order_failover(sentinels(run.servers).first().expect("a sentinel"));
        let new = roles.promoted();
        balance(run, roles.old, new);
        for proxy in run.proxies() {
            proxy.redirect(new);
            proxy.cut();
        }
        new
    });
    finish_after_recovery(run, new);
}

/// `turns` must begin with the new primary, since a client that has not met it may write at `old`.
/// Each client must commit meanwhile: one that only goes back and forth would lose nothing either.
fn alternate_until_demotion(run: &Run<'_>, old: &Server, turns: &[&Server]) {
    run.proxies().for_each(|proxy| proxy.alternate(turns));
    let goals = commit_goals(run, 5);
    wait_for_demotion(old);
    for (number, goal) in goals {
        let is_stalled = run.count_commits(number) < goal;
        let error = is_stalled.then(|| format!("client {number} has stalled until the demotion"));
        run.probe("commits beside two primaries", error);
    }
}

/// Waits until the sentinels demote a primary that they have just replaced, or [`LATEST_DEMOTION`].
fn wait_for_demotion(old: &Server) {
    let deadline = Instant::now() + LATEST_DEMOTION;
    wait_until("the former primary is demoted", || !is_primary(old) || Instant::now() > deadline);
}

/// Returns before the promotion.
fn order_failover(sentinel: &Server) {
    // A sentinel refuses while it knows no good replica.
    wait_until("the sentinel begins the failover", || {
        sentinel.cmd(&["SENTINEL", "FAILOVER", GROUP]).is_ok()
    });
}

/// Puts a proxy before a sentinel, and waits until its peers name only that proxy to clients.
fn announce_proxy(sentinel: &Server, peers: &[Server]) -> Proxy {
    let proxy = Proxy::to(sentinel);
    let port = proxy.port().to_string();
    order(sentinel, &format!("SENTINEL CONFIG SET announce-port {port}"));
    for peer in peers {
        wait_until("the peer knows the new port", || {
            let known = order(peer, &format!("SENTINEL SENTINELS {GROUP}"));
            let mut fields = known.array().iter().flat_map(|it| it.array().chunks(2));
            fields.any(|field| field.iter().map(Value::text).eq([Some("port"), Some(&port)]))
        });
    }
    proxy
}

/// Starts a holder in each language. Each has a single address of its own, which leads to `server`.
fn add_holders_behind_proxies(run: &mut Run<'_>, server: &Server) {
    for _ in 0..2 {
        let proxy = Proxy::to(server);
        run.add_holder_at(&proxy.url(), vec![proxy]);
    }
}

/// Waits until each holder has had a write confirmed that it has sent after now. So each has seen
/// the replicas that are online, and has given up those that are not.
fn wait_for_a_new_write(run: &Run<'_>) {
    // The first commit may have been confirmed already.
    wait_for_commits(run, 2);
}

/// Waits until each holder has made this many further commits.
fn wait_for_commits(run: &Run<'_>, more: usize) {
    for (number, goal) in commit_goals(run, more) {
        wait_until("the holder commits", || run.count_commits(number) >= goal);
    }
}

/// The number of each holder, and its count of commits after this many further ones.
fn commit_goals(run: &Run<'_>, more: usize) -> Vec<(usize, usize)> {
    run.holders.iter().map(|seat| (seat.number, run.count_commits(seat.number) + more)).collect()
}

fn finish_after_recovery(run: &mut Run<'_>, primary: &Server) {
    sleep(run.plan.calm);
    run.wait_for_holders();
    run.finish_at(|| primary);
}

/// The round trip to the distant sentinel, as across a continent. A new client waits 400 ms for it.
const DISTANCE: Duration = millis(80);
/// Sentinels need 11 s, and clients allow them 15 s. If a busy host delays the sentinels, the load
/// balancer leaves the former primary without them.
const LATEST_DEMOTION: Duration = secs(13);
