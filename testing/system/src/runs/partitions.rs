//! Failovers in which clients go on writing at a primary whose successor no longer follows it.
//!
//! These faults start the holders and finish the run, since they own the primary's [`Wire`].

use std::thread::sleep;
use std::time::Duration;

use super::failovers::{Failover, shut_out_peers, take_over};
use super::run::{Run, secs, wait_until};
use super::stage::{order, port_of, replicate};
use super::wire::{Wire, follows};
use crate::history::Effect;

/// Replication stalls for 2 s, and then the primary is killed.
pub(super) fn stall_and_kill(run: &mut Run<'_>) {
    break_wire(run, "stall and kill", |_, roles, wire| {
        wire.cut();
        sleep(secs(2));
        roles.old.kill();
        wire.mend();
    });
}

/// Only clients reach the primary. Its other connections fall silent.
pub(super) fn cut_off(run: &mut Run<'_>) {
    break_wire(run, "cut off", isolate);
}

/// The same, but the primary notices at once that its replicas are gone.
pub(super) fn reset_and_cut_off(run: &mut Run<'_>) {
    break_wire(run, "reset and cut off", |run, roles, wire| {
        isolate(run, roles, wire);
        order(roles.old, "CLIENT KILL TYPE replica");
    });
}

/// The primary is cut off together with one replica, which goes on confirming its writes.
pub(super) fn cut_off_with_a_replica(run: &mut Run<'_>) {
    break_wire(run, "cut off with a replica", |run, roles, wire| {
        let companion = roles.replicas.first().expect("a replica");
        shut_out_peers(companion);
        replicate(companion, roles.old);
        wait_until("the replica bypasses the relay", || follows(companion, port_of(roles.old)));
        isolate(run, roles, wire);
    });
}

/// An operator orders `SENTINEL FAILOVER` while all servers are healthy.
pub(super) fn fail_over_by_hand(run: &mut Run<'_>) {
    let roles = Failover::with_standby(run.site);
    fail_over(run, "fail over by hand", &roles, |run| take_over(run.servers));
}

fn isolate(run: &Run<'_>, roles: &Failover<'_>, wire: &Wire) {
    wire.cut();
    if let Some(bus) = &run.site.bus {
        bus.isolate(roles.old);
    }
}

fn break_wire(run: &mut Run<'_>, name: &str, inject: impl FnOnce(&Run<'_>, &Failover<'_>, &Wire)) {
    let roles = Failover::with_standby(run.site);
    let wire = Wire::before(&roles, run.site);
    fail_over(run, name, &roles, |run| inject(run, &roles, &wire));
}

/// Two holders meet the fault, and two more start after the promotion. The old primary stays as the
/// fault has left it, so a client must leave it on its own.
fn fail_over<'a>(
    run: &mut Run<'a>,
    name: &str,
    roles: &Failover<'a>,
    inject: impl FnOnce(&Run<'_>),
) {
    run.add_two_holders();
    for seat in &run.holders {
        wait_until("the holder commits", || run.count_commits(seat.number) >= 5);
    }
    let new = run.fault(name, Effect::Outage, |run| {
        inject(run);
        if let Some(standby) = &run.site.standby {
            // As a managed service: open connections stay with the old primary.
            sleep(SERVICE_DETECTION);
            order(standby, "REPLICAOF NO ONE");
            run.proxies().for_each(|proxy| proxy.redirect(standby));
        }
        roles.promoted()
    });
    run.add_two_holders();
    sleep(run.plan.calm);
    run.wait_for_holders();
    run.finish_at(|| new);
}

/// After how long the service at one address replaces a silent primary: Sentinel's default.
const SERVICE_DETECTION: Duration = secs(30);
