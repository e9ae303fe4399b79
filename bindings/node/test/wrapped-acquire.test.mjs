// `run` on a lock whose `acquire` a test or a tracer has replaced.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Redis } from "ioredis";

import { startProxy } from "./support/proxy.mjs";
import { connect, server, uniqueKey, url } from "./support/servers.mjs";

/** Lets the lock return each guard in a `Proxy`. */
function traced(lock) {
  const acquire = lock.acquire.bind(lock);
  function get(guard, name) {
    return typeof guard[name] === "function" ? guard[name].bind(guard) : guard[name];
  }
  lock.acquire = async (options) => new Proxy(await acquire(options), { get });
  return lock;
}

function fail() {
  throw new RangeError("of the work");
}

test("run releases the guard of a stubbed acquire", async (t) => {
  const lock = connect(t).lock(uniqueKey());
  const stub = { ensureHeld() {}, release: t.mock.fn() };
  lock.acquire = async () => stub;
  assert.equal(await lock.run((guard) => guard), stub);
  await assert.rejects(lock.run(fail), RangeError);
  assert.equal(stub.release.mock.callCount(), 2);
});

test("run releases a guard in a Proxy, after its commits", async (t) => {
  const key = uniqueKey();
  const lock = traced(connect(t).lock(key));
  await lock.run(({ data }) => void data.commit([["SET", `${key}:stock`, 1]]));
  assert.equal(await server.get(`${key}:stock`), "1");
  assert.ok(await server.isClean(key));
  await assert.rejects(lock.run(fail), RangeError);
  assert.ok(await server.isClean(key));
});

test("run reports the loss of a guard in a Proxy", async (t) => {
  const key = uniqueKey();
  const running = traced(connect(t).lock(key)).run(() => server.del(key));
  await assert.rejects(running, { code: "lost" });
});

test("through a Proxy, run ignores an unconfirmed release, but no unavailable commit", async (t) => {
  const redis = new Redis(url, { lazyConnect: true });
  redis.disconnect();
  const key = uniqueKey();
  const work = (guard) => void guard.commit(redis, [["SET", `${key}:stock`, 1]]);
  await assert.rejects(traced(connect(t).lock(key)).run(work), { code: "unavailable" });

  const proxy = await startProxy(t);
  await traced(connect(t, proxy.url).lock(key)).run(() => proxy.vanish());
  assert.equal(await server.holder(key), "us");
});
