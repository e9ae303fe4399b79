//! Describes the state of a lock in JSON.

use tenure::{Inspection, JobState, Share, Shares, Source, job::PastRun};

use crate::{
    duration::ms,
    json::Object,
    judgement::{Activity, Job, Judgement, ScheduledRuns},
};

/// Appends `state`, `reason` if the lock is neither held nor free, and its activity.
pub(crate) fn with_holding(object: Object, judgement: &Judgement) -> Object {
    let Judgement { holding, activity, .. } = judgement;
    let object = object.with("state", holding.id()).with("reason", holding.reason());
    with_activity(object, *activity)
}

pub(crate) fn with_activity(object: Object, activity: Activity) -> Object {
    object
        .with("overloaded", activity.overloaded)
        .with("changing_hands", activity.is_changing_hands)
}

/// Appends the job that the lock protects.
pub(crate) fn with_job(object: Object, judgement: &Judgement) -> Object {
    let job = judgement.job.as_ref();
    let object =
        object.with("job", job.map(of_job)).with("last_run", judgement.last_run().map(of_past_run));
    if let Some(runs) = judgement.scheduled_runs() {
        return object.with("schedule", of_schedule(runs));
    }
    match job.and_then(|job| job.schedule.error()) {
        Some(error) => object.with("schedule_error", error),
        None => object,
    }
}

fn of_job(job: &Job) -> Object {
    Object::new()
        .with("state", job.outcome.id())
        .with("failed", job.has_failed())
        .with("missed", job.has_missed())
        .with("overdue", job.is_overdue())
        .with("retired", job.is_retired())
}

fn of_schedule(runs: &ScheduledRuns) -> Object {
    Object::new()
        .with("cron", runs.expression.as_str())
        .with("tz", runs.zone.as_str())
        .with("next", runs.next.as_deref())
        .with("next_in_ms", runs.next_in.map(ms))
        .with("missed", runs.missed.is_some())
        .with("missed_at", runs.missed.as_deref())
}

/// The record of the last run of a job.
fn of_past_run(run: &PastRun) -> Object {
    let (state, took, code) = match run.state {
        JobState::Started => ("started", None, None),
        JobState::Succeeded { took } => ("succeeded", Some(took), Some(0)),
        JobState::Failed { took, code } => ("failed", Some(took), code),
        _ => ("unknown", None, None),
    };
    Object::new()
        .with("state", state)
        .with("holder", run.holder.decoded())
        .with("began_ms_ago", run.began_ago.map(ms))
        .with("took_ms", took.map(ms))
        .with("exit_code", code.and_then(|code| u64::try_from(code).ok()))
        .with("attempt", run.attempt)
        .with("fence", run.fencing_token.get())
}

/// Appends the state of a lock. `holder` names its holder, if there is one.
pub(crate) fn with_inspection(
    object: Object,
    inspection: &Inspection,
    holder: Option<&str>,
) -> Object {
    let Inspection { held, last_number, fault, waiters, waiting, source, .. } = inspection;
    let left = held.as_ref().and_then(|held| held.ttl_left.get());
    // Report no hold time for shares, since the last fencing token only says when the latest share
    // began.
    let since = if inspection.shares.is_some() { None } else { inspection.held_for() };
    let waiters = waiting.map(|_| {
        waiters.iter().map(|waiter| {
            let object = Object::new()
                .holder("holder", Some(&waiter.holder))
                .with("waiting_ms", inspection.waiting_for(waiter).map(ms));
            match waiter.share {
                Some(share) => with_terms(object, share),
                None => object,
            }
        })
    });
    let source = match source {
        Source::Primary => "primary",
        Source::Replica => "replica",
        _ => "unverified",
    };
    let object = object
        .with("held", held.is_some())
        .with("holder", holder)
        .with("foreign", held.as_ref().is_some_and(|held| held.holder.is_foreign()))
        .with("ttl_ms", left.map(ms))
        .with("held_ms", since.map(ms))
        .with("last_fence", last_number.map(tenure::FencingToken::get))
        .with("fault", fault.map(|fault| fault.to_string()))
        .with("source", source)
        .with("waiting", *waiting)
        .with("waiters", waiters.map(Iterator::collect::<Vec<_>>));
    let object = if inspection.has_leader { object.with("leader", true) } else { object };
    match &inspection.shares {
        Some(shares) => with_shares(object, shares),
        None => object,
    }
}

fn with_shares(object: Object, shares: &Shares) -> Object {
    let holders = shares.holders.iter().map(|one| {
        let object = Object::new().holder("holder", Some(&one.holder));
        with_terms(object, one.share).with("ttl_ms", ms(one.ttl_left))
    });
    object
        .with("share_count", shares.count)
        .with("permits_in_use", shares.permits_in_use)
        .objects("shares", holders)
}

/// Appends the permits and the limit of a share.
pub(crate) fn with_terms(object: Object, share: Share) -> Object {
    let limit = if share == Share::READER { None } else { Some(share.limit()) };
    object.with("permits", share.permits()).with("limit", limit)
}
