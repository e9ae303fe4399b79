/// <reference lib="esnext.disposable" preserve="true" />

import { time } from "./arguments.js";
import { Data, type FullGuardData, type GuardData } from "./data.js";
import { addDisposal } from "./disposal.js";
import { hasCode } from "./errors.js";
import type { Lease } from "./lease.js";
import type { RedisCommand } from "./redis-commands.js";
import { fence, type RunSql, type SqlConnection, type SqlDialect } from "./sql-data.js";
import { finish } from "./thread.js";
import { commit, read, type RedisClient } from "./user-client.js";

/**
 * Warns when a guard is garbage-collected without a release. The lock stays held, since the work
 * that it protects may still run.
 */
const dropped = new FinalizationRegistry((lease: Lease) => {
  if (lease.loss()) {
    return;
  }
  lease.watch();
  const keys = lease.held.keys().map((key) => JSON.stringify(Buffer.from(key).toString()));
  process.emitWarning(
    `the guard of ${keys.join(", ")} was dropped without a release, so its lock stays held until ` +
      "maxHold, a forced close or the exit; use lock.run(), with work that settles",
    { code: "TENURE_GUARD_DROPPED" },
  );
});

/** What the guards of a lock and of a set have in common. */
export abstract class BaseGuard {
  /** Releases at the end of `await using`. It does not throw a loss that was already thrown. */
  declare [Symbol.asyncDispose]: () => Promise<void>;
  /** Releases in the background at the end of `using`, and reports nothing. */
  declare [Symbol.dispose]: () => void;
  readonly #lease: Lease;
  #data: FullGuardData | undefined;

  /** @internal */
  constructor(lease: Lease) {
    this.#lease = lease;
    dropped.register(this, lease, this);
  }

  static {
    addDisposal(this.prototype, "asyncDispose", async function () {
      try {
        await this.release();
      } catch (error) {
        // Swallow two errors. After `unavailable`, the engine retries the release itself. And a
        // loss that was already reported is not thrown again, since a SuppressedError would hide
        // the first report.
        if (!hasCode(error, "unavailable") && !this.#lease.hasReportedLoss) {
          throw error;
        }
      }
    });
    addDisposal(this.prototype, "dispose", function () {
      this.release().catch(() => undefined);
    });
  }

  /**
   * A signal that aborts when the lease is lost or released, with a `TenureError` as its reason.
   * Its `aborted` and `throwIfAborted()` are up to date even in a blocked event loop. A signal
   * derived from this one may lag.
   */
  get signal(): AbortSignal {
    return this.#lease.signal;
  }

  /**
   * Throws unless the lease is valid. Call it before each step that needs the lock. It reads a
   * clock, and sends nothing.
   * @throws {TenureError} `lost` if the lease has ended.
   */
  ensureHeld(): void {
    this.#lease.ensureHeld();
  }

  /** For how many milliseconds the lease is certain to last; `null` once it has ended. */
  validFor(): number | null {
    return this.#lease.loss() ? null : this.#lease.held.validFor();
  }

  /**
   * Lets the lease last for at least `ttl` milliseconds from now, unless `maxHold` ends it. It never
   * becomes shorter.
   * @throws {TenureError} `lost`, or `unavailable` if it is unknown whether the servers did it.
   */
  async extend(ttl: number): Promise<void> {
    const call = this.#lease.held.extend(time("ttl", ttl));
    this.#lease.ensureHeld();
    await this.#lease.reporting(finish(call));
  }

  /**
   * Releases the lock. A second call does nothing.
   * @throws {TenureError} `lost` if the lease had ended before, or `unavailable` if the release is
   * not confirmed yet. tenure then repeats it.
   */
  release(): Promise<void> {
    dropped.unregister(this);
    return this.#lease.release();
  }

  /**
   * Reads and writes Redis data only while this lease lasts. It needs no Redis client.
   * @example await guard.data.commit([["SET", "stock:7", left - 1]]);
   */
  get data(): FullGuardData {
    return (this.#data ??= new Data(this.#lease));
  }

  /**
   * Lets a program assign its own value to `guard.data`, which then becomes an ordinary property.
   */
  set data(value: GuardData) {
    const property = { value, writable: true, enumerable: true, configurable: true };
    Object.defineProperty(this, "data", property);
  }

  /**
   * Like `data.read`, but over your own Redis client. Use it if you need that client's login or
   * hooks.
   * @throws {TenureError} `lost` with `refused`; `invalid` if the command, its key, the client or
   * this kind of lock cannot be guarded; `unavailable` if the server has not answered.
   */
  read(redis: RedisClient, ...command: RedisCommand): Promise<unknown> {
    return this.#lease.reporting(read(this.#lease.held, redis, [...command]));
  }

  /**
   * Like `data.commit`, but over your own Redis client, with that client's timeouts and retries.
   * @throws {TenureError} `lost` with `refused`, and nothing was written; `invalid` as for `read`,
   * or if a command has failed after those before it; `unavailable` if the writes may have run.
   */
  commit(redis: RedisClient, commands: readonly RedisCommand[]): Promise<void> {
    return this.#lease.reporting(commit(this.#lease.held, redis, commands));
  }

  /**
   * Fences an SQL transaction, so that it is ordered after those of the lock's earlier holders, and
   * before those of later ones. Call it after `BEGIN`, and before the first read. It needs the
   * table of `fenceTable()`. Roll back after any error. Errors of the database are thrown
   * unchanged.
   * @throws {TenureError} `lost` with `refused`; `invalid` if there is no transaction, table or
   * permission, or the lock is a semaphore; `unavailable` if a transaction of MySQL has read too
   * early.
   * @param db A connection, or for an ORM a function that runs one statement in the transaction.
   * @param dialect Only a function needs it.
   * @example await guard.fence((s) => tx.$queryRawUnsafe(s), "postgresql");
   */
  fence(db: SqlConnection | RunSql, dialect?: SqlDialect): Promise<void> {
    return this.#lease.reporting(fence(this.#lease.held, db, dialect));
  }
}

/** A held lock. */
export class Guard extends BaseGuard {
  /** The key of the lock, without the client's prefix. */
  readonly key: string | Uint8Array;
  /** The fencing token, which exceeds all earlier ones. Let the resource refuse smaller ones. */
  readonly fencingToken: number;
  readonly #lease: Lease;

  /** @internal */
  constructor(lease: Lease, key: string | Uint8Array) {
    super(lease);
    this.#lease = lease;
    this.key = key;
    this.fencingToken = lease.held.fencingToken();
  }

  /** The secret with which any process can resume the lease. */
  get token(): string {
    return this.#lease.held.token();
  }

  /** The indices of this holder's semaphore permits, from 0. No other holder has them. */
  get slots(): number[] {
    return [...this.#lease.held.slots()];
  }

  /**
   * Stops renewing, and returns the token for `Lock.resume`. The key stays for its TTL.
   * @throws {TenureError} `lost` if the lease has ended.
   */
  detach(): string {
    return this.#lease.detach();
  }
}

/** Several held locks. It is lost as soon as one of them is. */
export class SetGuard extends BaseGuard {
  /** The keys as the caller has given them. */
  readonly keys: readonly (string | Uint8Array)[];
  /** The fencing token of each of these keys. */
  readonly fencingTokens: readonly number[];

  /** @internal */
  constructor(lease: Lease, keys: readonly (string | Uint8Array)[], fencingTokens: number[]) {
    super(lease);
    this.keys = keys;
    this.fencingTokens = fencingTokens;
  }
}
