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
    let object = object.text("state", Some(holding.id())).text("reason", holding.reason());
    with_activity(object, *activity)
}

pub(crate) fn with_activity(object: Object, activity: Activity) -> Object {
    object
        .flag_or_null("overloaded", activity.overloaded)
        .flag("changing_hands", activity.is_changing_hands)
}

/// Appends the job that the lock protects.
pub(crate) fn with_job(object: Object, judgement: &Judgement) -> Object {
    let job = judgement.job.as_ref();
    let object = object
        .object("job", job.map(of_job))
        .object("last_run", judgement.last_run().map(of_past_run));
    if let Some(runs) = judgement.scheduled_runs() {
        return object.object("schedule", Some(of_schedule(runs)));
    }
    match job.and_then(|job| job.schedule.error()) {
        Some(error) => object.text("schedule_error", Some(error)),
        None => object,
    }
}

fn of_job(job: &Job) -> Object {
    Object::new()
        .text("state", Some(job.outcome.id()))
        .flag_or_null("failed", job.has_failed())
        .flag_or_null("missed", job.has_missed())
        .flag_or_null("overdue", job.is_overdue())
        .flag("retired", job.is_retired())
}

fn of_schedule(runs: &ScheduledRuns) -> Object {
    Object::new()
        .text("cron", Some(&runs.expression))
        .text("tz", Some(&runs.zone))
        .text("next", runs.next.as_deref())
        .number("next_in_ms", runs.next_in.map(ms))
        .flag("missed", runs.missed.is_some())
        .text("missed_at", runs.missed.as_deref())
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
        .text("state", Some(state))
        .text("holder", Some(&run.holder.decoded()))
        .number("began_ms_ago", run.began_ago.map(ms))
        .number("took_ms", took.map(ms))
        .number("exit_code", code.and_then(|code| u64::try_from(code).ok()))
        .number("attempt", Some(run.attempt))
        .number("fence", Some(run.fencing_token))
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
                .number("waiting_ms", inspection.waiting_for(waiter).map(ms));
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
        .flag("held", held.is_some())
        .text("holder", holder)
        .flag("foreign", held.as_ref().is_some_and(|held| held.holder.is_foreign()))
        .number("ttl_ms", left.map(ms))
        .number("held_ms", since.map(ms))
        .number("last_fence", last_number.map(tenure::FencingToken::get))
        .text("fault", fault.map(|fault| fault.to_string()).as_deref())
        .text("source", Some(source))
        .number("waiting", *waiting)
        .objects_or_null("waiters", waiters);
    let object = if inspection.has_leader { object.flag("leader", true) } else { object };
    match &inspection.shares {
        Some(shares) => with_shares(object, shares),
        None => object,
    }
}

fn with_shares(object: Object, shares: &Shares) -> Object {
    let holders = shares.holders.iter().map(|one| {
        let object = Object::new().holder("holder", Some(&one.holder));
        with_terms(object, one.share).number("ttl_ms", Some(ms(one.ttl_left)))
    });
    object
        .number("share_count", Some(shares.count))
        .number("permits_in_use", Some(shares.permits_in_use))
        .objects("shares", holders)
}

/// Appends the permits and the limit of a share.
pub(crate) fn with_terms(object: Object, share: Share) -> Object {
    let limit = if share == Share::READER { None } else { Some(share.limit()) };
    object.number("permits", Some(share.permits())).number("limit", limit)
}
