// Commits and fences that the work does not await.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Redis } from "ioredis";
import { Job } from "tenure";

import { FAILED_COMMAND, failing, HOLDS, keyWithText, ORDERS } from "./support/holds.mjs";
import { run } from "./support/programs.mjs";
import { startProxy } from "./support/proxy.mjs";
import { connect, server, uniqueKey, url } from "./support/servers.mjs";
import { isPending, until } from "./support/waits.mjs";

for (const [name, hold] of Object.entries(HOLDS)) {
  test(`commits that nobody awaits are stored before the end: ${name}`, async (t) => {
    const key = uniqueKey();
    await hold(connect(t), key, ({ data }) => {
      ORDERS.forEach((order) => data.commit([["SADD", `${key}:orders`, order]]));
    });
    assert.equal(await server.scard(`${key}:orders`), ORDERS.length);
    assert.ok(await server.isClean(key));
  });

  test(`a commit that nobody awaits fails its hold: ${name}`, async (t) => {
    const key = await keyWithText();
    const holding = hold(connect(t), key, ({ data }) => void data.commit([failing(key)]));
    await assert.rejects(holding, FAILED_COMMAND);
    assert.ok(await server.isClean(key));
  });

  test(`a failure that the work has handled is not thrown again: ${name}`, async (t) => {
    const key = await keyWithText();
    await hold(connect(t), key, async ({ data }) => {
      await assert.rejects(data.commit([failing(key)]), FAILED_COMMAND);
      await assert.rejects(data.commit("no list"), TypeError);
    });
  });
}

for (const name of ["run", "release", "await using", "an election"]) {
  test(`an unavailable commit is not taken for an unconfirmed release: ${name}`, async (t) => {
    const redis = new Redis(url, { lazyConnect: true });
    redis.disconnect();
    const key = uniqueKey();
    const work = (guard) => void guard.commit(redis, [["SET", `${key}:stock`, 1]]);
    await assert.rejects(HOLDS[name](connect(t), key, work), { code: "unavailable" });
  });
}

test("a job whose commit fails is recorded as failed", async (t) => {
  const key = await keyWithText();
  const job = new Job(connect(t).lock(key), { name: "tonight" });
  const running = job.run(({ data }) => void data.commit([failing(key)]));
  await assert.rejects(running, FAILED_COMMAND);
  assert.equal((await job.run(assert.fail)).outcome, "failed");
});

test("a disposal reports a refusal that nobody has seen", async (t) => {
  const key = uniqueKey();
  const guard = await connect(t).lock(key).acquire();
  await server.del(key);
  void guard.data.commit([["SET", `${key}:stock`, 1]]);
  await assert.rejects(guard[Symbol.asyncDispose](), { code: "lost", refused: true });
});

test("a disposal does not repeat the refusal of Promise.all", async (t) => {
  const key = uniqueKey();
  const guard = await connect(t).lock(key).acquire();
  await server.del(key);
  const commits = ORDERS.map((order) => guard.data.commit([["SADD", `${key}:orders`, order]]));
  await assert.rejects(Promise.all(commits), { code: "lost", refused: true });
  await guard[Symbol.asyncDispose]();
});

test("a commit that has failed before the end counts, unless it was awaited later", async (t) => {
  const main = async ({ tenure, url, OPTIONS, key, command }) => {
    process.on("unhandledRejection", () => {});
    process.on("rejectionHandled", () => {});
    const lock = new tenure.Client(url, OPTIONS).lock(key);
    for (const isAwaitedLater of [false, true]) {
      const work = async ({ data }) => {
        const commit = data.commit([command]);
        await data.read("GET", command[1]);
        if (isAwaitedLater) {
          await commit.catch(() => {});
        }
        return "success";
      };
      console.log(await lock.run(work).catch((error) => error.code));
    }
  };
  const key = await keyWithText();
  assert.deepEqual(await run(t, main, { key, command: failing(key) }), ["invalid", "success"]);
});

test("a commit that has failed before the end counts if it was the only call", async (t) => {
  const main = async ({ tenure, url, OPTIONS, key, command }) => {
    const failure = new Promise((resolve) => process.on("unhandledRejection", resolve));
    const work = async ({ data }) => {
      void data.commit([command]);
      await failure;
      return "success";
    };
    const lock = new tenure.Client(url, OPTIONS).lock(key);
    console.log(await lock.run(work).catch((error) => error.code));
  };
  const key = await keyWithText();
  assert.deepEqual(await run(t, main, { key, command: failing(key) }), ["invalid"]);
});

test("a forgotten commit that fails early fails its job", async (t) => {
  const main = async ({ tenure, url, OPTIONS, key, command }) => {
    process.on("unhandledRejection", () => {});
    const job = new tenure.Job(new tenure.Client(url, OPTIONS).lock(key), { name: "tonight" });
    const work = async ({ data }) => {
      void data.commit([command]);
      await data.read("GET", command[1]);
    };
    console.log(await job.run(work).catch((error) => error.code));
    console.log((await job.run(work)).outcome);
  };
  const key = await keyWithText();
  assert.deepEqual(await run(t, main, { key, command: failing(key) }), ["invalid", "failed"]);
});

test("a failure stands only for the commits that were awaited at the time", async (t) => {
  const key = await keyWithText();
  const running = HOLDS.run(connect(t), key, async ({ data }) => {
    const first = data.commit([failing(key)]);
    const second = data.commit([failing(key)]);
    await assert.rejects(first, FAILED_COMMAND);
    second.catch(() => undefined);
  });
  await assert.rejects(running, FAILED_COMMAND);
});

test("commits that fail together take linear time", async (t) => {
  const main = async ({ tenure, url, OPTIONS, key }) => {
    process.on("unhandledRejection", () => {});
    process.on("rejectionHandled", () => {});
    const lock = new tenure.Client(url, OPTIONS).lock(key);
    // Count the steps through sets and maps, since CPU time depends on the host.
    let steps = 0;
    for (const kind of [Set, Map]) {
      const iterator = Object.getPrototypeOf(new kind().values());
      const next = iterator.next;
      iterator.next = function () {
        steps += 1;
        return next.call(this);
      };
    }
    const guard = await lock.acquire();
    await lock.forceRelease();
    const commits = Array.from({ length: 500 }, () => guard.data.commit([["INCR", `${key}:n`]]));
    for (const commit of commits) {
      await commit.catch(() => {});
    }
    console.log(steps / commits.length);
  };
  const [stepsForEach] = await run(t, main, { key: uniqueKey() }, { flags: ["--no-warnings"] });
  assert.ok(Number(stepsForEach) < 20, stepsForEach);
});

test("a commit fails its hold even if a forgotten function awaits it", async (t) => {
  const key = await keyWithText();
  const store = async ({ data }) => await data.commit([failing(key)]);
  const lock = connect(t).lock(key);
  const running = lock.run((guard) => void store(guard).catch(() => undefined));
  await assert.rejects(running, FAILED_COMMAND);
});

test("the end waits for the later commits of a forgotten function", async (t) => {
  const key = uniqueKey();
  async function storeAll({ data }) {
    for (const order of ORDERS) {
      await data.commit([["SADD", `${key}:orders`, order]]);
    }
  }
  await HOLDS.run(connect(t), key, (guard) => void storeAll(guard));
  assert.equal(await server.scard(`${key}:orders`), ORDERS.length);
});

test("the end waits for a slow commit, but not after the work has failed", async (t) => {
  const proxy = await startProxy(t);
  const redis = new Redis(proxy.url);
  t.after(() => redis.disconnect());
  await redis.ping();
  const key = uniqueKey();
  const commit = (guard) => guard.commit(redis, [["INCR", `${key}:count`]]);
  const lock = connect(t).lock(key);

  proxy.pause();
  const running = lock.run((guard) => void commit(guard));
  await until(() => proxy.requests.includes("INCR"));
  assert.ok(await isPending(running));
  assert.equal(await server.holder(key), "us");
  proxy.resume();
  await running;

  proxy.pause();
  let refusal;
  const failed = lock.run((guard) => {
    refusal = assert.rejects(commit(guard), { code: "lost" });
    throw new RangeError("of the work");
  });
  await assert.rejects(failed, RangeError);
  proxy.resume();
  await refusal;
  assert.equal(await server.get(`${key}:count`), "1");
});

test("using releases in the background, after the commits", async (t) => {
  const key = uniqueKey();
  const guard = await connect(t).lock(key).acquire();
  const commits = ORDERS.map((order) => guard.data.commit([["SADD", `${key}:orders`, order]]));
  guard[Symbol.dispose]();
  await Promise.all(commits);
  await until(() => server.isClean(key));
});

test("a fence that nobody awaits fails its hold", async (t) => {
  const hang = () => new Promise(() => {});
  for (const name of ["run", "release", "a job"]) {
    const holding = HOLDS[name](connect(t), uniqueKey(), (guard) => {
      void guard.fence(hang, "postgresql");
    });
    await assert.rejects(holding, { code: "invalid", message: /^fence: it was never awaited/ });
  }
  // Work may give up on a fence that waits for another transaction.
  await HOLDS.run(connect(t), uniqueKey(), (guard) => {
    return Promise.race([guard.fence(hang, "postgresql"), "too late"]);
  });
});
