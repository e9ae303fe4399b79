//! Rules that check whether this user can acquire locks at the servers, and which features the
//! servers offer.

use crate::{
    doctor::{
        Finding, Setup,
        facts::{Facts, ServerFacts, Untried, host_and_port},
        text::counted,
    },
    error::NodeErrorKind,
    report::Level,
};

/// Judges the result of trying a lock at this server. `can_spare_one` says that locks work without
/// this server, which makes a failure only a warning.
pub(super) fn trial(server: &ServerFacts, can_spare_one: bool) -> Option<Finding> {
    use NodeErrorKind as Kind;
    if let Err(untried) = &server.trial {
        return Some(not_tried(untried));
    }
    let error = server.trouble()?;
    let id = match error.kind() {
        // `replication::missing` reports this failure.
        Kind::NotAcknowledged => return None,
        Kind::Unreachable | Kind::TimedOut | Kind::Disconnected => "unreachable",
        Kind::NoPermission => "permissions",
        Kind::SameServer => "duplicate_server",
        _ => "no_vote",
    };
    let reason = error.with_causes();
    let remedy = error.hint().unwrap_or("check the address, and the server's log");
    let finding = if can_spare_one {
        let meaning = format!("the quorum survives one failure fewer, because {reason}");
        Finding::warning(id, meaning, remedy)
    } else {
        Finding::critical(id, format!("it grants no locks, because {reason}"), remedy)
    };
    Some(finding.text("reason", &reason))
}

fn not_tried(untried: &Untried) -> Finding {
    let (reason, remedy) = match untried {
        Untried::NoKey => ("no key of the trial leads there", "try a key without a hash tag"),
        Untried::Denied => {
            ("this user may not try a lock", "run `tenure doctor` as a user that takes locks")
        }
    };
    Finding::unknown("permissions", "whether it grants locks", reason, remedy)
}

pub(super) fn migration(server: &ServerFacts) -> Option<Finding> {
    let slots = match server.shard.as_ref()? {
        Ok(shard) => &shard.open_slots,
        Err(reason) => {
            let question = "whether a migration blocks some of its locks";
            let remedy = "permit CLUSTER NODES, or run `redis-cli --cluster check` yourself";
            return Some(Finding::unknown("slot_migrating", question, reason, remedy));
        }
    };
    let first = *slots.first()?;
    let meaning = format!(
        "it has {} in migration, beginning with {first}, and no free lock there can be acquired \
         until that ends",
        counted(slots.len() as u64, "slot")
    );
    let remedy = format!(
        "wait if a resharding is running; otherwise run `redis-cli --cluster fix {}`",
        host_and_port(&server.name)
    );
    let finding = Finding::warning("slot_migrating", meaning, remedy);
    Some(finding.number("slots", slots.len()).number("first_slot", first))
}

pub(super) fn level(server: &ServerFacts) -> Option<Finding> {
    let trial = server.trial.as_ref().ok().filter(|trial| trial.trouble.is_none())?;
    let Some(level) = trial.level else {
        let question = "whether it notifies holders and waiters";
        return Some(Finding::unknown("level", question, "it did not answer in time", "try again"));
    };
    let meaning = format!("it is at level {level}; {}", level.lost()?);
    let rules = match level {
        Level::C if server.shard.is_some() => {
            format!("{CHANNELS} +ssubscribe +sunsubscribe +spublish {TRACKING}")
        }
        Level::C => format!("{CHANNELS} {TRACKING}"),
        Level::A | Level::B => TRACKING.to_owned(),
    };
    let remedy = format!(
        "run `ACL SETUSER NAME {rules}` for this user and save it (docs/acl.md), or connect \
         without the proxy"
    );
    Some(Finding::warning("level", meaning, remedy).text("level", &level.to_string()))
}

pub(super) fn quorum_size(facts: &Facts) -> Option<Finding> {
    let count = facts.servers.len();
    if facts.setup != Setup::Quorum || count % 2 == 1 {
        return None;
    }
    let meaning = format!(
        "{count} servers survive no more failures than {}, since {} of them must grant each lock",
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

const CHANNELS: &str = "&tenure:* +subscribe +unsubscribe +publish +pubsub";
const TRACKING: &str = "+client|tracking +client|caching";
