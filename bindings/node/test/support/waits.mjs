// Waits for conditions.

import assert from "node:assert/strict";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

/** How long a test waits for what must happen. */
export const PATIENCE = 60_000;

const POLL = 2;

/** Waits until the condition, which may be async, is true. */
export async function until(condition) {
  const end = Date.now() + PATIENCE;
  while (!(await condition())) {
    assert.ok(Date.now() < end, `this never came true: ${condition}`);
    await sleep(POLL);
  }
}

/** Returns the reason of the signal, once it has aborted. */
export async function aborted(signal) {
  // Only the event counts, since reading `aborted` would make a guard ask its engine.
  let hasAborted = false;
  signal.addEventListener("abort", () => (hasAborted = true), { once: true });
  hasAborted ||= signal.aborted;
  await until(() => hasAborted);
  return signal.reason;
}

/** Returns the error with which the promise rejects. */
export function rejection(promise) {
  return promise.then(
    () => assert.fail("the promise did not reject"),
    (error) => error,
  );
}

/** Whether the promise is still pending after a turn of the event loop. */
export function isPending(promise) {
  const settled = () => false;
  return Promise.race([promise.then(settled, settled), nextTurn(true)]);
}
