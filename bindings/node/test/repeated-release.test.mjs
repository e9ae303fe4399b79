// A second release succeeds only once the lock is free.

import assert from "node:assert/strict";
import { test } from "node:test";

import { startProxy } from "./support/proxy.mjs";
import { connect, server, uniqueKey } from "./support/servers.mjs";
import { until } from "./support/waits.mjs";

const UNAVAILABLE = { code: "unavailable" };

function succeeds(release) {
  return release.then(
    () => true,
    (error) => {
      assert.equal(error.code, "unavailable");
      return false;
    },
  );
}

test("a repeated release fails until the lock is free", async (t) => {
  const keys = [uniqueKey(), uniqueKey(), uniqueKey()];
  const proxy = await startProxy(t);
  const client = connect(t, proxy.url);
  const guards = [
    await client.lock(keys[0]).acquire(),
    await client.lockAll(keys.slice(1)).acquire(),
  ];
  const releaseAll = () => Promise.all(guards.map((guard) => succeeds(guard.release())));
  proxy.vanish();
  // The second call begins while the first is under way.
  assert.deepEqual((await Promise.all([releaseAll(), releaseAll()])).flat(), Array(4).fill(false));
  assert.deepEqual(await releaseAll(), [false, false]);
  proxy.comeBack();
  await until(async () => (await releaseAll()).every(Boolean));
  assert.equal(await server.exists(...keys), 0);
});

test("the end of a block stays silent after a failed release", async (t) => {
  const proxy = await startProxy(t);
  const client = connect(t, proxy.url);
  const guard = await client.lock(uniqueKey()).run(async (guard) => {
    proxy.vanish();
    await assert.rejects(guard.release(), UNAVAILABLE);
    await assert.rejects(client.close(), UNAVAILABLE);
    return guard;
  });
  await guard[Symbol.asyncDispose]();
  await assert.rejects(guard.release(), { code: "closed" });
});
