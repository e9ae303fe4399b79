//! Whether a replica would keep the locks if it were promoted.

use std::time::Duration;

use super::{data, replication, settings, time};
use crate::{
    doctor::{
        Finding, Setup, Severity,
        facts::{Facts, Readings, ReplicaFacts, ServerFacts},
    },
    phrase::{Phrase, phrase, verbatim},
};

pub(super) fn judge(
    replica: &ReplicaFacts,
    primary: &ServerFacts,
    facts: &Facts,
    ttl: Duration,
) -> Vec<Finding> {
    let readings = match &replica.readings {
        // Without a cluster or sentinels, the address that a replica announces may not work from
        // this host. So report the replica as not examined, rather than as down.
        Err(reason) if !facts.fails_over() => return vec![not_examined(reason)],
        Ok(it) if !facts.fails_over() && it.is_linked == Ok(false) => {
            let reason = phrase!(
                "not_a_follower",
                "its address leads to no server that follows the primary"
            );
            return vec![not_examined(&reason)];
        }
        Err(reason) => return vec![silent(reason, facts)],
        Ok(readings) => readings,
    };
    let mut found = vec![
        link(readings, facts),
        primary.readings.as_ref().and_then(|primary| clock(readings, primary, ttl)),
        replication::writable_replica(readings),
        replication::migration(readings, primary, facts),
        data::eviction(readings),
    ];
    if facts.fails_over() {
        // Check the replica's persistence too: it could restart empty, and be promoted before it
        // has the data again.
        found.push(data::persistence(readings));
    }
    found.extend(readings.certificates.iter().map(time::certificate_expiry));
    // Lower critical findings to warnings, since no lock depends on a replica until it is promoted.
    let at_most_a_warning =
        |it: Finding| Finding { severity: it.severity.min(Severity::Warning), ..it };
    found.into_iter().flatten().map(at_most_a_warning).collect()
}

/// Returns a finding of the severity `Unknown` if a primary has replicas whose addresses are not
/// known, so that they could not be examined.
pub(super) fn unlisted(primary: &ServerFacts, facts: &Facts) -> Option<Finding> {
    if primary.replica_count() <= primary.replicas.len() as u64 {
        return None;
    }
    let remedy = match facts.setup {
        _ if matches!(primary.shard, Some(Ok(_))) => {
            phrase!("await_cluster", "try again when the cluster knows each replica")
        }
        Setup::Cluster => settings::permit("CLUSTER NODES"),
        Setup::Sentinel => {
            phrase!("permit_sentinel_replicas", "permit SENTINEL REPLICAS at the sentinels")
        }
        _ => check_yourself(),
    };
    let question =
        phrase!("whether_replicas_keep_locks", "whether all its replicas would keep the locks");
    let reason = phrase!("addresses_unknown", "not all have a known address");
    Some(Finding::unknown("replica_link", question, &reason, remedy))
}

fn not_examined(reason: &Phrase) -> Finding {
    let question =
        phrase!("whether_replica_keeps_locks", "whether this replica would keep the locks");
    Finding::unknown("replica_link", question, reason, check_yourself())
}

fn silent(reason: &Phrase, facts: &Facts) -> Finding {
    let meaning = phrase!(
        "replica_silent",
        "this replica could not serve locks after a failover, because {reason}",
        reason
    );
    let remedy = phrase!(
        "check_replica",
        "check that it is running, and accepts this login; {removal}",
        removal = removal(facts)
    );
    Finding::warning("unreachable", meaning, remedy).text("reason", reason.as_str())
}

fn link(readings: &Readings, facts: &Facts) -> Option<Finding> {
    match &readings.is_linked {
        Ok(true) => None,
        Ok(false) => Some(Finding::warning(
            "replica_link",
            phrase!(
                "replica_unlinked",
                "this replica does not receive its primary's writes, but may still be promoted"
            ),
            phrase!(
                "repair_link",
                "repair its link to the primary, as its log says; {removal}",
                removal = removal(facts)
            ),
        )),
        Err(reason) => {
            let question = phrase!(
                "whether_replica_linked",
                "whether this replica receives its primary's writes"
            );
            Some(Finding::unknown("replica_link", question, reason, settings::permit("INFO")))
        }
    }
}

/// Returns the advice on how to make a cluster or sentinels forget a replica.
fn removal(facts: &Facts) -> Phrase {
    let command = match facts.setup {
        Setup::Sentinel => {
            phrase!(
                "reset_sentinels",
                "`SENTINEL RESET {name}` at one sentinel after another",
                name = verbatim(&facts.master_name)
            )
        }
        _ => phrase!("forget_node", "`CLUSTER FORGET` with its id at each node"),
    };
    phrase!(
        "remove_replica",
        "to remove the replica, shut it down permanently and run {command}",
        command
    )
}

/// Warns if a replica's clock differs from its primary's. That matters since a replica receives
/// each key's expiry as an absolute time, by the primary's clock.
fn clock(replica: &Readings, primary: &Readings, ttl: Duration) -> Option<Finding> {
    let (replica, primary) = match (&replica.clock, &primary.clock) {
        (Ok(replica), Ok(primary)) => (replica, primary),
        (Err(reason), _) | (_, Err(reason)) => {
            let question = phrase!(
                "whether_clocks_agree",
                "whether this replica's clock agrees with its primary's"
            );
            let remedy = phrase!(
                "check_both_clocks",
                "permit TIME, or check yourself that NTP slews both clocks"
            );
            return Some(Finding::unknown("replica_clock", question, reason, remedy));
        }
    };
    let lead_ms = replica.ms.saturating_sub(primary.ms);
    let distance = Duration::from_millis(lead_ms.unsigned_abs());
    let error = Duration::from_millis(replica.error_ms + primary.error_ms);
    // Tolerate a difference of 1 % of the TTL, since a lease's drift allowance covers that much.
    // The tolerance stays between `MIN_NOTICED` and `MAX_ALLOWED`.
    if distance.saturating_sub(error) <= (ttl / 100).clamp(MIN_NOTICED, MAX_ALLOWED) {
        return None;
    }
    let direction = time::direction(lead_ms);
    let meaning = phrase!(
        "replica_clock",
        "this replica's clock is {distance} {direction} its primary's, so a failover to the server \
         that is ahead ends each lock that much early, and may make a second holder",
        distance,
        direction
    );
    let remedy = phrase!(
        "synchronize_clocks",
        "synchronise both clocks with NTP, and step one only while its server is a replica"
    );
    Some(Finding::warning("replica_clock", meaning, remedy).number("offset_ms", lead_ms))
}

fn check_yourself() -> Phrase {
    phrase!(
        "check_replicas",
        "check yourself that each replica follows the primary, and has its time"
    )
}

/// The lower bound of the tolerance for a difference between two clocks, however short the TTL is.
/// Clocks under NTP are closer than this.
const MIN_NOTICED: Duration = Duration::from_millis(50);

/// The upper bound of the tolerance for a difference between two clocks, since other locks may have
/// shorter TTLs than the given one.
const MAX_ALLOWED: Duration = Duration::from_secs(1);
