// Durations, numbers and names, as the page shows them.

import { html } from "./dom.js";
import { texts } from "./preferences.js";

/** @import { Holding, Lock } from "./api.js" */

/** Stands for a value that is unknown or does not apply. */
export const NONE = "–";

/**
 * A duration in its two largest units, such as "3m 07s".
 * @param {number | null} ms
 */
export function duration(ms) {
  if (ms === null) {
    return NONE;
  }
  const { units } = texts;
  if (ms < 1000) {
    return `${ms}${units.ms}`;
  }
  const seconds = Math.floor(ms / 1000);
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  const padded = (/** @type {number} */ value) => String(value).padStart(2, "0");
  if (seconds < 60) {
    return `${seconds}${units.s}`;
  }
  if (minutes < 60) {
    return `${minutes}${units.m} ${padded(seconds % 60)}${units.s}`;
  }
  if (hours < 24) {
    return `${hours}${units.h} ${padded(minutes % 60)}${units.m}`;
  }
  return `${Math.floor(hours / 24)}${units.d} ${hours % 24}${units.h}`;
}

/**
 * Formats the time between samples. Short times are rounded to half a second, since the measured
 * value varies a little.
 * @param {number} ms
 */
export function interval(ms) {
  return ms < 10_000 ? `${Math.max(Math.round(ms / 500), 1) / 2}${texts.units.s}` : duration(ms);
}

/**
 * Formats the period of a job. The servers' records give it only to about 1%, so it is rounded to
 * the largest unit that fits that well.
 * @param {number} ms
 */
export function period(ms) {
  const { d, h, s } = texts.units;
  /** @type {[number, string][]} */
  const units = [
    [86_400_000, d],
    [3_600_000, h],
    [60_000, texts.wholeMinutes],
    [1000, s],
  ];
  for (const [size, unit] of units) {
    const whole = Math.round(ms / size);
    if (Math.abs(whole * size - ms) <= ms / 100) {
      return `${whole}${unit}`;
    }
  }
  return `${(ms / 1000).toFixed(1)}${s}`;
}

/** @param {number | null} value */
export function count(value) {
  return value === null ? NONE : value.toLocaleString(texts.language);
}

/** @param {number | null} bytes */
export function mebibytes(bytes) {
  return bytes === null ? NONE : `${(bytes / 2 ** 20).toFixed(1)} MiB`;
}

/**
 * An element for untrusted text, such as a key or a label. Invisible characters are escaped, and
 * the text's writing direction does not change that of its neighbours.
 * @param {string} text
 */
export function name(text) {
  const visible = escaped(text);
  return html("bdi", { class: "name", title: visible }, visible);
}

/**
 * An element for an error message. The message may contain untrusted text, so it is escaped and
 * isolated as in `name`.
 * @param {string} text
 */
export function errorMessage(text) {
  return html("bdi", { class: "name" }, ...withCode(escaped(text)));
}

/**
 * The parts of a message, with a `code` element for each span in backticks. Text in double quotes
 * is a key or a value, and keeps its backticks.
 * @param {string} text
 */
export function withCode(text) {
  const parts = text.match(/"(?:[^"\\]|\\.)*"|`[^`]+`|[^"`]+|["`]/g) ?? [];
  return parts.map((part) => (/^`.+`$/.test(part) ? html("code", {}, part.slice(1, -1)) : part));
}

/**
 * The text with an escape sequence for each invisible character.
 * @param {string} text
 */
function escaped(text) {
  return text.replace(
    /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
    (hidden) => `\\u{${hidden.codePointAt(0)?.toString(16)}}`,
  );
}

/**
 * An element for the label of a holder, a waiter or a run.
 * @param {string} text
 */
export function label(text) {
  return text === "" ? html("span", { class: "note" }, texts.noLabel) : name(text);
}

/**
 * Who holds a lock, if anybody does.
 * @param {Holding} holding
 * @param {string} [lockKind] tells readers from permit holders
 */
export function holder(holding, lockKind) {
  if (holding.holder !== null) {
    return label(holding.holder);
  }
  if (holding.share_count) {
    return texts.holders(holding.share_count, lockKind);
  }
  return holding.foreign ? texts.foreignHolder : null;
}

/** @param {Lock} lock */
export function isHeld(lock) {
  return lock.ttl_ms !== null || lock.state === "no_expiry";
}

/**
 * Returns "overloaded" or else "changing_hands" if that describes the lock, and otherwise `null`.
 * @param {Lock} lock
 */
export function activity(lock) {
  if (lock.overloaded) {
    return "overloaded";
  }
  return lock.changing_hands ? "changing_hands" : null;
}

/**
 * Returns "leader" or "no_leader" for an election. Returns `null` for any other lock, or if the
 * lock's state is unknown.
 * @param {Lock} lock
 */
export function leadership(lock) {
  if (lock.leader === null) {
    return null;
  }
  return lock.leader ? "leader" : "no_leader";
}

/** @param {Lock} lock */
export function kind(lock) {
  return texts.kinds[lock.kind] ?? lock.kind;
}

/** @param {Lock} lock */
export function ttl(lock) {
  return lock.state === "no_expiry" ? "∞" : duration(lock.ttl_ms);
}

/**
 * A badge that shows `word`. The style sheet chooses its colour and shape by `tone`.
 * @param {string} tone
 * @param {string} word
 */
export function badge(tone, word) {
  return html("span", { class: "badge", "data-tone": tone }, word);
}
