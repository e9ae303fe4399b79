//! `tenure ping`.

use std::{
    thread,
    time::{Duration, Instant},
};

use tenure::{
    Renewal,
    blocking::{Client, Lock},
    error::{InspectError, NodeError, NodeErrorKind},
    inspect::NodeReport,
};

use super::node;
use crate::{
    args::{DEFAULT_MAX_TTL, PingArgs, WaitForAll},
    client::connect,
    exit,
    failure::{Failure, indeterminate, of_config},
    holder::described,
    json::Object,
    output::show,
};

/// Tries at each server whether locks can be acquired there, and reports the result.
///
/// # Errors
///
/// A [`Failure`] if some locks cannot be acquired, or if the given key cannot be tried because it is held.
pub(crate) fn ping(wanted: &PingArgs, all: Option<WaitForAll>) -> Result<u8, Failure> {
    let client = Client::from(connect(&wanted.server)?);
    let lock = trial_lock(&client, wanted, OWN_KEY);
    let key = wanted.key.as_deref();
    if let Some(key) = key
        && let Some(holder) = lock.inspect().ok().as_ref().and_then(described)
    {
        let what =
            format!("cannot try the lock {}: it is held by {holder}", wanted.prefix.shown(key));
        return Err(Failure::new(exit::BUSY, what).hint("name a key that nobody locks"));
    }
    let reports = match all {
        Some(all) => wait_for_all(lock.clone(), all),
        None => lock.try_primaries(),
    };
    let reports = reports.map_err(|error| match error {
        InspectError::Config { error, .. } => of_config(&error),
        error => indeterminate("cannot check the servers", &error),
    })?;
    let of = reports.len();
    let granting = reports.iter().filter(|report| report.trouble.is_none()).count();
    // A quorum needs a majority. A cluster needs all shards, since each has locks of its own.
    let is_quorum = !reports.iter().any(|report| report.is_shard);
    let needed = if is_quorum { of / 2 + 1 } else { of };
    let are_enough = granting >= needed;
    show(&if wanted.json {
        let nodes = reports.iter().map(node::json);
        Object::new().with("available", are_enough).objects("nodes", nodes).line()
    } else {
        let tried_ttl = all.and_then(|all| all.max_ttl).unwrap_or(DEFAULT_MAX_TTL);
        // Only the servers of a quorum have markers. Without a majority, asking them again could
        // take another time limit.
        let open = (is_quorum && of > 1 && are_enough).then(|| open_for_every_ttl(&lock));
        let lines = reports.iter().map(|report| {
            let is_limited = open.as_ref().is_some_and(|open| !open.contains(&report.node));
            node::lines(report, is_limited.then_some(tried_ttl))
        });
        lines.collect()
    })?;
    let needed = if all.is_some() { of } else { needed };
    if granting >= needed {
        return Ok(0);
    }
    let what = match of {
        1 => "the server grants no locks".to_owned(),
        _ if is_quorum => {
            format!("{granting} of {of} servers grant locks, but {needed} are needed")
        }
        _ => format!("the locks of {} of {of} shards cannot be acquired", of - granting),
    };
    let mut troubles = reports.iter().filter_map(|report| report.trouble.as_ref());
    let code = if troubles.any(NodeError::is_bad_input) { exit::USAGE } else { exit::UNKNOWN };
    let failure = Failure::new(code, what);
    if key.is_none() && reports.iter().any(refuses_key) {
        return Err(failure.hint("if this user has other keys, name one: `tenure ping KEY`"));
    }
    Err(failure)
}

/// Repeats the trial until every server grants locks or the time is over. Returns the last reports.
fn wait_for_all(mut lock: Lock, all: WaitForAll) -> Result<Vec<NodeReport>, InspectError> {
    if let Some(longest) = all.max_ttl {
        lock = lock.renewal(Renewal::Manual).ttl(longest).max_ttl(longest);
    }
    let began = Instant::now();
    loop {
        let reports = lock.try_primaries()?;
        let troubles = || reports.iter().filter_map(|report| report.trouble.as_ref());
        let left = all.limit.saturating_sub(began.elapsed());
        if troubles().next().is_none() || troubles().any(NodeError::is_bad_input) || left.is_zero()
        {
            return Ok(reports);
        }
        thread::sleep(left.min(TRIAL_PAUSE));
    }
}

/// Names the servers of a quorum that are known to grant locks with any TTL. A server that may have
/// lost data grants only those whose TTL has passed since. This check writes nothing.
fn open_for_every_ttl(lock: &Lock) -> Vec<String> {
    let reports = lock.clone().max_ttl(LONGEST_TTL).nodes().unwrap_or_default();
    reports
        .into_iter()
        .filter(|report| report.trouble.is_none())
        .map(|report| report.node)
        .collect()
}

/// The lock with the user's key and prefix, or else with the subcommand's own key.
pub(super) fn trial_lock(client: &Client, wanted: &PingArgs, own_key: &[u8]) -> Lock {
    match &wanted.key {
        Some(key) => client.with_prefix(wanted.prefix.as_str()).lock(key.as_encoded_bytes()),
        None => client.lock(own_key),
    }
}

/// Whether the server refused the trial for lack of permission, in which case another key may work.
fn refuses_key(report: &NodeReport) -> bool {
    report.trouble.as_ref().is_some_and(|error| error.kind() == NodeErrorKind::NoPermission)
}

/// The key that is tried by default. Together with the keys that are derived from it, it matches
/// the pattern `tenure:*`, which users of locks may access.
const OWN_KEY: &[u8] = b"tenure:{ping}";

/// A TTL that stands for every TTL. It is as long as the longest period of a job.
const LONGEST_TTL: Duration = Duration::from_secs(366 * 86_400);

/// The pause between two trials, which is also the interval at which a waiter polls.
const TRIAL_PAUSE: Duration = Duration::from_millis(250);
