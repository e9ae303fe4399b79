// The behaviour that the release 74934f87 introduced in Node.js, and that its users rely on.
// `cargo xtask compat` runs it against today's package; do not edit.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";

import { Redis } from "ioredis";
import { Client } from "tenure";

const url = process.env.TENURE_TEST_URL;

test("data has the server's plain replies, and a read waits for earlier commits", async (t) => {
  const { client, key } = connect(t);
  const { data } = await client.lockAll([`${key}:a`, `${key}:b`]).acquire();
  assert.equal(await data.read("HGET", key, "left"), null);
  const commit = data.commit([["HSET", key, Buffer.from("left"), 9]]);
  assert.deepEqual(await data.read("HGETALL", key), ["left", "9"]);
  assert.equal(await commit, undefined);
  assert.equal(await data.read("HLEN", key), 1);
  assert.deepEqual(await data.readBuffer("HGET", key, "left"), Buffer.from("9"));
  await assert.rejects(data.read("DEL", key), { code: "invalid" });
});

test("a former holder is refused", async (t) => {
  const { client, redis, key } = connect(t);
  const { data } = await client.lock(`${key}:lock`).acquire();
  await redis.del(`${key}:lock`);
  await assert.rejects(data.commit([["SET", key, 9]]), { code: "lost", refused: true });
  await assert.rejects(data.read("GET", key), { code: "lost", refused: true });
  assert.equal(await redis.get(key), null);
});

test("data gets a copied keyPrefix, but not the prefix of the locks", async (t) => {
  const model = new Redis(url, { keyPrefix: "shop:", lazyConnect: true });
  const { client, redis, key } = connect(t, Client.fromRedis(model, { prefix: "lock:" }));
  const { data } = await client.lock(key).acquire();
  await data.commit([["SET", key, 9]]);
  assert.equal(await data.read("GET", key), "9");
  assert.equal(await redis.get(`shop:${key}`), "9");
});

function connect(t, client = new Client(url)) {
  const redis = new Redis(url, { lazyConnect: true });
  t.after(() => redis.disconnect());
  t.after(() => client.close({ force: true }));
  return { client, redis, key: `74934f87:${randomUUID()}` };
}
