// The options of ioredis's `Redis` and `Cluster`.

import { type Fields, fields, unsupported, whichAreSet } from "./fields.js";
import {
  type Connection,
  type RedisSettings,
  nodesIn,
  ofCluster,
  ofSentinels,
  ofServer,
  partsOfUrl,
  refuseMap,
} from "./settings.js";
import { OWN_TLS, tlsIn } from "./tls.js";

/** ioredis's default host for sentinels and cluster nodes. A single server's is `localhost`. */
const DEFAULT_HOST = "127.0.0.1";

export function ofIoredis(options: Fields): RedisSettings {
  const toServers = connection(options);
  if (!options.sentinels) {
    // A host, port or path in `tls` wins, since ioredis passes those options to `tls.connect` last.
    const { host, port, path } = fields(options.tls);
    return ofServer({ ...toServers, ...whichAreSet({ host, port, path }) }, options.keyPrefix);
  }
  refuseMap("natMap", options.natMap);
  const sentinels = nodesIn("sentinels", options.sentinels);
  const group = {
    name: options.name,
    sentinels: sentinels.map((one) => ({ host: DEFAULT_HOST, ...whichAreSet(fields(one)) })),
    toSentinels: {
      username: options.sentinelUsername,
      password: options.sentinelPassword,
      tls: tls("sentinelTLS", options.sentinelTLS),
    },
    toServers: options.enableTLSForSentinelMode ? toServers : { ...toServers, tls: undefined },
  };
  return ofSentinels(group, options.keyPrefix, "sentinelTLS");
}

export function ofIoredisCluster(startupNodes: unknown, options: Fields): RedisSettings {
  refuseMap("natMap", options.natMap);
  if (options.useSRVRecords) {
    throw unsupported("useSRVRecords", "give `new Client` the nodes, as redis-cluster://h1,h2");
  }
  const shared = fields(options.redisOptions);
  const nodes = nodesIn("startupNodes", startupNodes).map((given) => {
    const own = whichAreSet(startupNode(given));
    const node = { ...shared, host: DEFAULT_HOST, port: undefined, ...own };
    // Keep database 0 even with `redisOptions.db`, since an upgrade must not move a lock.
    return connection({ ...node, tls: shared.tls ?? own.tls, db: 0 });
  });
  return ofCluster(nodes, options.keyPrefix, shared.db);
}

function startupNode(node: unknown): Fields {
  if (typeof node !== "string" && typeof node !== "number") {
    return fields(node);
  }
  const given = String(node);
  if (/^\d+$/.test(given)) {
    return { port: given };
  }
  const url = given.includes("://") ? given : `redis://${given.replace(/^\/\//, "")}`;
  return { ...partsOfUrl("startupNodes", url) };
}

function connection(options: Fields): Connection {
  if (options.Connector) {
    throw unsupported("Connector", "give `new Client` the address that it connects to");
  }
  if ((options.role ?? "master") !== "master") {
    throw unsupported("role", "locks are on the primary, so pass options without it");
  }
  const { host, port, path, db: database, username, password, replicas, eviction } = options;
  const copied = { host, port, path, database, username, password, replicas, eviction };
  // ioredis keeps a URL's parameter under its own name, and `partsOfUrl` under ours.
  const maxGuardedCalls = options.max_guarded_calls ?? options.maxGuardedCalls;
  return { ...copied, maxGuardedCalls, tls: tls("tls", options.tls) };
}

function tls(name: string, given: unknown): Fields | Error | undefined {
  // Refuse a string, which names a built-in TLS profile of ioredis. The exception is "true", which
  // comes from `?tls=true` in a URL.
  if (typeof given === "string" && given !== "" && given !== "true") {
    return unsupported(name, OWN_TLS);
  }
  return given ? tlsIn(name, given) : undefined;
}
