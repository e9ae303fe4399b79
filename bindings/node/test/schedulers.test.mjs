// The recipes of docs/jobs.md run as printed, each instance in a process with its real scheduler.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, test } from "node:test";

import { transformSync } from "esbuild";
import { Job } from "tenure";

import { start } from "./support/programs.mjs";
import { connectRival, OPTIONS, server, uniqueKey, url } from "./support/servers.mjs";

const DAY = 86_400_000;

/** Stands in for the printed 03:00. It is half a day away, so no period ends during a test. */
const CRON = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;

/** The page's only code block in this language. */
function printed(page, language) {
  const text = readFileSync(new URL(`../../../${page}`, import.meta.url), "utf8");
  const blocks = text.split("```").filter((block) => block.startsWith(`${language}\n`));
  assert.equal(blocks.length, 1);
  return blocks[0].slice(language.length);
}

function urlOf(source) {
  return `data:text/javascript,${encodeURIComponent(source)}`;
}

/** The recipe as a module, with the test's server, key, time and report. */
function moduleOf(language, key) {
  const reports = urlOf("export const { sendReport } = globalThis;");
  const source = printed("docs/jobs.md", language)
    .replace('"redis://127.0.0.1:6379", {', `"${url}", { ...${JSON.stringify(OPTIONS)},`)
    .replace("nightly-report", key)
    .replaceAll("0 3 * * *", CRON)
    .replace("./reports.js", reports)
    .replaceAll(/from "(.*)"/g, (_, name) => `from "${import.meta.resolve(name)}"`);
  const tsconfigRaw = { compilerOptions: { experimentalDecorators: true } };
  return urlOf(transformSync(source, { loader: language, target: "node20", tsconfigRaw }).code);
}

/**
 * One instance of a service. A line of input ends its report if one is running, and otherwise makes
 * the scheduler tick. It prints the start of a report, and the outcome of each call.
 */
async function instance({ tenure, require, assert, recipe, packages, fails, day }) {
  let scheduler;
  let endReport;
  globalThis.sendReport = async (scheduled, signal) => {
    assert.equal(scheduled.getTime() + day, scheduler.next());
    console.log("started");
    process.stdin.ref();
    await new Promise((resolve) => (endReport = resolve));
    process.stdin.unref();
    endReport = undefined;
    signal.throwIfAborted();
    if (fails) {
      throw new Error("no paper");
    }
  };
  const { run } = tenure.Job.prototype;
  tenure.Job.prototype.run = async function (...args) {
    const result = await run.apply(this, args);
    console.log(result.outcome);
    return result;
  };

  const { ReportService } = await import(recipe);
  if (ReportService) {
    const { Module } = await import(packages["@nestjs/common"]);
    const { NestFactory } = await import(packages["@nestjs/core"]);
    const { ScheduleModule, SchedulerRegistry } = await import(packages["@nestjs/schedule"]);
    class Application {}
    Module({ imports: [ScheduleModule.forRoot()], providers: [ReportService] })(Application);
    const app = await NestFactory.createApplicationContext(Application, { logger: ["error"] });
    app.enableShutdownHooks();
    const [job] = app.get(SchedulerRegistry).getCronJobs().values();
    const next = job.nextDate().toMillis();
    scheduler = { tick: () => job.fireOnTick(), next: () => next };
  } else {
    const [task] = (await import(packages["node-cron"])).getTasks().values();
    const next = task.getNextRun().getTime();
    // Unlike a tick by the clock, `execute` also rejects with the error that it has logged.
    scheduler = { tick: () => task.execute().catch(() => undefined), next: () => next };
  }

  const input = require("node:readline").createInterface(process.stdin);
  input.on("line", () => (endReport ?? scheduler.tick)());
  process.stdin.unref();
  process.once("SIGTERM", () => setImmediate(() => console.log("stopping")));
  console.log("ready");
}

const RECIPES = [
  {
    name: "NestJS",
    language: "ts",
    imports: ["@nestjs/common", "@nestjs/core", "@nestjs/schedule"],
    // NestJS raises the signal again after its shutdown hooks.
    exit: "SIGTERM",
  },
  { name: "node-cron", language: "js", imports: ["node-cron"], exit: 0 },
];

for (const { name, language, imports, exit } of RECIPES) {
  const packages = Object.fromEntries(imports.map((one) => [one, import.meta.resolve(one)]));

  /** Starts an instance, and makes it tick. */
  async function ticking(t, key, { fails = false } = {}) {
    const data = { recipe: moduleOf(language, key), packages, fails, day: DAY };
    const program = start(t, instance, data, { env: { TZ: "Asia/Shanghai" } });
    await program.expect("ready");
    program.proceed();
    return program;
  }

  /** Returns two instances: one runs the report, and one waits for it. */
  async function runnerAndWaiter(t, key, options) {
    const runner = await ticking(t, key, options);
    await runner.expect("started");
    const waiter = await ticking(t, key);
    await server.awaitWaiters(key, 1);
    return [runner, waiter];
  }

  /** Awaits the end of an instance that was signalled, and returns what it has logged. */
  async function logOf(program) {
    const { code, lines } = await program.wait();
    assert.equal(code, exit, program.errors);
    assert.ok(!lines.includes("started"));
    return program.errors;
  }

  describe(`the recipe for ${name}`, () => {
    test("is the same in Chinese", () => {
      assert.equal(printed("docs/zh-CN/jobs.md", language), printed("docs/jobs.md", language));
    });

    test("runs the report once, and warns of a skipped tick at the wrong time", async (t) => {
      const program = await ticking(t, uniqueKey());
      for (const line of ["started", "ran"]) {
        await program.expect(line);
        program.proceed();
      }
      await program.expect("done");
      program.kill("SIGTERM");
      assert.match(await logOf(program), /^a skipped call is far from every scheduled time.*\n$/);
    });

    test("logs a failure, which a waiting instance retries", async (t) => {
      const [runner, waiter] = await runnerAndWaiter(t, uniqueKey(), { fails: true });
      runner.proceed();
      await waiter.expect("started");
      waiter.proceed();
      await waiter.expect("ran");
      runner.proceed();
      await runner.expect("done");
      runner.kill("SIGTERM");
      assert.match(await logOf(runner), /no paper/);
    });

    test("ends a wait at a shutdown, and lets a running report finish", async (t) => {
      const key = uniqueKey();
      const [runner, waiter] = await runnerAndWaiter(t, key);
      waiter.kill("SIGTERM");
      assert.equal(await logOf(waiter), "");

      runner.kill("SIGTERM");
      await runner.expect("stopping");
      runner.proceed();
      assert.equal(await logOf(runner), "");
      const job = new Job(connectRival(t).lock(key), { cron: CRON, zone: "UTC" });
      assert.equal((await job.run(assert.fail)).outcome, "done");
    });
  });
}
