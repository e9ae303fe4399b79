// The behaviour that the release 275c49c6 introduced in Node.js, and that its users rely on.
// `cargo xtask compat` runs it against today's package; do not edit.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { test } from "node:test";

import { Redis } from "ioredis";
import { Batcher, Client } from "tenure";

const url = process.env.TENURE_TEST_URL;
const wait = 60_000;

test("a granted batch takes the orders of another", async (t) => {
  const { client, key } = connect(t);
  const guard = await client.lock(key).acquire();
  const work = t.mock.fn((_guard, _key, orders) => orders);
  const sales = new Batcher((key) => client.lock(key), work, { wait, maxSize: 2 });
  // Once "a" is withdrawn, each of two batches has one order.
  const controller = new AbortController();
  const withdrawn = sales.submit(key, "a", 1, { signal: controller.signal });
  const calls = [sales.submit(key, "b", 2), sales.submit(key, "c", 3)];
  controller.abort();
  await assert.rejects(withdrawn, (error) => error === controller.signal.reason);
  await guard.release();
  assert.deepEqual(await Promise.all(calls), [2, 3]);
  assert.equal(work.mock.callCount(), 1);
});

test("without onEvent, a key without a TTL causes a process warning", async (t) => {
  const { client, key } = connect(t);
  const redis = new Redis(url);
  t.after(() => redis.disconnect());
  await redis.set(key, "data");
  const warned = once(process, "warning");
  await assert.rejects(client.lock(key).acquire({ wait: 1_000 }), { code: "busy" });
  const [warning] = await warned;
  assert.equal(warning.code, "TENURE_KEY_WITHOUT_TTL");
});

function connect(t) {
  const client = new Client(url);
  t.after(() => client.close({ force: true }));
  return { client, key: `275c49c6:${randomUUID()}` };
}
