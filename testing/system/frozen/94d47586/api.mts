// Uses each type, option and signature that the release 94d47586 introduced in Node.js.
// `cargo xtask compat` checks its types against today's package, and never runs it; do not edit.
// Arguments have the widest type that the release accepts.

import {
  Client,
  type Guard,
  type Lock,
  type LockSet,
  type LossReason,
  type RunSql,
  type SetGuard,
  type SqlDialect,
  TenureError,
  type TlsOptions,
} from "tenure";

/** Compiles only if its argument is assignable to `T`. */
declare function is<T>(value: T): void;

/** Stands for any value of this type. */
declare function some<T>(): T;

type Key = string | Uint8Array;
type Dialect = "postgresql" | "mysql" | "sqlite";
type Run = (statement: string) => unknown;

export function defaultWaits(address: string, key: Key, wait: number | undefined): void {
  const client = new Client(address, { wait });
  is<Client>(Client.fromRedis(some<object>(), { wait }));
  is<Lock>(client.lock(key, { wait }));
  is<LockSet>(client.lockAll([key], { wait }));
  is<Lock>(client.semaphore(key, 2, { wait }).permit());
}

export function signals(lock: Lock, set: LockSet, signal: AbortSignal | null | undefined): void {
  is<Promise<Guard>>(lock.acquire({ signal }));
  is<Promise<string>>(lock.run(() => "a", { signal }));
  is<Promise<SetGuard>>(set.acquire({ signal }));
  is<Promise<string>>(set.run(() => "a", { signal }));
}

export function servers(address: string, pem: Key | readonly Key[] | undefined): void {
  is<Client>(Client.fromRedis(some<readonly object[]>()));
  is<Client>(new Client(address, { tls: some<TlsOptions>() }));
  is<TlsOptions>({});
  is<TlsOptions>({
    ca: pem,
    cert: pem,
    key: pem,
    servername: some<string | undefined>(),
    rejectUnauthorized: some<boolean | undefined>(),
  });
}

export function fences(guard: Guard | SetGuard): void {
  is<Promise<void>>(guard.fence(some<Run>(), some<Dialect>()));
  is<Promise<void>>(guard.fence((statement) => is<string>(statement), "postgresql"));
  is<RunSql>(some<Run>());
  is<Run>(some<RunSql>());
  is<SqlDialect>(some<Dialect>());
  is<Dialect>(some<SqlDialect>());
}

export function theCodeOfACaughtErrorNarrowsItsType(error: unknown): void {
  if (error instanceof TenureError && error.code === "busy") {
    is<Key>(error.key);
    is<string>(error.holder);
  }
  if (error instanceof TenureError && error.code === "lost") {
    is<LossReason>(error.reason);
    is<boolean>(error.refused);
  }
}
