// The behaviour that the release 87965c7b introduced in Node.js, and that its users rely on.
// `cargo xtask compat` runs it against today's package; do not edit.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";

import { Redis } from "ioredis";
import { Batcher, BatchError, Client } from "tenure";

const url = process.env.TENURE_TEST_URL;
const wait = 60_000;

test("readAll has a reply for each command", async (t) => {
  const { lockOf, redis, key } = connect(t);
  const { data } = await lockOf(`${key}:lock`).acquire();
  await data.commit([["HSET", key, "left", 9]]);
  const left = ["HGET", key, "left"];
  const reads = [left, ["HGET", key, "sold"], ["HLEN", key]];
  assert.deepEqual(await data.readAll(reads), ["9", null, 1]);
  assert.deepEqual(await data.readAllBuffer(reads), [Buffer.from("9"), null, 1]);
  assert.deepEqual(await data.readAll([["HGETALL", key]]), [["left", "9"]]);
  await assert.rejects(data.readAll([]), { code: "invalid" });
  await assert.rejects(data.readAll([left, ["DEL", key]]), { code: "invalid" });
  await redis.del(`${key}:lock`);
  await assert.rejects(data.readAll(reads), { code: "lost", refused: true });
});

test("waiting orders share a hold, up to 100 by default", async (t) => {
  const { lockOf, key } = connect(t);
  for (const maxSize of [undefined, 3]) {
    const sizes = [];
    const double = (guard, given, orders) => {
      assert.deepEqual([guard.key, given], [key, key]);
      sizes.push(orders.size);
      return new Map([...orders].map(([id, quantity]) => [id, 2 * quantity]));
    };
    const sales = new Batcher(lockOf, double, { wait, maxSize });
    const limit = maxSize ?? 100;
    const quantities = [...Array(limit + 1).keys()];
    const calls = quantities.map((quantity) => sales.submit(key, `order-${quantity}`, quantity));
    const doubled = quantities.map((quantity) => 2 * quantity);
    assert.deepEqual(await Promise.all(calls), doubled);
    assert.equal(Math.max(...sizes), limit);
  }
});

test("a second call with an ID gets a later batch", async (t) => {
  const { lockOf, key } = connect(t);
  const sales = new Batcher(lockOf, async (_guard, _key, orders) => orders, { wait });
  const calls = [sales.submit(key, "a", 1), sales.submit(key, "a", 2)];
  assert.deepEqual(await Promise.all(calls), [1, 2]);
});

test("the work gets no order that was busy or withdrawn", async (t) => {
  const { lockOf, key } = connect(t);
  const work = t.mock.fn();
  await lockOf(key).acquire();
  const sales = new Batcher(lockOf, work, { wait: 1_000 });
  const controller = new AbortController();
  const withdrawn = sales.submit(key, "a", 1, { signal: controller.signal });
  controller.abort();
  await assert.rejects(withdrawn, (error) => error === controller.signal.reason);
  await assert.rejects(sales.submit(key, "b", 1), { code: "busy" });
  assert.equal(work.mock.callCount(), 0);
});

test("a failure or a missing result is a BatchError, and is not repeated", async (t) => {
  const { lockOf, key } = connect(t);
  const cause = new Error("a bug");
  const fail = t.mock.fn(() => Promise.reject(cause));
  const failing = new Batcher(lockOf, fail, { wait });
  await assert.rejects(failing.submit(key, "a", 1), { name: "BatchError", cause });
  assert.equal(fail.mock.callCount(), 1);
  const forgetful = new Batcher(lockOf, () => new Map(), { wait });
  await assert.rejects(forgetful.submit(key, "a", 1), BatchError);
});

test("a loss during the work reaches the caller", async (t) => {
  const { lockOf, redis, key } = connect(t);
  const work = async (guard) => {
    await redis.del(key);
    await guard.data.read("GET", `${key}:stock`);
  };
  await assert.rejects(new Batcher(lockOf, work, { wait }).submit(key, "a", 1), { code: "lost" });
});

test("the wait must be positive", (t) => {
  const { lockOf } = connect(t);
  assert.throws(() => new Batcher(lockOf, () => new Map(), { wait: 0 }), { code: "invalid" });
});

function connect(t) {
  const client = new Client(url);
  const redis = new Redis(url, { lazyConnect: true });
  t.after(() => redis.disconnect());
  t.after(() => client.close({ force: true }));
  return { lockOf: (key) => client.lock(key), redis, key: `87965c7b:${randomUUID()}` };
}
