//! Whether a client that counts a primary's replicas itself waits for all of them. The facts are
//! what the doctor's own client has counted, so no rule about counting is repeated here.

use crate::{
    doctor::{
        Finding,
        facts::{Readings, ServerFacts},
        text::counted,
    },
    phrase::{Phrase, phrase},
};

/// How many replicas the client counts at this primary; `None` if that is not known.
pub(super) fn count(server: &ServerFacts) -> Option<u64> {
    Some(server.confirmers()?.counted.as_ref()?.len() as u64)
}

/// The finding for a trial that the counted replicas have not confirmed.
pub(super) fn unconfirmed(server: &ServerFacts) -> Finding {
    let count = count(server).unwrap_or(0);
    let meaning =
        phrase!("unconfirmed", "it grants no locks, because its replicas do not confirm them");
    let remedy = phrase!(
        "restore_counted_replicas",
        "wait if a failover is under way; otherwise bring its replicas back, and check that the \
         address lists only sentinels that run, if it lists any"
    );
    let finding = Finding::critical("replicas_missing", meaning, remedy);
    finding.number("acknowledged", count).text("counted", "yes")
}

/// Warns if a failover could promote a replica that the client does not wait for.
pub(super) fn loss(server: &ServerFacts, readings: &Readings) -> Option<Finding> {
    if server.confirmers().is_some_and(|it| it.lacks_wait) {
        return Some(no_wait());
    }
    if server.confirmers().is_some_and(|it| it.has_uncountable) {
        return Some(uncountable());
    }
    // Leave out the primary's own number, which includes migration tools.
    let known = server.known_replicas.clone().unwrap_or_default();
    let replicas = known.max(server.replicas.len() as u64);
    match (count(server), &readings.replicas) {
        (Some(count), _) if count < replicas => Some(uncounted(replicas, count)),
        (_, Err(reason)) if !server.is_alone() => Some(unknown(
            reason,
            phrase!(
                "permit_info_for_replicas",
                "permit INFO; without it, clients find replicas only through WAIT, which protects \
                 against fewer failovers (SAFETY.md)"
            ),
        )),
        (None, _) if replicas > 0 => Some(unknown(
            &phrase!("not_tried", "no lock was tried there"),
            phrase!("run_as_locking_user", "run `tenure doctor` as a user that takes locks"),
        )),
        _ => None,
    }
}

fn no_wait() -> Finding {
    let meaning = phrase!(
        "no_wait",
        "it has replicas, but refuses WAIT or does not wait, so a failover may make a second \
         holder"
    );
    let remedy = phrase!(
        "permit_wait",
        "add +wait to this user's ACL (docs/acl.md), or connect without the proxy"
    );
    Finding::warning("no_wait", meaning, remedy)
}

fn uncountable() -> Finding {
    let meaning = phrase!(
        "uncountable_replicas",
        "its INFO does not show which writes its replicas have, so clients wait for none, and a \
         failover may make a second holder"
    );
    let remedy = phrase!(
        "set_one_replica",
        "put `replicas=1` into the address if it has a replica, or else `replicas=0`"
    );
    Finding::warning("replica_loss", meaning, remedy)
}

fn uncounted(replicas: u64, count: u64) -> Finding {
    let meaning = phrase!(
        "uncounted_replicas",
        "it has {replicas}, but clients count only {count}, so a failover may make a second holder",
        replicas = counted(replicas, "replica"),
        count
    );
    let remedy = phrase!(
        "repair_replicas",
        "repair or remove each replica that is down or lags, and wait for one that still loads its \
         copy"
    );
    let finding = Finding::warning("replica_loss", meaning, remedy);
    finding.number("replicas", replicas).number("acknowledged", count).text("counted", "yes")
}

fn unknown(reason: &Phrase, remedy: Phrase) -> Finding {
    let question = phrase!(
        "whether_clients_wait",
        "whether clients wait for each replica that may replace it"
    );
    Finding::unknown("replica_loss", question, reason, remedy)
}
