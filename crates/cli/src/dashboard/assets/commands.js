// Commands to copy into a shell. The page itself changes nothing.

import { html } from "./dom.js";
import { isHeld } from "./format.js";
import { texts } from "./preferences.js";

/** @import { WholeLock } from "./api.js" */

/** How long a button says that its command was copied. */
const FEEDBACK_MS = 2000;

/** The button that was pressed last, and what came of it. */
let feedback = { id: "", isCopied: false, until: 0 };

/**
 * @param {WholeLock} lock
 * @param {string} prefix
 */
export function commands(lock, prefix) {
  // Give even an empty prefix, or one from the shell's variable or configuration would select
  // another lock.
  const words = `--prefix=${quoted(prefix)} ${lock.argument}`;
  return [
    command("status", `tenure status ${words}`),
    isHeld(lock) && command("wait", `tenure wait ${words}`),
    // Offer no forced release for a foreign holder: a value that tenure did not write may be data.
    isHeld(lock) && !lock.foreign && command("release", `tenure release --force ${words}`),
    html("p", { class: "note" }, texts.commandsNeedServers),
  ];
}

/**
 * Copies the command beside a button.
 * @param {Element} button
 */
export async function copy(button) {
  const code = button.previousElementSibling;
  if (code === null) {
    return;
  }
  let isCopied = true;
  try {
    await navigator.clipboard.writeText(code.textContent);
  } catch {
    // Only pages on localhost or with HTTPS may use the clipboard, so select the text for the user
    // to copy.
    getSelection()?.selectAllChildren(code);
    isCopied = false;
  }
  feedback = { id: button.id, isCopied, until: performance.now() + FEEDBACK_MS };
}

/**
 * @param {"status" | "wait" | "release"} purpose
 * @param {string} line
 */
function command(purpose, line) {
  const id = `copy-${purpose}`;
  const wasPressed = feedback.id === id && performance.now() < feedback.until;
  const outcome = feedback.isCopied ? texts.copied : texts.selected;
  return html(
    "div",
    { class: "command" },
    html("p", { id: `about-${purpose}`, class: "note" }, texts.commands[purpose]),
    html("code", {}, line),
    html(
      "button",
      { id, "aria-describedby": `about-${purpose}`, "aria-live": "polite" },
      wasPressed ? outcome : texts.copy,
    ),
  );
}

/** @param {string} word */
function quoted(word) {
  return /^[\w@+:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
