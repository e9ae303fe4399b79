// Uses each type, option and signature of the release 456d52ee, the first one for Node.js.
// `cargo xtask compat` checks its types against today's package, and never runs it; do not edit.
// Arguments have the widest type that the release accepts.

import {
  Client,
  type ClientEvent,
  type ClientOptions,
  type Credentials,
  type ErrorCode,
  type EventLevel,
  fenceTable,
  flushMetrics,
  type Guard,
  type Inspection,
  type Lock,
  type LockOptions,
  type LockSet,
  type LossReason,
  type MetricsHook,
  type RedisClient,
  type RedisCommand,
  reportMetrics,
  type Semaphore,
  type Server,
  type ServerOptions,
  type SetGuard,
  type SqlConnection,
  TenureError,
  type WaitOptions,
} from "tenure";

/** Compiles only if its argument is assignable to `T`. */
declare function is<T>(value: T): void;

/** Stands for any value of this type. */
declare function some<T>(): T;

type Key = string | Uint8Array;
type Pem = Key | readonly Key[];
type Code = "busy" | "unavailable" | "lost" | "invalid" | "closed";
type Reason = "expired" | "paused" | "gone" | "taken" | "max_hold" | "released" | "stopped";
type Level = "debug" | "info" | "warn" | "error";
type Login = { username?: string | undefined; password: string; lifetime?: number | undefined };
type Command = readonly [string, Key, ...(Key | number | bigint)[]];

const time = some<number | undefined>();
const flag = some<boolean | undefined>();
const text = some<string | undefined>();
const pem = some<Pem | undefined>();

const lockOptions: LockOptions = {
  ttl: time,
  maxHold: time,
  minHold: time,
  renew: flag,
  label: text,
  class: text,
  otherLibraries: flag,
  minValidity: time,
  nodeLimit: time,
  fenceRetention: time,
  overwriteData: flag,
  maxTtl: time,
  repair: flag,
};

const serverOptions: ServerOptions = {
  username: text,
  password: text,
  passwordFile: text,
  sentinelUsername: text,
  sentinelPassword: text,
  tls: { ca: pem, cert: pem, key: pem, servername: text, rejectUnauthorized: flag },
};

const clientOptions: ClientOptions = {
  ...lockOptions,
  ...serverOptions,
  prefix: some<Key | undefined>(),
  credentials: some<(() => Login | Promise<Login>) | undefined>(),
  onEvent: some<((event: ClientEvent) => unknown) | undefined>(),
  eventLevel: some<Level | undefined>(),
};

const waitOptions: WaitOptions = { wait: time, signal: some<AbortSignal | undefined>() };

export function options(): void {
  is<LockOptions>({});
  is<ServerOptions>({});
  is<ServerOptions>({ tls: {} });
  is<ClientOptions>({});
  is<ClientOptions>({ ttl: time, password: text });
  is<WaitOptions>({});
  is<Credentials>(some<Login>());
  is<Login>(some<Credentials>());
}

export async function clients(address: string | readonly string[], key: Key): Promise<void> {
  await using client = new Client(address);
  is<Client>(new Client(address, clientOptions));
  is<Client>(Client.fromRedis(some<object>()));
  is<Client>(Client.fromRedis(some<object>(), clientOptions));
  is<Lock>(client.lock(key));
  is<Lock>(client.lock(key, lockOptions));
  is<LockSet>(client.lockAll(some<Iterable<Key>>()));
  is<LockSet>(client.lockAll(some<Iterable<Key>>(), lockOptions));
  is<Semaphore>(client.semaphore(key, some<number>()));
  is<Semaphore>(client.semaphore(key, some<number>(), lockOptions));
  is<Promise<Server[]>>(client.ping());
  is<Promise<void>>(client.close());
  is<Promise<void>>(client.close({}));
  is<Promise<void>>(client.close({ force: flag }));
}

export function locks(lock: Lock): void {
  is<Key>(lock.key);
  is<Promise<number>>(lock.run((guard) => guard.fencingToken));
  is<Promise<string>>(lock.run(some<(guard: Guard) => Promise<string>>(), waitOptions));
  is<Promise<string>>(lock.run<string>(() => "a"));
  is<Promise<Guard>>(lock.acquire());
  is<Promise<Guard>>(lock.acquire(waitOptions));
  is<Promise<Guard | null>>(lock.tryAcquire());
  is<Promise<Guard | null>>(lock.resume(some<string>()));
  is<Promise<Inspection>>(lock.inspect());
  is<Promise<string | null>>(lock.forceRelease());
}

export function sets(set: LockSet): void {
  is<readonly Key[]>(set.keys);
  is<Promise<readonly number[]>>(set.run((guard) => guard.fencingTokens));
  is<Promise<string>>(set.run(some<(guard: SetGuard) => Promise<string>>(), waitOptions));
  is<Promise<SetGuard>>(set.acquire());
  is<Promise<SetGuard>>(set.acquire(waitOptions));
  is<Promise<SetGuard | null>>(set.tryAcquire());
}

export function semaphores(semaphore: Semaphore): void {
  is<Key>(semaphore.key);
  is<number>(semaphore.limit);
  is<Lock>(semaphore.permit());
  is<Lock>(semaphore.permits(some<number>()));
  is<Promise<number>>(semaphore.available());
}

export function guards(guard: Guard, ofSet: SetGuard): void {
  is<Key>(guard.key);
  is<number>(guard.fencingToken);
  is<string>(guard.token);
  is<number[]>(guard.slots);
  is<string>(guard.detach());
  is<readonly Key[]>(ofSet.keys);
  is<readonly number[]>(ofSet.fencingTokens);
}

export function allGuards(guard: Guard | SetGuard): void {
  is<AbortSignal>(guard.signal);
  is<void>(guard.ensureHeld());
  is<number | null>(guard.validFor());
  is<Promise<void>>(guard.extend(some<number>()));
  is<Promise<void>>(guard.release());
  is<AsyncDisposable & Disposable>(guard);
}

export function guardedData(guard: Guard | SetGuard, redis: RedisClient, db: SqlConnection): void {
  is<Promise<unknown>>(guard.read(redis, "GET", "a"));
  is<Promise<unknown>>(guard.read(redis, ...some<Command>()));
  is<Promise<void>>(guard.commit(redis, [["SET", "a", 1]]));
  is<Promise<void>>(guard.commit(redis, some<readonly Command[]>()));
  is<Promise<void>>(guard.fence(db));
  is<string>(fenceTable());
  is<RedisCommand>(some<Command>());
  is<Command>(some<RedisCommand>());

  type Method = (...parameters: never[]) => unknown;
  is<RedisClient>(some<{ sendCommand: Method }>());
  is<SqlConnection>(some<{ query: Method; escapeIdentifier(name: string): string }>());
  is<SqlConnection>(some<{ query: Method; beginTransaction: Method }>());
}

export function records(state: Inspection, server: Server, event: ClientEvent): void {
  is<boolean>(state.isHeld);
  is<string | null>(state.holder);
  is<number | null>(state.ttlLeft);
  is<number | null>(state.heldFor);
  is<number | null>(state.lastFencingToken);
  is<number>(state.permitsInUse);
  is<{ holder: string; permits: number; ttlLeft: number }[]>(state.permitHolders);
  is<number | null>(state.waiting);
  is<{ holder: string; waitingFor: number | null }[]>(state.waiters);
  is<string | null>(state.fault);

  is<string>(server.address);
  is<string | null>(server.trouble);

  is<Level>(event.level);
  is<string>(event.name);
  is<string>(event.message);
  is<Record<string, string | number>>(event.fields);
  is<EventLevel>(some<Level>());
  is<Level>(some<EventLevel>());
}

export function errors(error: unknown): void {
  if (error instanceof TenureError) {
    is<Error>(error);
    is<Code>(error.code);
    is<Reason | undefined>(error.reason);
    is<boolean | undefined>(error.refused);
    is<Key | undefined>(error.key);
    is<string | undefined>(error.holder);
  }
  is<TenureError>(new TenureError(some<Code>(), some<string>()));
  is<TenureError>(new TenureError(some<Code>(), some<string>(), { cause: error }));
  is<ErrorCode>(some<Code>());
  is<Code>(some<ErrorCode>());
  is<LossReason>(some<Reason>());
  is<Reason>(some<LossReason>());
}

export function metrics(): void {
  type Hook = (name: string, value: number, labels: Record<string, string>) => unknown;
  is<MetricsHook>(some<Hook>());
  is<Hook>(some<MetricsHook>());
  is<void>(reportMetrics(some<Hook | null>()));
  is<void>(flushMetrics());
}
