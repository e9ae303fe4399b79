//! Whether a primary's replicas have its locks. `counting` judges an address without `replicas=N`.

use super::{counting, settings};
use crate::{
    doctor::{
        Finding, Setup,
        facts::{Facts, Readings, ServerFacts},
        text::counted,
    },
    error::NodeErrorKind,
};

/// Reports a primary at which too few replicas acknowledge a grant. Besides the number of connected
/// replicas, it checks whether the trial lock went unacknowledged, since a replica that hangs is
/// still shown as connected.
pub(super) fn missing(server: &ServerFacts, facts: &Facts) -> Option<Finding> {
    let has_failed = server.trouble().is_some_and(|it| it.kind() == NodeErrorKind::NotAcknowledged);
    let Some(acknowledged) = facts.fixed_replicas else {
        return has_failed.then(|| counting::unconfirmed(server));
    };
    let connected = server.connected_replicas();
    if !has_failed && connected.is_none_or(|connected| connected >= acknowledged) {
        return None;
    }
    let lack = match connected {
        Some(connected) if connected < acknowledged => {
            format!("it has {}", counted(connected, "connected replica"))
        }
        _ => "too few have answered".to_owned(),
    };
    let meaning = format!(
        "it grants no locks, because a grant waits for {} and {lack}",
        counted(acknowledged, "replica")
    );
    // Advise a lower `?replicas=N` only if fewer than N replicas exist. If some are merely down,
    // one of them could come back without the lock and be promoted.
    let count = server.replica_count();
    let is_uneven = count < acknowledged && facts.has_uneven_shards();
    let remedy = match server.known_replicas {
        Ok(_) if is_uneven => EVEN_OUT.to_owned(),
        Ok(_) if count < acknowledged => {
            format!("add replicas, or put `replicas={count}` into the address. {COST}")
        }
        _ => {
            "bring its replicas back, and keep ?replicas=N at the number of all replicas".to_owned()
        }
    };
    let mut finding = Finding::critical("replicas_missing", meaning, remedy);
    if is_uneven {
        finding = finding.text("uneven", "yes");
    }
    if let Some(connected) = connected {
        finding = finding.number("replicas", connected);
    }
    if server.known_replicas.is_ok() {
        finding = finding.number("known_replicas", count);
    }
    Some(finding.number("acknowledged", acknowledged))
}

/// Warns if a failover could promote a replica that lacks a lock. That is possible if the primary
/// has more replicas, connected or not, than must acknowledge a grant. Replicas that can never be
/// promoted are included, since one may acknowledge instead of the replica that is promoted.
pub(super) fn loss(server: &ServerFacts, readings: &Readings, facts: &Facts) -> Option<Finding> {
    let Some(acknowledged) = facts.fixed_replicas else { return counting::loss(server, readings) };
    let replicas = server.replica_count();
    if replicas > acknowledged {
        let meaning = format!(
            "it has {}, but with ?replicas={acknowledged} a grant waits for fewer, so a failover \
             may make a second holder",
            counted(replicas, "replica")
        );
        let is_uneven = facts.has_uneven_shards();
        let wait_for_all = if is_uneven {
            EVEN_OUT.to_owned()
        } else {
            format!("put `replicas={replicas}` into the address")
        };
        let remedy = format!(
            "remove ?replicas={acknowledged}, so that clients wait for all replicas that work; or \
             {wait_for_all}. {COST}"
        );
        let mut finding = Finding::warning("replica_loss", meaning, remedy);
        if is_uneven {
            finding = finding.text("uneven", "yes");
        }
        return Some(finding.number("replicas", replicas).number("acknowledged", acknowledged));
    }
    let reason = match (&server.known_replicas, &readings.replicas) {
        (Err(_), Err(reason)) => reason,
        (Err(reason), Ok(_)) if acknowledged > 0 => reason,
        _ => return None,
    };
    let question = "whether a replica without its locks may replace it";
    let remedy = "check yourself that ?replicas=N counts all its replicas, also disconnected ones";
    Some(Finding::unknown("replica_loss", question, reason, remedy))
}

/// Warns if replica migration could leave this shard with too few replicas. When all replicas of
/// another shard have failed, a cluster moves one there, and never moves it back. `readings` may be
/// those of a replica, or of the shard's primary, since that may become a replica.
pub(super) fn migration(
    readings: &Readings,
    shard: &ServerFacts,
    facts: &Facts,
) -> Option<Finding> {
    let is_fixed = facts.fixed_replicas.is_some_and(|count| count > 0);
    if facts.setup != Setup::Cluster || !is_fixed || facts.servers.len() < 2 {
        return None;
    }
    let finding = match &readings.migration_barrier {
        Ok(Some(barrier)) if *barrier < shard.replica_count() => Finding::warning(
            "replica_migration",
            "the cluster may permanently move a replica to another shard, and the shard that loses \
             it then has too few for ?replicas=N, and grants no locks",
            settings::set(readings, "cluster-allow-replica-migration no"),
        ),
        Ok(_) => return None,
        Err(reason) => Finding::unknown(
            "replica_migration",
            "whether the cluster may move a replica to another shard",
            reason,
            &settings::check(readings, "cluster-allow-replica-migration is no"),
        ),
    };
    Some(settings::noted(readings, finding))
}

pub(super) fn writable_replica(readings: &Readings) -> Option<Finding> {
    let finding = match &readings.is_writable_replica {
        Ok(false) => return None,
        Ok(true) => Finding::warning(
            "writable_replica",
            "it would accept writes as a replica, and so still grant locks after a failover",
            settings::set(readings, "replica-read-only yes"),
        ),
        Err(reason) => Finding::unknown(
            "writable_replica",
            "whether it would still grant locks as a replica",
            reason,
            &settings::check(readings, "replica-read-only is yes"),
        ),
    };
    Some(settings::noted(readings, finding))
}

/// The advice for shards with different numbers of replicas. An address has only one `replicas=N`
/// for all shards.
const EVEN_OUT: &str = "give all shards the same number of replicas, as by `CLUSTER REPLICATE` at a \
    replica of a shard that has too many, and keep ?replicas=N at that number";

const COST: &str = "A fixed number of all replicas stops locks while any server is down, even \
    after a failover";
