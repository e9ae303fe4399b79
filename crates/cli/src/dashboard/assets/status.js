// The page's header, and the notice that says when its data is not current, or locks have stopped.

import { html } from "./dom.js";
import { badge, count, duration, errorMessage, name } from "./format.js";
import { isDark, texts } from "./preferences.js";
import { STATES, link, tableOf } from "./route.js";

/** @import { Counts, Failure, Report, Sample } from "./api.js" */
/** @import { Child } from "./dom.js" */
/** @import { Route } from "./route.js" */

/**
 * @typedef {object} Knowledge What the page knows. All is `null` before the first answer.
 * @property {Sample | null} sample
 * @property {Failure | null} failure why the dashboard did not answer
 * @property {string | null} deployment its name, which stays when the dashboard is gone
 * @property {ReturnType<typeof refusalIn>} refusal which locks the latest run of `doctor` was refused
 */

/**
 * Returns what the page knows after an answer or a failure.
 * @param {Knowledge} before
 * @param {Pick<Knowledge, "sample" | "failure">} answer
 * @returns {Knowledge}
 */
export function learn(before, answer) {
  const servers = answer.sample?.servers;
  // A report is withdrawn while the next one is late, which is no sign that locks work again.
  const refusal = servers?.doctor ? refusalIn(servers.doctor) : before.refusal;
  return {
    ...answer,
    deployment: servers?.deployment ?? before.deployment,
    refusal: servers?.status === "live" ? refusal : null,
  };
}

/**
 * Returns the status for servers that grant no locks, or none of some shard. A quorum needs only a
 * majority of its servers.
 * @param {Report} report
 */
function refusalIn({ verdict, setup, servers }) {
  if (verdict === "unavailable") {
    return "refusing";
  }
  const hasStoppedShard = setup === "cluster" && servers.some((it) => it.grants_locks === false);
  return hasStoppedShard ? "refusing_some" : null;
}

/** @param {Knowledge} knowledge */
export function statusOf({ sample, failure, refusal }) {
  return failure === null ? (refusal ?? sample?.locks.status ?? "starting") : "gone";
}

/**
 * @param {Route} route
 * @param {Knowledge} knowledge
 */
export function header(route, knowledge) {
  const status = statusOf(knowledge);
  const findings = knowledge.sample?.servers.doctor?.findings ?? [];
  const gravest = findings[0];
  const counts = knowledge.sample?.locks.counts;
  const deployment = knowledge.deployment;
  /** @type {(view: Route["view"], ...marks: Child[]) => Element} */
  const tab = (view, ...marks) =>
    html(
      "a",
      {
        id: `to-${view}`,
        href: link(route, entrance(route, view)),
        "aria-current": route.view === view && "page",
      },
      texts.views[view],
      ...marks,
    );
  return html(
    "header",
    {},
    html("h1", {}, html("img", { src: "icon.svg", alt: "" }), "tenure"),
    deployment !== null && html("p", { id: "deployment" }, name(deployment)),
    html(
      "nav",
      {},
      tab("locks", mark("overloaded", counts)),
      tab("jobs", ...STATES.jobs.map((trouble) => mark(trouble, counts))),
      tab("servers", gravest ? badge(gravest.severity, String(findings.length)) : null),
    ),
    html("p", { id: "status", role: "status" }, badge(status, texts.statuses[status])),
    html("button", { id: "language" }, texts.otherLanguage),
    html("button", { id: "theme" }, isDark() ? texts.light : texts.dark),
  );
}

/**
 * Returns the changes to the route when the user opens the tab of `view`. The table of jobs begins
 * with the jobs that need attention.
 * @param {Route} route
 * @param {Route["view"]} view
 * @returns {Partial<Route>}
 */
function entrance(route, view) {
  if (tableOf(view) === tableOf(route.view)) {
    return { view };
  }
  return { view, state: "", sort: view === "jobs" ? "job" : "activity", order: "asc", page: "1" };
}

/**
 * @param {"overloaded" | (typeof STATES.jobs)[number]} trouble
 * @param {Counts | null | undefined} counts
 */
function mark(trouble, counts) {
  if (!counts?.[trouble]) {
    return null;
  }
  const element = badge(trouble, count(counts[trouble]));
  element.setAttribute("title", texts.states[trouble]);
  return element;
}

/**
 * Returns the notice that says what does not work and why, or `null` if the status is "live".
 * @param {Route} route
 * @param {Knowledge} knowledge
 */
export function outage(route, knowledge) {
  const status = statusOf(knowledge);
  if (status === "live") {
    return null;
  }
  if (status === "starting") {
    return html("p", { class: "empty" }, texts.statuses.starting);
  }
  const reason = reasonOf(knowledge);
  const downMs = knowledge.sample?.locks.down_ms ?? null;
  const { title, meaning } = texts.outages[status];
  const leadsToFindings = status !== "gone" && route.view !== "servers";
  return html(
    "section",
    { id: "outage", class: "card", "data-tone": status },
    // Screen readers announce an alert whenever it changes, so keep the outage's ticking duration
    // outside of it.
    html("div", { role: "alert" }, html("h2", {}, title), html("p", {}, meaning)),
    // Put the link above the texts that change. Below them, it would move while the user tries to
    // tap it.
    leadsToFindings &&
      html(
        "p",
        {},
        html("a", { href: link(route, entrance(route, "servers")) }, texts.seeFindings),
      ),
    reason ? html("p", {}, errorMessage(reason)) : null,
    html(
      "p",
      { class: "note" },
      downMs !== null && texts.downFor(duration(downMs)),
      texts.retrying,
    ),
  );
}

/** @param {Knowledge} knowledge */
function reasonOf({ sample, failure }) {
  if (failure !== null) {
    return typeof failure === "number" ? texts.httpStatus(failure) : texts.failures[failure];
  }
  return sample?.locks.error ? texts.reason(sample.locks.error, sample.locks.causes) : null;
}
