//! The library's reports, as records.

use tenure::{
    Leader,
    inspect::{Inspection, NodeReport, ShareHolder, Waiter},
    job::{JobState, PastRun, PeriodRun},
};

use crate::value::Value;

pub(crate) fn inspection(found: &Inspection) -> Value {
    let held = found.held.as_ref();
    let shares = found.shares.as_ref();
    let holders = shares.iter().flat_map(|shares| &shares.holders);
    let waiter = |waiter: &Waiter| {
        Value::Record(vec![
            ("holder", waiter.holder.to_string().into()),
            ("waiting_for", found.waiting_for(waiter).into()),
        ])
    };
    Value::Record(vec![
        ("holder", held.map(|held| held.holder.with_value()).into()),
        ("ttl_left", held.and_then(|held| held.ttl_left.get()).into()),
        ("held_for", found.held_for().into()),
        ("last_fencing_token", found.last_number.into()),
        ("permits_in_use", shares.map_or(0, |shares| shares.permits_in_use).into()),
        ("permit_holders", Value::List(holders.map(permit_holder).collect())),
        ("waiting", found.waiting.into()),
        ("waiters", Value::List(found.waiters.iter().map(waiter).collect())),
        ("fault", found.fault.map(|fault| fault.to_string()).into()),
    ])
}

fn permit_holder(one: &ShareHolder) -> Value {
    Value::Record(vec![
        ("holder", one.holder.to_string().into()),
        ("permits", one.share.permits().into()),
        ("ttl_left", one.ttl_left.into()),
    ])
}

pub(crate) fn leader(leader: Leader) -> Value {
    Value::Record(vec![
        ("value", leader.value.into()),
        ("fencing_token", leader.fencing_token.into()),
    ])
}

pub(crate) fn server(report: &NodeReport) -> Value {
    Value::Record(vec![
        ("address", report.node.clone().into()),
        ("is_opened", report.is_opened.into()),
        ("trouble", report.trouble.as_ref().map(ToString::to_string).into()),
    ])
}

pub(crate) fn past_run(run: &PastRun) -> Value {
    let (state, took, code) = match run.state {
        JobState::Succeeded { took } => ("succeeded", Some(took), None),
        JobState::Failed { took, code } => ("failed", Some(took), code),
        _ => ("started", None, None),
    };
    Value::Record(vec![
        ("state", state.to_owned().into()),
        ("holder", run.holder.decoded().into()),
        ("fencing_token", run.fencing_token.into()),
        ("attempt", run.attempt.into()),
        ("began_ago", run.began_ago.into()),
        ("took", took.into()),
        ("code", code.into()),
    ])
}

/// Returns the members of the record for a job's run that has just begun.
pub(crate) fn new_run(run: &PeriodRun) -> Vec<(&'static str, Value)> {
    vec![("attempt", run.attempt().into()), ("scheduled", run.scheduled().into())]
}

/// Returns the record for a job that is skipped. `reason` is `done`, `running` or `failed`.
pub(crate) fn skipped(reason: &str, holder: Option<String>, run: Option<&PastRun>) -> Value {
    Value::Record(vec![
        ("reason", reason.to_owned().into()),
        ("holder", holder.into()),
        ("run", run.map(past_run).into()),
    ])
}
