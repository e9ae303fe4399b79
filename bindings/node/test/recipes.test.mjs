// The guide's advice on errors and on shutting down, in the trouble that it is for.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { Redis } from "ioredis";

import { start } from "./support/programs.mjs";
import { recipe } from "./support/recipes.mjs";
import { connect, server, uniqueKey, url } from "./support/servers.mjs";

const GUIDE = readFileSync(new URL("../../../docs/node.md", import.meta.url), "utf8");

/** Runs two jobs at a time under one lock. Its `close` behaves like that of BullMQ's worker. */
function consume({ tenure, url, OPTIONS, key, handler }) {
  const client = new tenure.Client(url, OPTIONS);
  const queue = ["a", "b", "c", "d"];
  const first = new Promise((resolve) => process.once("SIGTERM", resolve));
  // Behind npm, a signal to the whole group arrives twice.
  const signalled = first.then(() => process.kill(process.pid, "SIGTERM"));
  let isClosing = false;
  async function runJobs() {
    while (!isClosing && queue.length > 0) {
      const job = queue.shift();
      await client.lock(key).run(() => signalled);
      console.log(job);
    }
  }
  const worker = {
    close() {
      isClosing = true;
      return running;
    },
  };
  new Function("client", "worker", handler)(client, worker);
  const running = Promise.all([runJobs(), runJobs()]);
}

test("SIGTERM finishes a running and a waiting job, and leaves the others queued", async (t) => {
  const [handler] = GUIDE.match(/^process\.on\w*\("SIGTERM".*?^}\);/ms);
  const key = uniqueKey();
  const program = start(t, consume, { key, handler });
  await server.awaitWaiters(key, 1);
  program.kill("SIGTERM");
  const finished = await program.finish();
  assert.deepEqual(finished.sort(), ["a", "b"]);
  assert.ok(await server.isClean(key));
});

const TROUBLES = {
  lost: (lock) => server.del(lock),
  unavailable: () => Promise.reject(new Error("Connection is closed.")),
};

for (const [code, cause] of Object.entries(TROUBLES)) {
  test(`${code} can follow a stored order, so its retry needs the order ID`, async (t) => {
    const deductInRedis = recipe("deductInRedis");
    const prefix = `${uniqueKey()}:`;
    const client = connect(t, url, { prefix });
    const redis = new Redis(url, { keyPrefix: prefix });
    t.after(() => redis.disconnect());
    await redis.set("stock:7", 5);

    const send = redis.sendCommand.bind(redis);
    const troubled = t.mock.method(redis, "sendCommand", async (command) => {
      const reply = await send(command);
      if (await server.exists(`${prefix}{stock:7}:orders`)) {
        await cause(`${prefix}{stock:7}:lock`);
      }
      return reply;
    });
    await assert.rejects(deductInRedis(client, redis, "a"), { code });
    troubled.mock.restore();

    const advice = GUIDE.split("\n").find((line) => line.startsWith(`| \`${code}\` |`));
    assert.match(advice, /only with an order ID/);
    assert.equal(await deductInRedis(client, redis, "a"), true);
    assert.equal(await redis.get("stock:7"), "4");
  });
}
