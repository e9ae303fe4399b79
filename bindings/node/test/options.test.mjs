// Each option reaches the engine. What the engine makes of it is tested in Rust.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Redis } from "ioredis";
import { Job, readerOf } from "tenure";

import { startProxy } from "./support/proxy.mjs";
import { addressOf, connect, connectRival, server, TTL, uniqueKey } from "./support/servers.mjs";
import { aborted, rejection, until } from "./support/waits.mjs";

const HOUR = 3_600_000;

test("the defaults are those of the manual", async (t) => {
  const key = uniqueKey();
  const unset = { ttl: undefined, minValidity: undefined, label: undefined };
  const lock = connect(t, undefined, unset).lock(key);
  const began = performance.now();
  async function assertHasTtl(name, ttl) {
    const left = await server.pttl(name);
    // The server rounds its clock to milliseconds.
    const passed = performance.now() - began + 1;
    assert.ok(left <= ttl && left >= ttl - passed, `${name} has ${left} left after ${passed}`);
  }
  await lock.run(async (guard) => {
    await assertHasTtl(key, 10_000);
    await assertHasTtl(`{${key}}:tenure.fence`, 10_000 + 600_000);
    assert.match(guard.token, new RegExp(`^[0-9a-f]{32}@.*/${process.pid}$`));
  });
  await new Job(lock, { name: "v1" }).run(() => {});
  await assertHasTtl(`{${key}}:tenure.run.period.v1`, 24 * HOUR);
});

test("ttl is in milliseconds, for every kind of lock", async (t) => {
  const key = uniqueKey();
  const client = connect(t);
  const options = { ttl: 2 * HOUR };
  const permit = client.semaphore(key, 2, options).permit();
  const reader = readerOf(client.lock(key, options));
  for (const lock of [client.lock(key, options), client.lockAll([key], options), permit, reader]) {
    const left = await lock.run(() => server.pttl(key));
    assert.ok(left > HOUR && left < 3 * HOUR, `${left}`);
  }
});

test("a lock keeps the options of its client that it does not set", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key, { label: "reports", ttl: undefined });
  await lock.run(async () => {
    assert.equal(await server.holder(key), "reports");
    assert.ok((await server.pttl(key)) > TTL / 2);
  });
});

test("maxHold ends the lease of work that hangs", async (t) => {
  const lock = connect(t).lock(uniqueKey(), { maxHold: 50 });
  const work = lock.run(({ signal }) => aborted(signal));
  await assert.rejects(work, { code: "lost", reason: "max_hold" });
});

test("maxHold limits the validity", async (t) => {
  const lock = connect(t).lock(uniqueKey(), { maxHold: TTL / 4 });
  const validity = await lock.run((guard) => guard.validFor());
  assert.ok(validity > 0 && validity <= TTL / 4, `${validity}`);
});

test("an infinite maxHold lifts that of the client", async (t) => {
  const client = connect(t, "memory://", { maxHold: 50 });
  await client.lock("unlimited", { maxHold: Infinity }).run(async () => {
    const later = client.lock("limited").run(({ signal }) => aborted(signal));
    await assert.rejects(later, { reason: "max_hold" });
  });
});

test("minHold keeps the key after the release", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key, { minHold: TTL / 2 });
  await lock.run(() => {});
  assert.equal(await lock.tryAcquire(), null);
});

test("without renew, the lease expires", async (t) => {
  const options = { ttl: 1_000, renew: false, minValidity: 1 };
  const lock = connect(t, "memory://").lock("k", options);
  const { reason } = await rejection(lock.run(({ signal }) => aborted(signal)));
  assert.ok(["expired", "paused"].includes(reason), reason);
});

test("minValidity holds after a hand-over", async (t) => {
  const key = uniqueKey();
  const earlier = await connectRival(t).lock(key).acquire();
  const lock = connect(t).lock(key, { minValidity: TTL / 2 });
  const validity = lock.run((guard) => guard.validFor());
  await server.awaitWaiters(key, 1);
  await earlier.release();
  assert.ok((await validity) > TTL / 4);
});

test("nodeLimit ends an unanswered attempt", async (t) => {
  const key = uniqueKey();
  const proxy = await startProxy(t);
  const client = connect(t, proxy.url);
  await client.lock(key).run(() => {});
  proxy.pause();
  const attempt = client.lock(key, { nodeLimit: 70 }).tryAcquire();
  await assert.rejects(attempt, { code: "unavailable", message: /70 ?ms/ });
});

test("fenceRetention is how long the fence key stays", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key, { fenceRetention: 48 * HOUR });
  assert.ok((await lock.run(() => server.pttl(`{${key}}:tenure.fence`))) > 24 * HOUR);
});

test("overwriteData lets forceRelease destroy data", async (t) => {
  const key = uniqueKey();
  const client = connect(t);
  await server.hset(key, "name", "value");
  const careful = client.lock(key, { overwriteData: false }).forceRelease();
  await assert.rejects(careful, { code: "invalid", message: /cannot be a lock/ });
  assert.equal(await server.exists(key), 1);
  await client.lock(key, { overwriteData: true }).forceRelease();
  assert.equal(await server.exists(key), 0);
});

test("otherLibraries is an argument of the scripts", async (t) => {
  const rival = connectRival(t);
  for (const otherLibraries of [true, false]) {
    const key = uniqueKey();
    const proxy = await startProxy(t);
    const earlier = await rival.lock(key).acquire();
    const lock = connect(t, proxy.url).lock(key, { otherLibraries });
    const waiter = lock.run(() => {});
    await server.awaitWaiters(key, 1);
    await earlier.release();
    await waiter;
    assert.ok(proxy.requests.split("\r\n").includes(otherLibraries ? "yes" : "no"));
  }
});

test("repair restores the key on a server of a quorum", async (t) => {
  const addresses = addressOf("quorum").split(",");
  const client = connect(t, addresses, { ttl: 30_000 });
  const first = new Redis(addresses[0]);
  t.after(() => first.disconnect());
  const off = await client.lock(uniqueKey(), { repair: false }).acquire();
  const on = await client.lock(uniqueKey(), { repair: true }).acquire();
  await until(async () => (await first.exists(off.key, on.key)) === 2);
  await first.del(off.key, on.key);
  await until(async () => {
    await off.extend(30_000);
    await on.extend(30_000);
    return first.exists(on.key);
  });
  assert.equal(await first.exists(off.key), 0);
  await Promise.all([off.release(), on.release()]);
});

test("the wait of a client or lock limits each call that gives none", async (t) => {
  const key = uniqueKey();
  const held = await connectRival(t).lock(key).acquire();
  const client = connect(t, undefined, { wait: 1 });
  const permit = client.semaphore(key, 2).permit();
  for (const lock of [client.lock(key), client.lockAll([key]), permit]) {
    await assert.rejects(lock.run(assert.fail), { code: "busy" });
  }
  await assert.rejects(connect(t).lock(key, { wait: 0 }).acquire(), { code: "busy" });

  const unlimited = [
    client.lock(key).run(() => "held", { wait: Infinity }),
    client.lock(key, { wait: Infinity }).run(() => "held"),
  ];
  await server.awaitWaiters(key, 2);
  await assert.rejects(client.lock(key).acquire(), { code: "busy" });
  await held.release();
  assert.deepEqual(await Promise.all(unlimited), ["held", "held"]);
});

test("a wait that has passed makes one attempt, and null is no signal", async (t) => {
  const lock = connect(t).lock(uniqueKey());
  const late = { wait: -5, signal: null };
  await lock.run(() => assert.rejects(lock.acquire(late), { code: "busy" }), late);
});
