// The behaviour that the release 53792404 introduced in Node.js, and that its users rely on.
// `cargo xtask compat` runs it against today's package; do not edit.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createRequire } from "node:module";
import { after, test } from "node:test";

import { Cluster, Redis } from "ioredis";
import pg from "pg";
import { createMultiDbClient } from "redis";
import { Client, Election, fenceTable, Job, readerOf } from "tenure";

const url = process.env.TENURE_TEST_URL;
const server = new Redis(url);
after(() => server.disconnect());

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
// It ends only a test that would hang.
const wait = MINUTE;

const V1 = { name: "v1" };
const failure = new Error("out of paper");
const fail = () => Promise.reject(failure);
const never = () => assert.fail("the work has run");
const is = (expected) => (error) => error === expected;

test("CommonJS has the same names", () => {
  const required = createRequire(import.meta.url)("tenure");
  assert.deepEqual([required.Job, required.Election, required.readerOf], [Job, Election, readerOf]);
});

test("a named job runs once, and is remembered for a day or for keep", async (t) => {
  const { lock, key } = connect(t);
  const job = new Job(lock, V1);
  const result = await job.run(async (run) => {
    assert.deepEqual([run.key, run.attempt, run.scheduled], [key, 1, null]);
    assert.deepEqual(await job.run(never), { outcome: "running", holder: "ann" });
    return "sent";
  });
  assert.deepEqual(result, { outcome: "ran", value: "sent" });
  assert.deepEqual(await job.run(never), { outcome: "done", holder: "ann" });
  assert.equal(await server.exists(key), 0);
  assert.equal(await server.pttl(`{${key}}:tenure.run.period.v1`), DAY);
  await runOf(lock, { name: "v2", keep: HOUR });
  assert.equal(await server.pttl(`{${key}}:tenure.run.period.v2`), HOUR);
});

test("a job runs on a quorum and in memory", async (t) => {
  for (const address of [process.env.TENURE_TEST_QUORUM_URL, "memory://"]) {
    const { lock } = connect(t, address);
    await runOf(lock, { ...V1, wait });
    assert.equal((await new Job(lock, { ...V1, wait }).run(never)).outcome, "done");
  }
});

test("periods of a length are centred on its multiples", async (t) => {
  const { lock, key } = connect(t);
  const { scheduled } = await runOf(lock, { every: HOUR });
  assert.equal(scheduled.getTime() % HOUR, 0);
  assert.ok(Math.abs(scheduled - (await serverTime())) < 31 * MINUTE);
  assert.equal(await server.exists(`{${key}}:tenure.run.every.3600000`), 1);
});

test("a cron job runs for a time in its zone", async (t) => {
  const { lock } = connect(t);
  const { scheduled } = await runOf(lock, { cron: "0 0 0 1 7 *", zone: "+08:00" });
  assert.match(scheduled.toISOString(), /-06-30T16:00:00.000Z$/);
  const withFiveFields = new Job(lock, { cron: "0 0 1 7 *", zone: "+08:00" });
  assert.equal((await withFiveFields.run(never)).outcome, "done");
  const daily = await runOf(connect(t).lock, { cron: "30 7 * * *", zone: "Asia/Shanghai" });
  assert.match(daily.scheduled.toISOString(), /T23:30:00.000Z$/);
});

test("a call within the tolerance belongs to the coming time", async (t) => {
  const now = await serverTime();
  const scheduledFor = async (daily, tolerance) => {
    const cron = `${new Date(daily).getUTCMinutes()} ${new Date(daily).getUTCHours()} * * *`;
    return (await runOf(connect(t).lock, { cron, zone: "UTC", tolerance })).scheduled.getTime();
  };
  // At most 50 s ahead, and at least 70 s.
  const [near, far] = [now + 50_000, now + 130_000].map((time) => time - (time % MINUTE));
  assert.equal(await scheduledFor(near), near);
  assert.equal(await scheduledFor(far), far - DAY);
  assert.equal(await scheduledFor(far, 5 * MINUTE), far);
});

test("another schedule needs was or force", async (t) => {
  const cron = "* * * * *";
  for (const options of [
    { cron, zone: "+05:30", was: "0 0 29 2 *" },
    { cron, zone: "UTC", was: ["0 0 1 1 *", "CRON_TZ=+05:30 0 0 29 2 *"] },
    { cron, zone: "UTC", force: true },
  ]) {
    const { lock } = connect(t);
    await runOf(lock, { cron: "0 0 29 2 *", zone: "+05:30" });
    const changed = new Job(lock, { cron, zone: options.zone });
    await assert.rejects(changed.run(never), { code: "invalid" });
    await runOf(lock, options);
  }
});

test("only a retry or force repeats a failure", async (t) => {
  const { lock } = connect(t);
  await assert.rejects(new Job(lock, V1).run(fail), is(failure));
  assert.deepEqual(await new Job(lock, V1).run(never), { outcome: "failed", holder: "ann" });
  assert.equal((await runOf(lock, { ...V1, retries: 1 })).attempt, 2);
  assert.equal((await runOf(lock, { ...V1, force: true })).attempt, 3);
});

test("a waiting call retries a run that fails", async (t) => {
  const { lock } = connect(t);
  const job = new Job(lock, { ...V1, retries: 1, wait: Infinity });
  let retry;
  const first = job.run(async () => {
    retry = job.run((run) => run.attempt);
    await awaitWaiter(lock);
    throw failure;
  });
  await assert.rejects(first, is(failure));
  assert.deepEqual(await retry, { outcome: "ran", value: 2 });
});

test("a signal and a close end a job's wait, and let its run finish", async (t) => {
  const { client, lock, key } = connect(t);
  const job = new Job(lock, { ...V1, wait });
  const shutdown = new AbortController();
  const { signal } = shutdown;
  let closing;
  const work = async (run) => {
    const aborted = job.run(never, { signal });
    const closed = job.run(never);
    await awaitWaiter(lock);
    shutdown.abort();
    await assert.rejects(aborted, is(signal.reason));
    closing = client.close();
    assert.deepEqual(await closed, { outcome: "running", holder: null });
    await assert.rejects(job.run(never), { code: "closed" });
    return run.signal.aborted;
  };
  assert.deepEqual(await job.run(work, { signal }), { outcome: "ran", value: false });
  await closing;
  assert.equal((await new Job(connect(t).client.lock(key), V1).run(never)).outcome, "done");
});

test("a run that has lost its lock records no success", async (t) => {
  const { lock, key } = connect(t);
  const job = new Job(lock, V1);
  const work = (run) => Promise.all([once(run.signal, "abort"), server.del(key)]);
  await assert.rejects(job.run(work), { code: "lost", reason: "gone" });
  assert.equal((await job.run(never)).outcome, "failed");
});

for (const [name, hold] of Object.entries({
  run: (lock, work) => new Job(lock, V1).run(work),
  term: (lock, work) => new Election(lock).run("here", work),
})) {
  test(`a ${name} guards writes until its work has settled`, async (t) => {
    const { lock, key } = connect(t);
    const db = new pg.Client(process.env.TENURE_TEST_POSTGRES_URL);
    await db.connect();
    // The end of the connection rolls the schema back.
    t.after(() => db.end());
    await db.query("BEGIN");
    await db.query(`CREATE SCHEMA ${name}_53792404; SET LOCAL search_path = ${name}_53792404`);
    await db.query(fenceTable());

    let ended;
    await hold(lock, async (holder) => {
      ended = holder;
      assert.equal(holder.key, key);
      holder.ensureHeld();
      await holder.extend(HOUR);
      assert.equal(await server.pttl(key), HOUR);
      assert.ok(holder.validFor() > HOUR / 2);
      await holder.data.commit([["SET", `{${key}}:sent`, 1]]);
      await holder.commit(server, [["INCR", `{${key}}:sent`]]);
      assert.equal(await holder.data.read("GET", `{${key}}:sent`), "2");
      assert.equal(await holder.read(server, "GET", `{${key}}:sent`), "2");
      await holder.fence(db);
      const { rows } = await db.query("SELECT fence FROM tenure_fences");
      assert.deepEqual(rows, [{ fence: String(holder.fencingToken) }]);
    });
    assert.equal(ended.validFor(), null);
    assert.throws(() => ended.ensureHeld(), { code: "lost", reason: "released" });
  });
}

test("a leader publishes its value, and resigns when its work settles", async (t) => {
  const { client, lock, key } = connect(t);
  const election = new Election(lock);
  assert.equal(await election.leader(), null);
  const value = "10.0.0.5:8080 甲";
  let next;
  const first = await election.run(value, async ({ fencingToken }) => {
    assert.deepEqual(await election.leader(), { value, fencingToken });
    const hasty = new Election(client.lock(key, { wait: 0 }));
    await assert.rejects(hasty.run("hasty", never), { code: "busy" });
    next = election.run("x".repeat(192), (term) => term.fencingToken);
    await awaitWaiter(lock);
    return fencingToken;
  });
  assert.ok((await next) > first);
  await assert.rejects(election.run(value, fail), is(failure));
  assert.equal(await election.leader(), null);
});

test("after a loss, a candidate ignores the work's result and campaigns again", async (t) => {
  const { lock, key } = connect(t);
  const losses = [];
  const result = await new Election(lock).run("here", async (term) => {
    if (losses.length > 0) {
      return "second term";
    }
    await Promise.all([once(term.signal, "abort"), server.del(key)]);
    losses.push(term.signal.reason.code);
    return "first term";
  });
  assert.deepEqual([result, losses], ["second term", ["lost"]]);
});

for (const end of ["signal", "close"]) {
  test(`a ${end} stops a candidate, and a leader that keeps its lease meanwhile`, async (t) => {
    const { client, lock, key } = connect(t);
    const election = new Election(lock);
    const shutdown = new AbortController();
    const { signal } = shutdown;
    const isTheStop = (error) =>
      end === "signal" ? error === signal.reason : error.code === "closed";
    let closing;
    const work = async (term) => {
      const candidate = election.run("candidate", never, { signal });
      await awaitWaiter(lock);
      closing = end === "signal" ? shutdown.abort() : client.close();
      await assert.rejects(candidate, isTheStop);
      await term.data.commit([["SET", `{${key}}:goodbye`, 1]]);
      term.signal.throwIfAborted();
    };
    await assert.rejects(election.run("leader", work, { signal }), isTheStop);
    await closing;
    assert.equal(await server.get(`{${key}}:goodbye`), "1");
    // The server's clock stands still, so only a release frees the lock.
    await connect(t).client.lock(key).acquire({ wait });
  });
}

test("readers share a lock with its options, and exclude its writer", async (t) => {
  const { client, key } = connect(t);
  const writer = client.lock(key, { ttl: HOUR });
  const reader = readerOf(writer);
  assert.equal(reader.key, key);
  const guards = [await reader.tryAcquire(), await reader.tryAcquire()];
  assert.ok(guards.every((guard) => guard.validFor() > HOUR / 2));
  for (const guard of guards) {
    assert.equal(await writer.tryAcquire(), null);
    await guard.release();
  }
  assert.equal(await writer.run(() => reader.tryAcquire(), { wait: 0 }), null);
});

test("bad input for a job, an election or a reader is refused", async (t) => {
  const { client, lock, key } = connect(t);
  for (const options of [
    {},
    { ...V1, every: HOUR },
    { ...V1, zone: "UTC" },
    { ...V1, retries: -1 },
    { every: HOUR, keep: HOUR },
    { every: 999 },
    { cron: "0 3 * * *", zone: "Mars/Olympus" },
    { cron: "*/10 * * * * *", zone: "UTC" },
  ]) {
    assert.throws(() => new Job(lock, options), { code: "invalid" });
  }
  assert.throws(() => new Job(lock, { cron: "0 3 * * *" }), TypeError);
  for (const build of [(lock) => new Job(lock, V1), (lock) => new Election(lock), readerOf]) {
    assert.throws(() => build(client.semaphore(key, 2).permit()), { code: "invalid" });
    assert.throws(() => build(key), TypeError);
  }
  await assert.rejects(new Election(lock).run("x".repeat(193), never), { code: "invalid" });
});

test("fromRedis refuses a multi-database client", () => {
  const member = { options: { url } };
  const { client } = createMultiDbClient({ databases: [member, member] });
  assert.throws(() => Client.fromRedis(client), { code: "invalid" });
});

test("fromRedis warns if a cluster client selects another database", async (t) => {
  const cluster = new Cluster([url], { redisOptions: { db: 2 }, lazyConnect: true });
  const warned = once(process, "warning");
  const client = Client.fromRedis(cluster);
  t.after(() => client.close({ force: true }));
  const [warning] = await warned;
  assert.equal(warning.code, "TENURE_DATABASE_DIFFERS");
});

function connect(t, address = url) {
  const client = new Client(address, { label: "ann" });
  t.after(() => client.close({ force: true }));
  const key = `53792404:${randomUUID()}`;
  return { client, key, lock: client.lock(key) };
}

/** Expects the job to be due, and returns its successful run. */
async function runOf(lock, options) {
  const { outcome, value } = await new Job(lock, options).run((run) => run);
  assert.equal(outcome, "ran");
  return value;
}

/** The time by the server's clock, which stands still, in milliseconds since 1970. */
async function serverTime() {
  const [seconds] = await server.time();
  return seconds * 1_000;
}

async function awaitWaiter(lock) {
  const deadline = performance.now() + wait;
  while ((await lock.inspect()).waiters.length === 0) {
    assert.ok(performance.now() < deadline, "nobody waits for the lock");
  }
}
