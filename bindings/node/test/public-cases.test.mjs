// Failures that users of other locks have reported. crates/tenure/tests/ORIGINS.md has the sources.

import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { scriptOf, start } from "./support/programs.mjs";
import { startProxy } from "./support/proxy.mjs";
import { connect, connectRival, server, uniqueKey } from "./support/servers.mjs";
import { aborted, isPending, rejection, until } from "./support/waits.mjs";

// Side by side, so that the time passes only once.
describe("while real time passes", { concurrency: true }, () => {
  const ttl = 2_000;

  test("work that blocks the event loop for three TTLs keeps its lock", async (t) => {
    const key = uniqueKey();
    async function program({ tenure, url, key, ttl, proceed }) {
      // Neither callback can run meanwhile, and the renewal must wait for neither.
      const client = new tenure.Client(url, {
        ttl,
        nodeLimit: 60_000,
        onEvent: () => {},
        eventLevel: "debug",
        credentials: () => ({ username: "default", password: "any" }),
      });
      await client.lock(key).run((guard) => {
        console.log("blocked");
        proceed();
        guard.ensureHeld();
      });
    }
    const holder = start(t, program, { key, ttl });
    await holder.expect("blocked");
    const waiter = connectRival(t).lock(key).acquire();
    await sleep(3 * ttl);
    assert.ok(await isPending(waiter));
    holder.proceed();
    await holder.finish();
    await (await waiter).release();
  });

  test("a grant is renewed while the event loop of its waiter is blocked", async (t) => {
    const key = uniqueKey();
    async function program({ tenure, url, key, ttl, proceed }) {
      const lock = new tenure.Client(url, { ttl, nodeLimit: 60_000 }).lock(key);
      const work = lock.run((guard) => console.log(guard.token));
      proceed();
      await work;
    }
    const earlier = await connectRival(t).lock(key).acquire();
    const waiter = start(t, program, { key, ttl });
    await server.awaitWaiters(key, 1);
    await earlier.release();
    await sleep(2 * ttl);
    const token = await server.get(key);
    waiter.proceed();
    assert.deepEqual(await waiter.finish(), [token]);
  });

  test("a grant that has ended while the event loop was blocked begins no work", async (t) => {
    const key = uniqueKey();
    async function program({ tenure, assert, url, key, ttl, proceed }) {
      const lock = new tenure.Client(url, { ttl, nodeLimit: 60_000 }).lock(key, { maxHold: 100 });
      const outcomes = [lock.run(assert.fail), lock.acquire()];
      proceed();
      await Promise.all(outcomes.map((one) => assert.rejects(one, { reason: "max_hold" })));
    }
    const earlier = await connectRival(t).lock(key).acquire();
    const waiter = start(t, program, { key, ttl });
    await server.awaitWaiters(key, 2);
    await earlier.release();
    await until(() => server.isClean(key));
    waiter.proceed();
    await waiter.finish();
  });

  test("after a stop beyond the TTL, the first check reports the loss", async (t) => {
    const key = uniqueKey();
    async function program({ tenure, assert, url, key, ttl, proceed }) {
      const client = new tenure.Client(url, { ttl, nodeLimit: 60_000 });
      const guard = await client.lock(key).acquire();
      const { signal } = guard;
      console.log("held");
      proceed();
      assert.equal(signal.aborted, true);
      assert.throws(() => guard.ensureHeld(), { code: "lost" });
      await assert.rejects(guard.extend(60_000), { code: "lost" });
      assert.equal((await client.lock(key).inspect()).isHeld, false);
    }
    const holder = start(t, program, { key, ttl });
    await holder.expect("held");
    holder.kill("SIGSTOP");
    await until(() => server.isClean(key));
    holder.proceed();
    holder.kill("SIGCONT");
    await holder.finish();
  });
});

test("a synchronous loop sees the loss in a saved signal", async (t) => {
  const key = uniqueKey();
  async function program({ tenure, assert, url, OPTIONS, key }) {
    const work = new tenure.Client(url, OPTIONS).lock(key).run(({ signal }) => {
      console.log(signal.aborted);
      while (!signal.aborted) {
        // Computes, and never yields.
      }
      assert.equal(signal.reason.reason, "gone");
    });
    await assert.rejects(work, { code: "lost", reason: "gone" });
  }
  const holder = start(t, program, { key });
  await holder.expect("false");
  await server.del(key);
  await holder.finish();
});

test("a wait that is aborted during a hand-over leaves no entry and no key", async (t) => {
  const key = uniqueKey();
  async function program({ tenure, assert, url, OPTIONS, key, proceed }) {
    const controller = new AbortController();
    const lock = new tenure.Client(url, OPTIONS).lock(key);
    const work = lock.run(() => console.log("ran"), { signal: controller.signal });
    proceed();
    controller.abort();
    await assert.rejects(work, { name: "AbortError" });
    console.log("aborted");
    // The exit would release the lock too.
    proceed();
  }
  const earlier = await connectRival(t).lock(key).acquire();
  const waiter = start(t, program, { key });
  await server.awaitWaiters(key, 1);
  await earlier.release();
  await until(() => server.exists(key));
  waiter.proceed();
  await waiter.expect("aborted");
  await until(() => server.isClean(key));
  waiter.proceed();
  await waiter.finish();
});

test("a close during work ends the waits, and the lock lasts until the work ends", async (t) => {
  const key = uniqueKey();
  const client = connect(t);
  const [begun, mayEnd] = [Promise.withResolvers(), Promise.withResolvers()];
  const work = client.lock(key).run(async (guard) => {
    begun.resolve(guard);
    await mayEnd.promise;
    await guard.extend(1_000);
    return "done";
  });
  const guard = await begun.promise;
  const waiter = rejection(client.lock(key).acquire());
  await server.awaitWaiters(key, 1);

  const closing = client.close();
  assert.equal((await waiter).code, "closed");
  await server.awaitWaiters(key, 0);
  assert.equal(await server.get(key), guard.token);
  assert.equal(guard.signal.aborted, false);
  assert.ok(await isPending(closing));

  mayEnd.resolve();
  assert.equal(await work, "done");
  await closing;
  assert.ok(await server.isClean(key));
});

test("100 callers of one semaphore keep its limit, and each releases only its permit", async (t) => {
  const key = uniqueKey();
  const semaphore = connect(t).semaphore(key, 3);
  const permit = semaphore.permit();
  const slots = new Set();
  const isFull = Promise.withResolvers();
  async function work(guard) {
    const [slot] = guard.slots;
    assert.ok(slot < 3 && !slots.has(slot), `slot ${slot} is not free`);
    slots.add(slot);
    if (slots.size === 3) {
      isFull.resolve();
    }
    await isFull.promise;
    // The server refuses this if another caller has released the permit.
    await guard.extend(1_000);
    slots.delete(slot);
  }
  await Promise.all(Array.from({ length: 100 }, () => permit.run(work)));
  assert.equal(await semaphore.available(), 3);
  assert.ok(await server.isClean(key));
});

test("a holder, an outage and a loss give three different codes", async (t) => {
  const key = uniqueKey();
  const proxy = await startProxy(t);
  proxy.vanish();
  const codeOf = async (lock, work) => (await rejection(lock.run(work, { wait: 0 }))).code;
  const lock = connect(t).lock(key);

  const guard = await connectRival(t).lock(key).acquire();
  assert.equal(await codeOf(lock, assert.fail), "busy");
  const unreachable = connect(t, proxy.url, { nodeLimit: 50 }).lock(key);
  assert.equal(await codeOf(unreachable, assert.fail), "unavailable");
  await guard.release();
  const lose = ({ signal }) => Promise.all([aborted(signal), server.del(key)]);
  assert.equal(await codeOf(lock, lose), "lost");
});

test("200 waits share one listener of their signal, and leave none", async (t) => {
  const key = uniqueKey();
  const emitWarning = t.mock.method(process, "emitWarning");
  const lock = connect(t).lock(key);
  const controller = new AbortController();
  const { signal } = controller;
  const listeners = () => getEventListeners(signal, "abort").length;
  const wait = () => Array.from({ length: 200 }, () => lock.run(() => {}, { signal }));

  const served = wait();
  assert.equal(listeners(), 1);
  await Promise.all(served);
  assert.equal(listeners(), 0);

  const guard = await lock.acquire();
  const ended = wait().map(rejection);
  await until(async () => (await server.waiters(key)).length > 0);
  controller.abort();
  assert.deepEqual(new Set(await Promise.all(ended)), new Set([signal.reason]));
  assert.equal(listeners(), 0);
  await guard.release();
  await until(() => server.isClean(key));
  assert.equal(emitWarning.mock.callCount(), 0);
});

test("40 workers that are terminated while busy leave no thread and no key", async (t) => {
  const key = uniqueKey();
  async function worker({ tenure, require, url, OPTIONS, key }) {
    const { parentPort, workerData } = require("node:worker_threads");
    const client = new tenure.Client(url, OPTIONS);
    await client.lock(`${key}:${workerData}`).run(async () => {
      for (;;) {
        await client.lock(key).run(() => parentPort.postMessage("busy"));
      }
    });
  }
  // Only the workers load the addon, which must not be unloaded under its threads.
  async function program({ require, script, proceed }) {
    const { once } = require("node:events");
    const { Worker } = require("node:worker_threads");
    async function inTurn(first) {
      for (let workerData = first; workerData < 40; workerData += 4) {
        const worker = new Worker(script, { eval: true, workerData });
        await once(worker, "message");
        await worker.terminate();
      }
    }
    await Promise.all([0, 1, 2, 3].map(inTurn));
    console.log("terminated");
    proceed();
  }
  const main = start(t, program, { script: scriptOf(worker, { key }) });
  await main.expect("terminated");
  const keys = Array.from({ length: 40 }, (_, number) => `${key}:${number}`);
  assert.equal(await server.exists(...keys), 0);
  assert.ok(await server.isClean(key));
  await until(() => main.threads() === 0);
  main.proceed();
  await main.finish();
});
