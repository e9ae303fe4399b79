//! Describes a listed lock as a row of the table, and in JSON.

use std::time::Duration;

use tenure::{Inspection, JobState, ListedLock, PastRun, TtlLeft};

use crate::{
    args::Prefix,
    duration::{ms, seconds},
    holder::{exact, members},
    json::Object,
    key_argument,
    lock_json::{of_past_run, with_inspection},
};

/// The headings of the cells of [`row`].
pub(super) const HEADINGS: [&str; 8] =
    ["KEY", "KIND", "HOLDER", "HELD", "TTL", "WAITERS", "LONGEST WAIT", "LAST RUN"];

/// Stands for a holder of another library. A listing does not have its value.
const FOREIGN: &str = "another library";

/// The cells for the lock with this name. A dash stands for what is unknown or does not apply.
pub(super) fn row(name: &[u8], lock: &ListedLock) -> [String; 8] {
    let inspection = &lock.inspection;
    let ttl = inspection.held.as_ref().map(|held| match held.ttl_left {
        TtlLeft::Ends(left) => seconds(left),
        TtlLeft::Never => "never".to_owned(),
    });
    let cells = [
        Some(key_argument::of(name)),
        Some(lock.kind.to_string()),
        holder(inspection),
        inspection.held_for().map(seconds),
        ttl,
        inspection.waiting.map(|count| count.to_string()),
        longest_wait(inspection).map(seconds),
        lock.last_run.as_ref().map(|run| last_run(run, inspection.held.is_some())),
    ];
    cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
}

/// The object for the lock with this name.
pub(super) fn json(name: &[u8], prefix: &Prefix, lock: &ListedLock) -> Object {
    let inspection = &lock.inspection;
    let holder = inspection.held.as_ref().map(|held| match &held.holder {
        holder if holder.is_foreign() => FOREIGN.to_owned(),
        holder => exact(holder),
    });
    let object = Object::new()
        .key(name)
        .prefix(prefix)
        .text("id", Some(&key_argument::hex(name)))
        .text("kind", Some(lock.kind.as_str()));
    with_inspection(object, inspection, holder.as_deref())
        .number("longest_wait_ms", longest_wait(inspection).map(ms))
        .object("last_run", lock.last_run.as_ref().map(of_past_run))
}

fn holder(inspection: &Inspection) -> Option<String> {
    let holder = &inspection.held.as_ref()?.holder;
    Some(match &inspection.shares {
        Some(shares) => members(shares),
        None if holder.is_foreign() => FOREIGN.to_owned(),
        None => holder.to_string(),
    })
}

fn longest_wait(inspection: &Inspection) -> Option<Duration> {
    inspection.waiters.iter().filter_map(|waiter| inspection.waiting_for(waiter)).max()
}

/// How the run ended, and when it began.
fn last_run(run: &PastRun, is_held: bool) -> String {
    let end = match run.state {
        JobState::Started if is_held => "running".to_owned(),
        JobState::Started => "did not finish".to_owned(),
        JobState::Succeeded { .. } => "succeeded".to_owned(),
        JobState::Failed { code: Some(code), .. } => format!("failed with code {code}"),
        JobState::Failed { .. } => "failed".to_owned(),
        _ => "unknown".to_owned(),
    };
    match run.began_ago {
        Some(ago) => format!("{end}, began {} ago", seconds(ago)),
        None => end,
    }
}
