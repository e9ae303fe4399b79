// `Client.fromRedis`, with the real ioredis and node-redis.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect as connectSocket, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { inspect } from "node:util";

import { Cluster, Redis } from "ioredis";
import {
  createClient,
  createClientPool,
  createCluster,
  createMultiDbClient,
  createMultiDbClientPool,
  createMultiDbCluster,
  createMultiDbSentinel,
  createSentinel,
} from "redis";
import { Client } from "tenure";

import { SECRET, addUser, partsOf } from "./support/logins.mjs";
import {
  OPTIONS,
  PASSWORD,
  TTL,
  addressOf,
  connect,
  server,
  uniqueKey,
  url,
} from "./support/servers.mjs";
import { until } from "./support/waits.mjs";

const placeOf = (address) => ({ host: partsOf(address).host, port: partsOf(address).port });
const plain = placeOf(url);
const guarded = addressOf("password");
const cluster = addressOf("cluster");
const sentinel = addressOf("sentinel");
const name = partsOf(sentinel).master_name;
const lazyConnect = true;

function fromRedis(t, redis, options) {
  const client = Client.fromRedis(redis, { ...OPTIONS, ...options });
  t.after(() => client.close({ force: true }));
  return client;
}

/** Checks that the client has the same locks as one with this address and prefix. */
async function leadsTo(t, redis, address, prefix = "") {
  const key = uniqueKey();
  await fromRedis(t, redis)
    .lock(key)
    .run(async () => {
      assert.equal(await connect(t, address, { prefix }).lock(key).tryAcquire(), null);
    });
}

test("a client from fromRedis is excluded by a lock through keyPrefix", async (t) => {
  const old = new Redis(url, { keyPrefix: "app:" });
  t.after(() => old.disconnect());
  const key = uniqueKey();
  const lock = fromRedis(t, old).lock(key);
  const takeAsRedlock = () => old.set(key, "old", "PX", TTL, "NX");
  assert.equal(await takeAsRedlock(), "OK");
  assert.equal(await lock.tryAcquire(), null);
  await old.del(key);
  await lock.run(async () => assert.equal(await takeAsRedlock(), null));
});

test("a prefix of the caller follows keyPrefix", async (t) => {
  const key = uniqueKey();
  const client = fromRedis(t, { ...plain, keyPrefix: "app:" }, { prefix: "mutex:", label: "us" });
  await client
    .lock(key)
    .run(async () => assert.equal(await server.holder(`app:mutex:${key}`), "us"));
});

test("a server of either library keeps its database, login and prefix", async (t) => {
  const { username, password } = await addUser(t, guarded);
  const place = placeOf(guarded);
  const login = { username, password, keyPrefix: "app:" };
  const link = `redis://${encodeURIComponent(username)}:${encodeURIComponent(password)}@${place.host}:${place.port}/3`;
  const ignored = { family: 4, connectTimeout: 1, maxRetriesPerRequest: null, lazyConnect };
  for (const redis of [
    { ...place, ...login, ...ignored, db: 3 },
    { host: place.host, port: String(place.port), ...login, db: "3", tls: undefined },
    new Redis(link, { keyPrefix: "app:", lazyConnect }),
    { url: link, keyPrefix: Buffer.from("app:") },
    createClient({ url: link, keyPrefix: "app:" }),
    createClient({ socket: { ...place, reconnectStrategy: false }, ...login, database: 3 }),
  ]) {
    await leadsTo(t, redis, `${guarded}/3`, "app:");
  }
});

test("a login of the caller replaces the copied one", async (t) => {
  const place = placeOf(guarded);
  const stale = { type: "async-credentials-provider", credentials: () => assert.fail() };
  for (const [redis, login] of [
    [
      { ...place, username: "old", password: SECRET },
      { credentials: () => ({ password: PASSWORD }) },
    ],
    [{ socket: place, credentialsProvider: stale }, { password: PASSWORD }],
  ]) {
    assert.equal(
      await fromRedis(t, redis, login)
        .lock(uniqueKey())
        .run(() => "held"),
      "held",
    );
  }
});

test("a password of the caller is for the copied user", async (t) => {
  const { username, isConnected } = await addUser(t, url);
  await server.acl("SETUSER", username, "resetpass", `>${PASSWORD}`);
  await fromRedis(t, createClient({ url, username }), { password: PASSWORD })
    .lock(uniqueKey())
    .run(async () => assert.ok(await isConnected()));
});

test("a user without a password keeps its name", async (t) => {
  const { username, isConnected } = await addUser(t, url);
  await server.acl("SETUSER", username, "nopass");
  for (const redis of [{ ...plain, username }, createClient({ url, username, RESP: 2 })]) {
    const client = fromRedis(t, redis);
    await client.lock(uniqueKey()).run(async () => assert.ok(await isConnected()));
    await client.close();
    await until(async () => !(await isConnected()));
  }
  await leadsTo(t, createClient({ url, username: "default" }), url);
});

test("with RESP3, a user without a password is default, as in node-redis", async (t) => {
  await leadsTo(t, createClient({ url, username: "nobody" }), url);
});

test("replicas are obeyed as an option, and in a copied address", async (t) => {
  const address = `${url}?replicas=1`;
  const clients = [
    connect(t, url, { replicas: 1 }),
    fromRedis(t, plain, { replicas: 1 }),
    fromRedis(t, new Redis(address, { lazyConnect })),
    fromRedis(t, createClient({ url: address })),
  ];
  // The server has no replica, so it can grant nothing.
  const tries = clients.map((client) =>
    client.lock(uniqueKey(), { ttl: 4_000, minValidity: 1 }).tryAcquire(),
  );
  await Promise.all(tries.map((one) => assert.rejects(one, { code: "unavailable" })));
  await fromRedis(t, createClient({ url: address }), { replicas: 0 })
    .lock(uniqueKey())
    .run(() => {});
  assert.throws(() => new Client(url, { replicas: "1" }), TypeError);
  assert.throws(() => new Client(address, { replicas: 2 }), { code: "invalid" });
});

test("a copied replicas=0 replaces the default, which waits for the replica", async (t) => {
  const asked = new Redis({ ...placeOf(sentinel), password: partsOf(sentinel).password });
  t.after(() => asked.disconnect());
  const [host, port] = await asked.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name);
  const primary = `redis://:${partsOf(sentinel).password ?? ""}@${host}:${port}`;
  const { username, password } = await addUser(t, primary);
  const admin = new Redis(primary);
  t.after(() => admin.disconnect());
  // A replica counts once it has acknowledged a write.
  await admin.call("SET", uniqueKey(), "", "EX", 60);
  await admin.call("WAIT", 1, 0);
  await admin.call("ACL", "SETUSER", username, "-wait");
  const lockAt = (query) => {
    const copied = createClient({ url: `redis://${host}:${port}${query}`, username, password });
    return fromRedis(t, copied).lock(uniqueKey());
  };
  await assert.rejects(lockAt("").tryAcquire(), /\+wait/);
  await lockAt("?replicas=0").run(() => {});
});

test("a credentialsProvider beside a user name gives the login", async (t) => {
  const credentials = async () => ({ password: PASSWORD });
  const credentialsProvider = { type: "async-credentials-provider", credentials };
  const socket = placeOf(guarded);
  await leadsTo(t, createClient({ socket, username: "app", credentialsProvider }), guarded);
});

test("a credentialsProvider wins over a leftover password, but not over the URL's", async (t) => {
  const provider = (login) => ({
    type: "async-credentials-provider",
    credentials: async () => ({ username: login.username, password: login.password }),
  });
  const credentialsProvider = provider({ password: PASSWORD });
  const options = { socket: placeOf(guarded), password: "revoked", credentialsProvider };
  await leadsTo(t, createClient({ ...options }), guarded);
  await leadsTo(t, options, guarded);

  const overridden = { url: guarded, credentialsProvider: provider({ password: "revoked" }) };
  await leadsTo(t, createClient({ ...overridden }), guarded);
  await leadsTo(t, overridden, guarded);
});

test("the option password of node-redis does not depend on the event loop", async (t) => {
  const redis = createClient({ socket: placeOf(guarded), password: PASSWORD });
  const client = Client.fromRedis(redis);
  t.after(() => client.close());
  const asked = t.mock.method(redis.options.credentialsProvider, "credentials");
  await client.lock(uniqueKey(), { maxHold: 60_000 }).run(() => {});
  assert.equal(asked.mock.callCount(), 0);
});

test("an array of clients makes a quorum, and each server keeps its login", async (t) => {
  const quorum = addressOf("quorum");
  const servers = quorum.split(",").map((address) => address.split("?")[0]);
  const users = await Promise.all(servers.map((address) => addUser(t, address)));
  const all = servers.map((address, index) => {
    const { username, password } = users[index];
    return new Redis(address, { username, password, keyPrefix: "app:", lazyConnect });
  });
  await leadsTo(t, all, quorum, "app:");
  for (const user of users) {
    await until(user.isConnected);
  }
  await leadsTo(t, [plain], url);
  assert.throws(() => Client.fromRedis([...all, plain]), { message: /^keyPrefix: / });
});

test("a mock is refused, and the error names memory://", () => {
  const call = () => {};
  for (const mock of [
    { defineCommand: call, options: plain },
    { defineCommand: call, sendCommand: call },
    { sendCommand: call, options: { url } },
    { sendCommand: call },
    { get: call, set: call },
    new (class RedisMock {})(),
  ]) {
    assert.throws(() => Client.fromRedis(mock), /memory:\/\/.*real server.*#testing/);
  }
});

test("the database is the selected one while ioredis 5 reconnects", async (t) => {
  const redis = new Redis(url, { lazyConnect });
  Object.assign(redis, { condition: { select: 0 }, prevCondition: { select: 3 } });
  await leadsTo(t, redis, `${url}/3`);
});

test("the database is the one that ioredis has selected", async (t) => {
  const redis = new Redis(url);
  t.after(() => redis.disconnect());
  await redis.select(5);
  await leadsTo(t, redis, `${url}/5`);
});

test("a path leads to a Unix socket", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "tenure ?#%-"));
  const path = join(directory, "socket");
  const relay = createServer((near) => {
    const far = connectSocket(plain);
    near.on("error", () => far.destroy()).pipe(far);
    far.on("error", () => near.destroy()).pipe(near);
  });
  t.after(() => {
    relay.close();
    rmSync(directory, { recursive: true });
  });
  await once(relay.listen(path), "listening");
  await leadsTo(t, new Redis({ path, db: 2, lazyConnect }), `${url}/2`);
  await leadsTo(t, createClient({ socket: { path }, database: 2 }), `${url}/2`);
});

test("a pool shows its settings once it is connected", async (t) => {
  const pool = createClientPool({ url: `${guarded}/2`, keyPrefix: "app:" });
  assert.throws(() => Client.fromRedis(pool), { code: "invalid", message: /await its connect/ });
  await pool.connect();
  t.after(() => pool.destroy());
  await leadsTo(t, pool, `${guarded}/2`, "app:");
  assert.equal(pool.clientsInUse, 0);
});

test("a cluster of either library", async (t) => {
  const { username, password, isConnected } = await addUser(t, cluster);
  const node = placeOf(cluster);
  const link = `redis://${node.host}:${node.port}`;
  const keyPrefix = "app:";
  const login = { username, password };
  await leadsTo(t, new Cluster([node, { ...node, ...login }], { lazyConnect }), cluster);
  assert.ok(await isConnected());
  await leadsTo(t, new Cluster([node], { redisOptions: login, lazyConnect }), cluster);
  for (const redis of [
    new Cluster([node.port, link, `${node.host}:${node.port}`], { keyPrefix, lazyConnect }),
    new Cluster([node], { redisOptions: { keyPrefix }, scaleReads: "slave", lazyConnect }),
    createCluster({ rootNodes: [{ url: link }], defaults: login, keyPrefix }),
    { rootNodes: [{ socket: node }], keyPrefix },
  ]) {
    await leadsTo(t, redis, cluster, keyPrefix);
  }
});

test("a cluster keeps its database, and refuses data if its client selects another", async (t) => {
  const { mock } = t.mock.method(process, "emitWarning", () => {});
  const node = placeOf(cluster);
  const host = `${node.host}:${node.port}`;
  const ioredis = (given, redisOptions) => new Cluster([given], { redisOptions, lazyConnect });
  const nodeRedis = (given, defaults) => createCluster({ rootNodes: [given], defaults });
  for (const [redis, ours, theirs] of [
    [ioredis(node), 0, 0],
    [ioredis(node, { db: "0" }), 0, 0],
    [ioredis(node, { db: NaN }), 0, 0],
    [ioredis(`redis://${host}/2`), 0, 0],
    [ioredis(node, { db: 2 }), 0, 2],
    [ioredis(node, { db: "2", keyPrefix: "app:" }), 0, 2],
    [nodeRedis({ url: `redis://${host}/0` }), 0, 0],
    [nodeRedis({ socket: node }, { database: 2 }), 2, 2],
    [nodeRedis({ url: `redis://${host}/2` }, { database: 2 }), 2, 2],
    [nodeRedis({ url: `redis://${host}/2` }), 2, 0],
    [nodeRedis({ url: `redis://${host}/0` }, { database: 2 }), 0, 2],
    [{ rootNodes: [{ socket: node, database: 2 }], defaults: { database: 3 } }, 2, 3],
  ]) {
    mock.resetCalls();
    const client = fromRedis(t, redis);
    const warnings = mock.calls.map((call) => call.arguments);
    assert.equal(warnings.length, ours === theirs ? 0 : 1);
    for (const [message, { code }] of warnings) {
      assert.equal(code, "TENURE_DATABASE_DIFFERS");
      assert.match(message, new RegExp(`to database ${theirs}, but tenure uses database ${ours} `));
      assert.ok(message.includes(` redis-cluster://${host}/${ours},`), message);
      assert.ok(message.includes(` redis-cluster://${host}/${theirs},`), message);
    }
    // The tests' cluster has only database 0.
    if (ours === 0) {
      const key = `{${uniqueKey()}}`;
      const reading = client.lock(`${key}:lock`).run(({ data }) => data.read("GET", key));
      if (theirs === 0) {
        assert.equal(await reading, null);
      } else {
        await assert.rejects(reading, { code: "invalid", message: /^guard\.data: .*database 2/ });
      }
    } else {
      await assert.rejects(client.ping(), /database/);
    }
  }
});

test("the warning about a cluster's database shows no password", (t) => {
  const { mock } = t.mock.method(process, "emitWarning", () => {});
  const { host, port } = placeOf(cluster);
  const options = { redisOptions: { db: 2 }, lazyConnect };
  fromRedis(t, new Cluster([`redis://:${SECRET}@${host}:${port}`], options));
  const misplaced = new Cluster([{ host: `:${SECRET}@${host}`, port }], options);
  assert.throws(() => Client.fromRedis(misplaced), { code: "invalid" });
  assert.equal(mock.callCount(), 1);
  assert.ok(!mock.calls[0].arguments[0].includes(SECRET));
});

test("a multi-database client is refused, but not the options of a member", async (t) => {
  const refusal = { code: "invalid", message: /^redis: a multi-database .*fromRedis\({ url }\)/ };
  for (const [create, options, address] of [
    [createMultiDbClient, { url }, url],
    [createMultiDbClientPool, { url }, url],
    [createMultiDbCluster, { rootNodes: [{ socket: placeOf(cluster) }] }, cluster],
    [createMultiDbSentinel, { name, sentinelRootNodes: [placeOf(sentinel)] }],
  ]) {
    const { client } = create({ databases: [{ options }, { options }] });
    for (const redis of [client, client.withTypeMapping({}), [{ url }, client]]) {
      assert.throws(() => Client.fromRedis(redis), refusal);
    }
    if (address) {
      await leadsTo(t, options, address);
    }
  }
});

test("sentinels of either library keep their login", async (t) => {
  const nodes = [placeOf(sentinel)];
  const keyPrefix = "app:";
  const ofIoredis = ({ username: sentinelUsername, password: sentinelPassword }) => {
    const options = { sentinelUsername, sentinelPassword, db: 1, keyPrefix, lazyConnect };
    return new Redis({ name, sentinels: nodes, ...options });
  };
  const ofNodeRedis = ({ username, password }) => {
    const options = { sentinelClientOptions: { username, password }, keyPrefix };
    return createSentinel({
      name,
      sentinelRootNodes: nodes,
      nodeClientOptions: { database: 1 },
      ...options,
    });
  };
  for (const create of [ofIoredis, ofNodeRedis]) {
    const user = await addUser(t, sentinel);
    await leadsTo(t, create(user), `${sentinel}&db=1`, keyPrefix);
    await until(user.isConnected);
  }
});

test("TLS keeps its certificates, its name and its verification", async (t) => {
  const address = addressOf("mutual_tls");
  const parts = partsOf(address);
  const [ca, cert, key] = [parts.ca, parts.cert, parts.key].map((path) => readFileSync(path));
  const tls = { ca: [ca], cert, key, servername: "localhost" };
  const unverified = { cert, key, rejectUnauthorized: false };
  for (const redis of [
    new Redis(parts.bare, { tls, lazyConnect }),
    { ...plain, tls: { ...unverified, ...placeOf(address) } },
    createClient({ url: parts.bare, socket: { ...tls, keepAlive: true } }),
    { socket: { ...placeOf(address), tls: true, ...unverified } },
  ]) {
    await leadsTo(t, redis, address);
  }
  const doubting = fromRedis(t, new Redis(partsOf(addressOf("tls")).bare, { lazyConnect }));
  await assert.rejects(doubting.lock(uniqueKey()).tryAcquire(), /trust/);
});

test("the caller's own settings replace those that would be refused", async (t) => {
  const parts = partsOf(addressOf("tls"));
  const tls = { ca: readFileSync(parts.ca) };
  const unknown = { type: "other" };
  for (const [redis, own] of [
    [new Redis(parts.bare, { tls: { checkServerIdentity() {} }, lazyConnect }), { tls }],
    [{ url: parts.bare, socket: { minVersion: "TLSv1.3" } }, { tls }],
    [{ socket: placeOf(guarded), credentialsProvider: unknown }, { password: PASSWORD }],
  ]) {
    assert.throws(() => Client.fromRedis(redis), /give fromRedis/);
    assert.ok(await fromRedis(t, redis, own).ping());
  }
});

test("harmless settings are accepted", (t) => {
  const ca = readFileSync(partsOf(addressOf("tls")).ca);
  const monitored = { name, sentinels: [placeOf(sentinel)] };
  const both = { enableTLSForSentinelMode: true, tls: { ca }, sentinelTLS: { ca: String(ca) } };
  for (const redis of [
    { ...monitored, natMap: {}, ...both },
    { ...plain, tls: { minVersion: "TLSv1.2", requestCert: true } },
    new Cluster([plain], { natMap: {}, redisOptions: { readOnly: true }, lazyConnect }),
    createCluster({ rootNodes: [{ url }], nodeAddressMap: {}, defaults: { readonly: true } }),
  ]) {
    assert.ok(fromRedis(t, redis));
  }
});

test("a credentialsProvider is asked, and no subscription stays", async (t) => {
  const login = { password: PASSWORD };
  let subscriptions = 0;
  const subscribe = async () => {
    subscriptions += 1;
    return [login, { dispose: () => (subscriptions -= 1) }];
  };
  for (const credentialsProvider of [
    { type: "async-credentials-provider", credentials: async () => login },
    { type: "streaming-credentials-provider", subscribe },
  ]) {
    await leadsTo(t, createClient({ socket: placeOf(guarded), credentialsProvider }), guarded);
  }
  assert.equal(subscriptions, 0);
});

test("a fixed login of node-redis does not depend on the event loop", async (t) => {
  const redis = createClient({ url: guarded });
  const asked = t.mock.method(redis.options.credentialsProvider, "credentials");
  await leadsTo(t, redis, guarded);
  assert.equal(asked.mock.callCount(), 0);
});

test("a setting that tenure cannot follow is refused by its name", () => {
  const base = { ...plain, password: SECRET, lazyConnect };
  const monitored = { ...base, name, sentinels: [placeOf(sentinel)] };
  const roots = { name, sentinelRootNodes: [placeOf(sentinel)] };
  const map = { "internal:6379": plain };
  const provider = { type: "async-credentials-provider" };
  for (const [redis, option] of [
    [new Redis({ ...monitored, natMap: map }), "natMap"],
    [new Cluster([plain], { natMap: map, lazyConnect }), "natMap"],
    [new Cluster([plain], { useSRVRecords: true, lazyConnect }), "useSRVRecords"],
    [new Cluster([], { lazyConnect }), "startupNodes"],
    [{ ...base, Connector: class {} }, "Connector"],
    [{ ...monitored, role: "slave" }, "role"],
    [{ ...monitored, sentinelTLS: {} }, "sentinelTLS"],
    [{ ...monitored, tls: {}, enableTLSForSentinelMode: true }, "sentinelTLS"],
    [{ ...base, tls: { passphrase: SECRET } }, "tls.passphrase"],
    [{ ...base, tls: { checkServerIdentity() {} } }, "tls.checkServerIdentity"],
    [{ ...base, tls: "RedisCloudFixed" }, "tls"],
    [{ ...base, port: `1,${SECRET}` }, "port"],
    [{ ...base, db: NaN }, "database"],
    [{ ...base, host: `:${SECRET}@127.0.0.1` }, "address"],
    [{ ...base, url }, "url"],
    [{ url: `redis://:${SECRET}@` }, "url"],
    [{ socket: { ...plain, tls: true, pfx: SECRET } }, "socket.pfx"],
    [{ url, credentialsProvider: { type: "other" } }, "credentialsProvider"],
    [createCluster({ rootNodes: [{ url }], nodeAddressMap: map }), "nodeAddressMap"],
    [
      { ...roots, sentinelClientOptions: { credentialsProvider: provider } },
      "sentinelClientOptions.credentialsProvider",
    ],
    [{ connection: base }, "redis"],
    [[], "redis"],
  ]) {
    assert.throws(
      () => Client.fromRedis(redis),
      (error) => {
        assert.equal(error.code, "invalid", error.message);
        assert.ok(error.message.startsWith(`${option}: `), error.message);
        return !inspect(error, { showHidden: true }).includes(SECRET);
      },
      option,
    );
  }
});

test("anything else than a client or its options is a TypeError", () => {
  for (const given of [undefined, null, url, 6379, [url], Promise.resolve(plain), Redis]) {
    assert.throws(() => Client.fromRedis(given), { name: "TypeError", message: /^redis: / });
  }
});
