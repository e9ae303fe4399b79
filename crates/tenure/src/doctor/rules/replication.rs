//! What a failover does to locks.

use std::{cmp::Ordering, time::Duration};

use crate::doctor::{
    Finding, Setup,
    facts::{Facts, Known, Monitoring, Readings, SentinelFacts},
    text::counted,
};

/// Compares the replicas with the number that must acknowledge a grant.
pub(super) fn acknowledgements(readings: &Readings, acknowledged: u64) -> Option<Finding> {
    let replicas = match &readings.replicas {
        Ok(replicas) => *replicas,
        Err(reason) => {
            let question = "whether a replica without its locks may replace it";
            let remedy = "permit INFO, or check yourself that ?replicas=N counts all its replicas";
            return Some(Finding::unknown("replica_loss", question, reason, remedy));
        }
    };
    let has = counted(replicas, "connected replica");
    let finding = match replicas.cmp(&acknowledged) {
        Ordering::Equal => return None,
        Ordering::Less => Finding::critical(
            "replicas_missing",
            format!("it grants no locks: it has {has}, but a grant waits for {acknowledged}"),
            "bring its replicas back, or lower ?replicas=N",
        ),
        Ordering::Greater => Finding::warning(
            "replica_loss",
            format!(
                "it has {has}, but a grant waits for {acknowledged}, so a failover may make a \
                 second holder"
            ),
            format!(
                "put replicas={replicas} into the address, which stops locks while a replica is \
                 missing; or let the resource check fencing tokens"
            ),
        ),
    };
    Some(finding.number("replicas", replicas).number("acknowledged", acknowledged))
}

pub(super) fn writable_replica(readings: &Readings) -> Option<Finding> {
    if readings.replicas == Ok(0) {
        return None;
    }
    match &readings.is_writable_replica {
        Ok(false) => None,
        Ok(true) => Some(Finding::warning(
            "writable_replica",
            "it would accept writes as a replica, and so still grant locks after a failover",
            "set replica-read-only to yes",
        )),
        Err(reason) => Some(Finding::unknown(
            "writable_replica",
            "whether it would still grant locks as a replica",
            reason,
            "permit CONFIG GET, or check yourself that replica-read-only is yes",
        )),
    }
}

/// The sentinel that knows the most others decides, since a new one meets them only gradually.
pub(super) fn no_failover(readings: &Readings, sentinels: &[SentinelFacts]) -> Option<Finding> {
    let best = views(sentinels).flatten().max_by_key(|view| view.sentinels)?;
    let replicas = *readings.replicas.as_ref().ok()?;
    let needed = best.quorum.max(MIN_SENTINELS);
    if replicas > 0 && best.sentinels >= needed {
        return None;
    }
    let meaning = format!(
        "with {} and {}, nothing may replace it when its host fails",
        counted(replicas, "connected replica"),
        counted(best.sentinels, "sentinel")
    );
    let remedy = format!("run at least one replica and {needed} sentinels, on different hosts");
    let finding = Finding::warning("no_failover", meaning, remedy);
    Some(finding.number("replicas", replicas).number("sentinels", best.sentinels))
}

/// A lease survives an outage of 64 % of its TTL, and a failover ends a few seconds after the
/// failure is detected.
pub(super) fn failover_time(readings: &Readings, facts: &Facts, ttl: Duration) -> Option<Finding> {
    if readings.replicas == Ok(0) {
        return None;
    }
    // A cluster may take twice its time-out to agree on a failure: half of it until the next ping,
    // all of it for the answer, and half for the gossip.
    let (setting, timeout, factor) = match facts.setup {
        Setup::Cluster => ("cluster-node-timeout", readings.node_timeout.clone(), 4),
        Setup::Sentinel => ("down-after-milliseconds", down_after(&facts.sentinels)?, 2),
        _ => return None,
    };
    let timeout = match timeout {
        Ok(timeout) => timeout,
        Err(reason) => {
            let question = "whether leases outlast a failover";
            let remedy =
                format!("check yourself that the TTL is {factor} times {setting} plus {MARGIN:?}");
            return Some(Finding::unknown("failover_time", question, &reason, &remedy));
        }
    };
    let needed = timeout.saturating_mul(factor).saturating_add(MARGIN);
    if ttl >= needed {
        return None;
    }
    let meaning = format!(
        "a failover begins only after {timeout:?}, so holders with a TTL of {ttl:?} may lose their \
         locks when it crashes"
    );
    let remedy = format!(
        "use a TTL of at least {needed:?}, or lower {setting}; `tenure run` needs twice its \
         --kill-after more"
    );
    let finding = Finding::warning("failover_time", meaning, remedy)
        .number("failover_ms", timeout.as_millis())
        .number("ttl_ms", ttl.as_millis())
        .number("needed_ttl_ms", needed.as_millis());
    Some(finding)
}

pub(super) fn silent_sentinel(sentinel: &SentinelFacts) -> Option<Finding> {
    let SentinelFacts::Silent { name, reason } = sentinel else { return None };
    let meaning = format!("this sentinel cannot notify clients of a failover: {reason}");
    let remedy = "check that it is running, and that its address and login are right";
    Some(Finding::warning("unreachable", meaning, remedy).text("reason", reason).at(name))
}

/// The longest time-out that a sentinel shows, or else why one hides it; `None` if all are silent.
fn down_after(sentinels: &[SentinelFacts]) -> Option<Known<Duration>> {
    let longest = views(sentinels).flatten().map(|view| view.down_after).max();
    longest.map(Ok).or_else(|| views(sentinels).find_map(|view| view.clone().err()).map(Err))
}

fn views(sentinels: &[SentinelFacts]) -> impl Iterator<Item = &Known<Monitoring>> {
    sentinels.iter().filter_map(|sentinel| match sentinel {
        SentinelFacts::Connected(view) => Some(view),
        SentinelFacts::Silent { .. } => None,
    })
}

/// With fewer, no majority of them is left after one has failed.
const MIN_SENTINELS: u64 = 3;

/// What a TTL needs beyond twice the time to detect a failure, for the election and the promotion.
const MARGIN: Duration = Duration::from_secs(10);
