//! Describes a listed lock as a row of the table, and in JSON.

use std::time::Duration;

use tenure::{Inspection, TtlLeft, list::ListedLock};

use crate::{
    args::Prefix,
    duration::{ms, seconds},
    holder::{exact, in_short, members, of_retirement},
    json::Object,
    judgement::{Activity, Holding, Job, JobSchedule, Judgement},
    key_argument,
    lock_json::{with_holding, with_inspection, with_job},
};

/// The headings of the cells of [`row`].
pub(super) const HEADINGS: [&str; 10] = [
    "KEY",
    "KIND",
    "HOLDER",
    "HELD",
    "TTL",
    "WAITERS",
    "LONGEST WAIT",
    "LAST RUN",
    "NEXT RUN",
    "ACTIVITY",
];

/// The text shown for a holder that uses another library. A listing does not include such a lock's
/// value.
const FOREIGN: &str = "another library";

/// The cells for the lock with this name. A dash stands for what is unknown or does not apply.
pub(super) fn row(name: &[u8], lock: &ListedLock, judgement: &Judgement) -> [String; 10] {
    let inspection = &lock.inspection;
    let ttl = inspection.held.as_ref().map(|held| match held.ttl_left {
        TtlLeft::Ends(left) => seconds(left),
        TtlLeft::Never => "never".to_owned(),
    });
    let cells = [
        Some(key_argument::of(name)),
        Some(lock.kind.to_string()),
        holder(&judgement.holding, inspection),
        inspection.held_for().map(seconds),
        ttl,
        inspection.waiting.map(|count| waiters(count, judgement.activity)),
        longest_wait(inspection).map(seconds),
        judgement.job.as_ref().and_then(last_run),
        judgement.job.as_ref().and_then(next_run),
        activity(judgement.activity, inspection).map(str::to_owned),
    ];
    cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
}

/// The object for the lock with this name.
pub(super) fn json(
    name: &[u8],
    prefix: &Prefix,
    lock: &ListedLock,
    judgement: &Judgement,
) -> Object {
    let inspection = &lock.inspection;
    let holder = inspection.held.as_ref().map(|held| match &held.holder {
        holder if holder.is_foreign() => FOREIGN.to_owned(),
        holder => exact(holder),
    });
    let object = Object::new()
        .key(name)
        .prefix(prefix)
        .with("id", hex::encode(name))
        .with("kind", lock.kind.as_str());
    let object = with_holding(object, judgement);
    let object = if judgement.is_known() {
        with_inspection(object, inspection, holder.as_deref())
    } else {
        object.with("held", None::<bool>)
    };
    with_job(object.with("longest_wait_ms", longest_wait(inspection).map(ms)), judgement)
}

fn holder(holding: &Holding, inspection: &Inspection) -> Option<String> {
    let holder = match holding {
        Holding::Free => return None,
        Holding::Blocked(_) | Holding::Unknown(_) => return Some(holding.id().to_owned()),
        Holding::Held => &inspection.held.as_ref()?.holder,
    };
    Some(match &inspection.shares {
        Some(shares) => members(shares),
        None if holder.is_foreign() => FOREIGN.to_owned(),
        None => holder.to_string(),
    })
}

/// Formats the number of waiters. A `+` marks an overloaded lock, most of whose callers wait in
/// their clients.
fn waiters(count: u64, activity: Activity) -> String {
    if activity.is_overloaded() { format!("{count}+") } else { count.to_string() }
}

fn activity(activity: Activity, inspection: &Inspection) -> Option<&'static str> {
    if activity.is_overloaded() {
        return Some("overloaded");
    }
    if activity.is_changing_hands {
        return Some("changing hands");
    }
    inspection.has_leader.then_some("leader")
}

fn longest_wait(inspection: &Inspection) -> Option<Duration> {
    inspection.waiters.iter().filter_map(|waiter| inspection.waiting_for(waiter)).max()
}

/// What has become of the last run, and when it began.
fn last_run(job: &Job) -> Option<String> {
    let run = job.last_run.as_ref()?;
    if job.is_retired() {
        return Some(of_retirement(run));
    }
    let outcome = in_short(run, job.outcome);
    Some(match run.began_ago {
        Some(ago) => format!("{outcome}, began {} ago", seconds(ago)),
        None => outcome,
    })
}

/// The next scheduled time, and the latest one if that was missed.
fn next_run(job: &Job) -> Option<String> {
    let runs = match &job.schedule {
        JobSchedule::None => return job.is_overdue()?.then(|| "overdue".to_owned()),
        JobSchedule::Unknown(_) => return Some("unknown".to_owned()),
        JobSchedule::Known(runs) => runs,
    };
    let next = runs.next.as_deref().unwrap_or("never");
    Some(match &runs.missed {
        Some(missed) => format!("{next} (missed {missed})"),
        None => next.to_owned(),
    })
}
