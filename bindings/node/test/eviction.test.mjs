// The option `eviction`. The engine's own tests have its effect.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Redis } from "ioredis";
import { createClient, createCluster } from "redis";
import { Client } from "tenure";

import { connect, uniqueKey, url } from "./support/servers.mjs";

test("a client that accepts eviction takes locks", async (t) => {
  const lock = connect(t, url, { eviction: "accept" }).lock(uniqueKey());
  assert.equal(await lock.run(() => "done"), "done");
});

test("eviction reaches the engine as an option, and from a copied address", () => {
  // Only the engine checks the value, so its refusal shows that the value has arrived.
  const address = `${url}?eviction=yes`;
  const opens = [
    () => new Client(url, { eviction: "yes" }),
    () => Client.fromRedis(createClient({ url }), { eviction: "yes" }),
    () => Client.fromRedis(new Redis(address, { lazyConnect: true })),
    () => Client.fromRedis(createClient({ url: address })),
    () => Client.fromRedis(createCluster({ rootNodes: [{ url: address }] })),
    () => Client.fromRedis([{ url: "redis://127.0.0.1:1" }, { url: address }].map(createClient)),
  ];
  for (const open of opens) {
    assert.throws(open, { code: "invalid", message: /`eviction` must be `accept`/ });
  }
  assert.throws(() => new Client(url, { eviction: true }), TypeError);
});
