// The table of locks or of jobs, with its filter and its pages.

import { PAGE_SIZE } from "./api.js";
import { html } from "./dom.js";
import {
  NONE,
  activity,
  badge,
  count,
  duration,
  holder,
  interval,
  kind,
  leadership,
  name,
  ttl,
} from "./format.js";
import { jobCells, jobSummary } from "./jobs.js";
import { texts } from "./preferences.js";
import { COLUMNS, SORTS, STATES, link, tableOf } from "./route.js";

/** @import { Lock, Locks } from "./api.js" */
/** @import { Child } from "./dom.js" */
/** @import { Route } from "./route.js" */

/** @typedef {(typeof COLUMNS)["locks" | "jobs"][number]} Column */

/**
 * The columns that are first sorted in descending order, since their largest values are the
 * interesting ones.
 */
const LARGEST_FIRST = ["held", "waiting", "longest_wait"];

/**
 * The states whose filter button is hidden unless a lock is in that state, or the filter is
 * selected.
 */
const RARE = [
  "unknown",
  "blocked",
  "overloaded",
  "changing_hands",
  "no_expiry",
  "cooling_down",
  "vanished_jobs",
];

/**
 * The filter by text and by state.
 * @param {Route} route
 * @param {Locks["counts"]} counts those of the locks that have the text
 */
export function filters(route, counts) {
  /** @type {(state: string, word: Child, number: number | null) => Element} */
  const chip = (state, word, number) =>
    html(
      "a",
      {
        id: `only-${state || "all"}`,
        href: link(route, { state, page: "1" }),
        class: !number && "unused",
        "aria-current": route.state === state && "true",
      },
      word,
      html("b", {}, count(number)),
    );
  const chips = [];
  if (counts) {
    chips.push(chip("", texts.all, route.view === "jobs" ? counts.jobs : counts.total));
    for (const state of STATES[tableOf(route.view)]) {
      const isNeedless = RARE.includes(state) && !counts[state] && route.state !== state;
      if (!isNeedless) {
        chips.push(chip(state, badge(state, texts.states[state]), counts[state]));
      }
    }
  }
  const input = html("input", {
    id: "filter",
    type: "search",
    placeholder: texts.filter,
    "aria-label": texts.filter,
    "aria-keyshortcuts": "/",
    autocomplete: "off",
    spellcheck: "false",
    maxlength: 256,
  });
  return html("div", { id: "filters", role: "search" }, input, ...chips);
}

/**
 * @param {Route} route
 * @param {Locks} answer
 */
export function table(route, answer) {
  const view = tableOf(route.view);
  const head = html("tr", {}, ...COLUMNS[view].map((column) => heading(route, column)));
  const vanished = view === "jobs" ? answer.counts?.vanished_jobs : 0;
  const rows = answer.locks.map((lock, index) => row(route, lock, index === 0));
  return html(
    "section",
    { id: "locks", class: "card", "data-view": view },
    answer.scanning && html("p", { class: "notice" }, texts.scanning),
    answer.truncated && html("p", { class: "notice" }, texts.truncated),
    vanished ? html("p", { id: "vanished", class: "notice" }, texts.vanishedJobs(vanished)) : null,
    html(
      "table",
      { "aria-label": texts.views[view] },
      html("thead", {}, head),
      html("tbody", {}, ...rows),
    ),
    rows.length > 0 ? pages(route, answer) : empty(route, answer),
  );
}

/**
 * The footer, which says how the table is sampled and selected, and lists the keyboard shortcuts.
 * @param {Locks} answer
 */
export function footer(answer) {
  const scan = answer.scan_interval_ms;
  const shortcuts = Object.entries(texts.shortcuts).map(([key, effect]) =>
    html("span", {}, html("kbd", {}, key), effect),
  );
  return html(
    "footer",
    { class: "note" },
    html(
      "p",
      {},
      html("span", {}, texts.sampling(interval(answer.interval_ms))),
      scan !== null && html("span", {}, texts.newKeys(interval(scan))),
      answer.prefix !== "" && html("span", {}, texts.prefix, name(answer.prefix)),
      answer.pattern !== null && html("span", {}, texts.pattern, name(answer.pattern)),
    ),
    html("p", {}, ...shortcuts),
  );
}

/**
 * @param {Route} route
 * @param {Column} column
 */
function heading(route, column) {
  if (!SORTS[tableOf(route.view)].some((sort) => sort === column)) {
    return html("th", { scope: "col", "data-column": column }, texts.columns[column]);
  }
  const isSorted = route.sort === column;
  const wasAscending = route.order === "asc";
  const descends = isSorted ? wasAscending : LARGEST_FIRST.includes(column);
  const href = link(route, { sort: column, order: descends ? "desc" : "asc", page: "1" });
  return html(
    "th",
    {
      scope: "col",
      "data-column": column,
      "aria-sort": isSorted && (wasAscending ? "ascending" : "descending"),
    },
    html("a", { href }, texts.columns[column]),
  );
}

/**
 * @param {Route} route
 * @param {Lock} lock
 * @param {boolean} isFirst Tab stops at one row only. The arrow keys lead to the others.
 */
function row(route, lock, isFirst) {
  const href = link(route, { lock: lock.id });
  /** @type {Partial<Record<Column, Child>>} */
  const cells = {
    key: html("a", { href, tabindex: isFirst ? 0 : -1 }, name(lock.shown)),
    ...(route.view === "jobs" ? jobCells(lock) : lockCells(lock)),
  };
  return html(
    "tr",
    {
      id: `lock-${lock.id}`,
      "aria-current": lock.id === route.lock && "true",
      class: lock.overloaded === true && "overloaded",
    },
    ...COLUMNS[tableOf(route.view)].map((column) => cell(column, cells[column] ?? NONE)),
  );
}

/** @param {Lock} lock */
function lockCells(lock) {
  const mark = activity(lock) ?? leadership(lock);
  return {
    activity: mark && badge(mark, texts.states[mark]),
    kind: kind(lock),
    state: badge(lock.state, texts.states[lock.state]),
    holder: holder(lock, lock.kind) ?? jobSummary(lock),
    held: duration(lock.held_ms),
    ttl: ttl(lock),
    waiting: waiters(lock),
    longest_wait: duration(lock.longest_wait_ms),
  };
}

/** @param {Lock} lock */
function waiters({ waiting, overloaded }) {
  if (overloaded) {
    return html("b", { title: texts.stateMeanings.overloaded }, `${count(waiting)}+`);
  }
  return waiting ? html("b", {}, count(waiting)) : count(waiting);
}

/**
 * A cell of the table. A phone has no room for columns, so it shows each cell with its label, and
 * leaves out the "idle" cells, which have nothing to report.
 * @param {Column} column
 * @param {Child} content
 */
function cell(column, content) {
  const isIdle = content === NONE || content === count(0) || content === texts.noneMissed;
  const label = texts.columns[column];
  return html(
    "td",
    { "data-column": column, "data-label": label, class: isIdle && "idle" },
    content,
  );
}

/**
 * @param {Route} route
 * @param {Locks} answer
 */
function pages(route, { matched, locks }) {
  if (matched <= PAGE_SIZE) {
    return null;
  }
  const page = Number(route.page);
  const before = (page - 1) * PAGE_SIZE;
  const last = before + locks.length;
  /** @type {(id: "previous" | "next", to: number, exists: boolean) => Element} */
  const turn = (id, to, exists) =>
    html("a", { id, href: exists && link(route, { page: String(to) }) }, texts[id]);
  return html(
    "nav",
    { id: "pages" },
    html("span", {}, texts.rows(count(before + 1), count(last), count(matched))),
    turn("previous", page - 1, page > 1),
    turn("next", page + 1, last < matched),
  );
}

/**
 * @param {Route} route
 * @param {Locks} answer
 */
function empty(route, answer) {
  const view = tableOf(route.view);
  if (view === "jobs" ? answer.counts?.jobs : answer.counts?.total) {
    const everything = link(route, { filter: "", state: "", page: "1" });
    return html(
      "p",
      { class: "empty" },
      texts.noMatch[view],
      html("a", { href: everything }, texts.showAll),
    );
  }
  const isComplete = answer.status === "live" && !answer.scanning;
  return isComplete && html("p", { class: "empty" }, texts.none[view]);
}
