// What surrounds the package: garbage collection, modules, timers and contexts.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { createRequire } from "node:module";
import { test } from "node:test";

import * as imported from "tenure";

import { run, start } from "./support/programs.mjs";
import { connect, server, uniqueKey } from "./support/servers.mjs";
import { until } from "./support/waits.mjs";

const WITH_GC = { flags: ["--expose-gc"] };

test("garbage collection warns of a dropped guard, and never releases it", async (t) => {
  const prefix = uniqueKey();
  async function program({ tenure, require, assert, url, OPTIONS, prefix, proceed }) {
    const { setTimeout: sleep } = require("node:timers/promises");
    const warnings = [];
    process.on("warning", (warning) => warnings.push(warning.message));
    async function dropAll() {
      const client = new tenure.Client(url, { prefix, ...OPTIONS });
      await client.lock("ended").run(() => {});
      (await client.lock("ended:detached").acquire()).detach();
      const lost = await client.lock("ended").acquire();
      await client.lock("ended").forceRelease();
      while (lost.validFor() !== null) {
        await sleep(2);
      }
      await client.lock("single").acquire();
      await client.lockAll(["first", "second"]).acquire();
    }
    await dropAll();
    // Goes on after the warnings, since the objects behind a guard are collected later.
    for (let rounds = 0; rounds < 3; rounds += Number(warnings.length >= 2)) {
      globalThis.gc();
      await sleep(2);
    }
    assert.equal(warnings.length, 2);
    assert.match(warnings.join(), /single/);
    assert.match(warnings.join(), /first.*second/);
    console.log("collected");
    proceed();
  }
  const keys = ["single", "first", "second"].map((name) => prefix + name);
  const holder = start(t, program, { prefix }, { flags: ["--expose-gc", "--no-warnings"] });
  await holder.expect("collected");
  assert.equal(await server.exists(...keys), 3);
  holder.proceed();
  await holder.finish();
  assert.equal(await server.exists(...keys), 0);
});

test("a saved signal reports the loss after its guard was collected", async (t) => {
  async function program({ tenure, require, url, OPTIONS, key }) {
    const { setTimeout: sleep } = require("node:timers/promises");
    const lock = new tenure.Client(url, OPTIONS).lock(key);
    const signal = await lock.acquire().then((guard) => guard.signal);
    let reason;
    signal.addEventListener("abort", () => (reason = signal.reason.reason));
    for (let round = 0; round < 3; round++) {
      await sleep(2);
      globalThis.gc();
    }
    console.log(signal.aborted);
    await lock.forceRelease();
    while (!reason) {
      await sleep(2);
    }
    console.log(reason);
  }
  const flags = ["--expose-gc", "--no-warnings"];
  assert.deepEqual(await run(t, program, { key: uniqueKey() }, { flags }), ["false", "gone"]);
});

test("clients that were closed or dropped leave no thread, object or listener", async (t) => {
  async function program({ tenure, require, assert, url, OPTIONS, key }) {
    const listeners = () => process.eventNames().map((name) => [name, process.listenerCount(name)]);
    const kept = [];
    async function use(isClosed, options) {
      const client = new tenure.Client(url, { ...OPTIONS, ...options });
      await client.lock(key).run((guard) => kept.push(new WeakRef(guard.signal)));
      kept.push(new WeakRef(client));
      if (isClosed) {
        await client.close();
      }
    }
    await use(true);
    const before = listeners();
    await use(false);
    await use(true, { onEvent: () => {}, eventLevel: "debug" });
    await use(true, { credentials: () => ({ username: "default", password: "any" }) });
    assert.deepEqual(listeners(), before);
    do {
      await require("node:timers/promises").setTimeout(2);
      globalThis.gc();
    } while (kept.some((one) => one.deref()));
    console.log("collected");
    const timer = setInterval(globalThis.gc, 10);
    process.stdin.once("readable", () => {
      clearInterval(timer);
      process.stdin.destroy();
    });
  }
  const user = start(t, program, { key: uniqueKey() }, WITH_GC);
  await user.expect("collected");
  await until(() => user.threads() === 0);
  user.proceed();
  await user.finish();
});

test("without onEvent, a client warns once of keys without a TTL, and is collected", async (t) => {
  const keys = [uniqueKey(), uniqueKey()];
  await server.mset(keys[0], 10, keys[1], 10);
  async function program({ tenure, require, url, OPTIONS, keys }) {
    const { once } = require("node:events");
    const { setTimeout: sleep } = require("node:timers/promises");
    process.on("warning", ({ code, message }) => console.log(code, message));
    const locksOf = (client) => keys.map((key) => client.lock(key));
    async function wait() {
      const [first, second] = locksOf(new tenure.Client(url, OPTIONS));
      // Only the locks are left of the client.
      await sleep(2);
      globalThis.gc();
      const controller = new AbortController();
      const waiter = first.acquire({ signal: controller.signal });
      await once(process, "warning");
      controller.abort();
      await waiter.catch(() => {});
      await first.tryAcquire();
      await second.tryAcquire();
    }
    await wait();
    await wait();
    const listening = new tenure.Client(url, { ...OPTIONS, onEvent: () => {} });
    await listening.lock(keys[0]).tryAcquire();
    await listening.close();
    await sleep(2);
    console.log("dropped");
    const timer = setInterval(globalThis.gc, 10);
    process.stdin.once("readable", () => {
      clearInterval(timer);
      process.stdin.destroy();
    });
  }
  const user = start(t, program, { keys }, { flags: ["--expose-gc", "--no-warnings"] });
  const warning =
    `TENURE_KEY_WITHOUT_TTL the key "${keys[0]}" has no TTL, so callers wait until somebody ` +
    "deletes it; if it holds your data, give the lock a key of its own";
  await user.expect(warning);
  await user.expect(warning);
  await user.expect("dropped");
  await until(() => user.threads() === 0);
  user.proceed();
  await user.finish();
});

test("a client that stays open keeps nothing of holds and waits that have ended", async (t) => {
  async function program({ tenure, require }) {
    const { signal } = new AbortController();
    const client = new tenure.Client("memory://", { ttl: 600_000 });
    const lock = client.lock("k");
    const kept = [];
    async function use() {
      await lock.run(
        async (guard) => {
          const controller = new AbortController();
          const waiter = lock.acquire({ signal: controller.signal });
          controller.abort();
          await waiter.catch(() => {});
          kept.push(new WeakRef(guard), new WeakRef(guard.signal), new WeakRef(controller.signal));
        },
        { signal },
      );
    }
    await Promise.all([use(), use(), use()]);
    do {
      await require("node:timers/promises").setTimeout(2);
      globalThis.gc();
    } while (kept.some((one) => one.deref()));
    await client.close();
    console.log(signal.aborted);
  }
  assert.deepEqual(await run(t, program, {}, WITH_GC), ["false"]);
});

test("ESM and CommonJS have the same exports and share their classes", () => {
  const required = createRequire(import.meta.url)("tenure");
  assert.ok(Object.keys(required).includes("Client"));
  for (const [name, value] of Object.entries(required)) {
    assert.equal(imported[name], value, name);
  }
});

test("two copies of the package work side by side, and know each other's errors", async (t) => {
  async function program({ tenure, require, assert, url, OPTIONS, key }) {
    const { cpSync, mkdtempSync, rmSync } = require("node:fs");
    const { dirname, join } = require("node:path");
    const original = dirname(require.resolve("tenure/package.json"));
    const copy = mkdtempSync(join(require("node:os").tmpdir(), "tenure-"));
    process.on("exit", () => rmSync(copy, { recursive: true }));
    for (const name of ["package.json", "dist", "addons"]) {
      cpSync(join(original, name), join(copy, name), { recursive: true });
    }
    const installed = require(copy);
    // As Jest does before each file.
    for (const path of Object.keys(require.cache).filter((path) => path.endsWith(".js"))) {
      delete require.cache[path];
    }
    const copies = [tenure, installed, require("tenure")];
    assert.equal(new Set(copies.map((one) => one.Client)).size, 3);

    const locks = copies.map((one) => new one.Client(url, OPTIONS).lock(key));
    for (const lock of locks) {
      const error = await lock.run(() => lock.acquire({ wait: 0 }).catch((error) => error));
      assert.ok(copies.every((one) => error instanceof one.TenureError));
    }
    await Promise.all(locks.map((lock) => lock.run(() => {})));
    globalThis.guard = await locks[1].acquire();
  }
  const key = uniqueKey();
  await run(t, program, { key });
  assert.ok(await server.isClean(key));
});

test("a program can make its own TenureError", () => {
  const cause = new RangeError("sold out");
  const error = new imported.TenureError("busy", "try later", { cause });
  assert.deepEqual([error.code, error.message, error.cause], ["busy", "try later", cause]);
});

test("nothing else is a TenureError", () => {
  for (const value of [null, undefined, "lost", { code: "lost" }, new Error()]) {
    assert.equal(value instanceof imported.TenureError, false);
  }
});

test("the addon is loaded by the first client, and not by the import", async (t) => {
  function program({ tenure, require }) {
    const isLoaded = () =>
      /addons\/.*\.node/.test(require("node:fs").readFileSync("/proc/self/maps"));
    console.log(isLoaded());
    new tenure.Client("memory://");
    console.log(isLoaded());
  }
  assert.deepEqual(await run(t, program), ["false", "true"]);
});

test("calls finish under fake timers", async (t) => {
  const key = uniqueKey();
  t.mock.timers.enable();
  const client = connect(t);
  const lock = client.lock(key);
  assert.deepEqual(await Promise.all([lock.run(() => 1), lock.run(() => 2)]), [1, 2]);
  await client.close();
  t.mock.timers.reset();
});

test("calls finish if fake timers came before the package", async (t) => {
  async function program({ require, url, OPTIONS, key }) {
    require("node:test").mock.timers.enable();
    for (const path of Object.keys(require.cache).filter((name) => name.endsWith(".js"))) {
      delete require.cache[path];
    }
    const lock = new (require("tenure").Client)(url, OPTIONS).lock(key);
    console.log(await lock.run(() => lock.acquire({ wait: 1 }).catch((error) => error.code)));
  }
  const lines = await run(t, program, { key: uniqueKey() }, { flags: ["--no-warnings"] });
  assert.deepEqual(lines, ["busy"]);
});

test("callbacks have the context of their client's creator, or of their holder", async (t) => {
  async function program({ tenure, require, url, OPTIONS, key }) {
    const storage = new (require("node:async_hooks").AsyncLocalStorage)();
    const seen = new Set();
    const note = (name) => seen.add(`${name} ${storage.getStore()}`);
    const first = storage.run("first", () => new tenure.Client(url, OPTIONS));
    const client = storage.run("creator", () => {
      const credentials = () => note("credentials") && { password: "any", username: "default" };
      return new tenure.Client(url, { ...OPTIONS, credentials, onEvent: () => note("onEvent") });
    });
    await storage.run("holder", async () => {
      const { signal } = await client.lock(key).acquire();
      const aborted = require("node:events").once(signal, "abort");
      signal.addEventListener("abort", () => note("abort"));
      await first.lock(key).forceRelease();
      // A listener does not keep the process alive.
      const alive = setInterval(() => {}, 1_000);
      await aborted;
      clearInterval(alive);
    });
    await client.close();
    console.log([...seen].sort().join());
  }
  const lines = await run(t, program, { key: uniqueKey() });
  assert.deepEqual(lines, ["abort holder,credentials creator,onEvent creator"]);
});

test("the error without permission for addons names the flag", async (t) => {
  function program({ tenure, assert }) {
    assert.throws(() => new tenure.Client("memory://"), /--allow-addons/);
  }
  await run(t, program, {}, { flags: ["--no-addons"] });
});

for (const [library, suffix] of [
  ["/lib/ld-musl-x86_64.so.1", "musl"],
  ["/usr/lib/x86_64-linux-musl/libc.so", "musl"],
  ["/usr/lib/x86_64-linux-gnu/libc.so.6", "gnu"],
  ["/lib64/libc-2.17.so", "gnu"],
]) {
  test(`a process with ${library} gets the addon for ${suffix}`, (t) => {
    const require = createRequire(import.meta.url);
    const { platform } = createRequire(require.resolve("tenure"))("./addon.js");
    const maps = `7f00-7f10 r-xp 00000000 fe:00 17 ${library}\n7ff0-7fff rw-p 0 00:00 0 [stack]\n`;
    t.mock.method(require("node:fs"), "readFileSync", () => maps);
    assert.equal(platform(), `linux-${process.arch}-${suffix}`);
  });
}

test("work and the code after a call keep the context of their caller", async (t) => {
  const storage = new AsyncLocalStorage();
  const lock = connect(t).lock(uniqueKey());
  async function caller() {
    const inside = await lock.run(() => storage.getStore());
    return [inside, storage.getStore()];
  }
  const seen = await Promise.all(["a", "b"].map((name) => storage.run(name, caller)));
  assert.deepEqual(seen, [
    ["a", "a"],
    ["b", "b"],
  ]);
});

test("the event loop turns between results, even immediate ones", async (t) => {
  const lock = connect(t, "memory://").lock("k");
  const closed = connect(t, "memory://");
  const ofClosed = closed.lock("k");
  await closed.close();
  const calls = [
    () => lock.run(() => {}),
    () => lock.inspect(),
    // These fail at once, and a caller may retry them in a loop.
    () => lock.resume("").catch(() => {}),
    () => lock.acquire({ signal: AbortSignal.abort() }).catch(() => {}),
    () => ofClosed.acquire().catch(() => {}),
  ];
  for (const call of calls) {
    let hasTurned = false;
    setImmediate(() => (hasTurned = true));
    await call();
    await call();
    assert.ok(hasTurned, `${call}`);
  }
});
