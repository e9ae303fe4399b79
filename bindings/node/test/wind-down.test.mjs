// Reads, chains of calls and timers that outlive the work.

import assert from "node:assert/strict";
import { test } from "node:test";
import timers from "node:timers";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

import { Redis } from "ioredis";

import { FAILED_COMMAND, failing, HOLDS, keyWithText, ORDERS } from "./support/holds.mjs";
import { startProxy } from "./support/proxy.mjs";
import { connect, server, uniqueKey } from "./support/servers.mjs";
import { isPending, until } from "./support/waits.mjs";

const CUT_OFF = { code: "invalid", message: /keep coming/ };
const LIMIT_MS = 5_000;

const ignore = () => undefined;

/** Stops the clock of the limit on reads and chains. Returns the ways to let that limit pass. */
function stopClock(t) {
  const uptime = t.mock.method(process, "uptime", () => 0);
  const { setTimeout } = timers;
  const timer = Promise.withResolvers();
  t.mock.method(timers, "setTimeout", (callback, delay, ...rest) => {
    if (delay !== LIMIT_MS) {
      return setTimeout(callback, delay, ...rest);
    }
    timer.resolve(callback);
    return undefined;
  });
  return {
    /** Resolves once the work has ended, and the turn of its end is over. */
    async awaitWindDown() {
      await timer.promise;
      await nextTurn();
    },
    passWithoutTimer: () => uptime.mock.mockImplementation(() => LIMIT_MS / 1000),
    fireTimer: async () => (await timer.promise)(),
  };
}

/** A Redis client whose requests are kept back until `proxy.resume()`. */
async function stalledRedis(t) {
  const proxy = await startProxy(t);
  const redis = new Redis(proxy.url);
  t.after(() => redis.disconnect());
  await redis.ping();
  proxy.pause();
  return { proxy, redis };
}

async function sell({ data }, key, order) {
  await data.read("GET", `${key}:stock`);
  await data.readAll([["GET", `${key}:price`]]);
  await data.commit([["SADD", `${key}:orders`, order]]);
}

for (const [name, hold] of Object.entries(HOLDS)) {
  test(`a forgotten sale that reads first is stored before the end: ${name}`, async (t) => {
    stopClock(t);
    const key = uniqueKey();
    await hold(connect(t), key, (guard) => ORDERS.forEach((order) => sell(guard, key, order)));
    assert.equal(await server.scard(`${key}:orders`), ORDERS.length);
  });

  test(`a forgotten sale whose commit fails after a read fails its hold: ${name}`, async (t) => {
    stopClock(t);
    const key = await keyWithText();
    const holding = hold(connect(t), key, ({ data }) => {
      const reading = data.read("GET", `${key}:stock`);
      reading.then(() => data.commit([failing(key)])).catch(ignore);
    });
    await assert.rejects(holding, FAILED_COMMAND);
  });
}

for (const [kind, call] of Object.entries({
  commits: (data, key) => data.commit([["INCR", `${key}:progress`]]),
  polls: (data, key) => data.read("GET", `${key}:cancelled`),
})) {
  test(`a job that ${kind} on a timer ends without the limit`, async (t) => {
    stopClock(t);
    const key = uniqueKey();
    const { outcome } = await HOLDS["a job"](connect(t), key, async ({ data, signal }) => {
      // The calls come faster than they end, so some are always running.
      const tick = () => Array.from({ length: 20 }, () => call(data, key).catch(ignore));
      const timer = setInterval(tick, 1);
      signal.addEventListener("abort", () => clearInterval(timer));
      tick();
    });
    assert.equal(outcome, "ran");
  });
}

test("a timer's later calls are not awaited, and report only to their caller", async (t) => {
  const clock = stopClock(t);
  const [first, later] = [await stalledRedis(t), await stalledRedis(t)];
  const key = await keyWithText();
  const guard = await connect(t).lock(key).acquire();
  void guard.commit(first.redis, [["INCR", `${key}:count`]]);
  const releasing = guard.release();
  await clock.awaitWindDown();

  await assert.rejects(guard.data.commit([failing(key)]), FAILED_COMMAND);
  const calls = Promise.allSettled([
    guard.read(later.redis, "GET", `${key}:count`),
    guard.commit(later.redis, [["INCR", `${key}:count`]]),
  ]);
  first.proxy.resume();
  await releasing;
  later.proxy.resume();
  assert.deepEqual(
    (await calls).map(({ reason }) => reason.code),
    ["lost", "lost"],
  );
  await guard[Symbol.asyncDispose]();
});

test("a timer that is due when a call returns is no link of its chain", async (t) => {
  stopClock(t);
  const key = await keyWithText();
  let failure;
  async function storeAndPause({ data }) {
    await data.commit([["INCR", `${key}:count`]]);
    const pause = sleep(1);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
    await pause;
    await data.commit([failing(key)]);
  }
  await HOLDS.run(connect(t), key, (guard) => {
    failure = assert.rejects(storeAndPause(guard));
  });
  await failure;
});

test("a commit after the release is not thrown again by the disposal", async (t) => {
  const key = uniqueKey();
  const guard = await connect(t).lock(key).acquire();
  await guard.release();
  const refusal = assert.rejects(guard.data.commit([["INCR", `${key}:n`]]), { code: "lost" });
  await guard[Symbol.asyncDispose]();
  await refusal;
});

test("a sale is stored if its read has returned just before the end of the work", async (t) => {
  stopClock(t);
  const key = await keyWithText();
  const holding = HOLDS.run(connect(t), key, async ({ data }) => {
    const reads = Promise.all([data.read("GET", `${key}:a`), data.read("GET", `${key}:b`)]);
    const inTheSameTurn = () => new Promise(process.nextTick);
    reads
      .then(inTheSameTurn)
      .then(() => data.commit([failing(key)]))
      .catch(ignore);
    await reads;
  });
  await assert.rejects(holding, FAILED_COMMAND);
});

test("a read that fails after the work reports only to its caller", async (t) => {
  const key = await keyWithText();
  let failure;
  await HOLDS.run(connect(t), key, ({ data }) => {
    failure = assert.rejects(data.read("LLEN", `${key}:text`), { code: "invalid" });
  });
  await failure;
});

for (const limit of ["fireTimer", "passWithoutTimer"]) {
  test(`a loop that commits forever fails its hold at the limit: ${limit}`, async (t) => {
    const clock = stopClock(t);
    const key = uniqueKey();
    async function count({ data }) {
      for (;;) {
        await data.read("GET", `${key}:count`);
        await data.commit([["INCR", `${key}:count`]]);
      }
    }
    let counting;
    const running = HOLDS.run(connect(t), key, (guard) => {
      counting = assert.rejects(count(guard), { code: "lost" });
    });
    await until(async () => (await server.get(`${key}:count`)) > 3);
    await clock[limit]();
    await assert.rejects(running, CUT_OFF);
    await counting;
    assert.ok(await server.isClean(key));
  });
}

test("a loop that only reads is cut off without an error, even beside a sale", async (t) => {
  const clock = stopClock(t);
  const key = uniqueKey();
  async function poll({ data }) {
    for (;;) {
      await data.read("GET", `${key}:cancelled`);
    }
  }
  let polling;
  const running = HOLDS.run(connect(t), key, (guard) => {
    polling = assert.rejects(poll(guard), { code: "lost" });
    void sell(guard, key, 1);
  });
  await until(() => server.scard(`${key}:orders`));
  await clock.fireTimer();
  await running;
  await polling;
});

test("a chain whose first commit outlives the work fails its hold when it is cut off", async (t) => {
  const clock = stopClock(t);
  const key = uniqueKey();
  async function scan({ data }) {
    await data.commit([["SADD", `${key}:orders`, 1]]);
    for (;;) {
      await data.read("GET", `${key}:page`);
    }
  }
  let scanning;
  const running = HOLDS.run(connect(t), key, (guard) => {
    scanning = assert.rejects(scan(guard), { code: "lost" });
  });
  const failing = assert.rejects(running, { code: "invalid" });
  await until(() => server.scard(`${key}:orders`));
  await clock.fireTimer();
  await failing;
  await scanning;
});

for (const hasCommitted of [false, true]) {
  test(`a stalled read is cut off at the limit, after a commit: ${hasCommitted}`, async (t) => {
    const clock = stopClock(t);
    const { proxy, redis } = await stalledRedis(t);
    const key = uniqueKey();
    async function chain(guard) {
      if (hasCommitted) {
        await sell(guard, key, 1);
      }
      await guard.read(redis, "GET", `${key}:stalled`);
    }
    const running = HOLDS.run(connect(t), key, (guard) => void chain(guard).catch(ignore));
    await until(() => proxy.requests.includes(":stalled"));
    assert.equal(await server.holder(key), "us");
    await clock.fireTimer();
    await (hasCommitted ? assert.rejects(running, CUT_OFF) : running);
  });
}

test("a commit that has begun is awaited beyond the limit", async (t) => {
  const clock = stopClock(t);
  const { proxy, redis } = await stalledRedis(t);
  const key = uniqueKey();
  const running = HOLDS.run(connect(t), key, (guard) => {
    const reading = guard.data.read("GET", `${key}:count`);
    void reading.then(() => guard.commit(redis, [["INCR", `${key}:count`]]));
  });
  await until(() => proxy.requests.includes("INCR"));
  await clock.fireTimer();
  assert.ok(await isPending(running));
  proxy.resume();
  await running;
  assert.equal(await server.get(`${key}:count`), "1");
});
