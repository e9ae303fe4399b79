// Everything about one lock.

import { commands } from "./commands.js";
import { facts, html } from "./dom.js";
import {
  NONE,
  badge,
  count,
  duration,
  errorMessage,
  holder,
  isHeld,
  kind,
  label,
  leadership,
  name,
  ttl,
} from "./format.js";
import { lastRunFacts, scheduleFacts } from "./jobs.js";
import { texts } from "./preferences.js";
import { link } from "./route.js";
import { timeline } from "./timeline.js";

/** @import { Claim, Detail, WholeLock } from "./api.js" */
/** @import { Child } from "./dom.js" */
/** @import { Route } from "./route.js" */

/**
 * @param {Route} route
 * @param {Detail} answer
 */
export function detail(route, answer) {
  const { lock } = answer;
  const absence = answer.status === "live" ? texts.forgotten : texts.stateUnknown;
  return html(
    "aside",
    { id: "detail", class: "card", tabindex: -1, "aria-labelledby": "detail-key" },
    html(
      "div",
      { class: "title" },
      html("h2", { id: "detail-key" }, name(lock?.shown ?? decoded(route.lock))),
      html("a", { id: "close", href: link(route, { lock: "" }), "aria-label": texts.close }, "×"),
    ),
    ...(lock ? present(lock) : [html("p", {}, absence)]),
    section("timeline", texts.timeline, timeline(answer)),
    lock && section("commands", texts.commandsTitle, commands(lock, answer.prefix)),
  );
}

/** @param {WholeLock} lock */
function present(lock) {
  // Sort the shares by label. They arrive in order of expiry, which each renewal changes.
  const byLabel = [...lock.shares].sort((a, b) => (a.holder ?? "").localeCompare(b.holder ?? ""));
  const shares = byLabel.map((share) => claim(share, texts.left(duration(share.ttl_ms))));
  const waiters = lock.waiters.map((waiter) => claim(waiter, duration(waiter.waiting_ms)));
  const lead = leadership(lock);
  return [
    lead !== null &&
      html(
        "p",
        { id: "leadership", "data-tone": lead },
        badge(lead, texts.states[lead]),
        texts.stateMeanings[lead],
      ),
    lock.overloaded === true &&
      html(
        "p",
        { id: "overload", "data-tone": "overloaded" },
        badge("overloaded", texts.states.overloaded),
        texts.stateMeanings.overloaded,
      ),
    html(
      "p",
      { id: "state", "data-tone": lock.state },
      badge(lock.state, texts.states[lock.state]),
      texts.stateMeanings[lock.state],
      lastRenewal(lock),
    ),
    lock.reason !== null &&
      html("p", { id: "reason" }, errorMessage(texts.reason(lock.reason, lock.causes))),
    facts([
      [texts.holder, holder(lock, lock.kind)],
      [texts.columns.held, lock.held_ms !== null && duration(lock.held_ms)],
      [texts.columns.ttl, isHeld(lock) && ttl(lock)],
      [texts.columns.kind, kind(lock)],
      [texts.fence, lock.fence !== null && name(String(lock.fence))],
    ]),
    section(
      "shares",
      lock.kind === "readers" ? texts.readers : texts.permitHolders,
      claims(shares, lock.share_count),
    ),
    section("queue", texts.queue, claims(waiters, lock.waiting)),
    section("last-run", texts.columns.last_run, lastRunFacts(lock)),
    section("schedule", texts.columns.schedule, scheduleFacts(lock)),
  ];
}

/**
 * Says when the lease was last renewed. That is all that is known about its holder, who may have
 * died right afterwards.
 * @param {WholeLock} lock
 */
function lastRenewal({ state, renewed_within_ms: ms }) {
  if (ms === null || state === "unknown") {
    return null;
  }
  return texts.renewedWithin(duration(Math.ceil(ms / 1000) * 1000));
}

/**
 * A section, unless it would be empty.
 * @param {string} id
 * @param {string} title
 * @param {Child[]} content
 */
function section(id, title, content) {
  return content.length > 0 && html("section", { id }, html("h3", {}, title), ...content);
}

/**
 * The first waiters or shares, and how many more there are.
 * @param {Element[]} items
 * @param {number | null} total
 */
function claims(items, total) {
  if (items.length === 0) {
    return [];
  }
  const more = (total ?? 0) - items.length;
  return [
    html("ol", { class: "claims", tabindex: 0 }, ...items),
    more > 0 && html("p", { class: "note" }, texts.more(count(more))),
  ];
}

/**
 * @param {Claim} claimant
 * @param {string} time
 */
function claim({ holder: who, permits, limit }, time) {
  let share = "";
  if (permits !== undefined) {
    share = limit ? texts.permits(permits, limit) : texts.reader;
  }
  return html(
    "li",
    {},
    label(who ?? NONE),
    html("span", { class: "note" }, share),
    html("span", {}, time),
  );
}

/**
 * Decodes a key from hex, for the title of a lock that is missing from the dashboard's answer.
 * @param {string} hex
 */
function decoded(hex) {
  const bytes = Uint8Array.from(hex.match(/../g) ?? [], (digits) => parseInt(digits, 16));
  return new TextDecoder().decode(bytes);
}
