//! The errors and warnings about a primary's replicas and evictions.

use tenure_core::{eviction::Pressure, replicas::Warning};

use crate::{
    error::{NodeError, NodeErrorKind, Remedy},
    event::{self, NodeWarning},
    node::redis::server::Server,
};

pub(super) fn unconfirmed(server: &Server) -> NodeError {
    let error = server.error(NodeErrorKind::NotAcknowledged);
    error.reworded(None, UNCONFIRMED_ADVICE).remedied_by(Remedy::AwaitReplicas)
}

pub(super) fn replaced(server: &Server) -> NodeError {
    let error = server.error(NodeErrorKind::Down).reworded(
        Some("leads to a primary that has just been replaced"),
        "try again, and stop or demote that server",
    );
    error.remedied_by(Remedy::AwaitReplicas)
}

pub(super) fn refused_wait(refusal: NodeError) -> NodeError {
    refusal.reworded(
        Some("refuses WAIT, which ?replicas=N needs"),
        "permit WAIT, or set ?replicas=0 in the address",
    )
}

pub(super) fn denied_wait(refusal: NodeError) -> NodeError {
    refusal.reworded(
        Some("has replicas, but does not let this user wait for them"),
        "add +wait to the user's ACL, or let a failover lose locks and commits with ?replicas=0",
    )
}

pub(super) fn warn_of_replicas(server: &Server, warning: &Warning) {
    let warn = |kind, advice: &str| event::node_warning(&server.name, kind, advice);
    match warning {
        Warning::GaveUp(names) => {
            let names: Vec<_> = names.iter().map(ToString::to_string).collect();
            warn(NodeWarning::ReplicaGivenUp, &format!("{}; {GAVE_UP}", names.join(", ")));
        }
        Warning::Stalled => warn(NodeWarning::StalledReplicas, STALLED),
        Warning::NoWait => warn(NodeWarning::NoWait, NO_WAIT),
        Warning::Uncountable => warn(NodeWarning::NoWait, UNCOUNTABLE),
        Warning::Slow => warn(NodeWarning::SlowReplicas, SLOW),
    }
}

const UNCONFIRMED_ADVICE: &str = "a failover may be under way, so try again; if this lasts, check \
                                  the replicas and any sentinels, or set ?replicas=N";

const GAVE_UP: &str = "a failover to it can lose locks and commits, so check that replica";
const STALLED: &str = "no lock is granted or renewed until one answers, a failover ends, or they \
                       are given up; check the replicas and any sentinels";
const NO_WAIT: &str = "a failover can lose locks and commits; permit WAIT and INFO (+wait and +info \
                       in an ACL), or accept that with ?replicas=0";
const UNCOUNTABLE: &str = "INFO does not show which writes they have, so a failover can lose locks \
                           and commits; set ?replicas=1 if the server has a replica, or else \
                           ?replicas=0";
const SLOW: &str = "they keep taking over 20 ms; if a distant one is never promoted, set \
                    ?replicas=N to the number of the others";

pub(super) fn evicting(server: &Server, pressure: Pressure) -> NodeError {
    let error = server.error(NodeErrorKind::OutOfMemory);
    error.reworded(Some(EVICTS), LOCK_ADVICE).with_source(cause(pressure))
}

pub(super) fn evicted_record(server: &Server, policy: &str) -> NodeError {
    let error = server.error(NodeErrorKind::OutOfMemory);
    let error = error.reworded(Some("has evicted keys, perhaps the job's record"), JOB_ADVICE);
    let cause = format!("its maxmemory-policy is {policy}");
    error.with_source(cause).remedied_by(Remedy::ChangeSetting)
}

pub(super) fn warn_of_policy(server: &Server, policy: &str) {
    let words = format!("its maxmemory-policy is {policy}; set it to noeviction");
    event::node_warning(&server.name, NodeWarning::Evicts, &words);
}

/// Warns that locks begin to be refused, since a call that waits shows no error.
pub(super) fn warn_of_refusals(server: &Server, pressure: Pressure) {
    let words = format!("the server {EVICTS}: {}; {LOCK_ADVICE}", cause(pressure));
    event::node_warning(&server.name, NodeWarning::Evicting, &words);
}

const fn cause(pressure: Pressure) -> &'static str {
    match pressure {
        Pressure::Full => "it uses over 90 % of its maxmemory",
        Pressure::LimitHidden => "it has evicted some, and does not show its maxmemory",
        Pressure::Rising => "it has evicted some within the last minute",
    }
}

const EVICTS: &str = "is out of memory and evicts keys, so it could grant a lock that is held";
const LOCK_ADVICE: &str = "set its maxmemory-policy to noeviction, use another server, or take \
                           the risk with ?eviction=accept";
const JOB_ADVICE: &str = "force the job if it has not run; for later runs, set maxmemory-policy \
                          to noeviction, use another server, or take the risk with \
                          ?eviction=accept";
