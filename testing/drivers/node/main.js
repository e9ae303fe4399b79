// Holds locks with the lock libraries of Node.js. ../README.md describes the orders.
import { setTimeout as sleep } from "node:timers/promises";

import { Redis } from "ioredis";

import { repeatOperation } from "./feature.js";
import { LIBRARIES } from "./libraries.js";
import { obey } from "./orders.js";
import { sell } from "./sale.js";
import { deduct } from "./shop.js";
import { takeTurns } from "./turns.js";

const [name, servers, ttl] = process.argv.slice(2);
const clients = servers.split(",").map((server) => new Redis(`redis://${server}`));
const library = LIBRARIES[name](clients, Number(ttl));
const guards = new Map();

function keep(key, guard) {
  if (guard === null) {
    return "busy";
  }
  guards.set(key, guard);
  return "held";
}

async function acquireWithin(key, wait, retry) {
  const deadline = performance.now() + wait;
  while (performance.now() < deadline) {
    const guard = await library.tryAcquire(key);
    if (guard !== null) {
      return guard;
    }
    const timeLeft = Math.max(0, Math.ceil(deadline - performance.now()));
    await sleep(Math.min(retry * Math.random(), timeLeft));
  }
  return null;
}

const orders = {
  try: async ([key]) => keep(key, await library.tryAcquire(key)),
  acquire: async ([key]) => keep(key, await library.acquire(key)),
  extend: async ([key]) => ((await guards.get(key).extend()) ? "extended" : "refused"),
  release: async ([key]) => ((await guards.get(key).release()) ? "released" : "refused"),
  loop: (words) => takeTurns(words, (key) => () => library.acquire(key), clients[0]),
  feature: (words) => repeatOperation(words, library.operations),

  async sale(words) {
    // WAIT blocks its connection, so the data has its own.
    const data = clients[0].duplicate();
    try {
      return await sell(words, acquireWithin, (shop, orderId) => deduct(data, shop, orderId));
    } finally {
      data.disconnect();
    }
  },
};

await obey(orders, (error) => `failed ${error.message}`);
process.exit();
