//! Whether a primary's replicas have its locks. `counting` judges an address without `replicas=N`.

use super::{counting, settings};
use crate::{
    doctor::{
        Finding, Setup,
        facts::{Facts, Readings, ServerFacts},
        text::counted,
    },
    error::NodeErrorKind,
    phrase::{Phrase, phrase},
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
            phrase!(
                "connected_replicas",
                "it has {replicas}",
                replicas = counted(connected, "connected replica")
            )
        }
        _ => phrase!("too_few_answered", "too few have answered"),
    };
    let meaning = phrase!(
        "replicas_missing",
        "it grants no locks, because a grant waits for {replicas} and {lack}",
        replicas = counted(acknowledged, "replica"),
        lack
    );
    // Advise a lower `?replicas=N` only if fewer than N replicas exist. If some are merely down,
    // one of them could come back without the lock and be promoted.
    let count = server.replica_count();
    let is_uneven = count < acknowledged && facts.has_uneven_shards();
    let remedy = match server.known_replicas {
        Ok(_) if is_uneven => even_out(),
        Ok(_) if count < acknowledged => {
            phrase!(
                "add_replicas",
                "add replicas, or put `replicas={count}` into the address. {cost}",
                count,
                cost = cost()
            )
        }
        _ => {
            phrase!(
                "restore_fixed_replicas",
                "bring its replicas back, and keep ?replicas=N at the number of all replicas"
            )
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
        let meaning = phrase!(
            "waits_for_fewer",
            "it has {replicas}, but with ?replicas={acknowledged} a grant waits for fewer, so a \
             failover may make a second holder",
            replicas = counted(replicas, "replica"),
            acknowledged
        );
        let is_uneven = facts.has_uneven_shards();
        let wait_for_all = if is_uneven {
            even_out()
        } else {
            phrase!("set_replicas", "put `replicas={replicas}` into the address", replicas)
        };
        let remedy = phrase!(
            "remove_fixed_replicas",
            "remove ?replicas={acknowledged}, so that clients wait for all replicas that work; or \
             {wait_for_all}. {cost}",
            acknowledged,
            wait_for_all,
            cost = cost()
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
    let question = phrase!(
        "whether_replica_lacks_locks",
        "whether a replica without its locks may replace it"
    );
    let remedy = phrase!(
        "check_fixed_replicas",
        "check yourself that ?replicas=N counts all its replicas, also disconnected ones"
    );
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
            phrase!(
                "replica_may_move",
                "the cluster may permanently move a replica to another shard, and the shard that \
                 loses it then has too few for ?replicas=N, and grants no locks"
            ),
            settings::set(readings, "cluster-allow-replica-migration no"),
        ),
        Ok(_) => return None,
        Err(reason) => Finding::unknown(
            "replica_migration",
            phrase!(
                "whether_replica_may_move",
                "whether the cluster may move a replica to another shard"
            ),
            reason,
            settings::check(readings, settings::is("cluster-allow-replica-migration", "no")),
        ),
    };
    Some(settings::noted(readings, finding))
}

pub(super) fn writable_replica(readings: &Readings) -> Option<Finding> {
    let finding = match &readings.is_writable_replica {
        Ok(false) => return None,
        Ok(true) => Finding::warning(
            "writable_replica",
            phrase!(
                "writable_replica",
                "it would accept writes as a replica, and so still grant locks after a failover"
            ),
            settings::set(readings, "replica-read-only yes"),
        ),
        Err(reason) => Finding::unknown(
            "writable_replica",
            phrase!("whether_replica_grants", "whether it would still grant locks as a replica"),
            reason,
            settings::check(readings, settings::is("replica-read-only", "yes")),
        ),
    };
    Some(settings::noted(readings, finding))
}

/// The advice for shards with different numbers of replicas. An address has only one `replicas=N`
/// for all shards.
fn even_out() -> Phrase {
    phrase!(
        "even_out",
        "give all shards the same number of replicas, as by `CLUSTER REPLICATE` at a replica of a \
         shard that has too many, and keep ?replicas=N at that number"
    )
}

fn cost() -> Phrase {
    phrase!(
        "cost_of_fixed_replicas",
        "A fixed number of all replicas stops locks while any server is down, even after a \
         failover"
    )
}
