//! Describes in text and in JSON whether a server grants locks.

use std::time::Duration;

use tenure::{error::NodeError, inspect::NodeReport};

use super::trouble_of;
use crate::{failure::chain, json::Object, level::shortcomings};

/// Describes a server: one line says whether it grants locks, and further lines what it does not
/// offer. `tried_ttl` is the longest TTL that was tried, if the server may be closed for longer ones.
pub(super) fn lines(report: &NodeReport, tried_ttl: Option<Duration>) -> String {
    let first = match (&report.trouble, tried_ttl) {
        (Some(error), _) => trouble_of(error),
        (None, Some(ttl)) => format!(
            "{} grants locks with a TTL of up to {ttl:?}; check longer ones with --wait-all and \
             --max-ttl",
            report.node
        ),
        (None, None) => format!("{} grants locks", report.node),
    };
    [first].into_iter().chain(shortcomings(report)).map(|line| line + "\n").collect()
}

pub(super) fn json(report: &NodeReport) -> Object {
    let reason = report.trouble.as_ref().map(|error| chain(error));
    Object::new()
        .with("node", report.node.as_str())
        .with("votes", reason.is_none())
        .with("reason", reason.as_deref())
        .with("votes_in_ms", report.trouble.as_ref().and_then(votes_in_ms))
        .with("level", report.level.map(|level| level.to_string()))
        .with("eviction_policy", report.eviction_policy.as_deref())
}

/// Returns the time until a server grants locks again by itself, in milliseconds.
fn votes_in_ms(error: &NodeError) -> Option<u64> {
    u64::try_from(error.votes_in()?.as_millis()).ok()
}
