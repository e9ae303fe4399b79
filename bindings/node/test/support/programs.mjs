// Runs a function in a process or a worker of its own, for what must not happen to the test's.
//
// Only the function's source gets there. Its one argument has the test's `data`, which must be
// JSON, and `tenure`, `require`, `assert`, `url`, `OPTIONS` and `proceed`. A process talks to its
// test by `console.log`, and `proceed()` blocks its event loop until the test lets it go on.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

import { OPTIONS, url } from "./servers.mjs";
import { PATIENCE } from "./waits.mjs";

const MANIFEST = fileURLToPath(new URL("../package.json", import.meta.url));

/** The script that calls `main`, for `node -e` or for `new Worker(script, { eval: true })`. */
export function scriptOf(main, data = {}) {
  return `{
    const load = require("node:module").createRequire(${JSON.stringify(MANIFEST)});
    (${main})({
      ...${JSON.stringify({ url, OPTIONS, ...data })},
      tenure: load("tenure"),
      require: load,
      assert: require("node:assert/strict"),
      proceed: () => require("node:fs").readSync(0, Buffer.alloc(1)),
    });
  }`;
}

/** Starts a process, and kills what is left of it after the test `t`. */
export function start(t, main, data, { flags = [], env = {} } = {}) {
  const program = new Program([...flags, "-e", scriptOf(main, data)], env);
  t.after(() => program.kill("SIGKILL"));
  return program;
}

/** Returns the lines that `main` has printed. It must succeed without a warning. */
export function run(t, main, data, settings) {
  return start(t, main, data, settings).finish();
}

class Program {
  /** What it has written to the standard error. */
  errors = "";
  #process;
  #lines;
  #closed;

  constructor(args, env) {
    this.#process = spawn(process.execPath, args, {
      // Extra certificates would triple the time that Node.js takes to start.
      env: { ...process.env, FORCE_COLOR: "0", NODE_EXTRA_CA_CERTS: undefined, ...env },
      timeout: 2 * PATIENCE,
      killSignal: "SIGKILL",
    });
    this.#closed = once(this.#process, "close");
    this.#lines = createInterface(this.#process.stdout)[Symbol.asyncIterator]();
    this.#process.stderr.on("data", (data) => (this.errors += data));
  }

  async expect(line) {
    const { value } = await this.#lines.next();
    assert.equal(value, line, `expected ${line}, got ${value}\n${this.errors}`);
  }

  proceed() {
    this.#process.stdin.write("\n");
  }

  kill(signal) {
    this.#process.kill(signal);
  }

  /** How many threads tenure has in the process. */
  threads() {
    const tasks = `/proc/${this.#process.pid}/task`;
    return readdirSync(tasks).filter((id) => nameOf(`${tasks}/${id}`).startsWith("tenure")).length;
  }

  /** Returns the exit code, or the signal that ended it, and the lines that were not read yet. */
  async wait() {
    const lines = [];
    for await (const line of this.#lines) {
      lines.push(line);
    }
    const [code, signal] = await this.#closed;
    return { code: code ?? signal, lines };
  }

  async finish() {
    const { code, lines } = await this.wait();
    assert.deepEqual({ code, errors: this.errors }, { code: 0, errors: "" });
    return lines;
  }
}

function nameOf(thread) {
  try {
    return readFileSync(`${thread}/comm`, "utf8");
  } catch {
    return "a thread that has just ended";
  }
}
