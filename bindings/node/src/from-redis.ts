// Reads the settings of an ioredis or node-redis client, without loading either package.

import { addon } from "./addon.js";
import { key, text } from "./arguments.js";
import { invalid, typeOf, valueOf } from "./errors.js";
import { FOR_MOCKS, type Fields, fields, isSet } from "./from-redis/fields.js";
import { ofIoredis, ofIoredisCluster } from "./from-redis/ioredis.js";
import { ofNodeRedis, optionsOfDuplicate, optionsOfPool } from "./from-redis/node-redis.js";
import type { RedisSettings } from "./from-redis/settings.js";
import { commonTls } from "./from-redis/tls.js";
import type { DataScope } from "./lease.js";

const OF_IOREDIS = ["host", "port", "path", "sentinels", "db", "tls"];
const OF_NODE_REDIS = [
  "url",
  "socket",
  "rootNodes",
  "sentinelRootNodes",
  "database",
  "credentialsProvider",
];

const EXPECTED = "a client of ioredis or node-redis, or the options of one";

const IGNORED_KEY_PREFIX =
  "this version of node-redis ignores keyPrefix, but tenure applies it, so it would use other keys " +
  "than that client; remove keyPrefix, put it at the start of fromRedis's `prefix` to keep the " +
  "names of the locks, and move any data that is stored under it";

interface Copied {
  address: string;
  options: Fields;
  dataScope: DataScope;
  /** They show addresses, so emit them only once `new Client` has accepted those. */
  databaseWarnings: string[];
}

/**
 * Returns the arguments for a `Client` that reaches the same keys as `redis`, with the same login.
 * The caller's `own` options replace the copied ones.
 * @internal
 */
export function settingsOfRedis(redis: unknown, own: Fields): Copied {
  const all: unknown[] = Array.isArray(redis) ? redis : [redis];
  const [first, ...others] = all.map((one) => withoutReplaced(ofOne(one), own));
  if (first === undefined) {
    throw invalid("redis", "the array has no client");
  }
  const { address, options } = others.length === 0 ? first : ofQuorum([first, ...others]);
  const databaseWarnings = [first, ...others].flatMap((one) => one.databaseWarning ?? []);
  const copiedPrefix = options.prefix;
  for (const [name, value] of Object.entries(own)) {
    if (value !== undefined) {
      options[name] = value;
    }
  }
  throwRefusal(options);
  const dataScope: DataScope = { refusal: databaseWarnings[0] };
  if (copiedPrefix === undefined) {
    return { address, options, dataScope, databaseWarnings };
  }
  const keyPrefix = Buffer.from(key("keyPrefix", copiedPrefix));
  dataScope.keyPrefix = keyPrefix;
  // The locks keep the prefix, since other processes may hold them under it.
  if (keyPrefix.length > 0 && all.some(ignoresKeyPrefix)) {
    dataScope.refusal ??= IGNORED_KEY_PREFIX;
  }
  if (own.prefix !== undefined) {
    const parts = [keyPrefix, Buffer.from(key("prefix", own.prefix))];
    // Check each part, since the client sees only the ends of the whole prefix.
    for (const part of parts) {
      valueOf(addon().checkPrefix(part));
    }
    options.prefix = Buffer.concat(parts);
  }
  return { address, options, dataScope, databaseWarnings };
}

/**
 * Whether this is a node-redis client that ignores `keyPrefix`. Versions 4 and 5 store the option,
 * but do not support it. A client that applies it has `_keyPrefix`.
 */
function ignoresKeyPrefix(redis: unknown): boolean {
  const client = fields(redis);
  return typeof client.isOpen === "boolean" && !isSet(fields(client._self)._keyPrefix);
}

function throwRefusal(options: Fields): void {
  const refusal = Object.values(options).find((value) => value instanceof Error);
  if (refusal) {
    throw refusal;
  }
}

/**
 * Removes the parts of the copied login that the caller's `own` options replace. One kind of login
 * replaces another: for example, `passwordFile` replaces a copied `credentials` function.
 */
function withoutReplaced(copied: RedisSettings, own: Fields): RedisSettings {
  if ((own.credentials ?? own.password ?? own.passwordFile) !== undefined) {
    delete copied.options.credentials;
    delete copied.options.password;
  }
  // Drop the copied user name if the caller gives one, or if a `credentials` function will supply
  // it.
  if ((own.credentials ?? own.username ?? copied.options.credentials) !== undefined) {
    delete copied.options.username;
  }
  return copied;
}

/**
 * Merges the settings of several servers into those of a quorum. Each address gets its server's
 * login and `eviction`. All other settings must be equal.
 */
function ofQuorum(servers: RedisSettings[]): RedisSettings {
  const prefixes = servers.map(({ options }) =>
    Buffer.from(key("keyPrefix", options.prefix ?? "")),
  );
  if (new Set(prefixes.map((prefix) => prefix.toString("hex"))).size > 1) {
    throw invalid("keyPrefix", "the servers of a quorum need the same keys; pass options with one");
  }
  const addresses = servers.map(({ address, options }) => {
    if (options.credentials !== undefined) {
      const why = "a quorum has one function for all servers; give fromRedis `credentials`";
      throw invalid("credentialsProvider", why);
    }
    const own = ["username", "password", "eviction"].filter((name) => options[name] !== undefined);
    const query = own.map((name) => `&${name}=${encodeURIComponent(text(name, options[name]))}`);
    return address + query.join("");
  });
  const allTls = servers.map(({ options }) => options.tls);
  const options = {
    prefix: servers[0]?.options.prefix,
    tls: commonTls("tls", allTls),
  };
  return { address: addresses.join(","), options };
}

function ofOne(redis: unknown): RedisSettings {
  const given = fields(redis);
  if (typeof given.defineCommand === "function") {
    refuseMock(typeof given.sendCommand === "function" && typeof given.status === "string");
    return ofIoredisClient(given);
  }
  if (typeof given.sendCommand === "function") {
    return ofNodeRedis(optionsOfNodeRedis(given));
  }
  if (given !== redis || !isPlain(given)) {
    throw new TypeError(`redis: it must be ${EXPECTED}, not ${typeOf(redis)}; ${FOR_MOCKS}`);
  }
  return ofOptions(given);
}

/**
 * Throws for a mock client, since tenure would connect to the mock's address, where a real server
 * may listen.
 */
function refuseMock(isReal: boolean): void {
  if (!isReal) {
    throw invalid(
      "redis",
      `this is a mock, and tenure would connect to a real server; ${FOR_MOCKS}`,
    );
  }
}

function ofIoredisClient(client: Fields): RedisSettings {
  const options = fields(client.options);
  if (client.isCluster === true) {
    return ofIoredisCluster(client.startupNodes, options);
  }
  // Read the database from the connection's state (`condition`), since a `SELECT` does not update
  // the options. While ioredis 5 reconnects, that database is only in `prevCondition`.
  const condition = fields(client.prevCondition ?? client.condition);
  return ofIoredis({ ...options, db: condition.select ?? options.db });
}

function optionsOfNodeRedis(client: Fields): Fields {
  // A multi-database client, which has a manager, shows the options of whichever member is active.
  if ("_mgr" in client) {
    throw invalid(
      "redis",
      "a multi-database client switches between servers, so two processes could hold one lock; " +
        "choose one member for all processes, and pass its options, as in fromRedis({ url })",
    );
  }
  if ("options" in client) {
    refuseMock(typeof client.isOpen === "boolean");
    return fields(client.options);
  }
  return "idleClients" in client ? optionsOfPool(client) : optionsOfDuplicate(client);
}

function ofOptions(options: Fields): RedisSettings {
  const ofIoredisName = OF_IOREDIS.find((name) => isSet(options[name]));
  const ofNodeRedisName = OF_NODE_REDIS.find((name) => isSet(options[name]));
  if (ofIoredisName !== undefined && ofNodeRedisName !== undefined) {
    const why = `it is an option of node-redis, and ${ofIoredisName} is one of ioredis; pass the client`;
    throw invalid(ofNodeRedisName, why);
  }
  if (ofNodeRedisName !== undefined) {
    return ofNodeRedis(options);
  }
  // Refuse options that name no server. Otherwise any object, such as a whole configuration, would
  // be taken to mean the server on localhost.
  if (ofIoredisName === undefined) {
    const why = "these options name no server; add host or url, or pass the client";
    throw invalid("redis", `${why}; ${FOR_MOCKS}`);
  }
  return ofIoredis(options);
}

/** Whether the value is a plain object, even under Jest, which has several `Object.prototype`s. */
function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
