//! Whether a failover can happen, and whether leases outlast it.

use std::time::Duration;

use tenure_core::topology::Health;

use super::settings::permit;
use crate::{
    doctor::{
        Finding, Setup,
        facts::{
            Facts, Known, Readings, ReplicaFacts, SentinelFacts, SentinelView, ServerFacts,
            supporters,
        },
        text::counted,
    },
    phrase::{Phrase, phrase, verbatim},
};

pub(super) fn no_failover(server: &ServerFacts, facts: &Facts) -> Option<Finding> {
    match facts.setup {
        Setup::Sentinel => by_sentinels(server, facts),
        // Skip a shard without replicas, which is evidently not meant to fail over.
        Setup::Cluster if !server.is_alone() => in_cluster(server),
        _ => None,
    }
}

/// Checks that the sentinels could fail this primary over. It counts them as `SENTINEL CKQUORUM`
/// does, but avoids that command, which needs one more permission. It uses the view of the sentinel
/// that knows the most others, since a new sentinel discovers them only gradually.
fn by_sentinels(server: &ServerFacts, facts: &Facts) -> Option<Finding> {
    let views = supporters(&facts.sentinels, &server.name);
    let best = views.into_iter().max_by_key(|view| view.sentinels)?;
    let working = match &best.peers {
        Ok(peers) => 1 + peers.iter().filter(|peer| peer.health == Health::Up).count() as u64,
        Err(reason) => return Some(unknown(reason, "SENTINEL SENTINELS")),
    };
    let needed = best.quorum.max(best.sentinels / 2 + 1);
    let replicas = candidates(server, Setup::Sentinel);
    if replicas > 0 && working >= needed && best.sentinels >= MIN_SENTINELS {
        return None;
    }
    let meaning = phrase!(
        "sentinels_cannot_fail_over",
        "with {replicas} and {working} of {sentinels}, nothing may replace it when its host fails",
        replicas = counted(replicas, "promotable replica"),
        working = counted(working, "working sentinel"),
        sentinels = best.sentinels
    );
    let remedy = phrase!(
        "add_sentinels",
        "run at least one replica with a replica-priority above 0 and {sentinels} sentinels, on \
         different hosts",
        sentinels = needed.max(MIN_SENTINELS)
    );
    let finding = Finding::warning("no_failover", meaning, remedy);
    Some(finding.number("replicas", replicas).number("sentinels", working))
}

/// Checks that the cluster could fail this primary over. That needs a promotable replica, and a
/// majority of all primaries to elect it.
fn in_cluster(server: &ServerFacts) -> Option<Finding> {
    let shard = match server.shard.as_ref()? {
        Ok(shard) => shard,
        Err(reason) => return Some(unknown(reason, "CLUSTER NODES")),
    };
    let replicas = candidates(server, Setup::Cluster);
    let electors = shard.other_live_primaries;
    if replicas > 0 && electors > shard.primaries / 2 {
        return None;
    }
    let meaning = phrase!(
        "cluster_cannot_fail_over",
        "with {replicas}, and {electors} of {primaries} primaries left to elect one, nothing may \
         replace it when its host fails",
        replicas = counted(replicas, "promotable replica"),
        electors,
        primaries = shard.primaries
    );
    let remedy = phrase!(
        "add_primaries",
        "run at least three primaries, each with a replica whose cluster-replica-no-failover is no"
    );
    let finding = Finding::warning("no_failover", meaning, remedy);
    Some(finding.number("replicas", replicas).number("primaries", electors))
}

fn unknown(reason: &Phrase, command: &str) -> Finding {
    let question = phrase!("whether_fails_over", "whether a replica can replace it");
    Finding::unknown("no_failover", question, reason, permit(command))
}

/// How many replicas could be promoted, as far as is known.
fn candidates(server: &ServerFacts, setup: Setup) -> u64 {
    let is_candidate = |replica: &&ReplicaFacts| {
        let Ok(readings) = &replica.readings else { return false };
        let is_excluded = setup == Setup::Sentinel && readings.has_no_priority;
        readings.is_linked != Ok(false) && !is_excluded && !replica.refuses_promotion
    };
    if server.replicas.is_empty() {
        return server.connected_replicas().unwrap_or_else(|| server.replica_count());
    }
    server.replicas.iter().filter(is_candidate).count() as u64
}

/// Warns if the TTL is too short for leases to outlast a failover. A lease survives an outage of 64
/// % of its TTL, and a failover ends a few seconds after the failure is detected.
pub(super) fn failover_time(readings: &Readings, facts: &Facts, ttl: Duration) -> Option<Finding> {
    // The TTL must be twice the time to detect a failure, plus `MARGIN`. A cluster may take twice
    // its node timeout to detect one, hence the factor 4: half a timeout until the next ping, a
    // whole one for the answer, and half for the gossip.
    let (setting, timeout, factor) = match facts.setup {
        Setup::Cluster => ("cluster-node-timeout", readings.node_timeout.clone(), 4),
        Setup::Sentinel => ("down-after-milliseconds", down_after(&facts.sentinels)?, 2),
        _ => return None,
    };
    let timeout = match timeout {
        Ok(timeout) => timeout,
        Err(reason) => {
            let question = phrase!("whether_leases_outlast", "whether leases outlast a failover");
            let remedy = phrase!(
                "check_ttl",
                "check yourself that the TTL is {factor} times {setting} plus {margin}",
                factor = verbatim(factor),
                setting = verbatim(setting),
                margin = MARGIN
            );
            return Some(Finding::unknown("failover_time", question, &reason, remedy));
        }
    };
    let needed = timeout.saturating_mul(factor).saturating_add(MARGIN);
    if ttl >= needed {
        return None;
    }
    let meaning = phrase!(
        "failover_time",
        "a failover begins only after {timeout}, so holders with a TTL of {ttl} may lose their \
         locks when it crashes",
        timeout,
        ttl
    );
    let remedy = phrase!(
        "raise_ttl",
        "use a TTL of at least {needed} ({for_run} for `tenure run` with a --kill-after of \
         {kill_after}), for which a crashed holder then blocks its lock; or lower {setting}, so \
         that shorter stalls cause a failover too",
        needed,
        for_run = needed.saturating_add(KILL_AFTER * 2),
        kill_after = KILL_AFTER,
        setting = verbatim(setting)
    );
    let finding = Finding::warning("failover_time", meaning, remedy)
        .number("failover_ms", timeout.as_millis())
        .number("ttl_ms", ttl.as_millis())
        .number("needed_ttl_ms", needed.as_millis());
    Some(finding)
}

/// Returns the longest `down-after-milliseconds` among the sentinels. If none shows it, returns the
/// reason why a sentinel hides its view, or `None` if there is no such sentinel.
fn down_after(sentinels: &[SentinelFacts]) -> Option<Known<Duration>> {
    let views = sentinels.iter().filter_map(SentinelFacts::monitoring);
    if let Some(longest) = views.map(|view| view.down_after).max() {
        return Some(Ok(longest));
    }
    sentinels.iter().find_map(|sentinel| match &sentinel.view {
        SentinelView::Hidden(reason) => Some(Err(reason.clone())),
        _ => None,
    })
}

/// The smallest safe number of sentinels. With fewer, no majority is left after one has failed.
const MIN_SENTINELS: u64 = 3;

/// The time that a TTL must allow for the election and the promotion, on top of twice the time to
/// detect a failure.
const MARGIN: Duration = Duration::from_secs(10);

/// The default `--kill-after` of `tenure run` for long TTLs. The command ends its child this long
/// before the lease ends.
const KILL_AFTER: Duration = Duration::from_secs(10);
