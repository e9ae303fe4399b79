// Reads and writes the records of jobs without tenure, by docs/contributing/wire-format.md.

import { server } from "./servers.mjs";

/** No test outlasts a period of this. */
export const YEAR = 366 * 86_400_000;

/** The attempt and the state in the record of the job's last run. */
export async function lastRun(key) {
  const record = await server.get(`{${key}}:tenure.run.last`);
  return record?.split(" ").slice(2, 4).join(" ");
}

/** Stores a first attempt of a job with this interval, some periods before the latest time. */
export async function storeRun(key, every, periodsAgo, result = "succeeded 5") {
  const number = Math.floor(Date.now() / every) - periodsAgo;
  await server.set(`{${key}}:tenure.run.every.${every}`, `7 ${number} 1 ${result} - other`);
}

/** Stores a run that precedes the latest time, and returns the options of a job that is then due. */
export async function missThisYear(key) {
  await storeRun(key, YEAR, 1);
  return { every: YEAR, catchUp: 2 * YEAR };
}
