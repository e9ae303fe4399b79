//! Whether this user gets locks at the servers, and at which level.

use crate::{
    doctor::{
        Finding, Setup,
        facts::{Facts, Readings, ServerFacts},
    },
    error::NodeErrorKind,
    report::Level,
};

/// `can_spare_one`: locks work without this server.
pub(super) fn trial(server: &ServerFacts, can_spare_one: bool) -> Option<Finding> {
    use NodeErrorKind as Kind;
    let Some(trial) = &server.trial else {
        let question = "whether it grants locks to this user";
        let reason = "the key's hash tag leads to another primary";
        let remedy = "try a key without a hash tag";
        return Some(Finding::unknown("permissions", question, reason, remedy));
    };
    let error = trial.trouble.as_ref()?;
    let id = match error.kind() {
        Kind::Unreachable | Kind::TimedOut | Kind::Disconnected => "unreachable",
        Kind::NoPermission => "permissions",
        Kind::SameServer => "duplicate_server",
        _ => "no_vote",
    };
    let reason = error.with_causes();
    let remedy = error.hint().unwrap_or("check the address, and the server's log");
    let finding = if can_spare_one {
        Finding::warning(id, format!("the quorum survives one failure fewer: {reason}"), remedy)
    } else {
        Finding::critical(id, format!("it grants no locks: {reason}"), remedy)
    };
    Some(finding.text("reason", &reason))
}

pub(super) fn wait(readings: &Readings) -> Option<Finding> {
    let reason = readings.wait_refusal.as_ref()?;
    let meaning = format!("it grants no locks with ?replicas=N: {reason}");
    let remedy = "permit WAIT (+wait), or remove ?replicas=N from the address";
    Some(Finding::critical("permissions", meaning, remedy).text("reason", reason))
}

pub(super) fn level(server: &ServerFacts) -> Option<Finding> {
    let trial = server.trial.as_ref().filter(|trial| trial.trouble.is_none())?;
    let Some(level) = trial.level else {
        let question = "whether it notifies holders and waiters";
        return Some(Finding::unknown("level", question, "it did not answer in time", "try again"));
    };
    let meaning = format!("it is at level {level}: {}", level.lost()?);
    let remedy = match level {
        Level::C => {
            "permit the channels tenure:* with SUBSCRIBE and PUBLISH (docs/acl.md), or connect \
             without the proxy"
        }
        Level::A | Level::B => {
            "permit CLIENT TRACKING and CLIENT CACHING (docs/acl.md), or connect without the proxy"
        }
    };
    Some(Finding::warning("level", meaning, remedy).text("level", &level.to_string()))
}

pub(super) fn quorum_size(facts: &Facts) -> Option<Finding> {
    let count = facts.servers.len();
    if facts.setup != Setup::Quorum || count % 2 == 1 {
        return None;
    }
    let meaning = format!(
        "{count} servers survive no more failures than {}, since {} of them must vote",
        count.saturating_sub(1),
        count / 2 + 1
    );
    let remedy = "use an odd number of servers, such as three or five";
    Some(Finding::warning("quorum_size", meaning, remedy).number("servers", count))
}

pub(super) fn address(warning: &str) -> Finding {
    let remedy = "change the address, or the file that it names";
    Finding::warning("address", warning, remedy).text("reason", warning)
}
