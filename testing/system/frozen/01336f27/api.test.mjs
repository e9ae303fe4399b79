// The behaviour that the release 01336f27 introduced in Node.js, and that its users rely on.
// `cargo xtask compat` runs it against today's package; do not edit.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";

import { Redis } from "ioredis";
import { Client } from "tenure";

const url = process.env.TENURE_TEST_URL;
const lazyConnect = true;

test("a client that needs a replica gets no lock from a server without one", async () => {
  const clients = [
    new Client(url, { replicas: 1 }),
    Client.fromRedis(new Redis(url, { lazyConnect }), { replicas: 1 }),
    Client.fromRedis(new Redis(`${url}?replicas=1`, { lazyConnect })),
  ];
  const tries = clients.map((client) => assert.rejects(tryOnce(client), { code: "unavailable" }));
  await Promise.all(tries);
});

test("the option replaces the number in a copied address", async () => {
  const redis = new Redis(`${url}?replicas=1`, { lazyConnect });
  assert.ok(await tryOnce(Client.fromRedis(redis, { replicas: 0 })));
});

async function tryOnce(client) {
  try {
    return await client.lock(`01336f27:${randomUUID()}`).tryAcquire();
  } finally {
    // A close may report an undo that has had no answer.
    await client.close({ force: true }).catch(() => undefined);
  }
}
