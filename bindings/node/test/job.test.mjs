// A job runs once in each period, and its record says how each run has ended.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Job, readerOf } from "tenure";

import { startProxy } from "./support/proxy.mjs";
import { addressOf, connect, connectRival, server, uniqueKey } from "./support/servers.mjs";
import { isPending, PATIENCE, rejection, until } from "./support/waits.mjs";

const V1 = { name: "v1" };

// No test outlasts a period of these.
const YEARLY = { cron: "0 0 1 7 *", zone: "UTC" };
const LEAP_DAYS = "0 0 29 2 *";

const never = () => assert.fail("the work has run");

function fail() {
  throw new Error("out of paper");
}

/** The attempt and the state in the record of the job's last run. */
async function lastRun(key) {
  const record = await server.get(`{${key}}:tenure.run.last`);
  return record?.split(" ").slice(2, 4).join(" ");
}

/** Begins a run, which lasts until the test settles `end`. */
async function hold(job) {
  const begun = Promise.withResolvers();
  const end = Promise.withResolvers();
  const result = job.run((run) => {
    begun.resolve(run);
    return end.promise;
  });
  return { run: await begun.promise, end, result };
}

for (const setup of ["password", "cluster", "sentinel", "quorum", "memory"]) {
  test(`a job runs once on the setup ${setup}`, async (t) => {
    const address = setup === "memory" ? "memory://jobs" : addressOf(setup);
    const key = uniqueKey();
    const jobs = [1, 2, 3].map(() => {
      const lock = connect(t, address, { ttl: 30_000 }).lock(key);
      return new Job(lock, { ...V1, wait: PATIENCE });
    });
    const results = await Promise.all(jobs.map((job) => job.run(() => "sent")));
    const done = { outcome: "done", holder: "us" };
    results.sort((one, other) => one.outcome.localeCompare(other.outcome));
    assert.deepEqual(results, [done, done, { outcome: "ran", value: "sent" }]);
  });
}

test("a run knows its time, guards writes, and cannot be released", async (t) => {
  const client = connect(t);
  const key = uniqueKey();
  await new Job(client.lock(key), { cron: "0 0 0 1 7 *", zone: "+08:00" }).run(async (run) => {
    assert.match(run.scheduled.toISOString(), /-06-30T16:00:00.000Z$/);
    assert.deepEqual([run.key, run.attempt], [key, 1]);
    assert.deepEqual([run.release, run.detach], [undefined, undefined]);
    assert.equal(await lastRun(key), "1 started");
    await run.data.commit([["SET", `{${key}}:sent`, run.fencingToken, "PX", PATIENCE]]);
    assert.equal(await server.get(`{${key}}:sent`), String(run.fencingToken));
  });
  assert.match(await server.get(`{${key}}:tenure.run.cron`), / succeeded .* 0 0 1 7 \*$/);

  const hourly = { every: 3_600_000 };
  await assert.rejects(new Job(client.lock(key), hourly).run(never), {
    code: "invalid",
    message: /another interval/,
  });
  const every = await new Job(client.lock(uniqueKey()), hourly).run((run) => run.scheduled);
  assert.equal(every.value.getTime() % 3_600_000, 0);
  const named = await new Job(client.lock(key), { ...V1, keep: 600_000 }).run((run) => run);
  assert.equal(named.value.scheduled, null);
  assert.ok((await server.pttl(`{${key}}:tenure.run.period.v1`)) <= 600_000);
  assert.throws(() => named.value.ensureHeld(), { code: "lost", reason: "released" });
});

test("a call within the tolerance belongs to the coming time", async (t) => {
  const MINUTE = 60_000;
  const client = connect(t);
  async function scheduledFor(daily, tolerance) {
    const cron = `${new Date(daily).getUTCMinutes()} ${new Date(daily).getUTCHours()} * * *`;
    const job = new Job(client.lock(uniqueKey()), { cron, zone: "UTC", tolerance });
    return (await job.run((run) => run.scheduled.getTime())).value;
  }
  const next = Math.ceil(Date.now() / MINUTE) * MINUTE;
  const later = next + 10 * MINUTE;
  assert.equal(await scheduledFor(next), next);
  assert.equal(await scheduledFor(later), later - 24 * 60 * MINUTE);
  assert.equal(await scheduledFor(later, 20 * MINUTE), later);
});

test("a period that is done costs one request", async (t) => {
  const proxy = await startProxy(t);
  const job = new Job(connect(t, proxy.url).lock(uniqueKey()), YEARLY);
  await job.run(() => {});
  proxy.requests = "";
  assert.equal((await job.run(never)).outcome, "done");
  assert.equal(proxy.requests.match(/\r\nEVAL(SHA)?\r\n/g).length, 1);
});

test("an error is a failure, which only a retry or force repeats", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key);
  await assert.rejects(new Job(lock, V1).run(fail), /out of paper/);
  assert.equal(await lastRun(key), "1 failed");
  assert.deepEqual(await new Job(lock, V1).run(never), { outcome: "failed", holder: "us" });
  const attempt = (run) => run.attempt;
  assert.equal((await new Job(lock, { ...V1, retries: 1 }).run(attempt)).value, 2);
  assert.equal((await new Job(lock, { ...V1, force: true }).run(attempt)).value, 3);
});

test("a waiting instance retries a run that fails", async (t) => {
  const key = uniqueKey();
  const options = { ...V1, retries: 1 };
  const first = await hold(new Job(connectRival(t).lock(key), options));
  const lock = connect(t).lock(key, { wait: PATIENCE });
  assert.deepEqual(await new Job(lock, options).run(never), {
    outcome: "running",
    holder: "rival",
  });
  const second = new Job(lock, { ...options, wait: Infinity }).run((run) => run.attempt);
  await server.awaitWaiters(key, 1);
  first.end.reject(new Error("out of paper"));
  await assert.rejects(first.result, /out of paper/);
  assert.deepEqual(await second, { outcome: "ran", value: 2 });
});

test("a wait outlasts an outage", async (t) => {
  const proxy = await startProxy(t);
  const lock = connect(t, proxy.url).lock(uniqueKey());
  proxy.vanish();
  const waiting = new Job(lock, { ...V1, wait: PATIENCE }).run(() => {});
  await assert.rejects(new Job(lock, V1).run(never), { code: "unavailable" });
  proxy.comeBack();
  assert.equal((await waiting).outcome, "ran");
});

test("another schedule is refused unless it names the former one", async (t) => {
  const lock = connect(t).lock(uniqueKey());
  await new Job(lock, { cron: LEAP_DAYS, zone: "+05:30" }).run(() => {});
  const minutely = { cron: "* * * * *", zone: "UTC" };
  await assert.rejects(new Job(lock, minutely).run(never), { code: "invalid", message: /`was`/ });
  const was = ["0 0 */2 * 1", `CRON_TZ=+05:30 ${LEAP_DAYS}`];
  assert.equal((await new Job(lock, { ...minutely, was }).run(() => {})).outcome, "ran");
});

test("the former schedule may be one text, in the zone of the new one", async (t) => {
  const lock = connect(t).lock(uniqueKey());
  await new Job(lock, { cron: LEAP_DAYS, zone: "+05:30" }).run(() => {});
  const minutely = new Job(lock, { cron: "* * * * *", zone: "+05:30", was: LEAP_DAYS });
  assert.equal((await minutely.run(() => {})).outcome, "ran");
});

test("a loss aborts the work, and is the error of the call", async (t) => {
  const key = uniqueKey();
  const job = new Job(connect(t).lock(key), V1);
  const work = async (run) => {
    await server.del(key);
    await sleep(PATIENCE, null, { signal: run.signal });
  };
  await assert.rejects(job.run(work), { code: "lost", reason: "gone" });
  assert.equal(await lastRun(key), "1 started");
});

test("a close ends the waits, and lets the running job record its result", async (t) => {
  const key = uniqueKey();
  const client = connect(t);
  const job = new Job(client.lock(key), { ...V1, wait: Infinity });
  const first = await hold(job);
  const waiting = job.run(never);
  await server.awaitWaiters(key, 1);

  const closing = client.close();

  assert.deepEqual(await waiting, { outcome: "running", holder: null });
  await assert.rejects(job.run(never), { code: "closed" });
  assert.ok(await isPending(closing));
  assert.equal(first.run.signal.aborted, false);
  first.end.resolve();
  await closing;
  assert.equal(await lastRun(key), "1 succeeded");
  assert.equal((await first.result).outcome, "ran");
});

test("a signal ends the wait, and not the work", async (t) => {
  const key = uniqueKey();
  const job = new Job(connect(t).lock(key), { ...V1, wait: Infinity });
  const shutdown = new AbortController();
  const { signal } = shutdown;
  const work = async (run) => {
    const waiting = rejection(job.run(never, { signal }));
    await server.awaitWaiters(key, 1);
    shutdown.abort();
    assert.equal(await waiting, signal.reason);
    run.signal.throwIfAborted();
  };
  assert.equal((await job.run(work, { signal })).outcome, "ran");
  assert.equal(await rejection(job.run(never, { signal })), signal.reason);
});

for (const end of ["signal", "close"]) {
  test(`a ${end} while the start is recorded uses up no attempt`, async (t) => {
    const key = uniqueKey();
    const proxy = await startProxy(t);
    const client = connect(t, proxy.url);
    const shutdown = new AbortController();
    const call = new Job(client.lock(key), V1).run(never, { signal: shutdown.signal });
    proxy.onRequest = () => {
      if (proxy.requests.includes(" started ")) {
        proxy.onRequest = undefined;
        void (end === "signal" ? shutdown.abort() : client.close());
      }
    };
    if (end === "signal") {
      assert.equal(await rejection(call), shutdown.signal.reason);
    } else {
      assert.equal((await call).outcome, "running");
    }
    await until(async () => (await lastRun(key)) === "0 failed");
    const next = new Job(connectRival(t).lock(key), { ...V1, wait: PATIENCE });
    assert.deepEqual(await next.run((run) => run.attempt), { outcome: "ran", value: 1 });
  });
}

test("a close withdraws a run that is on its way to the caller", async (t) => {
  // In memory, the call has its run at once, and delivers it in the next turn of the event loop.
  const [client, other] = [1, 2].map(() => connect(t, "memory://withdrawn"));
  const call = new Job(client.lock("k"), V1).run(never);
  await client.close();
  assert.equal((await call).outcome, "running");
  assert.equal((await new Job(other.lock("k"), V1).run((run) => run.attempt)).value, 1);
});

test("bad input is refused when the job is created", async (t) => {
  const client = connect(t, "memory://");
  const lock = client.lock("report");
  for (const [options, message] of [
    [{}, /exactly one of/],
    [{ ...YEARLY, every: 1_000 }, /exactly one of/],
    [{ every: 60_000, tolerance: 1_000 }, /^tolerance: .* cron/],
    [{ ...V1, zone: "UTC" }, /^zone: /],
    [{ ...YEARLY, keep: 1_000 }, /^keep: .* name/],
    [{ every: 999 }, /1 s to 366 days/],
    [{ name: "" }, /1 to 64 bytes/],
    [{ ...V1, retries: -1 }, /^retries: /],
    [{ ...YEARLY, zone: "Mars/Olympus" }, /Mars/],
    [{ ...YEARLY, cron: "*/10 * * * * *" }, /every/],
    [{ ...YEARLY, cron: "0 0 */2 * 1" }, /0 0 1-31\/2 \* 1/],
    [{ ...YEARLY, was: "daily" }, /^was: /],
  ]) {
    assert.throws(() => new Job(lock, options), { code: "invalid", message });
  }
  for (const options of [{ cron: "0 3 * * *" }, { ...V1, retry: 1 }, { every: "1h" }, "daily"]) {
    assert.throws(() => new Job(lock, options), TypeError);
  }
  assert.throws(() => new Job(client.lockAll(["a", "b"]), V1), TypeError);
  for (const share of [readerOf(lock), client.semaphore("report", 2).permit()]) {
    assert.throws(() => new Job(share, V1), { code: "invalid", message: /^lock: / });
  }
  await assert.rejects(new Job(lock, V1).run(), TypeError);
  await assert.rejects(new Job(lock, V1).run(never, { wait: 1 }), TypeError);
});

/** Returns a lock of a new client, and a function that closes the client and returns its only warning about this key. */
function connectWithWarnings(t, key) {
  const events = [];
  const client = connect(t, undefined, { onEvent: (event) => events.push(event) });
  async function warning() {
    // A close delivers the remaining events.
    await client.close();
    const found = events.filter(({ level, fields }) => level === "warn" && fields.key === key);
    assert.equal(found.length, 1);
    return found[0];
  }
  return { lock: client.lock(key), warning };
}

test("onEvent gets the warning about a skipped call at the wrong time", async (t) => {
  const { lock, warning } = connectWithWarnings(t, uniqueKey());
  const job = new Job(lock, { cron: LEAP_DAYS, zone: "UTC" });
  await job.run(() => {});
  assert.equal((await job.run(never)).outcome, "done");
  assert.match((await warning()).name, /far from every scheduled time/);
});

test("onEvent gets the warning about a clock that was set back", async (t) => {
  const key = uniqueKey();
  const { lock, warning } = connectWithWarnings(t, key);
  const hour = 3_600_000;
  const tomorrow = Math.round(Date.now() / hour) + 24;
  await server.set(`{${key}}:tenure.run.every.${hour}`, `7 ${tomorrow} 1 succeeded 1500 - other`);
  await assert.rejects(new Job(lock, { every: hour }).run(never), {
    code: "invalid",
    message: /force one run/,
  });
  assert.match((await warning()).message, /clock was set back .* due_again_in=8\d{4}\./);
});

test("onEvent gets the warning about a run that replaces another schedule", async (t) => {
  const { lock, warning } = connectWithWarnings(t, uniqueKey());
  await new Job(lock, YEARLY).run(() => {});
  await new Job(lock, { cron: LEAP_DAYS, zone: "UTC", force: true }).run(() => {});
  assert.match((await warning()).message, /schedule has changed.* was=.*0 0 1 7 \*/);
});
