// A job that keeps its own schedule. The engine's scenarios cover which times it runs.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";

import { Job, readerOf, ScheduledJob } from "tenure";

import { lastRun, missThisYear, storeRun, YEAR } from "./support/jobs.mjs";
import { start } from "./support/programs.mjs";
import { addressOf, connect, server, uniqueKey, url } from "./support/servers.mjs";
import { aborted, isPending, until } from "./support/waits.mjs";

const never = () => assert.fail("the work has run");

/** Starts a job that has missed its latest time, and so runs at once. */
async function startDue(t, options, work) {
  const key = uniqueKey();
  await missThisYear(key);
  const client = connect(t);
  const errors = [];
  const all = {
    every: YEAR,
    catchUp: Infinity,
    onError: (error) => errors.push(error),
    ...options,
  };
  const job = new ScheduledJob(client.lock(key), all, (run) => work(run, { job, client }));
  job.start();
  return { job, key, client, errors };
}

for (const setup of ["password", "cluster", "sentinel", "quorum", "memory"]) {
  test(`instances share the scheduled times on the setup ${setup}`, async (t) => {
    const address = setup === "memory" ? "memory://jobs" : addressOf(setup);
    const key = uniqueKey();
    const times = [];
    const jobs = [1, 2, 3].map(() => {
      const lock = connect(t, address, { ttl: 30_000 }).lock(key);
      return new ScheduledJob(lock, { every: 1_000 }, (run) => times.push(run.scheduled.getTime()));
    });
    jobs.forEach((job) => job.start());
    await until(() => times.length >= 3);
    await Promise.all(jobs.map((job) => job.stop()));
    assert.deepEqual(times, [...new Set(times)].sort());
    assert.ok(times.every((time) => time % 1_000 === 0));
  });
}

test("a scheduled job shares its record with Job, and takes over from a former schedule", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key);
  const former = { cron: "0 0 1 1 *", zone: "UTC" };
  await server.set(`{${key}}:tenure.run.cron`, "7 0 1 succeeded 5 - other 60000000 UTC 0 0 1 1 *");
  const period = { cron: "0 0 0 1 7 *", zone: "UTC", was: former.cron };
  const ran = Promise.withResolvers();
  const job = new ScheduledJob(lock, { ...period, catchUp: 2 * YEAR }, ran.resolve);
  job.start();
  assert.match((await ran.promise).scheduled.toISOString(), /-07-01T00:00:00/);
  await job.stop();
  assert.equal((await new Job(lock, period).run(never)).outcome, "done");
});

test("a time that was missed minutes ago is caught up by default", async (t) => {
  const key = uniqueKey();
  // The latest multiple of this interval, in whole seconds, is eight to nine minutes old.
  const missed = Date.now() - 480_000;
  const every = Math.floor(missed / Math.ceil(missed / YEAR) / 1_000) * 1_000;
  await storeRun(key, every, 1);
  const times = [];
  const job = new ScheduledJob(connect(t).lock(key), { every }, (run) => times.push(run.scheduled));
  job.start();
  await until(() => times.length > 0);
  await job.stop();
  assert.deepEqual(times, [new Date(missed - (missed % every))]);
});

test("stop after a restart waits for the run of the earlier loop", async (t) => {
  const begun = Promise.withResolvers();
  const proceed = Promise.withResolvers();
  t.after(proceed.resolve);
  const { job, key } = await startDue(t, {}, () => {
    begun.resolve();
    return proceed.promise;
  });
  await begun.promise;
  void job.stop();
  job.start();
  const stopping = job.stop();
  assert.equal(await lastRun(key), "1 started");
  assert.ok(await isPending(stopping));
  proceed.resolve();
  await stopping;
  assert.equal(await lastRun(key), "1 succeeded");
});

test("stop waits for a running job, which takes another lock and commits", async (t) => {
  const begun = Promise.withResolvers();
  const proceed = Promise.withResolvers();
  const { job, key, errors } = await startDue(t, {}, async (run, { client }) => {
    begun.resolve();
    await proceed.promise;
    await client.lock(uniqueKey()).run(() => run.data.commit([["SET", `${run.key}:sent`, 1]]));
  });
  job.start();
  await begun.promise;
  const stops = [job.stop(), job.stop()];
  assert.ok(await isPending(Promise.race(stops)));
  proceed.resolve();
  await Promise.all(stops);
  assert.equal(await lastRun(key), "1 succeeded");
  assert.equal(await server.get(`${key}:sent`), "1");
  assert.deepEqual(errors, []);
});

test("stop inside the work resolves, and the job can start again", async (t) => {
  const { job, key, errors } = await startDue(t, { retries: 5 }, async (_, { job }) => {
    await nextTurn();
    await job.stop();
    throw new Error("out of paper");
  });
  for (const attempt of [1, 2]) {
    job.start();
    await until(() => errors.length >= attempt);
    await job.stop();
    assert.equal(await lastRun(key), `${attempt} failed`);
  }
});

test("an error of the work is reported and retried, and onError may await stop", async (t) => {
  const errors = [];
  const stopped = Promise.withResolvers();
  const onError = async (error) => {
    if (errors.push(error) === 2) {
      stopped.resolve(await job.stop());
    }
  };
  const { job, key } = await startDue(t, { retries: 1, onError }, (run) => {
    throw run.attempt === 1 ? undefined : new Error("out of paper");
  });
  await stopped.promise;
  assert.deepEqual(errors.map(String), ["undefined", "Error: out of paper"]);
  assert.equal(await lastRun(key), "2 failed");
});

test("a loss is reported once, while the work still hangs", async (t) => {
  const proceed = Promise.withResolvers();
  const { job, key, errors } = await startDue(t, { retries: 1 }, async (run) => {
    if (run.attempt === 1) {
      await Promise.all([aborted(run.signal), server.del(run.key), proceed.promise]);
    }
  });
  await until(() => errors.length > 0);
  proceed.resolve();
  await until(async () => (await lastRun(key)) === "2 succeeded");
  await job.stop();
  assert.deepEqual(
    errors.map((error) => error.code),
    ["lost"],
  );
});

test("an error of the lock is reported, and stop ends the pause after it", async (t) => {
  const reported = Promise.withResolvers();
  const lock = connect(t, url.replace("//", "//nobody:wrong@")).lock(uniqueKey());
  const job = new ScheduledJob(lock, { every: 1_000, onError: reported.resolve }, never);
  job.start();
  assert.equal((await reported.promise).code, "unavailable");
  await job.stop();
});

test("a closed client ends the loop, after a running job is recorded", async (t) => {
  const begun = Promise.withResolvers();
  const proceed = Promise.withResolvers();
  const { job, key, client, errors } = await startDue(t, {}, () => {
    begun.resolve();
    return proceed.promise;
  });
  const onError = (error) => errors.push(error);
  const idle = new ScheduledJob(client.lock(uniqueKey()), { every: YEAR, onError }, never);
  idle.start();
  await begun.promise;
  const closing = client.close();
  proceed.resolve();
  await closing;
  assert.equal(await lastRun(key), "1 succeeded");
  assert.throws(() => job.start(), { code: "closed" });
  await Promise.all([job.stop(), idle.stop()]);
  assert.deepEqual(errors, []);
});

test("a started job keeps its process alive until it is stopped, and warns by default", async (t) => {
  const keys = [uniqueKey(), uniqueKey()];
  await server.set(`{${keys[1]}}:tenure.run.every.1000`, "7 9000000000 1 succeeded 5 - other");
  const program = start(
    t,
    ({ tenure, url, OPTIONS, keys }) => {
      const client = new tenure.Client(url, OPTIONS);
      const fail = () => Promise.reject(new Error("out of paper"));
      const jobs = keys.map(
        (key) => new tenure.ScheduledJob(client.lock(key), { every: 1_000 }, fail),
      );
      jobs.forEach((job) => job.start());
      const codes = new Set();
      process.on("warning", ({ code }) => {
        if (!codes.has(code) && codes.add(code).size === 2) {
          console.log([...codes].sort().join());
        }
      });
      process.once("SIGTERM", () => jobs.forEach((job) => job.stop()));
      process.once("beforeExit", () => console.log("ended"));
    },
    { keys },
  );
  await program.expect("TENURE_CLOCK_SET_BACK,TENURE_JOB_FAILED");
  program.kill("SIGTERM");
  await program.expect("ended");
  await until(() => program.errors.includes("out of paper"));
});

/** Checks that work which awaits something without a handle can finish. */
async function finishWithoutHandle(t, { isSingleCall = false, outlastsLease = false }) {
  const key = uniqueKey();
  const program = start(
    t,
    ({ tenure, require, url, OPTIONS, key, due, isSingleCall, outlastsLease }) => {
      const { once } = require("node:events");
      const limits = outlastsLease ? { maxHold: 2_000, minValidity: 0 } : {};
      const lock = new tenure.Client(url, OPTIONS).lock(key, limits);
      const job = new tenure.ScheduledJob(lock, { ...due, onError() {} }, work);
      async function work(run) {
        if (outlastsLease) {
          await (run.signal.aborted || once(run.signal, "abort"));
        } else {
          void job.stop();
        }
        // An unreferenced timer fires only if something else keeps the event loop running.
        await require("node:timers/promises").setTimeout(200, undefined, { ref: false });
        console.log("finished");
        void job.stop();
      }
      if (isSingleCall) {
        void new tenure.Job(lock, { name: "tonight" }).run(work);
      } else {
        job.start();
      }
    },
    { key, due: await missThisYear(key), isSingleCall, outlastsLease },
  );
  assert.deepEqual(await program.finish(), ["finished"]);
}

test("a single call's run keeps its process alive", (t) =>
  finishWithoutHandle(t, { isSingleCall: true }));

test("a stopped loop's run keeps its process alive", (t) => finishWithoutHandle(t, {}));

test("a started loop keeps its process alive after its lease has ended", (t) =>
  finishWithoutHandle(t, { outlastsLease: true }));

/** Checks that a process ends although its work never settles. */
async function endDespiteHungWork(t, { isClosed }) {
  const key = uniqueKey();
  const program = start(
    t,
    ({ tenure, url, OPTIONS, key, due, isClosed }) => {
      const client = new tenure.Client(url, OPTIONS);
      const lock = client.lock(key, isClosed ? {} : { maxHold: 2_000, minValidity: 0 });
      const onError = (error) => console.log(error.code);
      const job = new tenure.ScheduledJob(lock, { ...due, onError }, () => {
        void (isClosed ? client.close({ force: true }) : job.stop());
        return new Promise(() => {});
      });
      job.start();
    },
    { key, due: await missThisYear(key), isClosed },
  );
  assert.deepEqual(await program.finish(), ["lost"]);
}

test("hung work lets the process end after a forced close", (t) =>
  endDespiteHungWork(t, { isClosed: true }));

test("hung work lets the process end after a stop and a loss", (t) =>
  endDespiteHungWork(t, { isClosed: false }));

test("bad arguments fail at once", (t) => {
  const client = connect(t);
  const lock = client.lock("job");
  const every = 1_000;
  for (const [text, ...given] of [
    [/exactly one of cron and every/, lock, {}, never],
    [/exactly one of cron and every/, lock, { every, cron: "0 3 * * *", zone: "UTC" }, never],
    [/name/, lock, { name: "v7" }, never],
    [/force/, lock, { every, force: true }, never],
    [/zone/, lock, { cron: "0 3 * * *" }, never],
    [/1 s to 366 days/, lock, { every: 5 }, never],
    [/catchUp/, lock, { every, catchUp: "10m" }, never],
    [/catchUp/, lock, { every, catchUp: -1 }, never],
    [/onError/, lock, { every, onError: console }, never],
    [/work/, lock, { every }],
    [/generator/, lock, { every }, function* () {}],
    [/lock/, readerOf(lock), { every }, never],
  ]) {
    assert.throws(() => new ScheduledJob(...given), text);
  }
  assert.throws(() => new ScheduledJob(client.lock(""), { every }, never).start(), {
    code: "invalid",
  });
});
