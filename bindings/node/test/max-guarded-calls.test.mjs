// The option `maxGuardedCalls`. The engine's own tests have its effect.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Redis } from "ioredis";
import { createClient, createCluster } from "redis";
import { Client } from "tenure";

import { connect, uniqueKey, url } from "./support/servers.mjs";

test("a client with the lowest limit answers all its reads", async (t) => {
  const key = uniqueKey();
  const lock = connect(t, url, { maxGuardedCalls: 2 }).lock(key);
  const readMany = (guard) =>
    Promise.all(Array.from({ length: 5 }, () => guard.data.read("EXISTS", `${key}:stock`)));
  assert.deepEqual(await lock.run(readMany), [0, 0, 0, 0, 0]);
});

test("maxGuardedCalls reaches the engine as an option, and from a copied address", () => {
  // Only the engine checks the value, so its refusal shows that the value has arrived.
  const address = `${url}?max_guarded_calls=0`;
  const opens = [
    ...[-1, 0, 1, 2.5, 4097, NaN].map((count) => () => new Client(url, { maxGuardedCalls: count })),
    () => Client.fromRedis(createClient({ url }), { maxGuardedCalls: 1 }),
    () => Client.fromRedis(new Redis(address, { lazyConnect: true })),
    () => Client.fromRedis(new Redis.Cluster([address], { lazyConnect: true })),
    () => Client.fromRedis(createClient({ url: address })),
    () => Client.fromRedis(createCluster({ rootNodes: [{ url: address }] })),
  ];
  for (const open of opens) {
    assert.throws(open, { code: "invalid", message: /must be a number from 2 to 4096/ });
  }
  assert.throws(() => new Client(url, { maxGuardedCalls: "64" }), TypeError);
});
