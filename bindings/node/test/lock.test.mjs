// Locks, sets and semaphores: acquiring, releasing and inspecting them.

import assert from "node:assert/strict";
import { test } from "node:test";

import { readerOf } from "tenure";

import { connect, connectRival, server, TTL, uniqueKey, url } from "./support/servers.mjs";
import { aborted, rejection, until } from "./support/waits.mjs";

const fenceOf = async (key) => Number(await server.get(`{${key}}:tenure.fence`));

test("run holds the key during the work, frees it, and returns the result", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key);
  const ended = await lock.run(async (guard) => {
    assert.equal(await server.get(key), guard.token);
    assert.deepEqual([lock.key, guard.key, guard.slots], [key, key, []]);
    assert.ok(guard.validFor() > TTL / 2 && guard.validFor() <= TTL);
    guard.ensureHeld();
    return guard;
  });
  assert.ok(await server.isClean(key));
  assert.equal(ended.validFor(), null);
  assert.equal(await lock.run(() => 7), 7);
});

test("an error of the work frees the lock and comes through unchanged", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key);
  for (const thrown of [new RangeError("mine"), "text", null, undefined]) {
    const fail = () => {
      throw thrown;
    };
    for (const work of [fail, async () => fail()]) {
      assert.equal(await rejection(lock.run(work)), thrown);
      assert.ok(await server.isClean(key));
    }
  }
});

test("the work may release or detach its guard early", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key);
  await lock.run((guard) => guard.release());
  const token = await lock.run((guard) => guard.detach());
  assert.equal(await server.get(key), token);
});

test("tryAcquire gives null while another holds, and a lock is not re-entrant", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key);
  await connectRival(t)
    .lock(key)
    .run(async () => assert.equal(await lock.tryAcquire(), null));
  const guard = await lock.tryAcquire();
  assert.equal(await lock.tryAcquire(), null);
  await guard.release();
});

test("busy names the holder, and the key as the caller wrote it", async (t) => {
  const prefix = uniqueKey();
  const client = connect(t, url, { prefix });
  const guard = await connectRival(t).lock(`${prefix}b`).acquire();
  for (const key of ["b", Buffer.from("b")]) {
    for (const lock of [client.lock(key), client.lockAll(["a", key])]) {
      const expected = { name: "TenureError", code: "busy", key, holder: "rival" };
      await assert.rejects(lock.acquire({ wait: 0 }), { ...expected, message: /rival/ });
    }
  }
  await guard.release();
});

test("a wait ends at its limit, and the work does not begin", async (t) => {
  // In memory, since a server that is late for so short a wait is unavailable.
  const lock = connect(t, "memory://").lock("k");
  await lock.run(async () => {
    await assert.rejects(lock.run(assert.fail, { wait: 50 }), { code: "busy" });
    await until(async () => (await lock.inspect()).waiting === 0);
  });
});

test("waiters get the lock in order, with the server's growing fencing tokens", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key);
  let earlier = await connectRival(t).lock(key).acquire();
  const waiters = [];
  for (const options of [undefined, { wait: undefined }, { wait: TTL }, { wait: Infinity }]) {
    waiters.push(lock.acquire(options));
    await server.awaitWaiters(key, waiters.length);
  }
  for (const waiter of waiters) {
    await earlier.release();
    const guard = await waiter;
    assert.ok(Number.isSafeInteger(guard.fencingToken));
    assert.ok(guard.fencingToken > earlier.fencingToken);
    assert.equal(guard.fencingToken, await fenceOf(key));
    earlier = guard;
  }
  await earlier.release();
});

test("a second release leaves the next holder alone", async (t) => {
  const key = uniqueKey();
  const guard = await connect(t).lock(key).acquire();
  await Promise.all([guard.release(), guard.release()]);
  await connectRival(t)
    .lock(key)
    .run(async (next) => {
      await guard.release();
      assert.equal(await server.get(key), next.token);
    });
});

test("a text key is its UTF-8, and any bytes are a key", async (t) => {
  const key = uniqueKey();
  const client = connect(t);
  await client.lock(`${key}:订单`).run(async () => {
    assert.equal(await client.lock(new TextEncoder().encode(`${key}:订单`)).tryAcquire(), null);
  });
  const binary = Buffer.concat([Buffer.from(`..${key}`), Buffer.of(0xff, 0)]).subarray(2);
  await client.lock(binary).run(async (guard) => {
    assert.deepEqual(Buffer.from(guard.key), binary);
    assert.equal(await server.get(binary), guard.token);
  });
});

test("a prefix is on the server and not in the key", async (t) => {
  const prefix = `${uniqueKey()}:`;
  const lock = connect(t, url, { prefix }).lock("report");
  await lock.run(async (guard) => {
    assert.deepEqual([lock.key, guard.key], ["report", "report"]);
    assert.equal(await server.get(`${prefix}report`), guard.token);
  });
});

test("a prefix may be any bytes", async (t) => {
  const key = uniqueKey();
  const lock = connect(t, url, { prefix: Uint8Array.of(0xfe) }).lock(key);
  await lock.run(async (guard) => {
    assert.equal(await server.get(Buffer.from([0xfe, ...Buffer.from(key)])), guard.token);
  });
});

test("extend lengthens the lease and never shortens it", async (t) => {
  const key = uniqueKey();
  const guard = await connect(t).lock(key).acquire();
  await guard.extend(10 * TTL);
  await guard.extend(1_000);
  assert.ok((await server.pttl(key)) > 9 * TTL);
  assert.ok(guard.validFor() > 9 * TTL);
  await guard.release();
});

test("another client resumes a detached lease", async (t) => {
  const key = uniqueKey();
  const client = connect(t);
  const first = await client.lock(key).acquire();
  const token = first.detach();
  await client.close();
  assert.equal(await server.get(key), token);
  assert.throws(() => first.detach(), { code: "lost", reason: "released" });

  const lock = connect(t).lock(key);
  const second = await lock.resume(token);
  assert.deepEqual([second.key, second.fencingToken], [key, first.fencingToken]);
  await second.release();
  assert.equal(await lock.resume(token), null);
  assert.ok(await server.isClean(key));
});

test("inspect shows the holder and the waiters, with times in milliseconds", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key);
  assert.deepEqual(await lock.inspect(), {
    isHeld: false,
    holder: null,
    ttlLeft: null,
    heldFor: null,
    lastFencingToken: null,
    permitsInUse: 0,
    permitHolders: [],
    waiting: 0,
    waiters: [],
    fault: null,
  });
  const guard = await connectRival(t).lock(key).acquire();
  const waiter = lock.run(() => {});
  await server.awaitWaiters(key, 1);
  const found = await lock.inspect();
  await guard.release();
  await waiter;
  assert.deepEqual([found.isHeld, found.holder, found.waiting], [true, "rival", 1]);
  assert.equal(found.lastFencingToken, guard.fencingToken);
  assert.ok(found.heldFor >= 0 && found.heldFor < TTL / 2);
  assert.ok(found.ttlLeft > TTL / 2 && found.ttlLeft <= TTL);
  assert.deepEqual(Object.keys(found.waiters[0]), ["holder", "waitingFor"]);
  assert.equal(found.waiters[0].holder, "us");
});

test("forceRelease frees the lock and names its holder, who loses it", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key);
  const victim = await connectRival(t).lock(key).acquire();
  assert.equal(await lock.forceRelease(), "rival");
  assert.equal((await aborted(victim.signal)).code, "lost");
  assert.ok(await server.isClean(key));
  assert.equal(await lock.forceRelease(), null);
});

test("a set has its fencing tokens in the order of the caller's keys", async (t) => {
  const prefix = uniqueKey();
  const keys = ["b", Buffer.from("a"), "b"];
  const locks = connect(t, url, { prefix }).lockAll(keys);
  // Makes the two tokens differ.
  await server.set(`{${prefix}b}:tenure.fence`, 2 ** 52, "PX", TTL);
  await locks.run(async (guard) => {
    const [a, b] = [await fenceOf(`${prefix}a`), await fenceOf(`${prefix}b`)];
    assert.notEqual(a, b);
    assert.deepEqual([guard.keys, guard.fencingTokens], [keys, [b, a, b]]);
    await guard.extend(10 * TTL);
    assert.ok(Math.min(await server.pttl(`${prefix}a`), await server.pttl(`${prefix}b`)) > 9 * TTL);
  });
  assert.equal(await server.exists(`${prefix}a`, `${prefix}b`), 0);
});

test("a set takes its keys from any iterable", async (t) => {
  const keys = [uniqueKey(), uniqueKey()];
  const locks = connect(t).lockAll(new Set(keys));
  assert.deepEqual(locks.keys, keys);
  assert.equal(await locks.run(() => server.exists(keys)), 2);
});

test("a set takes all keys or none", async (t) => {
  const [first, second] = [uniqueKey(), uniqueKey()];
  const locks = connect(t).lockAll([first, second]);
  const earlier = await connectRival(t).lock(second).acquire();
  assert.equal(await locks.tryAcquire(), null);
  await until(() => server.isClean(first));
  const waiter = locks.acquire();
  await server.awaitWaiters(second, 1);
  await earlier.release();
  const guard = await waiter;
  assert.deepEqual([await server.holder(first), await server.holder(second)], ["us", "us"]);
  await guard.release();
});

test("a lock is not changed by later changes of its arguments", async (t) => {
  const [key, other] = [uniqueKey(), uniqueKey()];
  const bytes = Buffer.from(key);
  const keys = [bytes];
  const options = { label: "first" };
  const locks = connect(t).lockAll(keys, options);
  bytes.fill("x");
  keys.push(other);
  options.label = "second";
  await locks.run(async (guard) => {
    assert.deepEqual([await server.holder(key), await server.holder(other)], ["first", null]);
    assert.deepEqual(guard.fencingTokens, [await fenceOf(key)]);
  });
});

test("a semaphore admits holders up to its limit", async (t) => {
  const key = uniqueKey();
  const client = connect(t);
  const semaphore = client.semaphore(key, 3, { label: "pool" });
  assert.deepEqual([semaphore.key, semaphore.limit], [key, 3]);
  const one = await semaphore.permit().acquire();
  const two = await semaphore.permits(2).acquire();
  assert.deepEqual([one.slots, two.slots], [[0], [1, 2]]);
  assert.equal(await semaphore.available(), 0);
  assert.equal(await semaphore.permit().tryAcquire(), null);
  assert.equal(await client.lock(key).tryAcquire(), null);

  const found = await client.lock(key).inspect();
  assert.deepEqual([found.holder, found.permitsInUse], ["shared", 3]);
  const holders = found.permitHolders.map((one) => [
    one.holder,
    one.permits,
    one.ttlLeft > TTL / 2,
  ]);
  assert.deepEqual(holders.sort(), [
    ["pool", 1, true],
    ["pool", 2, true],
  ]);
  await two.release();
  assert.equal(await semaphore.available(), 2);
  await one.release();
  assert.ok(await server.isClean(key));
});

test("an Observable as the result is refused, since it would run after the release", async (t) => {
  const key = uniqueKey();
  const lock = connect(t).lock(key);
  const lazy = { subscribe: assert.fail, "@@observable": assert.fail };
  await assert.rejects(
    lock.run(() => lazy),
    { name: "TypeError", message: /lastValueFrom/ },
  );
  assert.ok(await server.isClean(key));
  for (const result of [server, { ...lazy, next() {} }, { ...lazy, getState() {} }]) {
    assert.equal(await lock.run(() => result), result);
  }
});

test("readers share a lock, and exclude its writer", async (t) => {
  const lock = connect(t).lock(uniqueKey());
  const readers = [await readerOf(lock).acquire(), await readerOf(lock).acquire()];
  // Other clients know a reader by this limit.
  assert.match(readers[0].token, /%p1\/4294967295$/);
  assert.equal(await lock.tryAcquire(), null);
  await Promise.all(readers.map((reader) => reader.release()));
  await lock.run(async () => assert.equal(await readerOf(lock).tryAcquire(), null));
  assert.throws(() => readerOf(readerOf(lock)), { code: "invalid" });
});
