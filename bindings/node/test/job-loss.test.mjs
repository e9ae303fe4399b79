// What a job records if its lease ends before its work, while the server still has its key.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Job, ScheduledJob } from "tenure";

import { connect, server, uniqueKey } from "./support/servers.mjs";
import { aborted, until } from "./support/waits.mjs";

const TONIGHT = { name: "tonight" };
const BRIEF = { maxHold: 2_000, minValidity: 0 };

async function lastState(key) {
  const record = await server.get(`{${key}}:tenure.run.last`);
  return record?.split(" ")[3];
}

async function isRefused(call) {
  try {
    await call();
    return false;
  } catch (error) {
    assert.equal(error.code, "lost");
    return true;
  }
}

const checks = {
  signal: (run) => run.signal.aborted,
  validFor: (run) => run.validFor() === null,
  ensureHeld: (run) => isRefused(() => run.ensureHeld()),
  read: (run) => isRefused(() => run.data.read("GET", `{${run.key}}:sent`)),
};

for (const [name, mustStop] of Object.entries(checks)) {
  test(`a job that stops at a loss has failed, if it learns of it by ${name}`, async (t) => {
    const key = uniqueKey();
    const job = new Job(connect(t).lock(key, BRIEF), TONIGHT);
    const call = job.run((run) => until(() => mustStop(run)));
    await assert.rejects(call, { code: "lost", reason: "max_hold" });
    assert.equal(await lastState(key), "failed");
  });
}

test("a job that watches a lasting lease has succeeded", async (t) => {
  const key = uniqueKey();
  await new Job(connect(t).lock(key), TONIGHT).run((run) => run.signal.throwIfAborted());
  assert.equal(await lastState(key), "succeeded");
});

test("a job that finishes unaware of its loss has succeeded", async (t) => {
  const key = uniqueKey();
  const lost = Promise.withResolvers();
  const onEvent = ({ level, fields }) => level === "error" && fields.key === key && lost.resolve();
  const job = new Job(connect(t, undefined, { onEvent }).lock(key, BRIEF), TONIGHT);
  await job.run((run) => {
    run.ensureHeld();
    return lost.promise;
  });
  assert.equal(await lastState(key), "succeeded");
});

for (const [state, isWatching] of [
  ["failed", true],
  ["succeeded", false],
]) {
  test(`a scheduled run has ${state} after a loss that it ${isWatching ? "sees" : "misses"}`, async (t) => {
    const key = uniqueKey();
    const errors = [];
    const lost = Promise.withResolvers();
    function onError(error) {
      errors.push(error.code);
      lost.resolve();
    }
    const job = new ScheduledJob(connect(t).lock(key, BRIEF), { every: 1_000, onError }, (run) => {
      void job.stop();
      return isWatching ? aborted(run.signal) : lost.promise;
    });
    job.start();
    await lost.promise;
    await job.stop();
    assert.equal(await lastState(key), state);
    assert.deepEqual(errors, ["lost"]);
  });
}
