// The behaviour that users of the release 456d52ee rely on in Node.js, for each name in api.mts.
// `cargo xtask compat` runs it against today's package; do not edit. The server's clock stands still,
// so each TTL is exact.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Redis } from "ioredis";
import mysql from "mysql2";
import pg from "pg";
import { createClient } from "redis";
import { Client, fenceTable, flushMetrics, reportMetrics, TenureError } from "tenure";

const url = process.env.TENURE_TEST_URL;
const ABSENT = -2;

/** Ends only a test that would hang. */
const PATIENCE = 60_000;

/** Shows what the clients have stored. */
const server = new Redis(url);
after(() => server.quit());

test("require gives what import gives", () => {
  const required = createRequire(import.meta.url)("tenure");
  const imported = { Client, fenceTable, flushMetrics, reportMetrics, TenureError };
  for (const [name, value] of Object.entries(imported)) {
    assert.equal(required[name], value);
  }
});

test("work runs under the lock, with the defaults", async (t) => {
  const key = newKey();
  const lock = connect(t).lock(key);
  const first = await lock.run(async (guard) => {
    guard.ensureHeld();
    assert.equal(guard.key, key);
    assert.equal(guard.signal.aborted, false);
    assert.deepEqual(guard.slots, []);
    assert.match(guard.token, new RegExp(`^[0-9a-f]{32}@.*/${process.pid}$`));
    assert.equal(await server.get(key), guard.token);
    assert.equal(await server.pttl(key), 10_000);
    assert.equal(await server.get(`{${key}}:tenure.fence`), String(guard.fencingToken));
    assert.equal(await server.pttl(`{${key}}:tenure.fence`), 610_000);
    return guard;
  });
  assert.equal(lock.key, key);
  assert.equal(await server.pttl(key), ABSENT);
  assert.equal(first.signal.aborted, true);
  assert.equal(first.validFor(), null);
  assert.throws(() => first.ensureHeld(), { code: "lost", reason: "released" });
  assert.ok((await lock.run((guard) => guard.fencingToken)) > first.fencingToken);
});

test("the error of the work is passed on, even after a loss", async (t) => {
  const key = newKey();
  const lock = connect(t).lock(key);
  const own = new RangeError("sold out");
  const isOwn = (error) => error === own;
  const fail = () => Promise.reject(own);
  await assert.rejects(lock.run(fail), isOwn);
  assert.equal(await server.pttl(key), ABSENT);

  const loseAndFail = () => steal(key).then(fail);
  await assert.rejects(lock.run(loseAndFail), isOwn);
});

test("a client's options are the defaults of its locks", async (t) => {
  const key = newKey();
  const client = connect(t, { prefix: "shop:", ttl: 60_000, label: "ann", fenceRetention: 1_000 });
  const guard = await client.lock(key, { label: "bob", ttl: undefined }).acquire();
  assert.equal(guard.key, key);
  assert.match(await server.get(`shop:${key}`), /@bob$/);
  assert.equal(await server.pttl(`shop:${key}`), 60_000);
  assert.equal(await server.pttl(`{shop:${key}}:tenure.fence`), 61_000);
});

test("keys and prefixes may be bytes", async (t) => {
  const key = Buffer.from([0xff, ...Buffer.from(newKey())]);
  const guard = await connect(t, { prefix: Uint8Array.of(0xfe) })
    .lock(key)
    .acquire();
  assert.equal(await server.get(Buffer.from([0xfe, ...key])), guard.token);
});

test("a list of one address takes the options of a quorum too", async (t) => {
  const key = newKey();
  const options = { maxTtl: 30_000, repair: false, nodeLimit: 3_000, otherLibraries: true };
  await connect(t, options, [url]).lock(key).acquire();
  assert.equal(await server.pttl(key), 10_000);
});

test("a held lock is busy", async (t) => {
  const key = newKey();
  await connect(t, { prefix: "shop:", label: "ann" }).lock(key).acquire();
  const lock = connect(t, { prefix: "shop:" }).lock(key);
  assert.equal(await lock.tryAcquire(), null);
  await assert.rejects(lock.acquire({ wait: 0 }), { code: "busy", key, holder: "ann" });
  await assert.rejects(lock.run(assert.fail, { wait: 200 }), { code: "busy" });
});

test("waiters are served in the order of their arrival", async (t) => {
  const key = newKey();
  const lock = connect(t, { label: "ann" }).lock(key);
  const guard = await lock.acquire();
  const served = [];
  const runs = [];
  for (const label of ["bob", "cy"]) {
    const waiter = connect(t, { label, minValidity: 5_000 }).lock(key);
    runs.push(waiter.run(() => served.push(label)));
    await untilWaiting(lock, runs.length);
  }

  const state = await lock.inspect();
  assert.equal(state.isHeld, true);
  assert.equal(state.holder, "ann");
  assert.equal(state.ttlLeft, 10_000);
  assert.equal(state.lastFencingToken, guard.fencingToken);
  assert.equal(state.waiters[0].holder, "bob");
  assert.equal(state.waiters[1].holder, "cy");
  assert.equal(state.fault, null);
  await guard.release();
  await Promise.all(runs);
  assert.deepEqual(served, ["bob", "cy"]);
});

test("a signal ends only the wait", async (t) => {
  const lock = connect(t).lock(newKey());
  const controller = new AbortController();
  const guard = await lock.acquire({ signal: controller.signal });
  const waiting = lock.acquire({ signal: controller.signal });
  await untilWaiting(lock, 1);
  controller.abort(new RangeError("shutdown"));
  await assert.rejects(waiting, (error) => error === controller.signal.reason);
  await untilWaiting(lock, 0);
  guard.ensureHeld();
});

test("a lease is extended, and never shortened", async (t) => {
  const key = newKey();
  const guard = await connect(t).lock(key).acquire();
  assert.ok(guard.validFor() <= 10_000);
  await guard.extend(3_600_000);
  await guard.extend(1_000);
  assert.ok(guard.validFor() > 10_000);
  assert.ok((await server.pttl(key)) >= 3_600_000);
  await guard.release();
  await guard.release();
  assert.equal(await server.pttl(key), ABSENT);
});

test("a lease is renewed while the event loop is blocked", async (t) => {
  const guard = await connect(t).lock(newKey(), { ttl: 6_000 }).acquire();
  const never = new Int32Array(new SharedArrayBuffer(4));
  let before;
  do {
    before = guard.validFor();
    Atomics.wait(never, 0, 0, 10);
    guard.ensureHeld();
  } while (guard.validFor() <= before);
  assert.equal(guard.signal.aborted, false);
});

test("a lease ends at maxHold, or at its TTL without renewal", async (t) => {
  const client = connect(t, {}, "memory://");
  const limited = client.lock("limited", { maxHold: 200 });
  await assert.rejects(limited.run(untilLost), { code: "lost", reason: "max_hold" });
  const manual = client.lock("manual", { ttl: 500, renew: false });
  await assert.rejects(manual.run(untilLost), { code: "lost", reason: /^(expired|paused)$/ });
});

test("minHold keeps a released lock", async (t) => {
  const lock = connect(t).lock(newKey(), { minHold: 3_600_000 });
  await lock.run(() => {});
  assert.equal(await lock.tryAcquire(), null);
});

test("each call of a guard reports a loss", async (t) => {
  const key = newKey();
  const guard = await connect(t).lock(key).acquire();
  const lost = { name: "TenureError", code: "lost", reason: "taken", refused: false };
  await steal(key);
  await assert.rejects(guard.extend(60_000), lost);
  assert.equal(guard.validFor(), null);
  assert.equal(guard.signal.aborted, true);
  assert.ok(guard.signal.reason instanceof TenureError);
  assert.throws(() => guard.signal.throwIfAborted(), lost);
  assert.throws(() => guard.ensureHeld(), lost);
  assert.throws(() => guard.detach(), lost);
  await assert.rejects(guard.release(), lost);
  assert.equal(await server.get(key), "another");
});

test("a forced release ends the work", async (t) => {
  const lock = connect(t, { label: "ann" }).lock(newKey());
  async function work(guard) {
    assert.equal(await lock.forceRelease(), "ann");
    await untilLost(guard);
  }
  await assert.rejects(lock.run(work), { code: "lost", reason: "gone" });
  assert.equal(await lock.forceRelease(), null);
  const state = await lock.inspect();
  assert.equal(state.isHeld, false);
  assert.equal(state.holder, null);
});

test("a forced release destroys data only with overwriteData", async (t) => {
  const key = newKey();
  const client = connect(t);
  await server.hset(key, "left", 10);
  await assert.rejects(client.lock(key).forceRelease(), { code: "invalid" });
  assert.equal(await server.exists(key), 1);
  await client.lock(key, { overwriteData: true }).forceRelease();
  assert.equal(await server.exists(key), 0);
});

test("a detached lease is resumed", async (t) => {
  const key = newKey();
  const first = connect(t);
  const detached = await first.lock(key).acquire();
  const token = detached.detach();
  await first.close();
  assert.equal(await server.get(key), token);

  const lock = connect(t).lock(key);
  const resumed = await lock.resume(token);
  assert.equal(resumed.fencingToken, detached.fencingToken);
  await resumed.release();
  assert.equal(await lock.resume(token), null);
});

test("guards and clients are disposable", async (t) => {
  const key = newKey();
  const client = connect(t);
  const lock = client.lock(key);
  const awaited = await lock.acquire();
  await awaited[Symbol.asyncDispose]();
  assert.equal(await server.pttl(key), ABSENT);
  const plain = await lock.acquire();
  plain[Symbol.dispose]();
  await until(async () => (await server.pttl(key)) === ABSENT);
  await client[Symbol.asyncDispose]();
  await assert.rejects(lock.acquire(), { code: "closed" });
});

test("a set is acquired whole or not at all", async (t) => {
  const keys = [newKey(), newKey()].sort().reverse();
  const client = connect(t);
  const set = client.lockAll(new Set(keys));
  assert.deepEqual(set.keys, keys);
  await set.run(async (guard) => {
    const stored = await server.mget(keys.map((key) => `{${key}}:tenure.fence`));
    assert.deepEqual(guard.keys, keys);
    assert.deepEqual(guard.fencingTokens, stored.map(Number));
    assert.equal(await server.exists(keys), 2);
  });
  assert.equal(await server.exists(keys), 0);

  await client.lock(keys[0]).acquire();
  assert.equal(await set.tryAcquire(), null);
  await assert.rejects(set.acquire({ wait: 0 }), { code: "busy", key: keys[0] });
  await until(async () => (await server.pttl(keys[1])) === ABSENT);
});

test("a set is lost with one of its locks", async (t) => {
  const keys = [newKey(), newKey()];
  const guard = await connect(t).lockAll(keys).acquire();
  await steal(keys[0]);
  await assert.rejects(guard.extend(60_000), { code: "lost" });
  assert.equal(guard.signal.aborted, true);
  await assert.rejects(guard.release(), { code: "lost" });
  await until(async () => (await server.pttl(keys[1])) === ABSENT);
});

test("permits get the lowest slots", async (t) => {
  const key = newKey();
  const semaphore = connect(t).semaphore(key, 3, { label: "ann" });
  assert.equal(semaphore.key, key);
  assert.equal(semaphore.limit, 3);
  assert.deepEqual((await semaphore.permits(2).acquire()).slots, [0, 1]);
  assert.equal(await semaphore.available(), 1);
  assert.equal(await semaphore.permits(2).tryAcquire(), null);

  const state = await semaphore.permit().inspect();
  assert.equal(state.holder, "shared");
  assert.equal(state.permitsInUse, 2);
  assert.equal(state.permitHolders[0].holder, "ann");
  assert.equal(state.permitHolders[0].permits, 2);
  assert.equal(state.permitHolders[0].ttlLeft, 10_000);
  assert.deepEqual(await semaphore.permit().run((guard) => guard.slots), [2]);
});

test("a close ends the waits, and lets the holders finish", async (t) => {
  const key = newKey();
  const client = connect(t);
  const lock = client.lock(key);
  const guard = await lock.acquire();
  const waiting = lock.acquire();
  await untilWaiting(lock, 1);
  const closing = client.close();
  await assert.rejects(waiting, { code: "closed" });
  await assert.rejects(client.ping(), { code: "closed" });
  assert.equal(await server.get(key), guard.token);
  await guard.release();
  await closing;
});

test("a forced close releases at once", async (t) => {
  const key = newKey();
  const client = connect(t);
  const guard = await client.lock(key).acquire();
  await client.close({ force: true });
  assert.equal(await server.pttl(key), ABSENT);
  assert.throws(() => guard.ensureHeld(), { code: "lost" });
});

test("a held lock lets its process exit, which releases it", async () => {
  const key = newKey();
  const program = `
    const [, path, url, key] = process.argv;
    const { Client } = require(path);
    new Client(url).lock(key).acquire().then((guard) => console.log(guard.fencingToken));`;
  const path = createRequire(import.meta.url).resolve("tenure");
  const words = ["--eval", program, path, url, key];
  const printed = execFileSync(process.execPath, words, { encoding: "utf8", timeout: PATIENCE });
  assert.equal(await server.get(`{${key}}:tenure.fence`), printed.trim());
  assert.equal(await server.pttl(key), ABSENT);
});

test("each kind of login is used", async (t) => {
  const password = "p@ss/word";
  const passwordFile = join(newDirectory(t), "password");
  writeFileSync(passwordFile, password, { mode: 0o600 });
  const logins = [
    (username) => ({ username, password }),
    (username) => ({ username, passwordFile }),
    (username) => ({ credentials: () => ({ username, password }) }),
    (username) => ({ credentials: async () => ({ username, password, lifetime: 3_600_000 }) }),
  ];
  for (const login of logins) {
    const username = randomUUID();
    await server.acl("SETUSER", username, "on", `>${password}`, "~*", "&*", "+@all");
    const servers = await connect(t, login(username)).ping();
    assert.equal(servers.length, 1);
    assert.ok(servers[0].address.includes(new URL(url).host));
    assert.equal(servers[0].trouble, null);
    assert.ok((await server.client("LIST")).includes(` user=${username} `));
  }
});

test("a wrong login is invalid, and an outage is unavailable", async (t) => {
  const stranger = connect(t, { username: "nobody", password: "wrong" });
  await assert.rejects(stranger.ping(), { code: "invalid" });

  const dead = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  t.after(() => dead.close());
  await once(dead, "listening");
  const client = connect(t, {}, `redis://127.0.0.1:${dead.address().port}`);
  await assert.rejects(client.ping(), { code: "unavailable" });
});

test("bad input is a TypeError or invalid", async (t) => {
  const client = connect(t);
  const lock = client.lock(newKey());
  const acquire = async (key, options) => client.lock(key, options).acquire();
  await assert.rejects(acquire(7), TypeError);
  await assert.rejects(acquire(newKey(), { ttl: "10s" }), TypeError);
  await assert.rejects(acquire(newKey(), { misspelt: 1 }), TypeError);
  await assert.rejects(acquire(newKey(), { ttl: 1 }), { code: "invalid" });
  await assert.rejects(acquire(`${newKey()}:tenure.commit.1`), { code: "invalid" });
  function* lazy() {
    yield 1;
  }
  await assert.rejects(lock.run(lazy), TypeError);
  assert.throws(() => new Client("unknown://"), { code: "invalid" });
  assert.throws(() => new Client(url, { tls: { rejectUnauthorized: false } }), { code: "invalid" });
});

test("a program can make its own TenureError", () => {
  const cause = new RangeError("sold out");
  const error = new TenureError("busy", "try later", { cause });
  assert.ok(error instanceof Error);
  assert.ok(error instanceof TenureError);
  assert.equal(cause instanceof TenureError, false);
  assert.equal(error.code, "busy");
  assert.equal(error.message, "try later");
  assert.equal(error.cause, cause);
});

test("fromRedis copies the server, the database and the keyPrefix", async (t) => {
  const { hostname, port } = new URL(url);
  const ofIoredis = { host: hostname, port: Number(port), db: 1, keyPrefix: "app:" };
  const ofNodeRedis = { url, database: 1, keyPrefix: "app:" };
  const ioredis = new Redis(ofIoredis);
  t.after(() => ioredis.quit());
  await ioredis.ping();
  for (const model of [ioredis, ofIoredis, createClient(ofNodeRedis), ofNodeRedis]) {
    const key = newKey();
    const plain = closeAfter(t, Client.fromRedis(model));
    assert.equal(await plain.lock(key).run(() => ioredis.pttl(key)), 10_000);
    const changed = closeAfter(t, Client.fromRedis(model, { prefix: "mutex:", ttl: 60_000 }));
    assert.equal(await changed.lock(key).run(() => ioredis.pttl(`mutex:${key}`)), 60_000);
  }
});

test("locks without a server are private, or shared by their address", async (t) => {
  const shared = [`memory://${randomUUID()}`, `file://${join(newDirectory(t), "store")}`];
  for (const address of ["memory://", ...shared]) {
    const clients = [connect(t, {}, address), connect(t, {}, address)];
    const guard = await clients[0].lock("a").tryAcquire();
    const second = await clients[1].lock("a").tryAcquire();
    assert.equal(second === null, shared.includes(address));
    await guard.release();
    await Promise.all(clients.map((client) => client.close({ force: true })));
  }
});

test("onEvent gets the events from its level up", async (t) => {
  for (const eventLevel of [undefined, "debug"]) {
    const key = newKey();
    const events = new Map();
    const onEvent = (event) => events.set(event.name, event);
    const guard = await connect(t, { onEvent, eventLevel }).lock(key).acquire();
    await steal(key);
    await assert.rejects(guard.extend(60_000), { code: "lost" });
    await until(() => events.has("lost"));
    assert.equal(events.get("lost").level, "error");
    assert.equal(events.get("lost").fields.key, key);
    assert.ok(events.get("lost").message.includes(key));
    assert.equal(events.has("acquired"), eventLevel === "debug");
  }
});

test("metrics are reported by class, until the hook is removed", async (t) => {
  const reports = [];
  reportMetrics((name, value, labels) => {
    if (labels.class === "orders") {
      reports.push({ name, value, reason: labels.reason });
    }
  });
  t.after(() => reportMetrics(null));
  const client = connect(t);
  const lock = client.lock(newKey(), { class: "orders" });
  assert.equal(await lock.run(() => lock.tryAcquire()), null);
  await client.close();
  flushMetrics();

  const valuesOf = (name, reason) =>
    reports.filter((one) => one.name === name && one.reason === reason).map((one) => one.value);
  assert.deepEqual(valuesOf("tenure_acquired_total"), [1]);
  assert.deepEqual(valuesOf("tenure_released_total"), [1]);
  assert.deepEqual(valuesOf("tenure_refused_total", "busy"), [1]);
  assert.equal(valuesOf("tenure_wait_seconds").length, 1);
  assert.equal(valuesOf("tenure_hold_seconds").length, 1);

  reportMetrics(null);
  await connect(t, { class: "orders" }).lock(newKey()).acquire();
  flushMetrics();
  assert.deepEqual(valuesOf("tenure_acquired_total"), [1]);
});

const REDIS_LIBRARIES = {
  ioredis(t, options) {
    const redis = new Redis(url, options);
    t.after(() => redis.quit());
    return redis;
  },
  "node-redis"(t, options) {
    const redis = createClient({ url, ...options });
    t.after(() => redis.close());
    return redis.connect();
  },
};

for (const [library, open] of Object.entries(REDIS_LIBRARIES)) {
  test(`${library}: a commit is applied, and leaves a receipt`, async (t) => {
    const key = newKey();
    const redis = await open(t);
    const guard = await connect(t).lock(`{${key}}:lock`).acquire();
    await server.set(key, 10);
    const left = Number(await guard.read(redis, "GET", key));
    await guard.commit(redis, [
      ["SET", key, left - 1, "EX", 300],
      ["INCRBY", Buffer.from(`{${key}}:sold`), 1n],
    ]);
    assert.deepEqual(await server.mget(key, `{${key}}:sold`), ["9", "1"]);
    assert.equal(await server.ttl(key), 300);
    assert.deepEqual(await receipts(`{${key}}:lock:tenure:commit.`), [""]);
  });

  test(`${library}: a read returns the plain reply, under the keyPrefix`, async (t) => {
    const key = newKey();
    const redis = await open(t, { keyPrefix: "app:" });
    const guard = await connect(t).lock(`${key}:lock`).acquire();
    await guard.commit(redis, [["HSET", key, "left", 10]]);
    assert.equal(await server.hget(`app:${key}`, "left"), "10");
    assert.deepEqual(await guard.read(redis, "HGETALL", key), ["left", "10"]);
    assert.equal(await guard.read(redis, "HLEN", key), 1);
    assert.equal(await guard.read(redis, "HGET", key, "absent"), null);
  });

  test(`${library}: a lost lock is refused`, async (t) => {
    const key = newKey();
    const redis = await open(t);
    const guard = await connect(t).lock(`${key}:lock`).acquire();
    const refused = { code: "lost", reason: "taken", refused: true };
    await steal(`${key}:lock`);
    await assert.rejects(guard.commit(redis, [["SET", key, 1]]), refused);
    await assert.rejects(guard.read(redis, "GET", key), refused);
    assert.equal(await server.exists(key), 0);
    assert.deepEqual(await receipts(`{${key}:lock}:tenure.commit.`), []);
  });

  test(`${library}: a failing command rolls nothing back`, async (t) => {
    const key = newKey();
    const guard = await connect(t).lock(`${key}:lock`).acquire();
    const commands = [
      ["SET", key, "first"],
      ["INCR", key],
      ["SET", key, "third"],
    ];
    await assert.rejects(guard.commit(await open(t), commands), { code: "invalid" });
    assert.equal(await server.get(key), "first");
    const [receipt] = await receipts(`{${key}:lock}:tenure.commit.`);
    assert.match(receipt, /^2 /);
  });
}

test("a set has one receipt, beside its first lock", async (t) => {
  const key = newKey();
  const bytes = Buffer.of(0xff);
  const set = connect(t).lockAll([`${key}:b`, `${key}:a`]);
  const guard = await set.acquire();
  await guard.commit(server, [["SET", key, bytes]]);
  assert.deepEqual(await guard.read(server, "getBuffer", key), bytes);
  assert.deepEqual(await receipts(`{${key}:a}:tenure.commit.`), [""]);
  assert.deepEqual(await receipts(`{${key}:b}:tenure.commit.`), []);
});

test("what cannot be guarded is bad input", async (t) => {
  const key = newKey();
  const client = connect(t);
  const permit = await client.semaphore(`${key}:permits`, 2).permit().acquire();
  await assert.rejects(permit.commit(server, [["SET", key, 1]]), { code: "invalid" });
  const guard = await client.lock(`${key}:lock`).acquire();
  await assert.rejects(guard.read(server, "SET", key, 1), { code: "invalid" });
  await assert.rejects(guard.commit(server, []), { code: "invalid" });
  await assert.rejects(guard.commit(server, [["SET", key, undefined]]), TypeError);
  assert.equal(await server.exists(key), 0);
});

/** A new schema with the table of fences. Other programs share the servers. */
class Database {
  static LIBRARIES = ["pg", "mysql2", "mysql2 with callbacks"];

  static async open(t, library) {
    const db = new Database();
    const schema = `node_456d52ee_${randomUUID().replaceAll("-", "")}`;
    db.isMysql = library !== "pg";
    if (db.isMysql) {
      const withCallbacks = mysql.createConnection(process.env.TENURE_TEST_MYSQL_URL);
      db.own = withCallbacks.promise();
      db.connection = library === "mysql2" ? db.own : withCallbacks;
    } else {
      db.own = new pg.Client(process.env.TENURE_TEST_POSTGRES_URL);
      db.connection = db.own;
      await db.own.connect();
    }
    t.after(() => db.own.end());
    await db.own.query(`CREATE SCHEMA ${schema}`);
    await db.own.query(db.isMysql ? `USE ${schema}` : `SET search_path = ${schema}`);
    await db.own.query(fenceTable());
    return db;
  }

  /** Fences a transaction, and commits it unless that fails. */
  async fence(guard) {
    await this.own.query("BEGIN");
    try {
      await guard.fence(this.connection);
    } catch (error) {
      await this.own.query("ROLLBACK");
      throw error;
    }
    await this.own.query("COMMIT");
  }

  /** The row that the wire format prescribes after so many fences. Only MySQL counts them. */
  async rowOf(key, fencingToken, fences) {
    const digest = (kind, text) => createHash(kind).update(text).digest("hex");
    const holder = digest("sha1", await server.get(key));
    const turn = this.isMysql ? fences : 0;
    return { name: digest("sha256", key), fence: fencingToken, holder, turn };
  }

  /** Stores the seventh fence of a key, by another holder. */
  async insertAnother(key, fencingToken) {
    const row = { ...(await this.rowOf(key, fencingToken, 7)), holder: "a".repeat(40) };
    const values = `VALUES ('${row.name}', ${row.fence}, '${row.holder}', ${row.turn})`;
    await this.own.query(`INSERT INTO tenure_fences (name, fence, holder, turn) ${values}`);
    return row;
  }

  async rows() {
    const result = await this.own.query("SELECT name, fence, holder, turn FROM tenure_fences");
    const rows = this.isMysql ? result[0] : result.rows;
    return rows.map((row) => ({ ...row, fence: Number(row.fence), turn: Number(row.turn) }));
  }
}

for (const library of Database.LIBRARIES) {
  test(`${library}: a fence stores its row, and admits its holder again`, async (t) => {
    const key = newKey();
    const db = await Database.open(t, library);
    const guard = await connect(t, { prefix: "shop:" }).lock(key).acquire();
    for (const fences of [1, 2]) {
      await db.fence(guard);
      const own = await db.rowOf(`shop:${key}`, guard.fencingToken, fences);
      assert.deepEqual(await db.rows(), [own]);
    }
  });

  test(`${library}: a set has a row for each lock`, async (t) => {
    const keys = [newKey(), newKey()];
    const db = await Database.open(t, library);
    const guard = await connect(t).lockAll(keys).acquire();
    await db.fence(guard);
    const own = keys.map((key, index) => db.rowOf(key, guard.fencingTokens[index], 1));
    assert.deepEqual(new Set(await db.rows()), new Set(await Promise.all(own)));
  });

  test(`${library}: the row of an earlier holder is taken over`, async (t) => {
    const key = newKey();
    const db = await Database.open(t, library);
    const guard = await connect(t).lock(key).acquire();
    await db.insertAnother(key, guard.fencingToken - 1);
    await db.fence(guard);
    assert.deepEqual(await db.rows(), [await db.rowOf(key, guard.fencingToken, 8)]);
  });

  test(`${library}: the row of a later holder refuses`, async (t) => {
    // A server that has lost its data may give two holders the same fencing token.
    for (const lead of [0, 1]) {
      const key = newKey();
      const db = await Database.open(t, library);
      const guard = await connect(t).lock(key).acquire();
      const later = await db.insertAnother(key, guard.fencingToken + lead);
      await assert.rejects(db.fence(guard), { code: "lost", reason: "taken", refused: true });
      assert.equal(guard.signal.aborted, true);
      assert.deepEqual(await db.rows(), [later]);
    }
  });

  test(`${library}: a lost lock fences nothing`, async (t) => {
    const key = newKey();
    const db = await Database.open(t, library);
    const guard = await connect(t).lock(key).acquire();
    await steal(key);
    await assert.rejects(guard.extend(60_000), { code: "lost" });
    await assert.rejects(db.fence(guard), { code: "lost", refused: true });
    assert.deepEqual(await db.rows(), []);
  });

  test(`${library}: a fence needs a transaction and its table`, async (t) => {
    const db = await Database.open(t, library);
    const guard = await connect(t).lock(newKey()).acquire();
    await assert.rejects(guard.fence(db.connection), { code: "invalid" });
    await db.own.query("DROP TABLE tenure_fences");
    await assert.rejects(db.fence(guard), { code: "invalid" });
  });
}

test("a pool cannot be fenced, but its connection can", async (t) => {
  const db = await Database.open(t, "pg");
  const { rows } = await db.own.query("SHOW search_path");
  const connectionString = process.env.TENURE_TEST_POSTGRES_URL;
  const pool = new pg.Pool({ connectionString, options: `-csearch_path=${rows[0].search_path}` });
  t.after(() => pool.end());
  const guard = await connect(t).lock(newKey()).acquire();
  await assert.rejects(guard.fence(pool), TypeError);

  const connection = await pool.connect();
  try {
    await connection.query("BEGIN");
    await guard.fence(connection);
    await connection.query("COMMIT");
  } finally {
    connection.release();
  }
  assert.deepEqual(await db.rows(), [await db.rowOf(guard.key, guard.fencingToken, 1)]);
});

function newKey() {
  return `456d52ee:${randomUUID()}`;
}

function newDirectory(t) {
  const directory = mkdtempSync(join(tmpdir(), "tenure-"));
  t.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

function connect(t, options = {}, address = url) {
  return closeAfter(t, new Client(address, options));
}

/** A close may report servers that it has not reached. */
function closeAfter(t, client) {
  t.after(() => client.close({ force: true }).catch(() => undefined));
  return client;
}

/** Gives the lock to another library. */
function steal(key) {
  return server.set(key, "another", "EX", 60);
}

/** The values of the receipts whose keys begin like this. Checks their IDs and TTLs. */
async function receipts(start) {
  const values = [];
  for (const key of await server.keys(`${start}*`)) {
    assert.match(key.slice(start.length), /^[0-9a-f]{16}$/);
    assert.equal(await server.pttl(key), 120_000);
    values.push(await server.get(key));
  }
  return values;
}

async function until(condition) {
  const signal = AbortSignal.timeout(PATIENCE);
  while (!(await condition())) {
    await sleep(5, null, { signal });
  }
}

function untilWaiting(lock, count) {
  return until(async () => (await lock.inspect()).waiting === count);
}

function untilLost(guard) {
  return sleep(PATIENCE, null, { signal: guard.signal });
}
