// Asks for a sample twice a second, and draws the page from it and from the route.

import { PAGE_SIZE, failureOf, fetchSample } from "./api.js";
import { copy } from "./commands.js";
import { detail } from "./detail.js";
import { html, update } from "./dom.js";
import { onKey } from "./keyboard.js";
import * as preferences from "./preferences.js";
import { current, link, tableOf } from "./route.js";
import { scrollToOpenRow, scrollToTop } from "./scroll.js";
import { servers } from "./servers.js";
import { header, learn, outage, statusOf } from "./status.js";
import { filters, footer, table } from "./table.js";

/** @import { Locks } from "./api.js" */
/** @import { Route } from "./route.js" */
/** @import { Knowledge } from "./status.js" */

const POLL_MS = 500;

/** The route for which the last answer was fetched. */
let answered = current();

/** @type {Knowledge} */
let knowledge = { sample: null, failure: null, deployment: null, refusal: null };

/** Counts the requests, so that a late answer does not replace a newer one. */
let requests = 0;

/** Whether the row of the open lock has yet to be brought into view. */
let seeksRow = answered.lock !== "";

let timer = 0;

async function refresh() {
  clearTimeout(timer);
  const request = ++requests;
  // A hidden page does not poll, so mark its content as stale until the next answer.
  if (document.hidden) {
    document.body.classList.add("stale");
    knowledge.refusal = null;
    return;
  }
  const route = current();
  const answer = await fetchSample(route).then(
    (sample) => ({ sample, failure: null }),
    (error) => ({ sample: null, failure: failureOf(error) }),
  );
  if (request !== requests) {
    return;
  }
  timer = setTimeout(refresh, POLL_MS);
  seeksRow ||= route.lock !== answered.lock;
  const page = answer.sample ? pageToShow(route, answer.sample.locks) : route.page;
  if (page !== route.page) {
    location.replace(link(route, { page }));
    return;
  }
  knowledge = learn(knowledge, answer);
  const before = answered;
  answered = route;
  draw();
  document.body.classList.remove("stale");
  scrollToTop(before, route);
  if (seeksRow) {
    // The row may still come as long as the first search for locks is under way.
    seeksRow = !scrollToOpenRow() && answer.sample?.locks.scanning !== false;
  }
  moveFocus(before, route);
}

/**
 * Returns the page of the table that has the row which is sought. Otherwise returns that of the
 * route, or the last one if the table has shrunk.
 * @param {Route} route
 * @param {Locks} answer
 */
function pageToShow(route, { locks, matched, position }) {
  if (seeksRow && position !== null) {
    return String(Math.floor(position / PAGE_SIZE) + 1);
  }
  return matched > 0 && locks.length === 0 ? String(Math.ceil(matched / PAGE_SIZE)) : route.page;
}

function draw() {
  const route = current();
  const focused = document.activeElement;
  const status = statusOf(knowledge);
  const { texts } = preferences;
  const title = status === "live" ? texts.views[route.view] : texts.statuses[status];
  document.title = [knowledge.deployment, title, "tenure"].filter(Boolean).join(" · ");
  const view = route.view === "servers" ? serversView() : tableView(route);
  const main = html("main", {}, outage(route, knowledge), ...view);
  const page = document.getElementById("page");
  if (page) {
    update(page, html("div", { id: "page" }, header(route, knowledge), main));
  }
  // Restore the focus, which a row loses when the sorting moves it.
  if (focused instanceof HTMLElement && focused !== document.activeElement) {
    focused.focus({ preventScroll: true });
  }
  const filter = document.getElementById("filter");
  if (filter instanceof HTMLInputElement && filter.value !== route.filter) {
    filter.value = route.filter;
  }
}

/** @param {Route} route */
function tableView(route) {
  const { sample } = knowledge;
  const known = sample?.locks.counts ? sample.locks : null;
  // After a switch between locks and jobs, hide the table until the new rows arrive. The old rows
  // would appear under the wrong headings.
  const isOfThisTable = tableOf(answered.view) === tableOf(route.view);
  return [
    filters(route, known?.filtered_counts ?? null),
    html(
      "div",
      { id: "panes" },
      known && isOfThisTable && table(route, known),
      sample?.detail ? detail(route, sample.detail) : null,
    ),
    known && footer(known),
  ];
}

function serversView() {
  const answer = knowledge.sample?.servers;
  return answer && answer.status !== "starting" ? [servers(answer)] : [];
}

/**
 * Moves the focus to the top of a lock's detail pane when it opens, and back to the lock's row when
 * it closes.
 * @param {Route} before
 * @param {Route} route
 */
function moveFocus(before, route) {
  if (route.lock === before.lock) {
    return;
  }
  if (!route.lock) {
    /** @type {HTMLElement | null} */ (document.querySelector(`#lock-${before.lock} a`))?.focus();
    return;
  }
  // Scroll by hand, since the focus alone may show any part of a pane that is taller than the screen.
  const pane = document.getElementById("detail");
  pane?.focus({ preventScroll: true });
  pane?.scrollTo(0, 0);
  pane?.scrollIntoView();
}

/** @param {MouseEvent} event */
async function onClick({ target }) {
  if (!(target instanceof Element)) {
    return;
  }
  if (target.id === "language") {
    preferences.switchLanguage();
    draw();
  } else if (target.id === "theme") {
    preferences.switchTheme();
    draw();
  } else if (target.matches(".command button")) {
    await copy(target);
    draw();
  } else if (!target.closest("a") && getSelection()?.isCollapsed) {
    // A click anywhere in a row follows the row's link, unless the user is selecting text.
    target.closest("#locks tbody tr")?.querySelector("a")?.click();
  }
}

/** @param {Event} event */
function onInput({ target }) {
  if (target instanceof HTMLInputElement) {
    // Replace the history entry, or each typed letter would be a step in the history.
    location.replace(link(current(), { filter: target.value, page: "1" }));
    // Redraw without waiting for the answer, so that the page's links already carry the new filter.
    draw();
  }
}

addEventListener("click", onClick);
addEventListener("input", onInput);
addEventListener("keydown", onKey);
addEventListener("hashchange", refresh);
document.addEventListener("visibilitychange", refresh);
preferences.apply();
draw();
refresh();
