// The head of the page, and whether what it shows is current.

import { html } from "./dom.js";
import { badge, duration, name } from "./format.js";
import { isDark, texts } from "./preferences.js";
import { link } from "./route.js";

/** @import { Sample } from "./api.js" */
/** @import { Route } from "./route.js" */

/**
 * @typedef {object} Knowledge What the page knows. Both are `null` while it waits for an answer.
 * @property {Sample | null} sample
 * @property {string | null} failure why the dashboard did not answer
 */

/** @param {Knowledge} knowledge */
export function statusOf({ sample, failure }) {
  return failure === null ? (sample?.locks.status ?? "starting") : "gone";
}

/**
 * @param {Route} route
 * @param {Knowledge} knowledge
 */
export function header(route, knowledge) {
  const status = statusOf(knowledge);
  const findings = knowledge.sample?.servers.doctor?.findings ?? [];
  const gravest = findings[0];
  /** @type {(view: "locks" | "servers", mark: Element | null) => Element} */
  const tab = (view, mark) =>
    html(
      "a",
      {
        id: `to-${view}`,
        href: link(route, { view }),
        "aria-current": route.view === view && "page",
      },
      texts.views[view],
      mark,
    );
  return html(
    "header",
    {},
    html("h1", {}, html("img", { src: "icon.svg", alt: "" }), "tenure"),
    html(
      "nav",
      {},
      tab("locks", null),
      tab("servers", gravest ? badge(gravest.severity, String(findings.length)) : null),
    ),
    html("p", { id: "status", role: "status" }, badge(status, texts.statuses[status])),
    html("button", { id: "language" }, texts.otherLanguage),
    html("button", { id: "theme" }, isDark() ? texts.light : texts.dark),
  );
}

/**
 * Says why there is nothing to show.
 * @param {Knowledge} knowledge
 */
export function outage(knowledge) {
  const status = statusOf(knowledge);
  if (status !== "down" && status !== "gone") {
    return html("p", { class: "empty" }, texts.statuses.starting);
  }
  const reason = knowledge.failure ?? knowledge.sample?.locks.error;
  const downMs = knowledge.sample?.locks.down_ms ?? null;
  const { title, meaning } = texts.outages[status];
  return html(
    "section",
    { id: "outage", class: "card" },
    // An alert is read aloud whenever it changes, so the running time is outside of it.
    html("div", { role: "alert" }, html("h2", {}, title), html("p", {}, meaning)),
    reason ? html("p", {}, name(reason)) : null,
    html(
      "p",
      { class: "note" },
      downMs !== null && texts.downFor(duration(downMs)),
      texts.retrying,
    ),
  );
}
