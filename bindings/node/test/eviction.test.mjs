// Servers that evict keys, and the option `eviction`. The engine's own tests have the rule.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Redis } from "ioredis";
import { createClient, createCluster } from "redis";
import { Client } from "tenure";

import { addressOf, connect, uniqueKey, url } from "./support/servers.mjs";
import { until } from "./support/waits.mjs";

test("a wait at a server that evicts keys causes one warning", async (t) => {
  const { mock } = t.mock.method(process, "emitWarning", () => {});
  const lock = connect(t, addressOf("evicting")).lock(uniqueKey());
  const controller = new AbortController();
  const waiting = lock.run(assert.fail, { signal: controller.signal });

  await until(() => mock.callCount() > 0);
  controller.abort();
  await assert.rejects(waiting, { name: "AbortError" });
  await assert.rejects(lock.acquire({ wait: 0 }), { code: "unavailable" });

  const [[message, { code }], ...others] = mock.calls.map((call) => call.arguments);
  assert.match(message, /evicts keys.*noeviction/);
  assert.deepEqual([code, others], ["TENURE_SERVER_EVICTS", []]);
});

test("ping reports a server that evicts keys, and succeeds", async (t) => {
  t.mock.method(process, "emitWarning", () => {});
  const [server] = await connect(t, addressOf("evicting")).ping();
  assert.match(server.trouble, /evicts keys/);
});

test("a client that accepts eviction takes locks", async (t) => {
  const { mock } = t.mock.method(process, "emitWarning", () => {});
  const client = connect(t, addressOf("evicting"), { eviction: "accept" });
  assert.equal(await client.lock(uniqueKey()).run(() => "done"), "done");
  assert.equal((await client.ping())[0].trouble, null);
  assert.equal(mock.callCount(), 0);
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
