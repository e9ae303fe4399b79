// A job's loop with a blocked event loop, in an outage, and at a time that gets no run. The engine's
// scenarios cover the rules. These tests show that they hold through the package's own layers.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Job, ScheduledJob } from "tenure";

import { lastRun, missThisYear, storeRun, YEAR } from "./support/jobs.mjs";
import { start } from "./support/programs.mjs";
import { startProxy } from "./support/proxy.mjs";
import { connect, connectRival, server, uniqueKey, url } from "./support/servers.mjs";
import { isPending, rejection, until } from "./support/waits.mjs";

/** A lease that ends within a test, unless it is renewed. */
const BRIEF = { ttl: 2_000, minValidity: 0 };

const never = () => assert.fail("the work has run");

/** Starts a job, which is stopped after the test `t`. Its `errors` are those that it has reported. */
function startJob(t, lock, options, work) {
  const errors = [];
  const job = new ScheduledJob(lock, { ...options, onError: (error) => errors.push(error) }, work);
  job.start();
  t.after(() => job.stop());
  return Object.assign(job, { errors });
}

/** Collects the process warnings about this key, until the end of the test `t`. */
function warningsOf(t, key) {
  const warnings = [];
  const listener = (warning) => warning.message.includes(key) && warnings.push(warning);
  process.on("warning", listener);
  t.after(() => process.off("warning", listener));
  return warnings;
}

test("a blocked waiter leaves the job to another instance", async (t) => {
  const key = uniqueKey();
  const due = await missThisYear(key);
  const rival = connectRival(t);
  const guard = await rival.lock(key).acquire();
  const waiter = start(
    t,
    ({ tenure, url, OPTIONS, proceed, key, due, BRIEF }) => {
      const onEvent = ({ message }) => console.error(message);
      const client = new tenure.Client(url, { ...OPTIONS, onEvent, eventLevel: "warn" });
      const job = new tenure.ScheduledJob(client.lock(key, BRIEF), due, () => console.log("ran"));
      job.start();
      process.once("SIGUSR2", async () => {
        console.log("blocked");
        proceed();
        // Let the loop see that its grant has ended.
        await client.ping();
        await job.stop();
        await client.close();
      });
    },
    { key, due, BRIEF },
  );
  await server.awaitWaiters(key, 1);
  waiter.kill("SIGUSR2");
  await waiter.expect("blocked");
  await guard.release();
  startJob(t, rival.lock(key), due, () => {});
  await until(async () => (await lastRun(key)) === "1 succeeded");
  waiter.proceed();
  assert.deepEqual(await waiter.finish(), []);
});

for (const isQueued of [false, true]) {
  const other = isQueued ? "is in the queue" : "starts with it";
  test(`one job blocks for two TTLs, and another that ${other} still runs`, async (t) => {
    const keys = [uniqueKey(), uniqueKey()];
    const [due] = await Promise.all(keys.map(missThisYear));
    const guard = isQueued && (await connectRival(t).lock(keys[1]).acquire());
    const events = [];
    const client = connect(t, url, { onEvent: (event) => events.push(event), eventLevel: "warn" });
    async function block() {
      if (guard) {
        await server.awaitWaiters(keys[1], 1);
      }
      // The engine's thread carries the release out while this one is blocked.
      const released = guard && guard.release();
      await Promise.resolve();
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2 * BRIEF.ttl);
      await released;
    }
    const jobs = [
      startJob(t, client.lock(keys[0]), due, block),
      startJob(t, client.lock(keys[1], BRIEF), due, () => {}),
    ];
    for (const key of keys) {
      await until(async () => (await lastRun(key)) === "1 succeeded");
    }
    await Promise.all(jobs.map((job) => job.stop()));
    await client.close();
    assert.deepEqual([...jobs.flatMap((job) => job.errors), ...events], []);
  });
}

test("stop waits for a result through an outage, while close gives up and a waiter reports it", async (t) => {
  const proxy = await startProxy(t);
  const [stoppedKey, closedKey] = [uniqueKey(), uniqueKey()];
  const due = { ...(await missThisYear(stoppedKey)), retries: 1 };
  const outage = Promise.withResolvers();
  let running = 0;
  function work() {
    running += 1;
    return outage.promise;
  }
  const stopped = startJob(t, connect(t, proxy.url).lock(stoppedKey), due, work);
  const closed = connect(t, proxy.url);
  const failure = rejection(new Job(closed.lock(closedKey), { name: "tonight" }).run(work));
  await until(() => running === 2);
  const waiter = startJob(t, connect(t, proxy.url).lock(stoppedKey), due, never);
  await server.awaitWaiters(stoppedKey, 1);

  proxy.vanish();
  outage.resolve();
  const stopping = stopped.stop();
  await closed.close().catch((error) => assert.equal(error.code, "unavailable"));
  assert.equal((await failure).code, "unavailable");
  await until(() => waiter.errors.length >= 2);
  assert.ok(waiter.errors.every((error) => error.code === "unavailable"));
  assert.ok(await isPending(stopping));

  proxy.comeBack();
  await stopping;
  assert.equal(await lastRun(stoppedKey), "1 succeeded");
  assert.deepEqual(stopped.errors, []);
});

test("each job whose lock stays held emits a process warning, and no error", async (t) => {
  const client = connect(t);
  // The second job shows that a client emits this warning more than once.
  for (const key of [uniqueKey(), uniqueKey()]) {
    const warnings = warningsOf(t, key);
    await connectRival(t)
      .lock(key)
      .run(async () => {
        const job = startJob(t, client.lock(key), { every: 1_000 }, never);
        const ofHolder = () => warnings.find(({ message }) => /lock was held.*rival/.test(message));
        await until(ofHolder);
        await job.stop();
        assert.equal(ofHolder().code, "TENURE_JOB_MISSED");
        assert.deepEqual(job.errors, []);
      });
  }
});

test("an overrun emits a process warning, and no error", async (t) => {
  const key = uniqueKey();
  const warnings = warningsOf(t, key);
  const job = startJob(t, connect(t).lock(key), { every: 1_000 }, (run) =>
    until(() => Date.now() >= run.scheduled.getTime() + 3_000),
  );
  const ofOverrun = () => warnings.find(({ message }) => message.includes("run had not ended"));
  await until(ofOverrun);
  await job.stop();
  assert.equal(ofOverrun().code, "TENURE_JOB_MISSED");
  assert.deepEqual(job.errors, []);
});

test("a killed last attempt goes to onEvent, or else becomes a process warning", async (t) => {
  const key = uniqueKey();
  await storeRun(key, YEAR, 0, "started -");
  const warnings = warningsOf(t, key);
  const events = [];
  const client = connect(t, url, { onEvent: (event) => events.push(event), eventLevel: "warn" });
  const observed = startJob(t, client.lock(key), { every: YEAR }, never);
  await until(() => events.length > 0);
  assert.deepEqual(
    events.map(({ level, name, fields }) => [level, name, fields.attempt]),
    [["warn", "the job's last attempt did not finish, and no retry is left", 1]],
  );
  assert.deepEqual(warnings, []);

  const plain = startJob(t, connect(t).lock(key), { every: YEAR }, never);
  await until(() => warnings.length > 0);
  assert.equal(warnings[0].code, "TENURE_JOB_UNFINISHED");
  assert.deepEqual([...observed.errors, ...plain.errors], []);
});
