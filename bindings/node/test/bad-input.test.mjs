// Bad input names its argument, and sends nothing. A wrong type is a TypeError, and a wrong value
// is `invalid`.

import assert from "node:assert/strict";
import { test } from "node:test";

import { createClient } from "redis";
import { Client, Job } from "tenure";

import { run } from "./support/programs.mjs";
import { startProxy } from "./support/proxy.mjs";
import { connect, OPTIONS, server, uniqueKey, url } from "./support/servers.mjs";
import { aborted, rejection } from "./support/waits.mjs";

const TIMES = ["ttl", "maxHold", "minHold", "minValidity", "nodeLimit", "fenceRetention", "maxTtl"];
const FLAGS = ["renew", "otherLibraries", "overwriteData", "repair"];
const NO_TIMES = ["10", true, [1], 10n, new Date()];
const BAD_TIMES = [-1, NaN, -Infinity];

/** A client that must send nothing about any key. */
async function connectSilently(t) {
  const prefix = uniqueKey();
  const proxy = await startProxy(t);
  const client = new Client(proxy.url, { ...OPTIONS, prefix });
  t.after(async () => {
    // Whatever was sent before has arrived when this is answered.
    await client.lock("/last").run(() => {});
    await client.close({ force: true });
    proxy.end();
    const count = (text) => proxy.requests.split(text).length;
    assert.equal(count(prefix), count(`${prefix}/last`));
  });
  return client;
}

function refusal(expected) {
  return (name, call) => {
    const message = new RegExp(`\\b${name}\\b`);
    return assert.rejects(async () => call(), { ...expected, message });
  };
}

const wrongType = refusal({ name: "TypeError" });
const invalid = refusal({ name: "TenureError", code: "invalid" });

test("bad times, flags and labels are refused by name", async (t) => {
  const client = await connectSilently(t);
  for (const name of TIMES) {
    for (const value of NO_TIMES) {
      await wrongType(name, () => client.lock("k", { [name]: value }));
    }
    for (const value of name === "maxHold" ? BAD_TIMES : [...BAD_TIMES, Infinity]) {
      await invalid(name, () => client.lock("k", { [name]: value }));
    }
  }
  for (const name of [...FLAGS, "label", "class"]) {
    await wrongType(name, () => client.lock("k", { [name]: 1 }));
  }
  await invalid("label", () => client.lock("k", { label: "\ud800" }));
});

test("options out of range are spelled as in JavaScript", async (t) => {
  const client = await connectSilently(t);
  const cases = [
    ["ttl", 50],
    ["ttl", 2 ** 62],
    ["maxHold", 0],
    ["minHold", 0],
    ["minValidity", 10 ** 9],
    ["nodeLimit", 0],
    ["fenceRetention", 500],
    ["maxTtl", 1_000],
    ["label", "x".repeat(65)],
  ];
  for (const [name, value] of cases) {
    await invalid(name, () => client.lock("k", { [name]: value }).acquire());
    await invalid(name, () => client.lockAll(["k", "l"], { [name]: value }).tryAcquire());
  }
});

test("a message keeps the caller's key, even if that looks like an option", async (t) => {
  const client = connect(t, "memory://");
  const key = "max_hold min_validity";
  const errors = await client
    .lock(key)
    .run(async () => [
      await rejection(client.lock(key).acquire({ wait: 0 })),
      await rejection(client.lock(key, { maxTtl: 1_000 }).acquire()),
    ]);
  for (const { message } of errors) {
    assert.doesNotMatch(message, /maxHold|minValidity/);
  }
  assert.ok(errors[0].message.includes(key));
});

test("unknown options and the calls of other libraries are refused", async (t) => {
  const client = await connectSilently(t);
  const lock = client.lock("k");
  const { signal } = new AbortController();
  await wrongType("tll", () => client.lock("k", { tll: 1 }));
  await wrongType("max_hold", () => client.lockAll(["k"], { max_hold: 1 }));
  await wrongType("wait", () => client.semaphore("k", 2, { wait: "1" }));
  await wrongType("ttl", () => lock.acquire({ ttl: 1 }));
  await wrongType("timeout", () => lock.run(assert.fail, { timeout: 1 }));
  await wrongType("options", () => lock.tryAcquire({ wait: 1 }));
  await wrongType("forced", () => client.close({ forced: true }));
  await wrongType("force", () => client.close({ force: "yes" }));
  for (const options of [5_000, "5s", signal, [], () => {}]) {
    await wrongType("options", () => client.lock("k", options));
    await wrongType("options", () => lock.acquire(options));
  }
});

test("work must be a function that is no generator", async (t) => {
  const client = await connectSilently(t);
  for (const work of [
    undefined,
    5_000,
    Promise.resolve(),
    function* () {},
    async function* () {},
  ]) {
    await wrongType("work", () => client.lock("k").run(work));
  }
});

test("bad waits and signals are refused", async (t) => {
  const client = await connectSilently(t);
  for (const lock of [client.lock("k"), client.lockAll(["k"])]) {
    for (const wait of NO_TIMES) {
      await wrongType("wait", () => lock.acquire({ wait }));
    }
    await invalid("wait", () => lock.run(assert.fail, { wait: NaN }));
    for (const signal of [new AbortController(), true, {}]) {
      await wrongType("signal", () => lock.acquire({ signal }));
    }
  }
});

test("bad keys and tokens are refused", async (t) => {
  const client = await connectSilently(t);
  for (const key of [undefined, null, 7, ["k"], new Uint16Array(1)]) {
    await wrongType("key", () => client.lock(key));
    await wrongType("key", () => client.semaphore(key, 2));
  }
  for (const key of ["", "k".repeat(10 ** 6), "\ud800", "k:tenure:fence"]) {
    await invalid("key", () => client.lock(key).acquire());
  }
  for (const keys of ["ab", Buffer.from("ab"), undefined, ["k", 7], new Array(1)]) {
    await wrongType("keys", () => client.lockAll(keys));
  }
  await invalid("keys", () => client.lockAll([]).acquire());
  const tooMany = Array.from({ length: 1_025 }, (_, number) => `${number}`);
  await invalid("the number of locks", () => client.lockAll(tooMany).acquire());
  await wrongType("token", () => client.lock("k").resume());
  await invalid("token", () => client.lock("k").resume(""));
});

test("bad limits and permits are refused", async (t) => {
  const client = await connectSilently(t);
  const calls = {
    limit: (value) => client.semaphore("k", value),
    permits: (value) => client.semaphore("k", 3).permits(value),
  };
  for (const [name, call] of Object.entries(calls)) {
    for (const value of [undefined, "1", true]) {
      await wrongType(name, () => call(value));
    }
    for (const value of [0, -1, 1.5, NaN, 2 ** 32, 2 ** 32 + 1]) {
      await invalid(name, () => call(value));
    }
  }
  await invalid("permits", () => calls.permits(4).acquire());
  await invalid("permits", () => client.semaphore("k", 1_000).permits(101).acquire());
});

test("a bad client is refused when it is created, and its address is not repeated", async () => {
  for (const address of [undefined, 6379, { host: "127.0.0.1" }, [url, null]]) {
    await wrongType("address", () => new Client(address));
  }
  const secret = ["redis://:hunter2@127.0.0.1:port", "http://:hunter2@127.0.0.1"];
  for (const address of ["", [], `${url}?colour=red`, `${url}\ud800`, ...secret]) {
    await invalid("address", () => new Client(address));
    assert.throws(() => new Client(address), { stack: /^(?![^]*hunter2)/ });
  }
  for (const name of ["prefix", "ttl", "credentials", "onEvent", "eventLevel", "keyPrefix"]) {
    await wrongType(name, () => new Client(url, { [name]: {} }));
  }
  await invalid("eventLevel", () => new Client(url, { eventLevel: "loud" }));
  await invalid("ttl", () => new Client(url, { ttl: -1 }));
  const credentials = () => ({ password: "a" });
  await invalid("credentials", () => new Client(url, { credentials, password: "b" }));
});

test("stray characters in a prefix or the name of a period are refused", async (t) => {
  const client = await connectSilently(t);
  for (const name of ["a:\r", "a: ", "\ufeffa:", '"a:"']) {
    await invalid("prefix", () => new Client(url, { prefix: name }));
    await invalid("prefix", () => Client.fromRedis({ url, keyPrefix: name }, { prefix: "b:" }));
    await invalid("prefix", () => Client.fromRedis({ url, keyPrefix: "b:" }, { prefix: name }));
    await invalid("period", () => new Job(client.lock("k"), { name }));
  }
});

test("a command instead of a Redis client points to guard.data", async (t) => {
  const client = connect(t, "memory://");
  for (const lock of [client.lock("a"), client.lockAll(["b", "c"])]) {
    await lock.run(async (guard) => {
      await wrongType("guard.data.read", () => guard.read("GET", "k"));
      await wrongType("guard.data.commit", () => guard.commit([["SET", "k", 1]]));
    });
  }
});

test("a Redis client as the address points to fromRedis", async () => {
  for (const redis of [server, createClient({ url }), [server], { host: "127.0.0.1" }]) {
    await wrongType("Client.fromRedis", () => new Client(redis));
  }
});

test("a time that was meant as seconds is shown with its unit", async (t) => {
  const client = connect(t, "memory://");
  await invalid("10 ?ms", () => client.lock("k", { ttl: 10 }).acquire());
  await client.lock("k").run(async () => {
    const waiter = client.lock("k").acquire({ wait: 5 });
    await assert.rejects(waiter, { code: "busy", message: /after [\d.]+ ?m?s\b/ });
  });
  for (const lock of [client.lock("a", { maxHold: 60 }), client.lockAll(["b"], { maxHold: 60 })]) {
    const work = lock.run((guard) => aborted(guard.signal));
    await assert.rejects(work, { code: "lost", message: /maxHold of 60ms/ });
  }
});

test("a guard stays held after a bad extension", async (t) => {
  const lock = connect(t).lock(uniqueKey());
  await lock.run(async (guard) => {
    await wrongType("ttl", () => guard.extend());
    for (const ttl of [...BAD_TIMES, 0, 2 ** 62, Infinity]) {
      await invalid("ttl", () => guard.extend(ttl));
    }
  });
});

test("extreme times cause no panic", async (t) => {
  async function program({ tenure, assert, names }) {
    const client = new tenure.Client("memory://");
    async function attempt(key, options, wait) {
      try {
        await client.lock(key, options).run(() => {}, { wait });
      } catch (error) {
        assert.ok(error instanceof tenure.TenureError, error);
      }
    }
    for (const time of [1e-9, 2 ** 53, 2 ** 63 * 1_000, Number.MAX_VALUE]) {
      await attempt("k", {}, time);
      await Promise.all(names.map((name) => attempt(name + time, { [name]: time }, 0)));
    }
    console.log(await client.lock("last").run(() => "works"));
  }
  assert.deepEqual(await run(t, program, { names: TIMES }), ["works"]);
});
