//! The JSON that the page gets.
//!
//! Holders appear only by their labels. The value of another library's lock is never sent, since it
//! is that holder's secret token.

use std::time::Instant;

use tenure::{FencingToken, Holder};
use tenure_core::Shown;

use super::{
    board::Board,
    hold::LockState,
    table::{Counts, Row, TableQuery, Tally},
    timeline::{Span, Timeline, fence_of_holder},
};
use crate::{
    duration::ms,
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
    status(board, now)
        .object(
            "counts",
            current.map(|current| of_counts(&Counts::of(current.rows()), board.is_truncated())),
        )
        .flag("truncated", board.is_truncated())
        .number("matched", u64::try_from(rows.len()).ok())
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
        .object("lock", lock.map(|lock| of_details((name, lock), now)))
        .objects("timeline", spans.iter().zip(ends).map(|(span, end)| of_span(span, end, now)))
        .flag("timeline_truncated", timeline.is_some_and(Timeline::is_truncated))
}

/// The servers, with the findings of `doctor`.
pub(super) fn servers(board: &Board, now: Instant) -> Object {
    let checkup = board.checkup();
    let report = checkup.map(|checkup| checkup.report.as_ref());
    status(board, now)
        .object("doctor", report.and_then(Result::ok).map(doctor_json))
        .number("doctor_age_ms", checkup.map(|checkup| ago(checkup.began, now)))
        .text("doctor_error", report.and_then(Result::err).map(String::as_str))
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
        .text("status", Some(status))
        .text("error", board.trouble().map(|(error, _)| error))
        .number("down_ms", board.trouble().map(|(_, since)| ago(since, now)))
        .number("sample_age_ms", board.current().map(|current| ms(current.sample_age(now))))
        .number("interval_ms", Some(ms(board.round_interval().unwrap_or_default())))
        .flag("scanning", board.scan_interval().is_none())
        .number("scan_interval_ms", board.scan_interval().map(ms))
        .number("uptime_ms", Some(ago(board.started, now)))
        .text("pattern", pattern.as_deref())
        .text("prefix", Some(board.selection.prefix.as_str()))
}

fn of_counts(counts: &Counts, is_truncated: bool) -> Object {
    let known = |tally: Tally| tally.known().filter(|count| *count > 0 || !is_truncated);
    let object = Object::new()
        .number("total", Some(counts.total))
        .number("held", Some(counts.held))
        .number("overloaded", known(counts.overloaded))
        .number("changing_hands", Some(counts.changing_hands))
        .number("waited", known(counts.waited))
        .number("waiters", known(counts.waiters))
        .number("jobs", Some(counts.jobs))
        .number("failed_jobs", known(counts.failed_jobs))
        .number("missed_jobs", known(counts.missed_jobs));
    let add =
        |object: Object, (state, count): (LockState, u64)| object.number(state.id(), Some(count));
    counts.by_state.iter().copied().fold(object, add)
}

fn of_row((name, lock): Row<'_>, now: Instant) -> Object {
    let inspection = &lock.sample.inspection;
    let holder = inspection.held.as_ref().map(|held| &held.holder);
    let share_count = inspection.shares.as_ref().map(|shares| shares.count);
    let object = Object::new()
        .text("id", Some(&key_argument::hex(name)))
        .key(name)
        .text("shown", Some(&Shown::new(name).to_string()))
        .text("kind", Some(lock.sample.kind.as_str()))
        .text("state", Some(lock.lasting_state().map_or("in_use", LockState::id)))
        .text("reason", lock.sample.judgement.holding.reason());
    let object = with_activity(object, lock.activity()).flag_or_null("leader", lock.has_leader());
    let object = with_holders(object, holder, share_count)
        .number("held_ms", lock.held_for(now).map(ms))
        .number("ttl_ms", lock.ttl_left(now).map(ms))
        .number("waiting", inspection.waiting)
        .number("longest_wait_ms", lock.longest_wait(now).map(ms));
    with_job(object, &lock.sample.judgement)
}

fn of_details((name, lock): Row<'_>, now: Instant) -> Object {
    let inspection = &lock.sample.inspection;
    let advance = lock.advance(now);
    let waiters = inspection.waiters.iter().map(|waiter| {
        let waited = inspection.waiting_for(waiter).map(|waited| ms(waited + advance));
        let object = of_holder(&waiter.holder).number("waiting_ms", waited);
        match waiter.share {
            Some(share) => with_terms(object, share),
            None => object,
        }
    });
    let shares = inspection.shares.iter().flat_map(|shares| &shares.holders).map(|one| {
        let left = ms(one.ttl_left.saturating_sub(advance));
        with_terms(of_holder(&one.holder).number("ttl_ms", Some(left)), one.share)
    });
    of_row((name, lock), now)
        .text("argument", Some(&key_argument::of(name)))
        .number("fence", fence_of_holder(inspection).map(FencingToken::get))
        .objects("waiters", waiters)
        .objects("shares", shares)
}

fn of_span(span: &Span, end: Option<Instant>, now: Instant) -> Object {
    let seen = span.occupancy.as_ref();
    let holder = seen.and_then(|seen| seen.holder.as_ref());
    let state = match (seen, holder) {
        (None, _) => "unknown",
        (Some(seen), _) if seen.activity.is_changing_hands => "changing_hands",
        (Some(_), None) => "free",
        (Some(_), Some(_)) => "held",
    };
    let object = Object::new()
        .number("from_ms_ago", Some(ago(span.from, now)))
        .number("to_ms_ago", end.map(|end| ago(end, now)))
        .text("state", Some(state))
        .flag("overloaded", seen.is_some_and(|seen| seen.activity.is_overloaded()));
    with_holders(object, holder, seen.and_then(|seen| seen.share_count))
        .number("fence", seen.and_then(|seen| seen.fence).map(FencingToken::get))
        .number("waiting", seen.and_then(|seen| seen.waiting))
        .objects("waiters", seen.into_iter().flat_map(|seen| &seen.waiters).map(of_holder))
}

/// Appends who holds a lock: one holder, another library, or shares.
fn with_holders(object: Object, holder: Option<&Holder>, share_count: Option<u64>) -> Object {
    let label = if share_count.is_none() { holder.and_then(label) } else { None };
    object
        .text("holder", label.as_deref())
        .flag("foreign", holder.is_some_and(Holder::is_foreign))
        .number("share_count", share_count)
}

fn of_holder(holder: &Holder) -> Object {
    Object::new().text("holder", label(holder).as_deref())
}

fn label(holder: &Holder) -> Option<String> {
    (!holder.is_foreign()).then(|| holder.to_string())
}

fn ago(then: Instant, now: Instant) -> u64 {
    ms(now.saturating_duration_since(then))
}
