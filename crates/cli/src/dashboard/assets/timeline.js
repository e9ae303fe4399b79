// Who held a lock and who waited for it, as a chart and as a list.

import { html, svg } from "./dom.js";
import { NONE, badge, count, duration, holder, interval, label } from "./format.js";
import { texts } from "./preferences.js";

/** @import { Detail, Span } from "./api.js" */

/** The style sheet has this many colours for holders. */
const COLOURS = 5;

/** The height of each lane of the chart, in pixels. */
const LANE = 22;

/**
 * If the dashboard's estimated start time moves later by more than this, the dashboard has
 * restarted. A smaller shift is put down to a delayed answer.
 */
const RESTART_MS = 5000;

/** When the dashboard started, by the clock of the browser. */
let startedAt = 0;

/** @param {Detail} detail */
export function timeline(detail) {
  const spans = detail.timeline;
  const first = spans[0];
  if (first === undefined) {
    return [];
  }
  const now = timeOfAnswer(detail);
  /** @type {(msAgo: number) => string} */
  const clock = (msAgo) => timeOfDay(new Date(now - msAgo));
  const labels = [...new Set(spans.filter(isHeld).map((span) => span.holder))];
  /** @type {(span: Span) => string} */
  const colour = (span) =>
    isHeld(span) ? String(labels.indexOf(span.holder) % COLOURS) : span.state;
  const changes = spans.map((span) => change(span, clock(span.from_ms_ago), colour(span)));
  return [
    chart(spans, first.from_ms_ago, colour),
    html(
      "p",
      { class: "axis note" },
      html("span", {}, clock(first.from_ms_ago)),
      html("span", {}, texts.now),
    ),
    html("ol", { id: "changes", tabindex: 0, "aria-label": texts.timeline }, ...changes.reverse()),
    html(
      "p",
      { class: "note" },
      detail.timeline_truncated && texts.olderChanges,
      texts.sampling(interval(detail.interval_ms)),
    ),
  ];
}

/**
 * Draws the chart. One lane shows the holders, and the other the length of the queue.
 * @param {Span[]} spans
 * @param {number} wholeMs
 * @param {(span: Span) => string} colour
 */
function chart(spans, wholeMs, colour) {
  /** @type {(ms: number) => string} */
  const percent = (ms) => `${((100 * ms) / Math.max(wholeMs, 1)).toFixed(2)}%`;
  const start = (/** @type {Span} */ span) => percent(wholeMs - span.from_ms_ago);
  /** @type {(span: Span, height: number, fill: string) => Element} */
  const bar = (span, height, fill) =>
    svg("rect", {
      x: start(span),
      width: percent(lengthMs(span)),
      y: LANE - height,
      height,
      "data-colour": fill,
    });
  /** @type {(title: string, bars: Element[]) => Element[]} */
  const lane = (title, bars) => [html("span", {}, title), svg("svg", { height: LANE }, ...bars)];
  const longestQueue = Math.max(1, ...spans.map((span) => span.waiting ?? 0));
  const holds = spans.map((span) => bar(span, LANE, colour(span)));
  // Draw a line at each new grant, since two holds of one holder have the same colour.
  const grants = spans.filter((span, index) => index > 0 && span.fence !== spans[index - 1]?.fence);
  const borders = grants.map((span) => svg("line", { x1: start(span), x2: start(span), y2: LANE }));
  const queues = spans.map((span) =>
    span.overloaded
      ? bar(span, LANE, "overloaded")
      : bar(span, (LANE * (span.waiting ?? 0)) / longestQueue, "queue"),
  );
  return html(
    "div",
    // Hide the chart from screen readers, since the list below gives the same information in words.
    { class: "chart note", "aria-hidden": "true" },
    ...lane(texts.holder, [...holds, ...borders]),
    ...lane(texts.columns.waiting, queues),
  );
}

/**
 * @param {Span} span
 * @param {string} time
 * @param {string} colour
 */
function change(span, time, colour) {
  const state = span.state === "held" ? "in_use" : span.state;
  const nobody = state === "unknown" ? texts.notSampled : texts.states[state];
  const waiters = span.waiters.map((waiter) => label(waiter.holder ?? NONE));
  const waiting = span.waiting ?? 0;
  return html(
    "li",
    {},
    html("time", {}, time),
    html("i", { "data-colour": colour }),
    html(
      "span",
      { class: "parts" },
      holder(span) ?? nobody,
      span.cooling_down && badge("cooling_down", texts.states.cooling_down),
      span.overloaded && badge("overloaded", texts.states.overloaded),
    ),
    // A span has length 0 if a single sample saw it and a gap follows. That says nothing about the
    // length of the hold, so show it as unknown.
    html("span", { class: "note" }, duration(lengthMs(span) || null)),
    waiting > 0 &&
      html(
        "p",
        { class: "note" },
        texts.waitingCount(count(waiting)),
        ...waiters,
        waiting > waiters.length && "…",
      ),
  );
}

/**
 * Returns the time of an answer by the browser's clock: the dashboard's remembered start time plus
 * its uptime. With `Date.now()`, the times on the page would flicker with the delay of each answer.
 * @param {Detail} detail
 */
function timeOfAnswer({ uptime_ms: uptimeMs }) {
  const estimate = Date.now() - uptimeMs;
  if (estimate < startedAt || estimate - startedAt > RESTART_MS) {
    startedAt = estimate;
  }
  return startedAt + uptimeMs;
}

/**
 * The local time, with the date unless it is today.
 * @param {Date} date
 */
function timeOfDay(date) {
  const time = date.toTimeString().slice(0, "hh:mm:ss".length);
  if (date.toDateString() === new Date().toDateString()) {
    return time;
  }
  return `${date.toLocaleDateString(texts.language, { month: "short", day: "numeric" })} ${time}`;
}

/** @param {Span} span */
function lengthMs(span) {
  return span.from_ms_ago - (span.to_ms_ago ?? 0);
}

/** @param {Span} span */
function isHeld(span) {
  return span.state === "held";
}
