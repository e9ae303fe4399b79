//! The JSON that the page gets.
//!
//! Holders appear only by their labels. The value of another library's lock is never sent, since it
//! is that holder's secret token.

use std::time::Instant;

use tenure::{FencingToken, Holder, HolderLabel, doctor::Finding, error::NodeErrors};
use tenure_core::Shown;

use super::{
    board::Board,
    hold::LockState,
    table::{Counts, Row, TableQuery, Tally},
    timeline::{Span, Timeline, fence_of_holder},
    trouble,
    watched::Sample,
};
use crate::{
    duration::ms,
    holder::{is_cooling_down, label_before_release},
    json::Object,
    key_argument,
    lock_json::{with_activity, with_job, with_terms},
    script::doctor_json,
};

/// Returns the page of the table of locks that `query` selects, with the totals.
pub(super) fn locks(board: &Board, query: &TableQuery, now: Instant) -> Object {
    let current = board.current();
    let rows = current.map(|current| query.apply(current.rows(), now)).unwrap_or_default();
    let shown = rows.iter().skip(query.offset).take(query.limit);
    let all = current.map(|current| Counts::of(current.rows()));
    let filtered =
        current.map(|current| Counts::of(current.rows().filter(|row| query.has_text(*row))));
    let counts = |counts| of_counts(&counts, board.is_truncated());
    status(board, now)
        .with("counts", all.map(counts))
        .with("filtered_counts", filtered.map(counts))
        .with("truncated", board.is_truncated())
        .with("matched", rows.len())
        .with("position", query.position_in(&rows))
        .objects("locks", shown.map(|row| of_row(*row, now)))
}

/// One lock, with its queue and its timeline.
pub(super) fn lock(board: &Board, name: &[u8], now: Instant) -> Object {
    let lock = board.current().and_then(|current| current.lock(name));
    let timeline = board.timeline(name);
    let gap = timeline.and_then(|timeline| timeline.gap_before(now));
    let spans: Vec<_> = timeline.into_iter().flat_map(Timeline::spans).chain(&gap).collect();
    let ends = spans.iter().skip(1).map(|next| Some(next.from)).chain([None]);
    status(board, now)
        .with("lock", lock.map(|lock| of_details((name, lock), now)))
        .objects("timeline", spans.iter().zip(ends).map(|(span, end)| of_span(span, end, now)))
        .with("timeline_truncated", timeline.is_some_and(Timeline::is_truncated))
}

/// The servers, with the findings of `doctor`.
pub(super) fn servers(board: &Board, now: Instant) -> Object {
    let checkup = board.checkup_for_page(now);
    let report = checkup.map(|checkup| checkup.report.as_ref());

    status(board, now)
        .with("doctor", report.and_then(Result::ok).map(|it| doctor_json(it, with_phrases)))
        .with("doctor_age_ms", checkup.map(|checkup| ago(checkup.began, now)))
        .with("doctor_error", report.and_then(Result::err).map(String::as_str))
}

/// Appends what the page needs to word a finding in another language.
fn with_phrases(finding: &Finding, object: Object) -> Object {
    object
        .with("meaning_phrase", trouble::of_phrase(&finding.meaning_phrase))
        .with("remedy_phrase", trouble::of_phrase(&finding.remedy_phrase))
}

/// Returns the JSON members that every answer has, such as the dashboard's status.
fn status(board: &Board, now: Instant) -> Object {
    let status = match (board.current(), board.trouble()) {
        (Some(_), None) => "live",
        (Some(_), Some(_)) => "partial",
        (None, Some(_)) => "down",
        (None, None) => "starting",
    };
    let pattern = board.selection.pattern.as_ref();
    let pattern = pattern.map(|pattern| Shown::new(pattern.as_encoded_bytes()).to_string());
    Object::new()
        .with("status", status)
        .with("error", board.trouble().map(|(error, _)| error.message()))
        .objects("causes", board.trouble().into_iter().flat_map(|(error, _)| error.causes()))
        .with("down_ms", board.trouble().map(|(_, since)| ago(since, now)))
        .with("sample_age_ms", board.current().map(|current| ms(current.sample_age(now))))
        .with("interval_ms", ms(board.round_interval().unwrap_or_default()))
        .with("scanning", board.scan_interval().is_none())
        .with("scan_interval_ms", board.scan_interval().map(ms))
        .with("uptime_ms", ago(board.started, now))
        .with("pattern", pattern.as_deref())
        .with("prefix", board.selection.prefix.as_str())
}

fn of_counts(counts: &Counts, is_truncated: bool) -> Object {
    let known = |tally: Tally| tally.known().filter(|count| *count > 0 || !is_truncated);
    let object = Object::new()
        .with("total", counts.total)
        .with("held", counts.held)
        .with("overloaded", known(counts.overloaded))
        .with("changing_hands", counts.changing_hands)
        .with("waited", known(counts.waited))
        .with("waiters", known(counts.waiters))
        .with("jobs", counts.jobs)
        .with("failed_jobs", known(counts.failed_jobs))
        .with("missed_jobs", known(counts.jobs_behind))
        .with("vanished_jobs", counts.vanished_jobs);
    let add = |object: Object, (state, count): (LockState, u64)| object.with(state.id(), count);
    counts.by_state.iter().copied().fold(object, add)
}

fn of_row((name, lock): Row<'_>, now: Instant) -> Object {
    let inspection = &lock.sample.inspection;
    let judgement = &lock.sample.judgement;
    let obstacle = lock.sample.obstacle().map(|obstacle| obstacle.to_string());
    let share_count = inspection.shares.as_ref().map(|shares| shares.count);
    let object = Object::new()
        .with("id", hex::encode(name))
        .key(name)
        .with("shown", Shown::new(name).to_string())
        .with("kind", lock.sample.kind.as_str())
        .with("state", lock.lasting_state().map_or("in_use", LockState::id))
        .with("reason", obstacle.as_deref().or_else(|| judgement.holding.reason()));
    let object = with_activity(object, lock.activity()).with("leader", lock.has_leader());
    let object = with_holders(object, lock.sample.holder(), share_count)
        .with("held_ms", lock.held_for(now).map(ms))
        .with("ttl_ms", lock.ttl_left(now).map(ms))
        .with("waiting", inspection.waiting)
        .with("longest_wait_ms", lock.longest_wait(now).map(ms))
        .with("period_ms", judgement.last_run().and_then(|run| run.period_length).map(ms))
        .with("vanished", lock.has_vanished());
    with_job(object, judgement)
}

fn of_details((name, lock): Row<'_>, now: Instant) -> Object {
    let inspection = &lock.sample.inspection;
    let advance = lock.advance(now);
    let waiters = inspection.waiters.iter().map(|waiter| {
        let waited = inspection.waiting_for(waiter).map(|waited| ms(waited + advance));
        let object = of_holder(&waiter.holder).with("waiting_ms", waited);
        match waiter.share {
            Some(share) => with_terms(object, share),
            None => object,
        }
    });
    let shares = inspection.shares.iter().flat_map(|shares| &shares.holders).map(|one| {
        let left = ms(one.ttl_left.saturating_sub(advance));
        with_terms(of_holder(&one.holder).with("ttl_ms", left), one.share)
    });
    of_row((name, lock), now)
        .with("renewed_within_ms", lock.renewed_after().map(|earliest| ago(earliest, now)))
        .with("argument", key_argument::of(name))
        .with("fence", fence_of_holder(inspection).map(FencingToken::get))
        .objects("causes", causes(&lock.sample))
        .objects("waiters", waiters)
        .objects("shares", shares)
}

/// Why a lock is blocked or unknown.
fn causes(sample: &Sample) -> Vec<Object> {
    if let Some(obstacle) = sample.obstacle() {
        return vec![trouble::of_obstacle(&obstacle)];
    }
    sample.errors.iter().flat_map(NodeErrors::iter).map(trouble::of_server).collect()
}

fn of_span(span: &Span, end: Option<Instant>, now: Instant) -> Object {
    let seen = span.occupancy.as_ref();
    let holder = seen.and_then(|seen| seen.holder.as_ref());
    let state = match (seen, holder) {
        (None, _) => "unknown",
        (Some(seen), _) if seen.activity.is_changing_hands => "changing_hands",
        (Some(seen), _) if seen.is_blocked => "blocked",
        (Some(_), None) => "free",
        (Some(_), Some(_)) => "held",
    };
    let object = Object::new()
        .with("from_ms_ago", ago(span.from, now))
        .with("to_ms_ago", end.map(|end| ago(end, now)))
        .with("state", state)
        .with("overloaded", seen.is_some_and(|seen| seen.activity.is_overloaded()));
    with_holders(object, holder, seen.and_then(|seen| seen.share_count))
        .with("fence", seen.and_then(|seen| seen.fence).map(FencingToken::get))
        .with("waiting", seen.and_then(|seen| seen.waiting))
        .objects("waiters", seen.into_iter().flat_map(|seen| &seen.waiters).map(of_holder))
}

/// Appends who holds a lock: one holder, another library, or shares.
fn with_holders(object: Object, holder: Option<&Holder>, share_count: Option<u64>) -> Object {
    let label = if share_count.is_none() { holder.and_then(label) } else { None };
    object
        .with("holder", label.as_deref())
        .with("cooling_down", holder.is_some_and(is_cooling_down))
        .with("foreign", holder.is_some_and(Holder::is_foreign))
        .with("share_count", share_count)
}

fn of_holder(holder: &Holder) -> Object {
    Object::new().with("holder", label(holder).as_deref())
}

/// The label that a client of tenure has chosen, without the English words that tenure adds to it
/// or shows for an empty one.
fn label(holder: &Holder) -> Option<String> {
    if holder.is_foreign() {
        return None;
    }
    let label = label_before_release(holder).unwrap_or_else(|| holder.to_string());
    let is_empty = label == Holder::Tenure(HolderLabel::default()).to_string();
    Some(if is_empty { String::new() } else { label })
}

fn ago(then: Instant, now: Instant) -> u64 {
    ms(now.saturating_duration_since(then))
}
