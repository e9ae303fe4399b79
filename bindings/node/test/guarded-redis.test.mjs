// `read` and `commit` over the user's Redis client.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Cluster, Redis } from "ioredis";
import { RESP_TYPES, createClient, createClientPool, createCluster, createSentinel } from "redis";

import { start } from "./support/programs.mjs";
import { startProxy } from "./support/proxy.mjs";
import { addressOf, connect, connectRival, server, uniqueKey, url } from "./support/servers.mjs";
import { PATIENCE, rejection, until } from "./support/waits.mjs";

const REFUSED = { code: "lost", refused: true };

function invalid(message) {
  return { code: "invalid", message };
}

function firstNode(setup) {
  const [, host, port] = addressOf(setup).match(/\/\/([\d.]+):(\d+)/);
  return { host, port: Number(port) };
}

function sentinelName() {
  return addressOf("sentinel").match(/master_name=([^&]+)/)[1];
}

function keepIoredis(t, redis) {
  t.after(() => redis.disconnect());
  // The tests cut connections, and see that in their calls.
  return redis.on("error", () => {});
}

async function keepNodeRedis(t, redis) {
  redis.on("error", () => {});
  await redis.connect();
  t.after(() => redis.destroy());
  return redis;
}

function ioredis(t, options = {}, address = url) {
  return keepIoredis(t, new Redis(address, options));
}

function nodeRedis(t, options = {}, address = url) {
  return keepNodeRedis(t, createClient({ url: address, ...options }));
}

function ioredisCluster(t, options) {
  return keepIoredis(t, new Cluster([firstNode("cluster")], { scaleReads: "slave", ...options }));
}

function nodeRedisCluster(t, options) {
  const rootNodes = [{ socket: firstNode("cluster") }];
  return keepNodeRedis(t, createCluster({ rootNodes, useReplicas: true, ...options }));
}

function ioredisSentinel(t, options) {
  const sentinels = [firstNode("sentinel")];
  return keepIoredis(t, new Redis({ sentinels, name: sentinelName(), ...options }));
}

function nodeRedisSentinel(t, options) {
  const settings = { name: sentinelName(), sentinelRootNodes: [firstNode("sentinel")] };
  return keepNodeRedis(t, createSentinel({ ...settings, replicaPoolSize: 1, ...options }));
}

/** A stock of 10, and the guard of its lock. */
async function openShop(t, address = url, options = {}) {
  const stock = uniqueKey();
  await server.set(stock, 10);
  const guard = await connect(t, address, options).lock(`{${stock}}:lock`).acquire();
  return { stock, guard };
}

async function deduct(guard, redis, stock) {
  const left = Number(await guard.read(redis, "GET", stock));
  await guard.commit(redis, [["SET", stock, left - 1]]);
}

async function assertRefuses(guard, redis, stock, expected) {
  await assert.rejects(guard.read(redis, "GET", stock), expected);
  await assert.rejects(guard.commit(redis, [["DECR", stock]]), expected);
}

test("a commit with replicas needs its receipt at the lock's primary", async (t) => {
  const { stock, guard } = await openShop(t, `${addressOf("sentinel")}&replicas=1`);
  const redis = await nodeRedisSentinel(t);
  await guard.commit(redis, [["SET", stock, 9]]);
  // As from a former primary, this reply is about a commit that the lock's primary lacks.
  const formerPrimary = { isOpen: true, sendCommand: async () => "" };
  await assert.rejects(guard.commit(formerPrimary, [["SET", stock, 8]]), {
    code: "unavailable",
    message: /primary does not have it/,
  });
});

/** The shortest limit of a call. It runs in real time, so these tests cannot skip it. */
const LIMIT = 5_000;

test("a call without an answer ends after the TTL, as unavailable", async (t) => {
  const { stock, guard } = await openShop(t, url, { ttl: LIMIT, minValidity: 2_000 });
  const silent = { isOpen: true, sendCommand: () => new Promise(() => {}) };
  t.mock.timers.enable({ apis: ["setTimeout"] });
  await Promise.all([
    assert.rejects(guard.read(silent, "GET", stock), {
      code: "unavailable",
      message: /read has failed.*no answer within 5s/,
    }),
    assert.rejects(guard.commit(silent, [["DECR", stock]]), {
      code: "unavailable",
      message: /may have been applied/,
    }),
  ]);
  t.mock.timers.reset();
});

test("an event loop that was blocked for a TTL still reads the answer", async (t) => {
  const { stock, guard } = await openShop(t, url, { ttl: LIMIT, minValidity: 2_000 });
  const sendCommand = async () => {
    await new Promise(setImmediate);
    const answer = server.get(stock);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, LIMIT);
    return answer;
  };
  assert.equal(await guard.read({ isOpen: true, sendCommand }, "GET", stock), "10");
});

/** Lets a fake hour pass in each turn of the event loop, until the promise settles. */
async function advanceUntil(t, promise) {
  let isSettled = false;
  void Promise.allSettled([promise]).then(() => (isSettled = true));
  while (!isSettled) {
    await new Promise(setImmediate);
    t.mock.timers.tick(3_600_000);
  }
  t.mock.timers.reset();
  return promise;
}

test("fake timers do not end a call that waits for its answer", async (t) => {
  const { stock, guard } = await openShop(t);
  const sendCommand = async () => {
    for (let turn = 0; turn < 10; turn++) {
      await new Promise(setImmediate);
    }
    return "10";
  };
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const reading = guard.read({ isOpen: true, sendCommand }, "GET", stock);
  assert.equal(await advanceUntil(t, reading), "10");
});

test("a call without an answer also ends if its client closes meanwhile", async (t) => {
  const client = connect(t);
  const guard = await client.lock(uniqueKey()).acquire();
  const sendCommand = async () => {
    await client.close({ force: true });
    await new Promise(() => {});
  };
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const reading = guard.read({ isOpen: true, sendCommand }, "GET", uniqueKey());
  await assert.rejects(advanceUntil(t, reading), { code: "unavailable" });
});

const pipelining = { enableAutoPipelining: true };
const CLIENTS = [
  ["ioredis, RESP2", url, (t, options) => ioredis(t, { ...options, protocol: 2 })],
  ["ioredis, RESP3", url, (t, options) => ioredis(t, { ...options, protocol: 3 })],
  ["ioredis, auto-pipelining", url, (t, options) => ioredis(t, { ...options, ...pipelining })],
  ["ioredis, cluster", addressOf("cluster"), ioredisCluster],
  ["ioredis, sentinel", addressOf("sentinel"), ioredisSentinel],
  ["node-redis, RESP2", url, (t, options) => nodeRedis(t, { ...options, RESP: 2 })],
  ["node-redis, RESP3", url, (t, options) => nodeRedis(t, { ...options, RESP: 3 })],
  [
    "node-redis, pool",
    url,
    (t, options) => keepNodeRedis(t, createClientPool({ url, ...options })),
  ],
  ["node-redis, cluster", addressOf("cluster"), nodeRedisCluster],
  ["node-redis, sentinel", addressOf("sentinel"), nodeRedisSentinel],
  [
    "node-redis, acquired from a sentinel",
    addressOf("sentinel"),
    async (t, options) => (await nodeRedisSentinel(t, options)).acquire(),
  ],
];

for (const [name, address, open] of CLIENTS) {
  for (const keyPrefix of [undefined, "app:"]) {
    test(`reads and commits: ${name}, keyPrefix ${keyPrefix}`, async (t) => {
      const redis = await open(t, { keyPrefix });
      const tag = `{${uniqueKey()}}`;
      const stock = `${tag}:stock`;
      const lock = connect(t, address, { prefix: keyPrefix ?? "" }).lock(`${tag}:lock`);
      await redis.set(stock, "10");
      const guard = await lock.acquire();

      await deduct(guard, redis, stock);
      await guard.commit(redis, [
        ["decrby", Buffer.from(stock), 1n],
        ["HSET", `${tag}:hash`, "é", 1.5],
      ]);
      assert.deepEqual(await guard.read(redis, "HGETALL", `${tag}:hash`), ["é", "1.5"]);
      assert.equal(await guard.read(redis, "HLEN", `${tag}:hash`), 1);
      assert.equal(await guard.read(redis, "GET", `${tag}:none`), null);

      await lock.forceRelease();
      await assertRefuses(guard, redis, stock, REFUSED);
      // Unlike `get`, a write goes to the primary.
      assert.equal(await redis.incr(stock), 9);
    });
  }
}

for (const open of [ioredis, nodeRedis]) {
  test(`${open.name}: keyPrefix applies to the data, even if the lock has none`, async (t) => {
    const { stock, guard } = await openShop(t);
    await guard.commit(await open(t, { keyPrefix: "app:" }), [["SET", stock, 1]]);
    assert.deepEqual(await server.mget(stock, `app:${stock}`), ["10", "1"]);
  });

  test(`${open.name}: another database is bad input, and no loss`, async (t) => {
    const { stock, guard } = await openShop(t);
    const redis = await open(t, {}, `${url}/1`);
    await assertRefuses(guard, redis, stock, invalid(/another database/));
    guard.ensureHeld();
    assert.equal(await redis.exists(stock), 0);
  });

  test(`${open.name}: without EVALSHA it sends the script, and without EVAL nothing`, async (t) => {
    const { stock, guard } = await openShop(t);
    const username = stock.replace(":", "-");
    await server.acl("SETUSER", username, "on", ">pw", "~*", "+@all", "-evalsha");
    const redis = await open(t, {}, url.replace("://", `://${username}:pw@`));
    t.after(() => server.acl("DELUSER", username));
    await deduct(guard, redis, stock);
    await server.acl("SETUSER", username, "-eval");
    await assertRefuses(guard, redis, stock, invalid(/needs EVAL/));
    assert.equal(await server.get(stock), "9");
  });

  test(`${open.name}: a commit that arrives after the next holder's is refused`, async (t) => {
    const [ofLock, proxy] = [await startProxy(t), await startProxy(t)];
    const { stock, guard } = await openShop(t, ofLock.url, { renew: false });
    const redis = await open(t, {}, proxy.url);
    await guard.read(redis, "GET", stock);
    // Otherwise the engine may find the key gone before the next holder has taken it.
    ofLock.pause();
    proxy.pause();
    const late = guard.commit(redis, [["SET", stock, 0]]);
    await until(() => /evalsha/i.test(proxy.requests));
    await server.del(guard.key);
    await deduct(await connectRival(t).lock(guard.key).acquire(), server, stock);
    proxy.resume();
    ofLock.resume();
    await assert.rejects(late, { ...REFUSED, reason: "taken" });
    assert.ok(guard.signal.aborted);
    assert.equal(await server.get(stock), "9");
  });
}

for (const [name, open, sends] of [
  ["ioredis resends it", (t, address) => ioredis(t, {}, address), 2],
  ["ioredis gives up", (t, address) => ioredis(t, { maxRetriesPerRequest: 0 }, address), 1],
  ["node-redis gives up", (t, address) => nodeRedis(t, {}, address), 1],
]) {
  test(`a commit whose reply is lost runs once: ${name}`, async (t) => {
    const { stock, guard } = await openShop(t);
    const proxy = await startProxy(t);
    const redis = await open(t, proxy.url);
    await guard.commit(redis, [["DECR", stock]]);
    proxy.requests = "";
    proxy.loseNextReply();
    const committing = guard.commit(redis, [["DECR", stock]]);
    if (sends === 1) {
      const message = /may have been applied/;
      await assert.rejects(committing, { code: "unavailable", message });
    } else {
      await committing;
    }
    assert.equal(proxy.requests.match(/evalsha/gi).length, sends);
    assert.equal(await server.get(stock), "8");
  });
}

test("a holder that is stopped beyond its TTL does not overwrite the next one", async (t) => {
  const stock = uniqueKey();
  const key = `{${stock}}:lock`;
  await server.set(stock, 10);
  const main = async ({ tenure, require, assert, proceed, url, stock, key }) => {
    const redis = new (require("ioredis").Redis)(url);
    const lock = new tenure.Client(url).lock(key, { ttl: 1000, nodeLimit: 60_000 });
    const selling = lock.run(async (guard) => {
      console.log("holding");
      proceed();
      await guard.commit(redis, [["SET", stock, 0]]);
    });
    await assert.rejects(selling, { code: "lost", refused: true });
    redis.disconnect();
  };
  const holder = start(t, main, { stock, key });
  await holder.expect("holding");
  holder.kill("SIGSTOP");
  const next = connectRival(t).lock(key);
  await next.run((guard) => deduct(guard, server, stock), { wait: PATIENCE });
  holder.kill("SIGCONT");
  holder.proceed();
  await holder.finish();
  assert.equal(await server.get(stock), "9");
});

test("bytes are stored and read unchanged", async (t) => {
  const { stock, guard } = await openShop(t);
  const bytes = Buffer.from([0, 255, 128]);
  const asBytes = (await nodeRedis(t)).withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer });
  await guard.commit(asBytes, [["SET", stock, new Uint8Array([7, 0, 255, 128]).subarray(1)]]);
  assert.deepEqual(await guard.read(asBytes, "GET", stock), bytes);
  assert.deepEqual(await guard.read(server, "getBuffer", stock), bytes);
});

test("a failing command is named, and those before it stay applied", async (t) => {
  const { stock, guard } = await openShop(t);
  const commands = [
    ["DECR", stock],
    ["LPUSH", stock, 1],
    ["DECR", stock],
  ];
  await assert.rejects(guard.commit(server, commands), invalid(/command 2 has failed/));
  assert.equal(await server.get(stock), "9");
});

test("sets and resumed leases guard data until their release", async (t) => {
  const { stock, guard: detached } = await openShop(t);
  const client = connect(t);
  for (const guard of [
    await client.lock(`{${stock}}:lock`).resume(detached.detach()),
    await client.lockAll([`${stock}:b`, `${stock}:a`]).acquire(),
  ]) {
    await deduct(guard, server, stock);
    await guard.release();
    await assertRefuses(guard, server, stock, { ...REFUSED, reason: "released" });
  }
  assert.equal(await server.get(stock), "8");
});

test("permits, quorums and memory:// cannot guard data", async (t) => {
  const { stock, guard } = await openShop(t, "memory://");
  await assertRefuses(guard, server, stock, invalid(/memory:/));
  const quorum = connect(t, addressOf("quorum"), { ttl: 30_000 });
  await assertRefuses(await quorum.lock(stock).acquire(), server, stock, invalid(/quorum/));
  const permit = await connect(t).semaphore(uniqueKey(), 2).permit().acquire();
  await assertRefuses(permit, server, stock, invalid(/permit holders/));
  assert.equal(await server.get(stock), "10");
});

for (const open of [ioredisCluster, nodeRedisCluster]) {
  test(`${open.name}: the data needs the lock's slot, after its keyPrefix`, async (t) => {
    const redis = await open(t, { keyPrefix: "{a}" });
    const stock = `{b}${uniqueKey()}`;
    // With the second lock, which is not in the cluster, only the data's server can object.
    for (const address of [addressOf("cluster"), url]) {
      const guard = await connect(t, address).lock(`${stock}:lock`).acquire();
      await assertRefuses(guard, redis, stock, invalid(/slot.*hash tag/));
    }
    assert.equal(await redis.exists(stock), 0);
  });
}

test("a bad command writes nothing", async (t) => {
  const { stock, guard } = await openShop(t);
  const wrongType = { name: "TypeError", message: /^commands\[1]\[2]: / };
  for (const [command, expected] of [
    ...[undefined, null, true, {}, [1], new Date(), Promise.resolve(1), new Uint16Array(1)].map(
      (value) => [["SET", stock, value], wrongType],
    ),
    [Object.assign(["SET", stock], { length: 3 }), wrongType],
    [["SET", stock, NaN], invalid(/commands\[1]\[2]: NaN/)],
    [["ZADD", `${stock}:z`, -Infinity, "a"], invalid(/"-inf"/)],
    [["GET", stock], invalid(/command 2 \(GET\)/)],
    [["DEL", stock, "other"], invalid(/more than one key/)],
    [["PING"], invalid(/no key/)],
    [["DEL", guard.key], invalid(/the lock itself/)],
    ["DECR", { name: "TypeError", message: /^commands\[1]: / }],
  ]) {
    await assert.rejects(guard.commit(server, [["DECR", stock], command]), expected);
  }
  await assert.rejects(guard.commit(server, []), invalid(/empty/));
  await assert.rejects(guard.commit(server, server.multi().decr(stock)), TypeError);
  await assert.rejects(guard.read(server, "DECR", stock), invalid(/not among the reads/));
  await assert.rejects(guard.read(server, "GET", undefined), TypeError);
  await assert.rejects(guard.read(server), invalid(/no key/));
  assert.equal(await server.get(stock), "10");
  guard.ensureHeld();
});

test("what is not a client of the primary is refused", async (t) => {
  const { stock, guard } = await openShop(t);
  const redis = await nodeRedis(t);
  for (const later of [server.pipeline(), server.multi(), redis.multi()]) {
    await assertRefuses(guard, later, stock, { name: "TypeError", message: /the client itself/ });
  }
  for (const wrong of [undefined, url, {}, redis.legacy(), Promise.resolve(redis), connect(t)]) {
    await assertRefuses(guard, wrong, stock, { name: "TypeError", message: /^redis: / });
  }
  const replica = ioredisSentinel(t, { role: "slave", lazyConnect: true });
  await assertRefuses(guard, replica, stock, invalid(/primary/));
  assert.equal(await server.get(stock), "10");
});

test("a closed Redis client is an outage, and no loss", async (t) => {
  const { stock, guard } = await openShop(t);
  const error = await rejection(guard.read(createClient({ url }), "GET", stock));
  assert.equal(error.code, "unavailable");
  assert.match(error.message, /the read has failed: The client is closed/);
  guard.ensureHeld();
});
