// How a worker reaches the counter on the lock's own servers, as in fenced_counter.rs.
import { setTimeout as sleep } from "node:timers/promises";

import { tenure } from "./packages.js";

// How long a worker itself waits for a silent server.
const LIMIT = 400;

/** Null if the read has failed. */
export function readFenced(guard, key) {
  return attempt(guard.data.read("GET", `${key}:fenced`).then(Number));
}

/** Also counts the commit, in the same step. Whatever the outcome, the two keys must agree. */
export async function commitFenced(guard, key, count) {
  const commands = [
    ["SET", `${key}:fenced`, count],
    ["INCR", `${key}:accepted`],
  ];
  await attempt(guard.data.commit(commands));
}

/** Null if the call fails or is late. A late call goes on, and the release waits for a commit. */
async function attempt(call) {
  try {
    return await Promise.race([call, sleep(LIMIT, null)]);
  } catch (error) {
    if (!(error instanceof tenure.TenureError)) {
      throw error;
    }
    return null;
  }
}
