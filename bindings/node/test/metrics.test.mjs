// `reportMetrics`, `flushMetrics`, and the examples for exporters.

import assert from "node:assert/strict";
import { once } from "node:events";
import { afterEach, test } from "node:test";
import { Worker } from "node:worker_threads";

import { metrics } from "@opentelemetry/api";
import { MeterProvider, MetricReader } from "@opentelemetry/sdk-metrics";
import { register } from "prom-client";
import { flushMetrics, reportMetrics } from "tenure";

import { record as toOpenTelemetry } from "../examples/opentelemetry-metrics.mjs";
import { record as toPrometheus } from "../examples/prometheus-metrics.mjs";
import { run, scriptOf, start } from "./support/programs.mjs";
import { connect, uniqueKey } from "./support/servers.mjs";
import { until } from "./support/waits.mjs";

afterEach(() => reportMetrics(null));

/** Sets a hook, and returns a function that gives the values of a metric in this class. */
function collect(wanted) {
  const reports = [];
  reportMetrics((name, value, labels) => reports.push({ name, value, labels }));
  return (metric) => {
    const matching = reports.filter(
      ({ name, labels }) => name === metric && labels.class === wanted,
    );
    return matching.map(({ value }) => value);
  };
}

function sum(values) {
  return values.reduce((total, value) => total + value, 0);
}

/** Acquires a lock so many times, and is refused once in each hold. */
async function hold(t, name, times) {
  const lock = connect(t).lock(uniqueKey(), { class: name });
  for (let done = 0; done < times; done++) {
    await lock.run(async () => assert.equal(await lock.tryAcquire(), null));
  }
}

test("counts reach the hook without a flush, and each time by itself", async (t) => {
  const values = collect("timer");
  await hold(t, "timer", 20);
  await until(() => sum(values("tenure_released_total")) === 20);
  flushMetrics();
  assert.equal(sum(values("tenure_acquired_total")), 20);
  assert.equal(sum(values("tenure_refused_total")), 20);
  assert.equal(values("tenure_hold_seconds").length, 20);
  assert.ok(values("tenure_hold_seconds").every((seconds) => seconds > 0));
});

test("each hook gets what was counted in its time, and nothing is counted without one", async (t) => {
  const listeners = process.listenerCount("exit");
  await hold(t, "turns", 1);
  const first = collect("turns");
  await hold(t, "turns", 2);
  const second = collect("turns");
  await hold(t, "turns", 3);
  reportMetrics(null);
  assert.equal(process.listenerCount("exit"), listeners);
  await hold(t, "turns", 1);
  const third = collect("turns");
  flushMetrics();
  const acquired = [first, second, third].map((values) => sum(values("tenure_acquired_total")));
  assert.deepEqual(acquired, [2, 3, 0]);
});

test("a hook of the wrong type leaves the previous one in place", async (t) => {
  const values = collect("kept");
  for (const wrong of [undefined, {}, "hook"]) {
    assert.throws(() => reportMetrics(wrong), { name: "TypeError", message: /^hook: / });
  }
  await hold(t, "kept", 1);
  flushMetrics();
  assert.deepEqual(values("tenure_acquired_total"), [1]);
});

test("a worker's counts reach the main thread, also after it has removed its own hook", async () => {
  const values = collect("worker");
  const main = async ({ tenure, url, OPTIONS, key }) => {
    tenure.reportMetrics(() => {});
    tenure.reportMetrics(null);
    tenure.reportMetrics(null);
    await new tenure.Client(url, OPTIONS).lock(key, { class: "worker" }).run(() => {});
    tenure.flushMetrics();
  };
  await once(new Worker(scriptOf(main, { key: uniqueKey() }), { eval: true }), "exit");
  flushMetrics();
  assert.deepEqual(values("tenure_acquired_total"), [1]);
});

for (const ending of ["an idle loop", "process.exit"]) {
  test(`the rest is reported before the user's listeners, at ${ending}`, async (t) => {
    const main = async ({ tenure, url, OPTIONS, key, ending }) => {
      let acquired = 0;
      process.once("beforeExit", () => console.log("beforeExit", acquired));
      process.once("exit", () => console.log("exit", acquired));
      tenure.reportMetrics((name, value) => {
        acquired += name === "tenure_acquired_total" ? value : 0;
      });
      await new tenure.Client(url, OPTIONS).lock(key).run(() => {});
      if (ending === "process.exit") {
        process.exit();
      }
    };
    const expected = ending === "process.exit" ? ["exit 1"] : ["beforeExit 1", "exit 1"];
    assert.deepEqual(await run(t, main, { key: uniqueKey(), ending }), expected);
  });
}

test("a hook that throws or rejects causes one warning, and gets the other values", async (t) => {
  const main = async ({ tenure, url, OPTIONS, key }) => {
    // No report may come between the flushes.
    globalThis.setInterval = () => ({ unref() {} });
    const lock = new tenure.Client(url, OPTIONS).lock(key);
    const names = new Set();
    const fail = (name) => {
      names.add(name);
      throw new Error("the exporter is broken");
    };
    for (const hook of [fail, async (name) => fail(name)]) {
      tenure.reportMetrics(hook);
      await lock.run(() => {});
      tenure.flushMetrics();
      console.log(names.size);
      names.clear();
    }
  };
  const program = start(t, main, { key: uniqueKey() });
  assert.deepEqual(await program.wait(), { code: 0, lines: ["5", "5"] });
  const warnings = /TenureWarning: the metrics hook failed for \w+\nError: the exporter is broken/g;
  assert.equal(program.errors.match(warnings).length, 2);
});

test("the example for Prometheus", async (t) => {
  reportMetrics(toPrometheus);
  await hold(t, "orders", 1);
  flushMetrics();
  await hold(t, "orders", 2);
  flushMetrics();
  const lines = (await register.metrics()).split("\n");
  for (const line of [
    'tenure_acquired_total{class="orders"} 3',
    'tenure_refused_total{class="orders",reason="busy"} 3',
    'tenure_hold_seconds_bucket{le="300",class="orders"} 3',
  ]) {
    assert.ok(lines.includes(line), `${line} is not in\n${lines.join("\n")}`);
  }
});

test("the example for OpenTelemetry", async (t) => {
  const reader = new MetricReader();
  metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }));
  reportMetrics(toOpenTelemetry);
  await hold(t, "orders", 3);
  flushMetrics();
  const { resourceMetrics } = await reader.collect();
  const [scope] = resourceMetrics.scopeMetrics;
  const pointOf = (name) => scope.metrics.find((one) => one.descriptor.name === name).dataPoints[0];
  assert.deepEqual(pointOf("tenure_refused_total").attributes, { class: "orders", reason: "busy" });
  assert.equal(pointOf("tenure_acquired_total").value, 3);
  assert.equal(pointOf("tenure_hold_seconds").value.count, 3);
  assert.equal(pointOf("tenure_hold_seconds").value.buckets.boundaries.at(-1), 300);
});
