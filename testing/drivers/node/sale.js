// The order `sale`. ../README.md describes it.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * Returns the answer, when the last call has ended. `acquireWithin` takes a key, a wait and the
 * longest pause between tries. It returns a guard as for `takeTurns`, or null if the lock was busy
 * for the whole wait. `deduct` takes `{ stock, orders, replicas }`, an order ID and that guard, and
 * sells one item or throws.
 */
export async function sell([key, ...words], acquireWithin, deduct) {
  const [callers, wait, retry, warmUp, time] = words.slice(0, -2).map(Number);
  const work = workOf(key, words.slice(-2), deduct);
  const measuredFrom = performance.now() + warmUp;
  const end = measuredFrom + time;
  let held = 0;
  let unknown = 0;
  let timeouts = 0;
  let longest = 0;
  let all = 0;

  function isMeasuring() {
    const now = performance.now();
    return measuredFrom <= now && now < end;
  }

  async function acquire() {
    const asked = performance.now();
    try {
      return await acquireWithin(key, wait, retry);
    } finally {
      const now = performance.now();
      if (now >= measuredFrom) {
        longest = Math.max(longest, now - asked);
      }
    }
  }

  async function buy() {
    const guard = await acquire();
    if (guard === null) {
      timeouts += Number(isMeasuring());
      return;
    }
    try {
      await work(guard);
    } finally {
      await release(guard);
    }
    all += 1;
    held += Number(isMeasuring());
  }

  async function call(number) {
    await sleep(((warmUp / 2) * number) / callers);
    while (performance.now() < end) {
      try {
        await buy();
      } catch {
        unknown += 1;
      }
    }
  }

  await Promise.all(Array.from({ length: callers }, (_, number) => call(number)));
  return `outcomes ${held} ${unknown} ${timeouts} ${Math.round(longest * 1000)} ${all}`;
}

function workOf(key, [name, amount], deduct) {
  if (name === "hold") {
    return () => sleep(Number(amount));
  }
  if (name === "sell") {
    const shop = { stock: `${key}:stock`, orders: `${key}:orders`, replicas: Number(amount) };
    return (guard) => deduct(shop, randomUUID(), guard);
  }
  throw new Error(`unknown work ${name}`);
}

async function release(guard) {
  if ((await guard.release()) === false) {
    throw new Error("lost the lock");
  }
}
