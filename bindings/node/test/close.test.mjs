// The end of a client, and that of a process or a worker with its locks.

import assert from "node:assert/strict";
import { test } from "node:test";

import { run, scriptOf, start } from "./support/programs.mjs";
import { startProxy } from "./support/proxy.mjs";
import { connect, connectRival, server, TTL, uniqueKey } from "./support/servers.mjs";
import { aborted, isPending, rejection, until } from "./support/waits.mjs";

test("close waits until each guard is released, detached, disposed of or lost", async (t) => {
  const ends = [
    (guard) => guard.release(),
    (guard) => guard.detach(),
    (guard) => guard[Symbol.dispose](),
    (guard) => server.del(guard.key),
  ];
  for (const end of ends) {
    const client = connect(t);
    const guard = await client.lock(uniqueKey()).acquire();
    const closings = [client.close(), client.close(), client[Symbol.asyncDispose]()];
    await guard.extend(1_000);
    assert.ok(await isPending(Promise.race(closings)));
    await end(guard);
    await Promise.all(closings);
  }
});

test("a forced close ends the waits and releases at once, also during a close", async (t) => {
  const key = uniqueKey();
  const client = connect(t);
  const guard = await client.lock(key).acquire();
  const loss = aborted(guard.signal);
  const waiter = rejection(client.lock(key).acquire());
  await server.awaitWaiters(key, 1);
  const patient = client.close();
  await client.close({ force: true });
  assert.ok(await server.isClean(key));
  assert.equal((await waiter).code, "closed");
  assert.equal((await loss).code, "lost");
  await patient;
});

test("a release inside a listener of the signal waits for the release that aborted it", async (t) => {
  const proxy = await startProxy(t);
  const guard = await connect(t, proxy.url).lock(uniqueKey()).acquire();
  const releases = [];
  guard.signal.addEventListener("abort", () => releases.push(guard.release()));
  proxy.pause();
  releases.push(guard.release());
  assert.equal(releases.length, 2);
  assert.ok(await isPending(Promise.race(releases)));
  proxy.resume();
  await Promise.all(releases);
});

test("work whose client is closed by force is lost", async (t) => {
  const client = connect(t);
  const work = client.lock(uniqueKey()).run(() => client.close({ force: true }));
  await assert.rejects(work, { code: "lost" });
});

test("a closed client refuses calls", async (t) => {
  const key = uniqueKey();
  for (const isUsed of [true, false]) {
    const client = connect(t);
    const lock = client.lock(key);
    const token = isUsed ? await lock.run((guard) => guard.token) : `${"a".repeat(32)}@us`;
    await client.close();
    const calls = [
      () => lock.acquire(),
      () => lock.tryAcquire(),
      () => lock.run(assert.fail),
      () => lock.resume(token),
      () => lock.inspect(),
      () => lock.forceRelease(),
      () => client.lockAll([key]).acquire(),
      () => client.semaphore(key, 2).available(),
      () => client.ping(),
    ];
    for (const call of calls) {
      await assert.rejects(call, { code: "closed" }, `${call}`);
    }
  }
});

test("a close right after any call settles that call, and leaves no key", async (t) => {
  const key = uniqueKey();
  for (const force of [false, true]) {
    const client = connect(t);
    const lock = client.lock(key);
    await lock.run(() => {});
    const calls = [
      lock.run(() => {}),
      lock.tryAcquire().then((guard) => guard?.release()),
      lock.inspect(),
      client.ping(),
    ];
    const outcomes = Promise.allSettled(calls);
    await client.close({ force });
    for (const { reason } of await outcomes) {
      assert.ok([undefined, "closed", "lost"].includes(reason?.code), reason);
    }
    assert.ok(await server.isClean(key));
  }
});

test("each kind of exit releases each kind of guard, after the exit listeners", async (t) => {
  async function program({ tenure, url, OPTIONS, prefix, ending, proceed }) {
    const [one, another] = [0, 1].map(() => new tenure.Client(url, { prefix, ...OPTIONS }));
    globalThis.guards = [
      await one.lock("a").acquire(),
      await one.semaphore("b", 2).permit().acquire(),
      await another.lockAll(["c", "d"]).acquire(),
    ];
    process.on("exit", () => {
      console.log("exiting");
      proceed();
      globalThis.guards.forEach((guard) => guard.ensureHeld());
      console.log("still held");
    });
    const fail = () => {
      throw new RangeError();
    };
    const endings = {
      return: () => {},
      exit: () => process.exit(3),
      throw: () => setImmediate(fail),
      reject: fail,
    };
    endings[ending]();
  }
  for (const [ending, code] of Object.entries({ return: 0, exit: 3, throw: 1, reject: 1 })) {
    const prefix = uniqueKey();
    const keys = [..."abcd"].map((name) => prefix + name);
    const holder = start(t, program, { prefix, ending });
    await holder.expect("exiting");
    assert.equal(await server.exists(...keys), keys.length);
    holder.proceed();
    assert.deepEqual(await holder.wait(), { code, lines: ["still held"] });
    assert.equal(await server.exists(...keys), 0);
  }
});

test("the exit ends the waits before it releases, and spares what must outlast it", async (t) => {
  const key = uniqueKey();
  async function program({ tenure, url, OPTIONS, key, proceed }) {
    const clients = [0, 1, 2].map(() => new tenure.Client(url, OPTIONS));
    (await clients[0].lock(`${key}:detached`).acquire()).detach();
    globalThis.guards = [
      await clients[0].lock(`${key}:least`, { minHold: 300_000 }).acquire(),
      await clients[0].lock(key).acquire(),
    ];
    clients.forEach((client) => client.lock(key).acquire());
    proceed();
    process.exit();
  }
  const dying = start(t, program, { key });
  await server.awaitWaiters(key, 3);
  dying.proceed();
  await dying.finish();
  assert.ok(await server.isClean(key));
  assert.equal(await server.exists(`${key}:detached`, `${key}:least`), 2);
});

test("an awaited call keeps the process alive, and callbacks do not", async (t) => {
  const key = uniqueKey();
  async function program({ tenure, url, OPTIONS, key }) {
    const credentials = () => ({ username: "default", password: "any", lifetime: 600_000 });
    const client = new tenure.Client(url, { ...OPTIONS, credentials, onEvent: () => {} });
    globalThis.guard = await client.lock(key).acquire();
    globalThis.guard.signal.addEventListener("abort", () => {});
    console.log("granted");
  }
  const guard = await connectRival(t).lock(key).acquire();
  const waiter = start(t, program, { key });
  await server.awaitWaiters(key, 1);
  await guard.release();
  assert.deepEqual(await waiter.finish(), ["granted"]);
  assert.ok(await server.isClean(key));
});

test("a close that waits for a holder keeps the process alive", async (t) => {
  const key = uniqueKey();
  async function program({ tenure, url, OPTIONS, key }) {
    const client = new tenure.Client(url, OPTIONS);
    globalThis.guard = await client.lock(key).acquire();
    setImmediate(() => console.log("closing"));
    await client.close();
    console.log("closed");
  }
  const holder = start(t, program, { key });
  await holder.expect("closing");
  assert.equal(await server.del(key), 1);
  assert.deepEqual(await holder.finish(), ["closed"]);
});

test("in an outage, the exit tries all clients' releases at once, and then gives up", async (t) => {
  const key = uniqueKey();
  const proxy = await startProxy(t);
  async function program({ tenure, address, OPTIONS, keys, proceed }) {
    const acquire = (key) => new tenure.Client(address, OPTIONS).lock(key).acquire();
    globalThis.guards = await Promise.all(keys.map(acquire));
    console.log("held");
    proceed();
  }
  const keys = ["a", "b", "c"].map((name) => key + name);
  const holder = start(t, program, { address: proxy.url, keys });
  await holder.expect("held");
  proxy.pause();
  const { connections } = proxy;
  holder.proceed();
  // The first client that gives up ends a connection.
  await until(() => proxy.connections < connections);
  assert.deepEqual(
    keys.filter((key) => proxy.requests.includes(key)),
    keys,
  );
  await holder.finish();
  assert.equal(await server.exists(...keys), keys.length);
});

test("tenure handles no signal, so SIGTERM leaves the key until its TTL", async (t) => {
  const key = uniqueKey();
  async function program({ tenure, require, url, OPTIONS, key }) {
    await new tenure.Client(url, OPTIONS).lock(key).run(() => {
      console.log("working");
      return require("node:timers/promises").setTimeout(OPTIONS.ttl);
    });
  }
  const holder = start(t, program, { key });
  await holder.expect("working");
  holder.kill("SIGTERM");
  assert.equal((await holder.wait()).code, "SIGTERM");
  assert.ok((await server.pttl(key)) > TTL / 2);
});

test("a worker has its own events, and its end frees only its own locks", async (t) => {
  const key = uniqueKey();
  async function worker({ tenure, require, url, OPTIONS, key }) {
    const { parentPort, workerData: ending } = require("node:worker_threads");
    const keys = new Set();
    const onEvent = ({ fields }) => keys.add(fields.key);
    const client = new tenure.Client(url, { ...OPTIONS, onEvent, eventLevel: "debug" });
    globalThis.guard = await client.lock(`${key}:worker`).acquire({ wait: 0 });
    while (!keys.has(`${key}:worker`)) {
      await require("node:timers/promises").setTimeout(2);
    }
    parentPort.postMessage([...keys].filter(Boolean));
    if (ending === "exit") {
      process.exit();
    }
    while (ending === "terminate") {
      // Computes.
    }
  }
  async function program({ tenure, require, assert, url, OPTIONS, key, script }) {
    const { once } = require("node:events");
    const { Worker } = require("node:worker_threads");
    const keys = new Set();
    const onEvent = ({ fields }) => keys.add(fields.key);
    const client = new tenure.Client(url, { ...OPTIONS, onEvent, eventLevel: "debug" });
    await client.lock(key).run(async () => {
      for (const workerData of ["return", "exit", "terminate"]) {
        const worker = new Worker(script, { eval: true, workerData });
        const hasEnded = once(worker, "exit");
        assert.deepEqual(await once(worker, "message"), [[`${key}:worker`]]);
        if (workerData === "terminate") {
          await worker.terminate();
        }
        await hasEnded;
        assert.equal((await client.lock(`${key}:worker`).inspect()).isHeld, false);
      }
    });
    console.log([...keys].filter(Boolean).join());
  }
  assert.deepEqual(await run(t, program, { key, script: scriptOf(worker, { key }) }), [key]);
});

test("the exit of the process releases the locks of its workers", async (t) => {
  const key = uniqueKey();
  async function worker({ tenure, require, url, OPTIONS, key }) {
    await new tenure.Client(url, OPTIONS).lock(key).run(() => {
      require("node:worker_threads").parentPort.postMessage("held");
      for (;;) {
        // Computes.
      }
    });
  }
  function program({ require, script }) {
    const { Worker } = require("node:worker_threads");
    new Worker(script, { eval: true }).on("message", () => process.exit());
  }
  await run(t, program, { script: scriptOf(worker, { key }) });
  assert.ok(await server.isClean(key));
});
