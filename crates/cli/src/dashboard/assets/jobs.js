// How a job's last run ended, whether a run is missed, and when the next one is due.

import { facts, html } from "./dom.js";
import { NONE, badge, duration, errorMessage, name } from "./format.js";
import { texts } from "./preferences.js";

/** @import { Job, Lock, Run, Schedule } from "./api.js" */

/**
 * The cells of a row in the view of jobs, other than its key.
 * @param {Lock} lock
 */
export function jobCells(lock) {
  const { job, last_run: run, schedule } = lock;
  return {
    job: job && outcome(job),
    missed: missedRun(lock),
    last_run: began(run),
    next_run: nextRun(schedule),
    schedule: schedule && expression(schedule),
    ran_by: run && name(run.holder),
  };
}

/**
 * A job in few words, for the table of locks.
 * @param {Lock} lock
 */
export function jobSummary({ job, last_run: run }) {
  if (job === null) {
    return null;
  }
  return html(
    "span",
    { class: "parts" },
    outcome(job),
    html("span", { class: "note" }, began(run)),
    job.missed === true && badge("missed", texts.states.missed_jobs),
    job.overdue === true && badge("missed", texts.overdue),
  );
}

/** @param {Lock} lock */
export function lastRunFacts(lock) {
  const { job, last_run: run } = lock;
  if (job === null) {
    return [];
  }
  if (job.retired) {
    return [html("p", {}, jobSummary(lock))];
  }
  return [
    facts([
      [texts.columns.job, outcome(job)],
      [texts.began, began(run)],
      [texts.took, run && run.took_ms !== null && duration(run.took_ms)],
      [texts.exitCode, run && run.exit_code !== null && String(run.exit_code)],
      [texts.attempt, run && String(run.attempt)],
      [texts.columns.ran_by, run && name(run.holder)],
    ]),
  ];
}

/** @param {Lock} lock */
export function scheduleFacts(lock) {
  const { job, schedule, schedule_error: error } = lock;
  if (schedule === undefined) {
    return error === undefined ? [] : [html("p", {}, errorMessage(error))];
  }
  return [
    facts([
      [texts.expression, expression(schedule)],
      [texts.columns.missed, job?.missed === true && missedRun(lock)],
      [texts.columns.next_run, nextRun(schedule)],
    ]),
  ];
}

/** @param {Job} job */
function outcome(job) {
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
  if (!job.missed) {
    return texts.noneMissed;
  }
  return parts(badge("missed", texts.missed), date(schedule?.missed_at ?? null));
}

/** @param {Schedule | undefined} schedule */
function nextRun(schedule) {
  if (schedule === undefined || schedule.next_in_ms === null) {
    return null;
  }
  return parts(texts.dueIn(duration(schedule.next_in_ms)), date(schedule.next));
}

/** @param {Schedule} schedule */
function expression({ cron, tz }) {
  return parts(name(cron), tz);
}

/**
 * @param {Element | string} main
 * @param {string} note
 */
function parts(main, note) {
  return html(
    "span",
    { class: "parts" },
    html("span", {}, main),
    html("span", { class: "note" }, note),
  );
}

/**
 * Formats a scheduled time to the minute. It stays in the zone of its job, as in the crontab.
 * @param {string | null} time in the form of RFC 3339
 */
function date(time) {
  return time?.slice(0, "yyyy-mm-ddThh:mm".length).replace("T", " ") ?? NONE;
}
