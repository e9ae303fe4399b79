//! Predicts what the crash of one server does.

use super::failover;
use crate::doctor::{
    Crash, Finding, Outage, Server, Setup, Severity,
    facts::{Facts, ServerFacts, supporters},
};

/// Predicts the outage after a crash, and whether a lock may get a second holder. `found` has all
/// findings, including the checks that could not be made.
pub(super) fn predict(facts: &Facts, servers: &[Server], found: &[Finding]) -> Option<Crash> {
    let outage = match facts.setup {
        Setup::Memory | Setup::Store => return None,
        Setup::Quorum => of_quorum(servers),
        _ => facts.servers.iter().map(|server| of_primary(server, facts)).max()?,
    };
    Some(Crash { second_holder: second_holder(facts, found), outage })
}

fn second_holder(facts: &Facts, found: &[Finding]) -> Option<bool> {
    let threats = found.iter().filter(|finding| LOSE_LOCKS.contains(&finding.id));
    let is_hidden = |server: &ServerFacts| match facts.setup {
        Setup::Quorum => server.is_declared_durable && !answers(server),
        _ => {
            let examined = server.replicas.iter().filter(|replica| replica.readings.is_ok());
            !answers(server) || (examined.count() as u64) < server.replica_count()
        }
    };
    match threats.map(|finding| finding.severity).max() {
        Some(Severity::Unknown) => None,
        Some(_) => Some(true),
        None if facts.servers.iter().any(is_hidden) => None,
        None => Some(false),
    }
}

fn of_quorum(servers: &[Server]) -> Outage {
    let majority = servers.len() / 2 + 1;
    let count = |grants| servers.iter().filter(|server| server.grants_locks == grants).count();
    if count(Some(true)) > majority {
        Outage::None
    } else if count(Some(true)) + count(None) > majority {
        Outage::Unknown
    } else {
        Outage::UntilRestart
    }
}

fn of_primary(server: &ServerFacts, facts: &Facts) -> Outage {
    let Some(connected) = server.connected_replicas() else { return Outage::Unknown };
    // After a failover, the new primary has one replica fewer. If that is too few for `?replicas=N`
    // or `min-replicas-to-write`, locks stop until the crashed server is back.
    let demanded = demanded_replicas(server);
    if connected <= facts.fixed_replicas.unwrap_or(0).max(demanded.unwrap_or_default()) {
        return Outage::UntilRestart;
    }
    let is_watched = match facts.setup {
        Setup::Sentinel => !supporters(&facts.sentinels, &server.name).is_empty(),
        // Of the other setups, only a cluster is known to fail over. A hosted service behind a
        // plain address may do so too, but does not show it.
        _ => facts.fails_over(),
    };
    match failover::no_failover(server, facts) {
        Some(finding) if finding.severity > Severity::Unknown => Outage::UntilRestart,
        None if is_watched && demanded.is_some() => Outage::UntilFailover,
        _ => Outage::Unknown,
    }
}

/// Returns the highest `min-replicas-to-write` of a primary and its replicas, or `None` if one of
/// them hides the setting.
fn demanded_replicas(server: &ServerFacts) -> Option<u64> {
    let replicas = server.replicas.iter().filter_map(|replica| replica.readings.as_ref().ok());
    let mut all = server.readings.iter().chain(replicas);
    all.try_fold(0_u64, |most, it| Some(most.max(*it.min_replicas.as_ref().ok()?)))
}

fn answers(server: &ServerFacts) -> bool {
    server.readings.as_ref().is_some_and(|readings| readings.is_connected)
}

/// The ids of the checks whose findings mean that a restart or a failover may grant a lock that is
/// still held.
const LOSE_LOCKS: [&str; 6] =
    ["persistence", "not_durable", "no_wait", "replica_loss", "replica_clock", "writable_replica"];
