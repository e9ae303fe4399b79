// The behaviour that the release 94d47586 introduced in Node.js, and that its users rely on.
// `cargo xtask compat` runs it against today's package; do not edit.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createConnection, createServer } from "node:net";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Redis } from "ioredis";
import mysql from "mysql2/promise";
import pg from "pg";
import { Client, fenceTable, flushMetrics, reportMetrics } from "tenure";

const url = process.env.TENURE_TEST_URL;

/** Ends only a test that would hang. */
const PATIENCE = 60_000;

/** In microseconds, as fencing tokens are. */
const DAY = 86_400_000_000;

/** Shows what the clients have stored. */
const server = new Redis(url);
after(() => server.quit());

test("the wait of a client or lock limits each call that gives none", async (t) => {
  const key = newKey();
  await connect(t).lock(key).acquire();
  const client = connect(t, { wait: 0 });
  const locks = [
    client.lock(key),
    client.lockAll([key]),
    client.semaphore(key, 2).permit(),
    connect(t).lock(key, { wait: 0 }),
  ];
  for (const lock of locks) {
    await assert.rejects(lock.acquire(), { code: "busy" });
    await assert.rejects(lock.run(assert.fail), { code: "busy" });
  }
});

test("Infinity lifts the default wait", async (t) => {
  const lock = connect(t).lock(newKey());
  const held = await lock.acquire();
  const waits = [
    connect(t, { wait: 0 }).lock(lock.key).run(String, { wait: Infinity }),
    connect(t, { wait: 0 }).lock(lock.key, { wait: Infinity }).run(String),
  ];
  await until(async () => (await lock.inspect()).waiting === waits.length);
  await held.release();
  await Promise.all(waits);
});

test("a wait that has passed makes one attempt, and null is no signal", async (t) => {
  const lock = connect(t).lock(newKey());
  const late = { wait: -5, signal: null };
  await lock.acquire(late);
  await assert.rejects(lock.acquire(late), { code: "busy" });
});

test("an Observable is refused as the result of the work", async (t) => {
  const lock = connect(t).lock(newKey());
  const work = () => ({ subscribe: assert.fail, "@@observable": assert.fail });
  await assert.rejects(lock.run(work), TypeError);
  assert.equal(await server.exists(lock.key), 0);
});

test("fromRedis takes an array of clients with the same keys", async (t) => {
  const key = newKey();
  const redis = new Redis(url, { keyPrefix: "app:", lazyConnect: true });
  await closeAfter(t, Client.fromRedis([redis]))
    .lock(key)
    .acquire();
  assert.equal(await server.exists(`app:${key}`), 1);
  assert.throws(() => Client.fromRedis([redis, server, server]), { code: "invalid" });
  assert.throws(() => Client.fromRedis([]), { code: "invalid" });
});

test("fromRedis refuses a mock", () => {
  const mock = { defineCommand: assert.fail, options: server.options };
  assert.throws(() => Client.fromRedis(mock), { code: "invalid" });
});

test("a commit succeeds only once the replicas have it", async (t) => {
  const key = newKey();
  const replicas = `${key}:replicas`;
  // The server has no replicas, and a real WAIT would never end while its clock stands still.
  const address = await relay(t, (words) =>
    words[0].toUpperCase() === "WAIT" ? ["INCRBY", replicas, "0"] : words,
  );
  await server.set(replicas, 1);
  const client = connect(t, { ttl: 3_600_000 }, `${address}?replicas=1`);
  const guard = await client.lock(`${key}:lock`).acquire();
  await guard.commit(server, [["INCR", key]]);
  assert.equal(await server.get(key), "1");

  await server.set(replicas, 0);
  await assert.rejects(guard.commit(server, [["INCR", key]]), { code: "unavailable" });
  guard.ensureHeld();
  await client.close({ force: true });
});

test("a commit may have 10 000 commands", async (t) => {
  const key = newKey();
  const guard = await connect(t).lock(`${key}:lock`).acquire();
  const increment = (times) => guard.commit(server, Array(times).fill(["INCR", key]));
  await increment(10_000);
  await assert.rejects(increment(10_001), { code: "invalid" });
  assert.equal(await server.get(key), "10000");
});

test("validFor ends with the maximum hold", async (t) => {
  const guard = await connect(t, { ttl: 3_600_000, maxHold: 600_000 }).lock(newKey()).acquire();
  assert.ok(guard.validFor() > 0);
  assert.ok(guard.validFor() <= 600_000);
});

test("a set is one granted call", async (t) => {
  let granted = 0;
  reportMetrics((name, value, labels) => {
    if (name === "tenure_granted_total" && labels.class === "orders") {
      granted += value;
    }
  });
  t.after(() => reportMetrics(null));
  const set = connect(t).lockAll([newKey(), newKey()], { class: "orders" });
  assert.equal(await set.run(() => set.tryAcquire()), null);
  flushMetrics();
  assert.equal(granted, 1);
});

/** A new schema with the table of fences. Other programs share the servers. */
class Database {
  static async open(t, dialect) {
    const db = new Database();
    const schema = `node_94d47586_${randomUUID().replaceAll("-", "")}`;
    db.dialect = dialect;
    if (dialect === "mysql") {
      db.connection = await mysql.createConnection(process.env.TENURE_TEST_MYSQL_URL);
    } else {
      db.connection = new pg.Client(process.env.TENURE_TEST_POSTGRES_URL);
      await db.connection.connect();
    }
    t.after(() => db.connection.end());
    await db.query(`CREATE SCHEMA ${schema}`);
    await db.query(dialect === "mysql" ? `USE ${schema}` : `SET search_path = ${schema}`);
    await db.query(fenceTable());
    return db;
  }

  /** Returns the driver's own result. */
  query = (statement) => this.connection.query(statement);

  /** Returns only the rows, as most ORMs do. */
  rows = async (statement) => {
    const result = await this.query(statement);
    return this.dialect === "mysql" ? result[0] : result.rows;
  };

  /** Fences a transaction, and commits it unless that fails. */
  async fence(guard, run = this.query) {
    await this.query("BEGIN");
    try {
      await guard.fence(run, this.dialect);
    } catch (error) {
      await this.query("ROLLBACK");
      throw error;
    }
    await this.query("COMMIT");
  }

  giveRowToAnother(fencingToken) {
    return this.query(`UPDATE tenure_fences SET fence = ${fencingToken}, holder = REPEAT('a', 40)`);
  }

  /** The stored fencing tokens. */
  async fences() {
    const rows = await this.rows("SELECT fence FROM tenure_fences");
    return rows.map((row) => Number(row.fence));
  }
}

for (const dialect of ["postgresql", "mysql"]) {
  test(`${dialect}: a function fences, and admits its holder again`, async (t) => {
    const db = await Database.open(t, dialect);
    const guard = await connect(t).lock(newKey()).acquire();
    const prepared = (statement) => db.connection.execute(statement);
    for (const run of [db.query, db.rows, ...(dialect === "mysql" ? [prepared] : [])]) {
      await db.fence(guard, run);
      assert.deepEqual(await db.fences(), [guard.fencingToken]);
    }
  });

  test(`${dialect}: a function fences each lock of a set`, async (t) => {
    const db = await Database.open(t, dialect);
    const guard = await connect(t).lockAll([newKey(), newKey()]).acquire();
    await db.fence(guard);
    assert.deepEqual((await db.fences()).sort(), [...guard.fencingTokens].sort());
  });

  test(`${dialect}: a row from the future is bad input, and a later holder refuses`, async (t) => {
    const db = await Database.open(t, dialect);
    const guard = await connect(t).lock(newKey()).acquire();
    await db.fence(guard);
    await db.giveRowToAnother(guard.fencingToken + DAY);
    await assert.rejects(db.fence(guard), { code: "invalid" });
    guard.ensureHeld();
    await db.giveRowToAnother(guard.fencingToken + 1);
    await assert.rejects(db.fence(guard), { code: "lost", reason: "taken", refused: true });
  });

  test(`${dialect}: a function needs a dialect, a transaction, rows and the table`, async (t) => {
    const db = await Database.open(t, dialect);
    const guard = await connect(t).lock(newKey()).acquire();
    await assert.rejects(guard.fence(db.query), TypeError);
    await assert.rejects(guard.fence(db.query, "oracle"), { code: "invalid" });
    await assert.rejects(guard.fence(db.query, dialect), { code: "invalid" });
    const withoutRows = async (statement) => {
      await db.query(statement);
    };
    await assert.rejects(db.fence(guard, withoutRows), { code: "invalid" });

    await db.query("DROP TABLE tenure_fences");
    const wrappingErrors = (statement) =>
      db.query(statement).catch((cause) => {
        throw new Error("the query has failed", { cause });
      });
    await assert.rejects(db.fence(guard, wrappingErrors), { code: "invalid" });
  });
}

test("any other error of the function is thrown as it is", async (t) => {
  const guard = await connect(t).lock(newKey()).acquire();
  const failure = new Error("the connection has ended");
  const fence = guard.fence(() => Promise.reject(failure), "sqlite");
  await assert.rejects(fence, (error) => error === failure);
});

function newKey() {
  return `94d47586:${randomUUID()}`;
}

function connect(t, options = {}, address = url) {
  return closeAfter(t, new Client(address, options));
}

/** A close may report servers that it has not reached. */
function closeAfter(t, client) {
  t.after(() => client.close({ force: true }).catch(() => undefined));
  return client;
}

/** Another address of the server, at which `rewrite` gets and returns the words of each request. */
async function relay(t, rewrite) {
  const listener = createServer((client) => {
    const upstream = createConnection(server.options.port, server.options.host);
    for (const [socket, other] of [
      [client, upstream],
      [upstream, client],
    ]) {
      socket.on("error", () => undefined).on("close", () => other.destroy());
    }
    upstream.pipe(client);
    let unread = "";
    client.setEncoding("latin1").on("data", (text) => {
      unread += text;
      for (let request = firstRequest(unread); request; request = firstRequest(unread)) {
        unread = unread.slice(request.end);
        const words = rewrite(request.words).map((word) => `$${word.length}\r\n${word}\r\n`);
        upstream.write(`*${words.length}\r\n${words.join("")}`, "latin1");
      }
    });
  });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  t.after(() => listener.close());
  return `redis://127.0.0.1:${listener.address().port}`;
}

/** Returns `null` until the text has a whole request. */
function firstRequest(text) {
  const head = /^\*(\d+)\r\n/.exec(text);
  if (!head) {
    return null;
  }
  const words = [];
  let end = head[0].length;
  while (words.length < Number(head[1])) {
    const size = /^\$(\d+)\r\n/.exec(text.slice(end));
    if (!size) {
      return null;
    }
    const start = end + size[0].length;
    words.push(text.slice(start, start + Number(size[1])));
    end = start + Number(size[1]) + "\r\n".length;
  }
  return end <= text.length ? { words, end } : null;
}

async function until(condition) {
  const signal = AbortSignal.timeout(PATIENCE);
  while (!(await condition())) {
    await sleep(5, null, { signal });
  }
}
