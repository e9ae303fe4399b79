// The options of node-redis's client, pool, cluster and sentinel.

import { text } from "../arguments.js";
import { invalid } from "../errors.js";
import { FOR_MOCKS, type Fields, fields, isSet, unsupported } from "./fields.js";
import {
  type Connection,
  NO_PASSWORD,
  type RedisSettings,
  nodesIn,
  ofCluster,
  ofSentinels,
  ofServer,
  partsOfUrl,
  refuseMap,
} from "./settings.js";
import { tlsIn } from "./tls.js";

interface Login {
  username?: string;
  password?: string;
}

type Provider =
  | { type: "async-credentials-provider"; credentials(): Promise<Login> }
  | {
      type: "streaming-credentials-provider";
      subscribe(listener: object): Promise<[Login, { dispose(): void }]>;
    };

/**
 * The lifetime, in milliseconds, that we give to a streaming provider's credentials. Asking again
 * after this time is soon enough, since such a provider has new credentials minutes before the old
 * ones expire.
 */
const STREAMED_LIFETIME = 60_000;

const HIDDEN = "pass the options that it was created with";

export function ofNodeRedis(options: Fields): RedisSettings {
  refuseMap("nodeAddressMap", options.nodeAddressMap);
  if (isSet(options.rootNodes)) {
    const defaults = fields(options.defaults);
    const nodes = nodesIn("rootNodes", options.rootNodes).map((given) => {
      const node = fields(given);
      const socket = { ...fields(defaults.socket), ...fields(node.socket) };
      return connection({ ...defaults, ...node, socket });
    });
    // node-redis asks the root nodes only for the topology, so their databases do not count for it.
    return ofCluster(nodes, options.keyPrefix, connection(defaults).database);
  }
  if (isSet(options.sentinelRootNodes)) {
    const group = {
      name: options.name,
      sentinels: nodesIn("sentinelRootNodes", options.sentinelRootNodes).map(fields),
      toSentinels: connection(fields(options.sentinelClientOptions)),
      toServers: connection(fields(options.nodeClientOptions)),
    };
    if (group.toSentinels.credentials !== undefined) {
      const remedy = "give fromRedis a `sentinelPassword`";
      group.toSentinels.password = unsupported("sentinelClientOptions.credentialsProvider", remedy);
    }
    return ofSentinels(group, options.keyPrefix, "sentinelClientOptions.socket");
  }
  return ofServer(connection(options), options.keyPrefix);
}

/**
 * Returns the options of a node-redis pool. The pool keeps them private, but synchronously lends an
 * idle client, which has them.
 */
export function optionsOfPool(pool: Fields): Fields {
  let options: Fields | undefined;
  if (pool.idleClients !== 0) {
    const lender = pool as { execute(task: (client: Fields) => void): Promise<void> };
    const lent = lender.execute((client) => {
      options = fields(client.options);
    });
    // Ignore the rejection from a closing pool. `options` then stays undefined, which is reported
    // below.
    lent.catch(() => undefined);
  }
  if (options === undefined) {
    throw invalid("redis", `the pool has no idle connection; await its connect(), or ${HIDDEN}`);
  }
  // Prefer the pool's own `keyPrefix`, since the pool adds the prefix itself.
  return { ...options, keyPrefix: pool._keyPrefix ?? options.keyPrefix };
}

/**
 * Returns the options of a node-redis cluster or sentinel. They are private, but `duplicate` passes
 * them to the constructor of its receiver. So we call it on a stand-in whose constructor only
 * returns them.
 */
export function optionsOfDuplicate(client: Fields): Fields {
  function keep(options: Fields): Fields {
    return options;
  }
  const prototype = Object.create(client) as object;
  Object.defineProperty(prototype, "constructor", { value: keep });
  const standIn = Object.create(prototype) as { duplicate(): Fields };
  try {
    const options = standIn.duplicate();
    if (isSet(options.rootNodes) || isSet(options.sentinelRootNodes)) {
      return options;
    }
  } catch {
    // This version of node-redis has no `duplicate`, or one that works differently.
  }
  throw invalid("redis", `this client does not show its settings; ${HIDDEN}, or ${FOR_MOCKS}`);
}

function connection(options: Fields): Connection {
  const socket = fields(options.socket);
  const { host, port, path } = socket;
  const { database, username, password } = options;
  // Ignore the URL if `path` is set: for a Unix socket, node-redis has already turned the URL into
  // that path.
  const hasUrl = isSet(options.url) && !isSet(path);
  const ofUrl = hasUrl ? partsOfUrl("url", text("url", options.url)) : {};
  const query = new URLSearchParams(String(options.url).split("?")[1]);
  const own = {
    replicas: query.get("replicas"),
    eviction: query.get("eviction"),
    maxGuardedCalls: query.get("max_guarded_calls"),
  };
  const all: Connection = { host, port, path, database, username, password, ...own, ...ofUrl };
  if (socket.tls === true || all.tls !== undefined) {
    all.tls = tlsIn("socket", socket);
  }
  // node-redis always logs in by a provider. If that only wraps the password, prefer the password,
  // which the engine can use without the event loop.
  if (isSet(options.credentialsProvider) && !(isSet(all.password) && wrapsPassword(options))) {
    // Detect RESP2. If `RESP` is not set, `maintNotifications` reveals the protocol: node-redis 5
    // defaults to RESP2, and then sets that option to "disabled".
    const hasResp2 =
      options.RESP === 2 || (options.RESP ?? options.maintNotifications) === "disabled";
    all.credentials = credentialsOf(options.credentialsProvider as Provider, hasResp2);
  }
  return all;
}

/**
 * Whether node-redis logs in with the fixed password. It does if the URL has a login, which replaces
 * any provider, or if it has made the provider itself from the option `password`. Only the source of
 * that provider tells it from the user's. If a later version words it otherwise, the provider is
 * asked, and gives the same password.
 */
function wrapsPassword({ url, credentialsProvider }: Fields): boolean {
  const source = String(fields(credentialsProvider).credentials).replace(/\s/g, "");
  return URL_WITH_LOGIN.test(String(url)) || OWN_PROVIDER.test(source);
}

const URL_WITH_LOGIN = /^\w+:\/\/[^/?]+@/;

/** A bundler may number the name `options`, and a minifier shortens it. */
const OWN_PROVIDER =
  /^async\(\)=>\(\{username:(options\d*|\w\w?)\.username,password:\1\.password\}\)$/;

function credentialsOf(provider: Provider, hasResp2: boolean): (() => Promise<Connection>) | Error {
  switch (provider.type) {
    case "async-credentials-provider":
      return async () => onlyLogin(await provider.credentials(), hasResp2);
    case "streaming-credentials-provider":
      return async () => {
        const ignore = (): void => undefined;
        const [login, subscription] = await provider.subscribe({ onNext: ignore, onError: ignore });
        subscription.dispose();
        return { ...onlyLogin(login, hasResp2), lifetime: STREAMED_LIFETIME };
      };
    default:
      return unsupported("credentialsProvider", "give fromRedis `credentials` or a `password`");
  }
}

/**
 * Converts a provider's result to a login. With RESP3 and no password, node-redis omits the user
 * name too, and so logs in as `default`. This function does the same.
 */
function onlyLogin({ username, password }: Login, hasResp2: boolean): Connection {
  if (!isSet(password) && !hasResp2) {
    return { username: "", password: "" };
  }
  return { username: username ?? "", password: password ?? NO_PASSWORD };
}
