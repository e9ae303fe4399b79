// The ways to run work under a lock, and commits that fail there.

import { Batcher, Election, Job, ScheduledJob } from "tenure";

import { server, uniqueKey } from "./servers.mjs";

export const ORDERS = [1, 2, 3, 4, 5];
export const FAILED_COMMAND = { code: "invalid", message: /command 1/ };

/** A command that fails on the server, at a key from `keyWithText`. */
export function failing(key) {
  return ["LPUSH", `${key}:text`, 1];
}

export async function keyWithText() {
  const key = uniqueKey();
  await server.set(`${key}:text`, "text");
  return key;
}

function endedBy(end) {
  return async (client, key, work) => {
    const guard = await client.lock(key).acquire();
    await work(guard);
    await end(guard);
  };
}

/** Each way to run work under the lock at `key`. It rejects if the hold reports a failure. */
export const HOLDS = {
  run: (client, key, work) => client.lock(key).run(work),
  release: endedBy((guard) => guard.release()),
  "await using": endedBy((guard) => guard[Symbol.asyncDispose]()),
  "a multi-lock": (client, key, work) => client.lockAll([key, `${key}:other`]).run(work),
  "a job": (client, key, work) => new Job(client.lock(key), { name: "tonight" }).run(work),
  "an election": (client, key, work) => new Election(client.lock(key)).run("us", work),
  async "a batch"(client, key, work) {
    const serve = async (guard, _, orders) => {
      await work(guard);
      return orders;
    };
    const batcher = new Batcher((name) => client.lock(name), serve, { wait: 60_000 });
    await batcher.submit(key, "id", 1).catch((error) => Promise.reject(error.cause));
  },
  async "a scheduled job"(client, key, work) {
    const errors = [];
    const stopped = Promise.withResolvers();
    const options = { every: 1_000, onError: (error) => errors.push(error) };
    const job = new ScheduledJob(client.lock(key), options, async (run) => {
      await job.stop();
      stopped.resolve();
      await work(run);
    });
    job.start();
    await stopped.promise;
    await job.stop();
    if (errors.length > 0) {
      throw errors[0];
    }
  },
};
