// How a job's last run ended, whether a run is missed, and when the next one is due.

import { facts, html } from "./dom.js";
import { badge, duration, errorMessage, label, name, period } from "./format.js";
import { texts } from "./preferences.js";

/** @import { Lock, Run, Schedule } from "./api.js" */

/**
 * The cells of a row in the view of jobs, other than its key.
 * @param {Lock} lock
 */
export function jobCells(lock) {
  const { last_run: run, schedule } = lock;
  return {
    job: outcome(lock),
    missed: missedRun(lock),
    last_run: began(run),
    next_run: nextRun(schedule),
    schedule: schedule ? expression(schedule) : every(lock),
    ran_by: run && label(run.holder),
  };
}

/**
 * A job in few words, for the table of locks.
 * @param {Lock} lock
 */
export function jobSummary(lock) {
  const { job, last_run: run } = lock;
  if (job === null) {
    return outcome(lock);
  }
  return html(
    "span",
    { class: "parts" },
    outcome(lock),
    html("span", { class: "note" }, began(run)),
    job.missed === true && badge("missed", texts.states.missed_jobs),
    job.overdue === true && badge("missed", texts.overdue),
  );
}

/** @param {Lock} lock */
export function lastRunFacts(lock) {
  const { job, last_run: run } = lock;
  if (job === null) {
    return lock.vanished ? [html("p", { class: "parts" }, outcome(lock), texts.vanishedJob)] : [];
  }
  if (job.retired) {
    return [html("p", {}, jobSummary(lock))];
  }
  return [
    facts([
      [texts.columns.job, outcome(lock)],
      [texts.began, began(run)],
      [texts.took, run && run.took_ms !== null && duration(run.took_ms)],
      [texts.exitCode, run && run.exit_code !== null && String(run.exit_code)],
      [texts.attempt, run && String(run.attempt)],
      [texts.columns.ran_by, run && label(run.holder)],
    ]),
  ];
}

/** @param {Lock} lock */
export function scheduleFacts(lock) {
  const { job, schedule, schedule_error: error } = lock;
  if (error !== undefined) {
    return [html("p", {}, texts.scheduleUnknown, errorMessage(texts.reason(error, [])))];
  }
  if (schedule === undefined && lock.period_ms === null) {
    return [];
  }
  return [
    facts([
      [texts.expression, schedule ? expression(schedule) : null],
      [texts.period, every(lock)],
      [texts.columns.missed, job?.missed || job?.overdue ? missedRun(lock) : null],
      [texts.columns.next_run, nextRun(schedule)],
    ]),
  ];
}

/** @param {Lock} lock */
function outcome({ job, vanished }) {
  if (job === null) {
    return vanished ? badge("vanished_jobs", texts.states.vanished_jobs) : null;
  }
  const state = job.retired ? "retired" : job.state;
  return badge(state, texts.outcomes[state]);
}

/** @param {Run | null} run */
function began(run) {
  return run === null || run.began_ms_ago === null ? null : texts.ago(duration(run.began_ms_ago));
}

/**
 * Shows whether a job has missed a run or is overdue. Returns `null` if that is unknown: without a
 * schedule, nobody can say that no run is missed.
 * @param {Lock} lock
 */
function missedRun({ job, schedule }) {
  if (job?.overdue) {
    return badge("missed", texts.overdue);
  }
  if (job === null || job.missed === null) {
    return null;
  }
  if (!schedule?.missed_at) {
    return texts.noneMissed;
  }
  return parts(badge("missed", texts.missed), ...date(schedule.missed_at, schedule.tz));
}

/** @param {Schedule | undefined} schedule */
function nextRun(schedule) {
  if (schedule === undefined || schedule.next === null || schedule.next_in_ms === null) {
    return null;
  }
  return parts(texts.dueIn(duration(schedule.next_in_ms)), ...date(schedule.next, schedule.tz));
}

/** @param {Schedule} schedule */
function expression({ cron, tz }) {
  return parts(name(cron), tz);
}

/** @param {Lock} lock */
function every({ period_ms: ms }) {
  return ms === null ? null : texts.every(period(ms));
}

/**
 * @param {Element | string} main
 * @param {(Element | string)[]} note
 */
function parts(main, ...note) {
  return html(
    "span",
    { class: "parts" },
    html("span", {}, main),
    html("span", { class: "note" }, ...note),
  );
}

/**
 * Formats a scheduled time to the minute. It stays in the zone of its job, as in the crontab.
 * The style sheet shows the zone wherever it hides the schedule.
 * @param {string} time in the form of RFC 3339
 * @param {string} zone
 */
function date(time, zone) {
  const minute = time.slice(0, "yyyy-mm-ddThh:mm".length).replace("T", " ");
  return [minute, html("span", { class: "zone" }, ` ${zone}`)];
}
