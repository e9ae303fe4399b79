//! `tenure status`.

use std::{panic::resume_unwind, thread};

use tenure::{
    Holder, Inspection, JobState, LockOptions, Renewal, Shares, Source, Waiter,
    blocking::{Client, Lock},
    error::InspectError,
    inspect::NodeReport,
    job::PastRun,
    list::ListOptions,
};

use super::{blocking_client, node};
use crate::{
    args::{LockArgs, StatusArgs},
    client::require_stores,
    duration::seconds,
    exit,
    failure::{Failure, chain, indeterminate, of_config},
    holder::{described_with_value, exact, of_retirement, of_share, with_outcome},
    json::Object,
    judgement::{
        Activity, Holding, Job, JobSchedule, Judgement, SECOND_LOOK, was_granted_between,
        was_granted_within,
    },
    level::shortcomings,
    lock_json::{with_holding, with_inspection, with_job},
    messages::one_line,
    output::show,
};

/// Prints the holder, the waiters, the job and, for a quorum, which servers grant locks.
///
/// # Errors
///
/// A [`Failure`] if the holder is unknown.
pub(crate) fn status(wanted: &StatusArgs) -> Result<u8, Failure> {
    let key = &wanted.lock.shown;
    let failed = |error| match error {
        InspectError::Config { error, .. } => of_config(&error),
        error => {
            indeterminate(&format!("could not determine whether the lock {key} is held"), &error)
        }
    };
    require_stores(&wanted.lock.server)?;
    let client = blocking_client(&wanted.lock)?;
    let lock = client.lock(wanted.lock.key.as_encoded_bytes());
    let mut lock = lock.with_options(wanted.lock.policy.lock_options());
    if let Some(longest) = wanted.max_ttl {
        let options = LockOptions::new().renewal(Renewal::Manual).ttl(longest).max_ttl(longest);
        lock = lock.with_options(options);
    }
    let (mut inspection, nodes, last_run) = asked(&lock, wanted.allow_stale);
    let nodes = nodes.map_err(failed)?;
    // List the servers only for a quorum, or if one has shortcomings. Otherwise the list says
    // nothing, since a single server is never closed as a quorum's may be.
    let names_the_servers =
        nodes.len() > 1 || nodes.iter().any(|node| !shortcomings(node).is_empty());
    let nodes = if names_the_servers { nodes } else { Vec::new() };
    let mut activity = Activity::default();
    if let Ok(inspection) = &mut inspection {
        activity.is_changing_hands = look_again(&lock, wanted.allow_stale, inspection);
        activity.overloaded = read_queue(&client, &lock, inspection, activity.is_changing_hands);
    }
    let (judgement, run_error) = judged(&lock, inspection.as_ref(), last_run);
    let judgement = Judgement { activity, ..judgement };
    let known = inspection.as_ref().ok();
    let text = if wanted.json {
        let object = json(&wanted.lock, known, &judgement);
        let object = match &run_error {
            Some(error) => object.with("last_run_error", error.as_str()),
            None if wanted.allow_stale => object,
            None => with_job(object, &judgement),
        };
        with_nodes(object, &nodes).line()
    } else {
        known.map(|inspection| words(&judgement, inspection)).unwrap_or_default()
            + &run_error.map(|error| format!("last run: unknown: {error}\n")).unwrap_or_default()
            + &judgement.job.as_ref().map(job_lines).unwrap_or_default()
            + &nodes.iter().map(|report| node::lines(report, None)).collect::<String>()
    };
    let shown = show(&text);
    inspection.map_err(failed)?;
    let code = match judgement.holding {
        Holding::Held => 0,
        Holding::Free => exit::NO,
        Holding::Blocked(_) | Holding::Unknown(_) => exit::UNKNOWN,
    };
    shown.map(|()| code)
}

/// The last run of the job that the lock protects, if there was one.
type LastRun = Result<Option<PastRun>, InspectError>;

/// Judges the lock and its job. Also returns the error if the lock could be read, but its last run
/// could not.
fn judged(
    lock: &Lock,
    inspection: Result<&Inspection, &InspectError>,
    last_run: LastRun,
) -> (Judgement, Option<String>) {
    let inspection = match inspection {
        Ok(inspection) => inspection,
        Err(error) => {
            let last_run = last_run.unwrap_or_default();
            return (Judgement::of(Err(chain(error)), last_run, JobSchedule::None), None);
        }
    };
    let last_run = match last_run {
        // Read an unfinished run again, since it may have ended before the lock was read.
        Ok(Some(run)) if run.state == JobState::Started => lock.last_run(),
        last_run => last_run,
    };
    let error = last_run.as_ref().err().map(|error| chain(error));
    let last_run = last_run.unwrap_or_default();
    // Only a job has a schedule, so other locks cost no further request.
    let schedule = match last_run {
        #[cfg(feature = "cron")]
        Some(_) => JobSchedule::of(&lock.schedule()),
        _ => JobSchedule::None,
    };
    (Judgement::of(Ok(inspection), last_run, schedule), error)
}

/// If the lock has just been granted, inspects it again after a pause, and replaces `inspection`.
/// Returns whether the lock has changed hands in between.
fn look_again(lock: &Lock, allow_stale: bool, inspection: &mut Inspection) -> bool {
    if !was_granted_within(inspection, SECOND_LOOK) {
        return false;
    }
    thread::sleep(SECOND_LOOK);
    let Ok(later) = inspect(lock, allow_stale) else { return false };
    let has_changed_hands = was_granted_between(inspection, &later);
    *inspection = later;
    has_changed_hands
}

fn inspect(lock: &Lock, allow_stale: bool) -> Result<Inspection, InspectError> {
    if allow_stale { lock.inspect_stale() } else { lock.inspect() }
}

/// Removes dead waiters from the inspection, and returns whether the lock is overloaded. Only a
/// listing reveals either. If the listing fails, all waiters stay.
fn read_queue(
    client: &Client,
    lock: &Lock,
    inspection: &mut Inspection,
    is_changing_hands: bool,
) -> Option<bool> {
    // An empty queue means no overload, unless the lock is changing hands: a hand-over may empty
    // the queue of an overloaded lock for a moment.
    if inspection.waiting? == 0 && !is_changing_hands {
        return Some(false);
    }
    if inspection.source != Source::Primary {
        return None;
    }
    let options = ListOptions::new().only([lock.key().ok()?.clone()]).granted_within(SECOND_LOOK);
    let listed = client.list(options).next().transpose().ok()?;
    let is_overloaded = listed.as_ref().is_some_and(|listed| listed.is_overloaded);
    let alive = listed.map(|listed| listed.inspection.waiters).unwrap_or_default();
    leave_out_dead_waiters(inspection, &alive);
    Some(is_overloaded)
}

/// Removes the waiters that are not in `alive`. On the server, a dead waiter stays in the queue
/// until the next release.
fn leave_out_dead_waiters(inspection: &mut Inspection, alive: &[Waiter]) {
    let before = inspection.waiters.len();
    // Compare the holders too, since under overload two waiters may have the same ticket (the time
    // by which the queue is ordered).
    inspection.waiters.retain(|waiter| {
        alive.iter().any(|one| one.ticket == waiter.ticket && one.holder == waiter.holder)
    });
    let dead = (before - inspection.waiters.len()) as u64;
    inspection.waiting = inspection.waiting.map(|count| count.saturating_sub(dead));
}

/// Reads the lock, the servers' reports and the last run concurrently, since a silent server delays
/// each request.
fn asked(
    lock: &Lock,
    allow_stale: bool,
) -> (Result<Inspection, InspectError>, Result<Vec<NodeReport>, InspectError>, LastRun) {
    thread::scope(|scope| {
        // With `--allow-stale`, skip the last run: only the lock itself is read at a replica.
        let last_run = scope.spawn(|| if allow_stale { Ok(None) } else { lock.last_run() });
        let nodes = scope.spawn(|| lock.nodes());
        let inspection = inspect(lock, allow_stale);
        let nodes = nodes.join().unwrap_or_else(|panic| resume_unwind(panic));
        (inspection, nodes, last_run.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

/// Describes the holder and the waiters.
fn words(judgement: &Judgement, inspection: &Inspection) -> String {
    let Judgement { holding, activity, .. } = judgement;
    let mut text = match holding {
        Holding::Held => {
            format!("held by {}", described_with_value(inspection).unwrap_or_default())
        }
        Holding::Blocked(reason) => format!("not held, but cannot be acquired: {reason}"),
        Holding::Free if activity.is_changing_hands => "in use, between two holders".to_owned(),
        Holding::Free | Holding::Unknown(_) => holding.id().to_owned(),
    };
    text += match inspection.source {
        Source::Primary => "",
        Source::Replica => ", according to a replica, which may be out of date",
        _ => ", unverified: this user has no write permission, so the server may be a replica",
    };
    text.push('\n');
    if inspection.has_leader {
        text += "leader: the holder has won an election, and keeps the lock for its whole term\n";
    }
    if activity.is_overloaded() {
        text += "overloaded: many callers time out, and those that wait in clients are not shown\n";
    }
    if activity.is_changing_hands {
        text += "changing hands: it was granted again between two reads\n";
    }
    if let Some(shares) = &inspection.shares {
        text += &share_lines(shares);
    }
    for waiter in &inspection.waiters {
        let since = inspection.waiting_for(waiter).map(|since| format!(" for {}", seconds(since)));
        let share = waiter.share.map(|share| format!(", {}", of_share(share))).unwrap_or_default();
        text += &format!("{} waits{}{share}\n", waiter.holder, since.unwrap_or_default());
    }
    let listed = u64::try_from(inspection.waiters.len()).unwrap_or(u64::MAX);
    let more = inspection.waiting.unwrap_or_default().saturating_sub(listed);
    if more > 0 {
        text += &format!("{more} more wait\n");
    }
    text
}

/// Describes the last, the missed and the next run.
fn job_lines(job: &Job) -> String {
    let mut text = String::new();
    match &job.last_run {
        Some(run) if job.is_retired() => {
            text += &format!("job: {} by {}\n", of_retirement(run), run.holder);
        }
        Some(run) => text += &format!("last run: {}\n", with_outcome(run, job.outcome)),
        None => {}
    }
    if job.is_overdue() == Some(true) {
        text += "next run: overdue, since a whole period has passed without a run\n";
    }
    let runs = match &job.schedule {
        JobSchedule::None => return text,
        JobSchedule::Unknown(error) => {
            return text + &format!("next run: unknown: {}\n", one_line(error));
        }
        JobSchedule::Known(runs) => runs,
    };
    if let Some(missed) = &runs.missed {
        text += &format!("missed run: {missed}\n");
    }
    let next = runs.next.as_deref().unwrap_or("never");
    let left = runs.next_in.map(|left| format!(", in {}", seconds(left))).unwrap_or_default();
    text + &format!("next run: {next}{left}, by '{}' in {}\n", runs.expression, runs.zone)
}

/// One line for each reader or permit holder.
fn share_lines(shares: &Shares) -> String {
    let mut text = String::new();
    for one in &shares.holders {
        let share = of_share(one.share);
        let left = seconds(one.ttl_left);
        text += &format!("{} holds it {share} (ends in {left} unless renewed)\n", one.holder);
    }
    let listed = u64::try_from(shares.holders.len()).unwrap_or(u64::MAX);
    let more = shares.count.saturating_sub(listed);
    if more > 0 {
        text += &format!("{more} more hold it\n");
    }
    text
}

fn json(lock: &LockArgs, inspection: Option<&Inspection>, judgement: &Judgement) -> Object {
    let object = Object::new().key(lock.key.as_encoded_bytes()).prefix(&lock.prefix);
    let object = match inspection {
        Some(inspection) => of_lock(object, inspection),
        None => object.with("held", None::<bool>),
    };
    with_holding(object, judgement)
}

fn with_nodes(object: Object, nodes: &[NodeReport]) -> Object {
    if nodes.is_empty() {
        return object;
    }
    object.objects("nodes", nodes.iter().map(node::json))
}

fn of_lock(object: Object, inspection: &Inspection) -> Object {
    let name =
        |holder: &Holder| if holder.is_foreign() { holder.with_value() } else { exact(holder) };
    let holder = inspection.held.as_ref().map(|held| name(&held.holder));
    with_inspection(object, inspection, holder.as_deref())
}
