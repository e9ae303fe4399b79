//! Servers that return at new addresses, as pods do. Clients have one address, that of a service.
//!
//! These faults start the holders and finish the run, since they own what the holders connect to.

use std::thread::sleep;
use std::time::Duration;

use tenure_testkit::{Proxy, SentinelGroup, Server};

use super::run::{Run, millis, secs, wait_until};
use super::stage::{GROUP, HOST, order, sentinels};
use crate::history::Effect;

/// The nodes of a cluster fall silent one after the other, and return at new ports. The old ports
/// stay silent, so a client never hears from all nodes that it knows.
pub(super) fn readdress_nodes(run: &mut Run<'_>) {
    let mut nodes: Vec<_> = run.servers.servers().iter().collect();
    // The primary goes first, so that clients ask the other nodes while those go.
    let primary = run.primary();
    nodes.sort_by_key(|node| node.port() != primary.port());
    let old = announce_new_ports(&nodes);
    let service = Proxy::to(primary);
    start_holders(run, &format!("redis-cluster://{HOST}:{}", service.port()));

    let _new = run.fault("new addresses", Effect::Outage, |_| {
        for address in &old {
            address.black_hole();
            sleep(STAGGER);
        }
        service.black_hole();
        sleep(secs(3));
        let new = announce_new_ports(&nodes);
        service.heal();
        new
    });
    finish_after_recovery(run);
}

/// The sentinels and their servers are killed, and the service then leads to a new group.
pub(super) fn replace_dead_sentinels(run: &mut Run<'_>) {
    replace_sentinels(run, Server::kill);
}

/// The same, but the old group stays silent.
pub(super) fn replace_silent_sentinels(run: &mut Run<'_>) {
    replace_sentinels(run, Server::freeze_process);
}

fn replace_sentinels<T>(run: &mut Run<'_>, stop: fn(&Server) -> T) {
    let new = SentinelGroup::builder(run.case.kind).replicas(0).start();
    let old = sentinels(run.servers);
    let service = Proxy::to(old.first().expect("a sentinel"));
    start_holders(run, &format!("redis-sentinel://{HOST}:{}?master_name={GROUP}", service.port()));

    let _stopped = run.fault("new sentinels", Effect::DataLoss, |run| {
        let stopped: Vec<_> = old.iter().chain(run.servers.servers()).map(stop).collect();
        sleep(STAGGER);
        service.redirect(new.sentinels().first().expect("a sentinel"));
        service.cut();
        stopped
    });
    finish_after_recovery(run);
}

/// Puts a new proxy before each node, and waits until all nodes name the proxies to clients.
fn announce_new_ports(nodes: &[&Server]) -> Vec<Proxy> {
    let proxies: Vec<_> = nodes.iter().map(|node| Proxy::to(node)).collect();
    for (node, proxy) in nodes.iter().zip(&proxies) {
        order(node, &format!("CONFIG SET cluster-announce-port {}", proxy.port()));
    }
    for node in nodes {
        wait_until("the node knows all new ports", || {
            let reply = order(node, "CLUSTER NODES");
            let known = reply.text().unwrap_or_default();
            proxies.iter().all(|proxy| known.contains(&format!(":{}@", proxy.port())))
        });
    }
    proxies
}

/// Returns once the holders have had time to learn all members of their setup.
fn start_holders(run: &mut Run<'_>, url: &str) {
    run.add_holder_at(url, Vec::new());
    run.add_holder_at(url, Vec::new());
    run.wait_for_holders();
    run.wait_for_holds(run.history().holds.len() + 100);
}

fn finish_after_recovery(run: &mut Run<'_>) {
    sleep(run.plan.calm);
    run.finish();
}

/// The time between two stops. It is shorter than the timeout of a question to a node, so that
/// one of these questions is always open.
const STAGGER: Duration = millis(400);
