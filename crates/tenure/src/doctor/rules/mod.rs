//! Judges the facts. Each rule is a pure function, which returns at most one finding or unknown.

mod access;
mod data;
mod replication;
#[cfg(test)]
mod tests;
mod time;

use std::{cmp::Reverse, time::Duration};

use super::{
    Finding, Guarantee, Report, Server, Setup, Severity,
    facts::{Facts, Memory, Persistence, Readings, ServerFacts},
    report::grants_locks,
};

/// `ttl` is that of the locks.
pub(crate) fn judge(facts: &Facts, ttl: Duration) -> Report {
    let servers: Vec<_> = facts.servers.iter().map(|server| summary(server, facts)).collect();
    let can_spare_one = facts.setup == Setup::Quorum && grants_locks(facts.setup, &servers);
    let mut all = Vec::new();
    for server in &facts.servers {
        let trial = access::trial(server, can_spare_one);
        let found = trial.into_iter().chain(of_readings(server, facts, ttl));
        all.extend(found.map(|finding| finding.at(&server.name)));
    }
    all.extend(access::quorum_size(facts));
    all.extend(facts.sentinels.iter().filter_map(replication::silent_sentinel));
    all.extend(facts.warnings.iter().map(|(name, warning)| access::address(warning).at(name)));
    all.sort_by_key(|finding| Reverse(finding.severity));
    let (unknowns, findings) = all.into_iter().partition(|it| it.severity == Severity::Unknown);
    Report { setup: facts.setup, guarantee: guarantee(facts), ttl, servers, findings, unknowns }
}

fn of_readings(server: &ServerFacts, facts: &Facts, ttl: Duration) -> Vec<Finding> {
    let Some(readings) = &server.readings else { return Vec::new() };
    let has_failed = server.trial.as_ref().is_some_and(|trial| trial.trouble.is_some());
    if has_failed && !readings.is_connected {
        // The finding about its trial says why nothing is known.
        return Vec::new();
    }
    let mut found = vec![
        data::eviction(readings),
        data::memory_full(readings),
        data::fence_memory(readings),
        access::level(server),
        access::wait(readings),
        time::clock_offset(readings),
    ];
    found.extend(readings.certificates.iter().map(time::certificate_expiry));
    if facts.setup != Setup::Quorum {
        found.push(data::persistence(readings));
        found.push(replication::acknowledgements(readings, facts.acknowledged));
        found.push(replication::writable_replica(readings));
        found.push(replication::no_failover(readings, &facts.sentinels));
        found.push(replication::failover_time(readings, facts, ttl));
    } else if server.is_declared_durable {
        // Any other voter stays out after it has lost data, by a restart or by a failover.
        found.push(data::not_durable(readings));
    }
    found.into_iter().flatten().collect()
}

fn summary(server: &ServerFacts, facts: &Facts) -> Server {
    let trial = server.trial.as_ref();
    let readings = server.readings.as_ref();
    let replicas = readings.and_then(|it| it.replicas.clone().ok());
    let is_unacknowledged = replicas.is_some_and(|count| count < facts.acknowledged)
        || readings.is_some_and(|it| it.wait_refusal.is_some());
    Server {
        name: server.name.clone(),
        votes: trial.is_some_and(|trial| trial.trouble.is_none()) && !is_unacknowledged,
        trouble: trial.and_then(|trial| trial.trouble.clone()),
        version: readings.and_then(|it| it.version.clone().ok()),
        level: trial.and_then(|trial| trial.level),
        replicas,
        clock_offset_ms: readings.and_then(|it| Some(it.clock.as_ref().ok()?.ms)),
        used_memory: readings.and_then(|it| Some(it.memory.as_ref().ok()?.used)),
        fence_keys: readings.and_then(|it| Some(it.fences.as_ref().ok()?.keys)),
    }
}

fn guarantee(facts: &Facts) -> Guarantee {
    let all = |test: fn(&ServerFacts, &Readings) -> bool| {
        facts.servers.iter().all(|it| it.readings.as_ref().is_some_and(|read| test(it, read)))
    };
    match facts.setup {
        Setup::Memory => Guarantee::Memory,
        Setup::Store => Guarantee::Store,
        Setup::Quorum if all(|it, read| it.is_declared_durable && keeps_its_data(read)) => {
            Guarantee::DurableQuorum
        }
        Setup::Quorum => Guarantee::Quorum,
        _ if facts.acknowledged > 0 => Guarantee::Acknowledged,
        Setup::Cluster | Setup::Sentinel => Guarantee::Failover,
        Setup::Server if all(|_, read| keeps_its_data(read) && read.replicas == Ok(0)) => {
            Guarantee::DurableServer
        }
        Setup::Server => Guarantee::Server,
    }
}

fn keeps_its_data(readings: &Readings) -> bool {
    readings.persistence == Ok(Persistence::Always)
        && readings.memory.as_ref().map(Memory::evicts) == Ok(false)
}
