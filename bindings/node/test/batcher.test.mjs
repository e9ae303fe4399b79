// `Batcher`.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { getEventListeners, once } from "node:events";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Worker } from "node:worker_threads";

import pg from "pg";
import { Batcher, BatchError, fenceTable, TenureError } from "tenure";

import { run, scriptOf } from "./support/programs.mjs";
import { startProxy } from "./support/proxy.mjs";
import { addressOf, connect, connectRival, server, TTL, uniqueKey } from "./support/servers.mjs";
import { isPending, PATIENCE, rejection, until } from "./support/waits.mjs";

const WAIT = 1_000;

const echo = (guard, key, orders) => orders;
const busy = () => Object.assign(new TenureError("busy", "held"), { key: "k", holder: "rival" });
const unavailable = () => new TenureError("unavailable", "no answer");

/** Returns a batcher, and the IDs of each batch that its work gets. */
function recording(lockOf, work, options) {
  const batches = [];
  const record = (guard, key, orders) => {
    batches.push([...orders.keys()].join(""));
    return work(guard, key, orders);
  };
  return { batcher: new Batcher(lockOf, record, options), batches };
}

function over(client, work = echo, options = {}) {
  return recording((key) => client.lock(String(key)), work, { wait: PATIENCE, ...options });
}

/** A batcher on virtual time. The test grants or refuses each of its lock's `waits`. */
function scripted(t, work = echo, settings = {}) {
  let now = 0;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(performance, "now", () => now);
  async function pass(time) {
    await nextTurn();
    now += time;
    t.mock.timers.tick(time);
    await nextTurn();
  }
  const waits = [];
  const lockOf = (key) => ({
    async run(serve, options) {
      const { promise, resolve, reject } = Promise.withResolvers();
      waits.push({ ...options, grant: resolve, refuse: reject });
      await promise;
      return serve({ key });
    },
  });
  return { ...recording(lockOf, work, { wait: WAIT, ...settings }), waits, pass };
}

/** Submits an order for each letter, which is its ID. The order is the letter's position. */
function submitAll(batcher, key, letters, options) {
  return [...letters].map((id, order) => batcher.submit(key, id, order, options));
}

/**
 * Makes one waiting batch of each text, and returns the calls. Each letter is an ID and its order.
 * Each text must fill its batch. A dot is a caller who then leaves, so its seat is vacant.
 */
function lineUp(batcher, texts) {
  const leaving = new AbortController();
  const calls = [];
  for (const letter of texts.join("")) {
    if (letter === ".") {
      void rejection(batcher.submit("k", letter, letter, { signal: leaving.signal }));
    } else {
      calls.push(batcher.submit("k", letter, letter));
    }
  }
  leaving.abort();
  return calls;
}

function collected(references) {
  setFlagsFromString("--expose-gc");
  const gc = runInNewContext("gc");
  assert.ok(references.length > 0);
  return until(() => {
    gc();
    return references.every((reference) => !reference.deref());
  });
}

test("on memory://, a batch has the orders of one key, up to its size", async (t) => {
  const client = connect(t, "memory://");
  const { batcher, batches } = over(client, echo, { maxSize: 2 });
  const calls = [...submitAll(batcher, 7, "abc"), ...submitAll(batcher, 8, "d")];
  assert.deepEqual(await Promise.all(calls), [0, 1, 2, 0]);
  assert.deepEqual(batches.sort(), ["ab", "c", "d"]);

  const sizes = (guard, key, orders) => new Map([...orders.keys()].map((id) => [id, orders.size]));
  const ids = Array.from({ length: 101 }, (_, id) => String(id));
  const results = await Promise.all(submitAll(over(client, sizes).batcher, 7, ids));
  assert.deepEqual(results, [...Array(100).fill(100), 1]);
});

test("the work has no caller's context, and each caller keeps its own", async (t) => {
  const user = new AsyncLocalStorage();
  t.after(() => user.disable());
  const client = connect(t, "memory://");
  const seen = [];
  const lockOf = (key) => {
    seen.push(user.getStore());
    return client.lock(key);
  };
  const work = (guard, key, orders) => {
    seen.push(user.getStore());
    user.enterWith("an earlier batch");
    return orders;
  };
  const batcher = user.run("creator", () => new Batcher(lockOf, work, { wait: PATIENCE }));
  const buy = () => batcher.submit("k", "a", 1).then(() => user.getStore());
  assert.deepEqual(await Promise.all([user.run("Ann", buy), user.run("Bo", buy)]), ["Ann", "Bo"]);
  assert.deepEqual(seen, Array(4).fill(undefined));
});

test("a signal withdraws an order until the grant, and not after it", async (t) => {
  const [early, late] = [new AbortController(), new AbortController()];
  const { batcher, batches, waits, pass } = scripted(t, (guard, key, orders) => {
    late.abort();
    return orders;
  });
  const withdrawn = rejection(batcher.submit("k", "a", 1, { signal: early.signal }));
  const taken = batcher.submit("k", "b", 2, { signal: late.signal });
  await pass(0);
  waits[0].grant();
  early.abort();
  assert.equal(await taken, 2);
  assert.equal(await withdrawn, early.signal.reason);
  assert.deepEqual(batches, ["b"]);
  assert.equal(waits[0].signal.aborted, false);
});

test("an aborted signal starts no batch, and lets the event loop turn", async (t) => {
  const { batcher, batches } = over(connect(t, "memory://"));
  const signal = AbortSignal.abort();
  let hasTurned = false;
  setImmediate(() => (hasTurned = true));
  assert.equal(await rejection(batcher.submit("k", "a", 1, { signal })), signal.reason);
  assert.ok(hasTurned);
  assert.deepEqual(batches, []);
});

test("calls share one listener on a signal, and leave none", async (t) => {
  const { signal } = new AbortController();
  const calls = submitAll(over(connect(t, "memory://")).batcher, "k", "abc", { signal });
  assert.equal(getEventListeners(signal, "abort").length, 1);
  await Promise.all(calls);
  assert.equal(getEventListeners(signal, "abort").length, 0);
});

test("a latecomer joins the next batch, and its wait does not end the work", async (t) => {
  const work = Promise.withResolvers();
  const { batcher, batches, waits, pass } = scripted(t, () => work.promise);
  const first = rejection(batcher.submit("k", "a", 1));
  await pass(WAIT - 100);
  const late = batcher.submit("k", "b", 2);
  await pass(100);
  assert.equal(waits[0].wait, WAIT);
  waits[0].refuse(busy());
  assert.deepEqual({ ...(await first) }, { ...busy() });
  waits[1].grant();
  await pass(10 * WAIT);
  work.resolve(new Map([["b", "sold"]]));
  assert.equal(await late, "sold");
  assert.deepEqual(batches, ["b"]);
});

for (const error of [busy(), unavailable()]) {
  test(`the last caller's deadline gives ${error.code}, and cancels the batch`, async (t) => {
    const { batcher, batches, waits, pass } = scripted(t);
    const first = rejection(batcher.submit("k", "a", 1));
    await pass(300);
    const late = rejection(batcher.submit("k", "b", 2));
    await pass(WAIT - 300);
    waits[0].refuse(error);
    assert.equal((await first).code, error.code);
    await pass(299);
    assert.ok(await isPending(late));
    assert.equal(waits[1].signal.aborted, false);
    await pass(1);
    assert.equal(waits[1].signal.aborted, true);
    assert.equal((await late).code, error.code);
    // A grant may already be on its way.
    waits[1].grant();
    await pass(0);
    assert.deepEqual(batches, []);
  });
}

test("a lock that gives up early is not asked in a loop", async (t) => {
  const { batcher, waits, pass } = scripted(t);
  const call = rejection(batcher.submit("k", "a", 1));
  await pass(0);
  waits[0].refuse(unavailable());
  await pass(0);
  waits[1].refuse(unavailable());
  await pass(0);
  assert.equal(waits.length, 2);
  assert.equal((await call).code, "unavailable");
});

test("only the second unavailable in a row is final", async (t) => {
  const { batcher, waits, pass } = scripted(t);
  const call = rejection(batcher.submit("k", "a", 1));
  const errors = [busy(), unavailable(), busy(), unavailable(), unavailable()];
  for (const error of errors) {
    await pass(0);
    waits.at(-1).refuse(error);
  }
  assert.equal((await call).code, "unavailable");
  assert.equal(waits.length, errors.length);
});

test("a latecomer keeps its wait if two older batches end out of order", async (t) => {
  const { batcher, waits, pass } = scripted(t, echo, { maxSize: 2 });
  const leaving = new AbortController();
  void rejection(batcher.submit("k", "a", 1, { signal: leaving.signal }));
  const older = Promise.allSettled(submitAll(batcher, "k", "bc"));
  await pass(WAIT - 100);
  leaving.abort();
  const late = batcher.submit("k", "d", 4);
  await pass(100);
  waits[1].refuse(unavailable());
  await pass(0);
  waits[0].refuse(unavailable());
  await older;
  await pass(0);
  assert.ok(await isPending(late));
  waits[2].grant();
  assert.equal(await late, 4);
});

test("a repeated ID keeps its whole wait in an older batch", async (t) => {
  const { batcher, batches, waits, pass } = scripted(t, echo, { maxSize: 2 });
  const older = Promise.allSettled(lineUp(batcher, ["ab"]));
  await pass(100);
  const repeated = rejection(lineUp(batcher, ["zz"])[1]);
  await pass(0);
  waits[1].grant();
  await pass(WAIT - 100);
  assert.deepEqual(batches, ["za"]);
  assert.equal(waits.length, 2);
  waits[0].refuse(unavailable());
  await older;
  await pass(99);
  assert.ok(await isPending(repeated));
  await pass(1);
  assert.equal((await repeated).code, "unavailable");
});

for (const [rule, texts, granted, served] of [
  ["later batches first, nearest first", ["a....", "b....", "c....", "d....", "e...."], 2, "cdeba"],
  ["up to its size", ["ab.", "c..", "def"], 1, "cde abf"],
  ["unless it is full", ["abc", "def"], 0, "abc def"],
  ["with no ID twice", ["a...", "abb.", "bc.."], 0, "abc ab b"],
  ["and a repeated ID has no seat", ["aaa", "bcd"], 0, "abc da a"],
]) {
  test(`a granted batch fills its vacant seats, ${rule}`, async (t) => {
    const { batcher, batches, waits, pass } = scripted(t, echo, { maxSize: texts[0].length });
    const calls = lineUp(batcher, texts);
    await pass(0);
    waits[granted].grant();
    for (const wait of waits) {
      wait.grant();
      await pass(0);
    }
    assert.equal(batches.join(" "), served);
    assert.deepEqual(await Promise.all(calls), [...texts.join("").replaceAll(".", "")]);
  });
}

test("an emptied batch leaves the queue", async (t) => {
  const key = uniqueKey();
  const held = await connectRival(t).lock(key).acquire();
  const work = async (guard, key, orders) => {
    await server.awaitWaiters(key, 0);
    return orders;
  };
  const { batcher, batches } = over(connect(t), work, { wait: TTL, maxSize: 2 });
  const leaving = new AbortController();
  const withdrawn = rejection(batcher.submit(key, "a", 1, { signal: leaving.signal }));
  const calls = submitAll(batcher, key, "bc");
  await server.awaitWaiters(key, 2);
  leaving.abort();
  await withdrawn;
  await held.release();
  assert.deepEqual(await Promise.all(calls), [0, 1]);
  assert.equal(batches.length, 1);
});

test("a cancelled batch takes nothing", async (t) => {
  const { batcher, batches, waits, pass } = scripted(t, echo, { maxSize: 2 });
  const [call] = lineUp(batcher, ["..", "a."]);
  await pass(0);
  assert.equal(waits[0].signal.aborted, true);
  // A grant may already be on its way.
  waits[0].grant();
  await pass(0);
  assert.deepEqual(batches, []);
  waits[1].grant();
  assert.equal(await call, "a");
});

test("a signal withdraws an order until it is moved, and not after that", async (t) => {
  const work = Promise.withResolvers();
  const { batcher, batches, waits, pass } = scripted(t, () => work.promise, { maxSize: 2 });
  const [early, late] = [new AbortController(), new AbortController()];
  const submit = (id, { signal }) => batcher.submit("k", id, 1, { signal });
  const original = submit("a", late);
  const withdrawn = [submit("b", early), submit("c", early)].map(rejection);
  const moved = submit("d", late);
  await pass(0);
  waits[0].grant();
  early.abort("gone");
  await pass(0);
  late.abort();
  assert.deepEqual(batches, ["ad"]);
  assert.deepEqual([waits[0].signal.aborted, waits[1].signal.aborted], [false, true]);
  work.resolve(new Map(Object.entries({ a: 1, d: 2 })));
  assert.deepEqual(await Promise.all([original, moved, ...withdrawn]), [1, 2, "gone", "gone"]);
});

test("neither its wait nor its old batch ends an order that was moved", async (t) => {
  const work = Promise.withResolvers();
  const { batcher, batches, waits, pass } = scripted(t, () => work.promise, { maxSize: 2 });
  const [moved, leftBehind] = lineUp(batcher, ["ab"]);
  const refused = rejection(leftBehind);
  await pass(0);
  // This postpones the calls, which gives each a timer of its own.
  waits[0].refuse(busy());
  await pass(0);
  const original = batcher.submit("k", "c", 1);
  await pass(0);
  waits[2].grant();
  await pass(WAIT);
  assert.deepEqual(batches, ["ca"]);
  assert.equal((await refused).code, "busy");
  assert.equal(waits[1].signal.aborted, true);
  waits[1].refuse(waits[1].signal.reason);
  await pass(0);
  work.resolve(new Map(Object.entries({ a: 1, c: 2 })));
  assert.deepEqual(await Promise.all([moved, original]), [1, 2]);
});

test("results are matched by ID, and a repeated ID waits for the next batch", async (t) => {
  const reverse = (guard, key, orders) => new Map([...orders].reverse());
  const { batcher, batches } = over(connect(t, "memory://"), reverse);
  assert.deepEqual(await Promise.all(submitAll(batcher, "k", "abaca")), [0, 1, 2, 3, 4]);
  assert.deepEqual(batches, ["abc", "a", "a"]);
});

test("a repeated ID is busy at its deadline", async (t) => {
  const { batcher, batches, waits, pass } = scripted(t);
  const first = batcher.submit("k", "a", 1);
  const repeated = rejection(batcher.submit("k", "a", 2));
  await pass(0);
  waits[0].grant();
  await pass(WAIT);
  assert.equal(await first, 1);
  assert.deepEqual({ ...(await repeated) }, { code: "busy", key: "k", holder: "" });
  assert.deepEqual(batches, ["a"]);
});

test("a batch leaves the queue when its last caller aborts", async (t) => {
  const key = uniqueKey();
  const held = await connectRival(t).lock(key).acquire();
  const { batcher, batches } = over(connect(t), echo, { wait: TTL });
  const controller = new AbortController();
  const calls = submitAll(batcher, key, "ab", { signal: controller.signal }).map(rejection);
  await server.awaitWaiters(key, 1);
  controller.abort("gone");
  assert.deepEqual(await Promise.all(calls), ["gone", "gone"]);
  await server.awaitWaiters(key, 0);
  await held.release();
  assert.equal(await batcher.submit(key, "c", 3), 3);
  assert.deepEqual(batches, ["c"]);
});

test("each caller gets its own BatchError for the work's error, even for busy", async (t) => {
  const client = connect(t, "memory://");
  const ours = ["busy", "invalid", "closed"].map((code) => new TenureError(code, "private"));
  for (const cause of [...ours, new Error("private"), undefined]) {
    const { batcher, batches } = over(client, () => Promise.reject(cause));
    const errors = await Promise.all(submitAll(batcher, "k", "ab").map(rejection));
    for (const error of errors) {
      assert.ok(error instanceof BatchError);
      assert.equal(error.code, undefined);
      assert.equal(error.cause, cause);
      assert.doesNotMatch(error.message, /private/);
    }
    assert.notEqual(errors[0], errors[1]);
    assert.deepEqual(batches, ["ab"]);
  }
});

test("each caller gets its own copy of lost, unavailable and closed", async (t) => {
  const client = connect(t);
  async function expectCopies({ batcher }, expected) {
    const calls = submitAll(batcher, uniqueKey(), "ab");
    const [first, second] = await Promise.all(calls.map(rejection));
    first.code = "changed by a handler";
    assert.ok(second instanceof TenureError);
    await assert.rejects(calls[1], expected);
  }
  const losing = over(client, async (guard, key) => {
    await client.lock(key).forceRelease();
    await guard.data.commit([["SET", `{${key}}:stock`, 1]]);
  });
  const failing = over(client, () => Promise.reject(unavailable()));
  await expectCopies(losing, { code: "lost", refused: true });
  await expectCopies(failing, { code: "unavailable" });
  await client.close();
  await expectCopies(failing, { code: "closed" });
  assert.deepEqual([losing.batches, failing.batches], [["ab"], ["ab"]]);
});

test("a missing result fails only its own call", async (t) => {
  const { batcher, batches } = over(connect(t, "memory://"), () => new Map([["a", undefined]]));
  const [answered, missing] = submitAll(batcher, "k", "ab");
  await assert.rejects(missing, { name: "BatchError", message: /no result/ });
  assert.equal(await answered, undefined);
  assert.deepEqual(batches, ["ab"]);
});

test("broken functions answer every caller, without an unhandled rejection", async (t) => {
  async function main({ tenure, OPTIONS, assert }) {
    const client = new tenure.Client("memory://", OPTIONS);
    const good = (key) => client.lock(key);
    const fail = () => assert.fail("broken");
    for (const [lockOf, work, cause] of [
      [fail, fail, /broken/],
      [async () => fail(), fail, /must be a lock, not Promise/],
      [() => {}, fail, /must be a lock, not undefined/],
      [good, fail, /broken/],
      [good, () => ({ a: 1, b: 2 }), /must be a Map/],
    ]) {
      const batcher = new tenure.Batcher(lockOf, work, { wait: OPTIONS.ttl });
      const calls = ["a", "b"].map((id) => batcher.submit("k", id, 1));
      for (const { reason } of await Promise.allSettled(calls)) {
        assert.ok(reason instanceof tenure.BatchError);
        assert.match(reason.cause.message, cause);
        assert.equal(reason.message.includes("may have been stored"), lockOf === good);
        assert.equal(reason.message.includes("was not run"), lockOf !== good);
      }
    }
    console.log("answered");
  }
  assert.deepEqual(await run(t, main), ["answered"]);
});

test("no timer outlives its call, so the process ends by itself", async (t) => {
  async function main({ tenure, OPTIONS, assert }) {
    const client = new tenure.Client("memory://", OPTIONS);
    const controller = new AbortController();
    const work = (guard, key, orders) => {
      controller.abort();
      return orders;
    };
    const batcher = new tenure.Batcher((key) => client.lock(key), work, { wait: OPTIONS.ttl });
    // Each repetition of the ID gets a timer.
    const submit = (signal) => batcher.submit("k", "a", 1, { signal });
    const outcomes = await Promise.allSettled([null, null, controller.signal].map(submit));
    assert.ok(!process.getActiveResourcesInfo().includes("Timeout"));
    console.log(outcomes.map(({ status }) => status).join());
  }
  assert.deepEqual(await run(t, main), ["fulfilled,fulfilled,rejected"]);
});

test("each thread has batches of its own", async (t) => {
  async function main({ tenure, url, OPTIONS, key, assert }) {
    const client = new tenure.Client(url, OPTIONS);
    const work = (guard, key, orders) => new Map([["c", orders.size]]);
    const batcher = new tenure.Batcher((key) => client.lock(key), work, { wait: OPTIONS.ttl });
    assert.equal(await batcher.submit(key, "c", 0), 1);
  }
  const key = uniqueKey();
  const held = await connectRival(t).lock(key).acquire();
  const { batcher, batches } = over(connect(t));
  const first = batcher.submit(key, "a", 1);
  const exit = once(new Worker(scriptOf(main, { key }), { eval: true }), "exit");
  await server.awaitWaiters(key, 2);
  const second = batcher.submit(key, "b", 2);
  await held.release();
  assert.deepEqual(await Promise.all([first, second, exit]), [1, 2, [0]]);
  assert.deepEqual(batches, ["ab"]);
});

test("a frozen server leaves no order in memory after the wait", async (t) => {
  const proxy = await startProxy(t);
  proxy.pause();
  const client = connect(t, proxy.url, { nodeLimit: 50 });
  const { batcher, batches } = over(client, echo, { wait: 50 });
  const key = uniqueKey();
  const orders = Array.from({ length: 300 }, () => new WeakRef({}));
  const calls = orders.map((order, id) =>
    batcher.submit(key, String(id), order.deref()).catch((error) => error.code),
  );
  assert.deepEqual(new Set(await Promise.all(calls)), new Set(["unavailable"]));
  await collected(orders);
  await assert.rejects(batcher.submit(key, "a", 1), { code: "unavailable" });
  assert.deepEqual(batches, []);
});

test("idle keys leave nothing, whether their batches were served or refused", async () => {
  // A batch keeps its signal alive.
  const signals = [];
  const lockOf = (key) => ({
    run(serve, { signal }) {
      signals.push(new WeakRef(signal));
      return key % 2 === 0 ? serve({ key }) : Promise.reject(unavailable());
    },
  });
  const batcher = new Batcher(lockOf, echo, { wait: TTL });
  const submit = (_, key) => batcher.submit(key, "a", "sold").catch((error) => error.code);
  const outcomes = await Promise.all(Array.from({ length: 100 }, submit));
  assert.deepEqual(new Set(outcomes), new Set(["sold", "unavailable"]));
  await collected(signals);
  assert.equal(await batcher.submit(0, "a", 1), 1);
});

test("moved orders and emptied batches leave nothing", async (t) => {
  const client = connect(t, "memory://");
  // A batch keeps its signal alive.
  const signals = [];
  const lockOf = (key) => ({
    run(serve, options) {
      signals.push(new WeakRef(options.signal));
      return client.lock(key).run(serve, options);
    },
  });
  const work = (guard, key, orders) => new Map([...orders.keys()].map((id) => [id, true]));
  const { batcher, batches } = recording(lockOf, work, { wait: TTL, maxSize: 2 });
  const orders = [..."aab"].map((id) => new WeakRef({ id }));
  await Promise.all(orders.map((order) => batcher.submit("k", order.deref().id, order.deref())));
  assert.deepEqual(batches, ["ab", "a"]);
  await collected([...orders, ...signals]);
  assert.equal(await batcher.submit("k", "a", 1), true);
});

test("bad settings and arguments are refused at once", async () => {
  const wrongType = (name) => ({ name: "TypeError", message: new RegExp(`^${name}: `) });
  const invalid = (name) => ({ code: "invalid", message: new RegExp(`^${name}: `) });
  const create = (options) => new Batcher(assert.fail, echo, options);
  for (const wait of [0, -1, NaN, Infinity, 2 ** 31]) {
    assert.throws(() => create({ wait }), invalid("wait"));
  }
  for (const maxSize of [0, 1.5, NaN, Infinity]) {
    assert.throws(() => create({ wait: 1, maxSize }), invalid("maxSize"));
  }
  assert.throws(() => create(), wrongType("wait"));
  assert.throws(() => create({ wait: "5" }), wrongType("wait"));
  assert.throws(() => create({ wait: 1, size: 2 }), wrongType("size"));
  assert.throws(() => new Batcher({}, echo, { wait: 1 }), wrongType("lockOf"));
  assert.throws(() => new Batcher(echo, null, { wait: 1 }), wrongType("work"));
  const batcher = create({ wait: 1 });
  await assert.rejects(batcher.submit({}, "a", 1), wrongType("key"));
  await assert.rejects(batcher.submit("k", 7, 1), wrongType("id"));
  await assert.rejects(batcher.submit("k", "a", 1, { signal: {} }), wrongType("signal"));
  await assert.rejects(batcher.submit("k", "a", 1, { wait: 1 }), wrongType("wait"));
});

/** Two clients get three orders each, and must sell a stock of five in two holds. */
async function sellFive(t, key, read, write) {
  async function work(guard, key, orders) {
    const stock = Number(await read(guard));
    await write(guard, Math.max(stock - orders.size, 0));
    return new Map([...orders.keys()].map((id, place) => [id, place < stock]));
  }
  const [ours, theirs] = [over(connect(t), work), over(connectRival(t), work)];
  const calls = [...submitAll(ours.batcher, key, "abc"), ...submitAll(theirs.batcher, key, "def")];
  assert.equal((await Promise.all(calls)).filter(Boolean).length, 5);
  assert.deepEqual([ours.batches, theirs.batches], [["abc"], ["def"]]);
}

test("batches sell one stock through guard.data", async (t) => {
  const stock = uniqueKey();
  await server.set(stock, 5);
  const read = (guard) => guard.data.read("GET", stock);
  const write = (guard, left) => guard.data.commit([["SET", stock, left]]);
  await sellFive(t, `{${stock}}:lock`, read, write);
  assert.equal(await server.get(stock), "0");
});

test("batches sell one stock in fenced transactions", async (t) => {
  const db = new pg.Client({ connectionString: addressOf("postgres") });
  await db.connect();
  t.after(() => db.end());
  const schema = `js_${randomUUID().slice(0, 8)}`;
  await db.query(`CREATE SCHEMA ${schema}; SET search_path = ${schema}`);
  await db.query(fenceTable());
  await db.query("CREATE TABLE stock AS SELECT 5 AS quantity");
  const quantity = async () => (await db.query("SELECT quantity FROM stock")).rows[0].quantity;
  async function read(guard) {
    await db.query("BEGIN");
    await guard.fence(db);
    return quantity();
  }
  async function write(guard, left) {
    await db.query("UPDATE stock SET quantity = $1", [left]);
    await db.query("COMMIT");
  }
  await sellFive(t, uniqueKey(), read, write);
  assert.equal(await quantity(), 0);
});
