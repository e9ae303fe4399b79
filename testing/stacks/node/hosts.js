// Locks inside of NestJS, and under fake timers. The argument names the host.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { join } from "node:path";
import { mock } from "node:test";

// A hang must fail, whatever becomes of the timers.
setTimeout(() => assert.fail("the program hangs"), 120_000).unref();

/** Loads the package only now, as a lazy import does. */
function connect() {
  const require = createRequire(join(process.env.TENURE_NODE_PACKAGE, "package.json"));
  return new (require("tenure").Client)(process.env.TENURE_SERVERS, { nodeLimit: 60_000 });
}

async function underFakeTimers() {
  const client = connect();
  const lock = client.lock("order");
  await lock.run(() => assert.rejects(lock.acquire({ wait: 50 }), { code: "busy" }));
  await client.close();
}

/** Serves four requests at once, each of which deducts one. Returns their status codes. */
async function sellThrough(intercept, stock) {
  await import("reflect-metadata");
  const { Controller, Get, Module } = await import("@nestjs/common");
  const { NestFactory } = await import("@nestjs/core");
  class Shop {
    async sell() {
      const left = stock.left;
      await stock.client.ping();
      stock.left = left - 1;
    }
  }
  class ShopModule {}
  Get()(Shop.prototype, "sell", Object.getOwnPropertyDescriptor(Shop.prototype, "sell"));
  Controller()(Shop);
  Module({ controllers: [Shop] })(ShopModule);
  const application = await NestFactory.create(ShopModule, { logger: false });
  application.useGlobalInterceptors({ intercept });
  await application.listen(0, "127.0.0.1");
  const url = await application.getUrl();
  const replies = await Promise.all([1, 2, 3, 4].map(() => fetch(url)));
  await application.close();
  return replies.map((reply) => reply.status);
}

const HOSTS = {
  async nestjs() {
    const { EMPTY, from, lastValueFrom, mergeAll, of, toArray } = await import("rxjs");
    const stock = { client: connect(), left: 10 };
    const lock = stock.client.lock("order");

    const lazy = (_, next) => lock.run(() => next.handle());
    assert.deepEqual(await sellThrough(lazy, stock), [500, 500, 500, 500]);
    assert.equal(stock.left, 10);

    const awaiting = (_, next) =>
      from(lock.run(() => lastValueFrom(next.handle().pipe(toArray())))).pipe(mergeAll());
    const valuesOf = (stream) =>
      lastValueFrom(awaiting(null, { handle: () => stream }).pipe(toArray()));
    assert.deepEqual([await valuesOf(EMPTY), await valuesOf(of(1, 2))], [[], [1, 2]]);
    assert.deepEqual(await sellThrough(awaiting, stock), [200, 200, 200, 200]);
    assert.equal(stock.left, 6);
    await stock.client.close();
  },

  async sinon() {
    const { default: timers } = await import("@sinonjs/fake-timers");
    const clock = timers.install();
    await underFakeTimers();
    clock.uninstall();
  },

  async "mock-timers"() {
    mock.timers.enable();
    await underFakeTimers();
    mock.timers.reset();
  },
};

// If the event loop runs dry before this ends, the exit code is 13.
await HOSTS[process.argv[2]]();
