// The lock libraries of Node.js, behind one interface.
//
// `acquire` returns a guard, and `tryAcquire` a guard or null. A guard's `extend` and `release`
// return false if the lock is lost. A library with more than a lock has `operations` for the order
// `feature`.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import { Redlock as Maintained } from "@sesamecare-oss/redlock";
import { Mutex, Semaphore } from "redis-semaphore";
import Original from "redlock";

import { PERMITS } from "./feature.js";

/** By name. Each takes ioredis clients, and the TTL. */
export const LIBRARIES = {
  ioredis: ([redis], ttl) => plainLock(redis, ttl),
  redlock: (clients, ttl) => redlock(Original, clients, ttl),
  "redis-semaphore": ([redis], ttl) => renewedMutex(redis, ttl),
  "sesamecare-redlock": (clients, ttl) => redlock(Maintained, clients, ttl),
};

function redlock(Redlock, clients, ttl) {
  // Both libraries give up after ten tries, also when they release.
  const patient = new Redlock(clients, { retryCount: -1 });
  const once = new Redlock(clients, { retryCount: 0 });
  for (const instance of [patient, once]) {
    instance.on("error", () => {});
  }

  function guardOf(lock) {
    return {
      async extend() {
        const extended = await unlessRefused(once.extend(lock, ttl));
        lock = extended ?? lock;
        return extended !== null;
      },
      async release() {
        return (await unlessRefused(once.release(lock))) !== null;
      },
    };
  }

  async function tryAcquire(key) {
    const lock = await unlessRefused(once.acquire([key], ttl));
    return lock && guardOf(lock);
  }

  // Between its own retries, redlock keeps the keys that it got on a minority of several servers, so
  // its clients block each other. A failed call deletes these keys. The pause is redlock's default.
  async function acquire(key) {
    if (clients.length === 1) {
      return guardOf(await patient.acquire([key], ttl));
    }
    return poll(tryAcquire, key, 100);
  }

  async function multiLock({ keys }) {
    const lock = await patient.acquire(keys, ttl);
    await once.release(lock);
    return lock.resources.length;
  }

  return { acquire, tryAcquire, operations: { "multi-lock": multiLock } };
}

async function unlessRefused(call) {
  try {
    return (await call) ?? true;
  } catch (error) {
    if (["ExecutionError", "ResourceLockedError"].includes(error.name)) {
      return null;
    }
    throw error;
  }
}

function renewedMutex(redis, ttl) {
  async function tryAcquire(key) {
    const mutex = new Mutex(redis, key, { lockTimeout: ttl, acquireAttemptsLimit: 1 });
    if (!(await mutex.tryAcquire())) {
      return null;
    }
    return {
      extend: async () => mutex.isAcquired,
      release: () => mutex.release().then(() => true),
    };
  }

  async function permit({ key }) {
    const semaphore = new Semaphore(redis, key, PERMITS);
    await semaphore.acquire();
    await semaphore.release();
    return 1;
  }

  return { acquire: (key) => poll(tryAcquire, key, 0), tryAcquire, operations: { permit } };
}

// The lock that many projects write themselves.
function plainLock(redis, ttl) {
  const ifOurs = (call) =>
    `if redis.call("GET", KEYS[1]) == ARGV[1] then return redis.call(${call}) end return 0`;
  redis.defineCommand("release", { numberOfKeys: 1, lua: ifOurs(`"DEL", KEYS[1]`) });
  redis.defineCommand("extend", { numberOfKeys: 1, lua: ifOurs(`"PEXPIRE", KEYS[1], ARGV[2]`) });

  async function tryAcquire(key) {
    const value = randomUUID();
    if ((await redis.set(key, value, "PX", ttl, "NX")) === null) {
      return null;
    }
    return {
      extend: async () => (await redis.extend(key, value, ttl)) === 1,
      release: async () => (await redis.release(key, value)) === 1,
    };
  }

  return { acquire: (key) => poll(tryAcquire, key, 0), tryAcquire };
}

async function poll(tryAcquire, key, shortestPause) {
  for (;;) {
    const guard = await tryAcquire(key);
    if (guard !== null) {
      return guard;
    }
    await sleep(shortestPause + 200 * Math.random());
  }
}
