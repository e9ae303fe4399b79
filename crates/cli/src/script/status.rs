//! `tenure status`.

use std::{panic::resume_unwind, thread};

use tenure::{
    InspectError, Inspection, LockOptions, NodeReport, PastRun, Renewal, Shares, Source,
    blocking::Lock,
};

#[cfg(feature = "cron")]
use super::schedule::JobSchedule;
use super::{blocking_lock, node};
use crate::{
    args::{LockArgs, StatusArgs},
    duration::seconds,
    exit,
    failure::{Failure, chain, indeterminate, of_config},
    holder::{described, exact, of_run, of_share},
    json::Object,
    level::shortcomings,
    lock_json::{of_past_run, with_inspection},
    output::show,
};

/// Prints the holder, the waiters and, with several servers, which of them vote.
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
    let mut lock = blocking_lock(&wanted.lock)?;
    if let Some(longest) = wanted.max_ttl {
        let options = LockOptions::new().renewal(Renewal::Manual).ttl(longest).max_ttl(longest);
        lock = lock.with_options(options);
    }
    let (inspection, nodes, last_run) = asked(&lock, wanted.allow_stale);
    let nodes = nodes.map_err(failed)?;
    // A single server always votes.
    let names_the_servers =
        nodes.len() > 1 || nodes.iter().any(|node| !shortcomings(node).is_empty());
    let nodes = if names_the_servers { nodes } else { Vec::new() };
    let inspection = inspection.map_err(failed);
    let known = inspection.as_ref().ok();
    // Only a job has one, so other locks cost no further request.
    #[cfg(feature = "cron")]
    let schedule = match (known, &last_run) {
        (Some(_), Some(Ok(Some(_)))) => JobSchedule::read(&lock),
        _ => JobSchedule::NONE,
    };
    let text = if wanted.json {
        let object = json(&wanted.lock, known, &last_run);
        #[cfg(feature = "cron")]
        let object = schedule.append_to(object);
        with_nodes(object, &nodes).line()
    } else {
        let may_run = known.is_none_or(|inspection| inspection.held.is_some());
        let last_run = match &last_run {
            None => None,
            Some(Ok(run)) => run.as_ref().map(|run| of_run(run, may_run)),
            Some(Err(error)) => known.map(|_| format!("unknown: {}", chain(error))),
        };
        let runs = last_run.map(|run| format!("last run: {run}\n")).unwrap_or_default();
        #[cfg(feature = "cron")]
        let runs = runs + &schedule.lines();
        known.map(words).unwrap_or_default()
            + &runs
            + &nodes.iter().map(node::lines).collect::<String>()
    };
    let shown = show(&text);
    let code = match inspection? {
        Inspection { held: Some(_), .. } => 0,
        Inspection { fault: Some(_), .. } => exit::UNKNOWN,
        _ => exit::NO,
    };
    shown.map(|()| code)
}

/// The last run of the job that the lock protects, if there was one; `None` if nobody asked for it.
type LastRun = Option<Result<Option<PastRun>, InspectError>>;

/// Sends all requests at once, since a silent server delays each.
fn asked(
    lock: &Lock,
    allow_stale: bool,
) -> (Result<Inspection, InspectError>, Result<Vec<NodeReport>, InspectError>, LastRun) {
    thread::scope(|scope| {
        // Only the lock itself is read at a replica.
        let last_run = scope.spawn(|| (!allow_stale).then(|| lock.last_run()));
        let nodes = scope.spawn(|| lock.nodes());
        let inspection = if allow_stale { lock.inspect_stale() } else { lock.inspect() };
        let nodes = nodes.join().unwrap_or_else(|panic| resume_unwind(panic));
        (inspection, nodes, last_run.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

/// Describes the holder and the waiters.
fn words(inspection: &Inspection) -> String {
    let free = || match inspection.fault {
        Some(fault) => format!("not held, but cannot be acquired: {fault}"),
        None => "free".to_owned(),
    };
    let mut text = described(inspection).map_or_else(free, |holder| format!("held by {holder}"));
    text += match inspection.source {
        Source::Primary => "",
        Source::Replica => ", according to a replica, which may be out of date",
        _ => ", unverified: this user has no write permission, so the server may be a replica",
    };
    text.push('\n');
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

/// One line for each share.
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

fn json(lock: &LockArgs, inspection: Option<&Inspection>, last_run: &LastRun) -> Object {
    let object = Object::new().key(lock.key.as_encoded_bytes()).prefix(&lock.prefix);
    match (inspection, last_run) {
        (None, _) => object.text("held", None),
        (Some(inspection), None) => of_lock(object, inspection),
        (Some(inspection), Some(Ok(run))) => {
            of_lock(object, inspection).object("last_run", run.as_ref().map(of_past_run))
        }
        (Some(inspection), Some(Err(error))) => {
            of_lock(object, inspection).text("last_run_error", Some(&chain(error)))
        }
    }
}

fn with_nodes(object: Object, nodes: &[NodeReport]) -> Object {
    if nodes.is_empty() {
        return object;
    }
    object.objects("nodes", nodes.iter().map(node::json))
}

fn of_lock(object: Object, inspection: &Inspection) -> Object {
    let holder = inspection.held.as_ref().map(|held| exact(&held.holder));
    with_inspection(object, inspection, holder.as_deref())
}
