// The holder of the runs under faults. ../README.md describes its input.
//
// Settings, turns and records have their times in microseconds, and the package in milliseconds.
import { openSync, writeSync } from "node:fs";
import readline from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

import { commitFenced, readFenced } from "./fenced-counter.js";
import { library, tenure } from "./packages.js";

const { Redis } = library("ioredis");

// In milliseconds, and as in the holder in Rust.
const STEP = 50;
const RETRY = 100;
const LAST_WAITS = 25_000;

const settings = JSON.parse(process.argv.at(-1));
const ttl = millis(settings.ttl);
const client = new tenure.Client(settings.url);
const history = openSync(settings.history, "a");
const counters = new Redis(settings.counters, "127.0.0.1");
const isGuarded = settings.guarded_ports.length > 0;
let isOver = false;

/** Has one wait or hold at a time. */
class Worker {
  #task;

  constructor(task) {
    this.#task = task;
  }

  /** Repeats the turns until the input ends. */
  async work(turns) {
    for (let position = 0; !isOver; position += 1) {
      const turn = turns[position % turns.length];
      const guard = await this.#acquire(turn);
      if (guard !== null) {
        await this.#hold(turn, guard);
      }
      if (turn.rest > 0) {
        await sleep(millis(turn.rest));
      }
    }
  }

  async #acquire(turn) {
    this.#record("Wait", { key: turn.key, claim: turn.claim });
    for (;;) {
      try {
        return await lockOf(turn).acquire(limitOf(turn));
      } catch (error) {
        if (error.code === "busy") {
          this.#record("Busy");
          return null;
        }
        if (error.code === "unavailable") {
          this.#record("Error", { text: error.message });
          await sleep(RETRY);
        } else if (error.name !== "TimeoutError") {
          throw error;
        }
      }
      if (turn.wait !== null) {
        this.#record("Cancel");
        return null;
      }
    }
  }

  async #hold(turn, guard) {
    const isSet = turn.set.length > 0;
    const token = isSet ? guard.fencingTokens[turn.set.indexOf(turn.key)] : guard.fencingToken;
    const validUntil = endOfValidity(guard);
    this.#record("Begin", { token, slots: isSet ? [] : guard.slots, valid_until: validUntil });
    const done = now() + turn.hold;
    await this.#count("read", turn, token);
    // Beside the hold, so that a silent server delays none of its records.
    const reading = turn.counts && isGuarded ? readFenced(guard, turn.key) : null;
    await this.#use(turn, guard, done, validUntil);
    const isHeld = !guard.signal.aborted;
    this.#record("End", { loss: isHeld ? null : guard.signal.reason.message });
    if (isHeld) {
      await this.#count("write", turn, token);
    }
    const count = await reading;
    if (isHeld && count !== null) {
      await commitFenced(guard, turn.key, count + 1);
    }
    try {
      await guard.release();
    } catch (error) {
      if (isHeld) {
        this.#record("Error", { text: error.message });
      }
    }
  }

  /** Returns when the work is done, the lease is lost, or the input has ended. */
  async #use(turn, guard, done, validUntil) {
    while (now() < done && !isOver) {
      const step = Math.max(1, Math.min(STEP, millis(done - now())));
      if (turn.style === "OneStep") {
        await sleep(step);
        continue;
      }
      if (await isLostWithin(guard, step)) {
        return;
      }
      if (turn.style === "Extend" && guard.validFor() < ttl / 2) {
        // The next step notices a loss, and repeats a failed call.
        await guard.extend(ttl).catch(() => {});
      }
      const latest = endOfValidity(guard);
      if (millis(latest - validUntil) > STEP) {
        validUntil = latest;
        this.#record("Renewal", { valid_until: validUntil });
      }
    }
  }

  async #count(step, turn, token) {
    if (turn.counts) {
      const worker = `${settings.number}.${this.#task}`;
      await counters.evalsha(settings.script, 0, step, turn.key, token, worker);
    }
  }

  #record(event, fields = {}) {
    const entry = { at: now(), event, worker: [settings.number, this.#task], ...fields };
    writeSync(history, `${JSON.stringify(entry)}\n`);
  }
}

function lockOf(turn) {
  if (turn.claim !== "Exclusive") {
    throw new Error(`this holder cannot claim ${JSON.stringify(turn.claim)}`);
  }
  const options = {
    ttl,
    renew: !["Expire", "Extend", "OneStep"].includes(turn.style),
    minValidity: millis(turn.min_validity),
    nodeLimit: millis(turn.node_limit),
  };
  return turn.set.length > 0 ? client.lockAll(turn.set, options) : client.lock(turn.key, options);
}

function limitOf(turn) {
  const wait = millis(turn.wait);
  return turn.style === "Cancel" ? { signal: AbortSignal.timeout(Math.ceil(wait)) } : { wait };
}

function isLostWithin({ signal }, time) {
  return sleep(time, false, { signal }).catch(() => true);
}

/** Zero for a lost lease. The clock is read first, so a pause never makes it too late. */
function endOfValidity(guard) {
  const before = now();
  const left = guard.validFor();
  return left === null ? 0 : before + Math.floor(left * 1000);
}

/** Microseconds on the clock that all processes of a host share. */
function now() {
  return Number(process.hrtime.bigint() / 1000n);
}

function millis(micros) {
  return micros === null ? undefined : micros / 1000;
}

async function warmUp() {
  const lock = client.lock(`{soak}warm-up:${settings.number}`);
  // The run may have begun with a fault.
  await lock.run(() => {}, { wait: 0 }).catch(() => {});
}

// So that no hold waits for this connection.
await counters.ping();
const running = [];
for await (const line of readline.createInterface({ input: process.stdin })) {
  if (line === "warm-up") {
    await warmUp();
    continue;
  }
  for (const { workers, turns } of JSON.parse(line)) {
    for (let started = 0; started < workers; started += 1) {
      running.push(new Worker(running.length).work(turns));
    }
  }
}
isOver = true;
// The history shows which waits are still open.
await Promise.race([Promise.all(running), sleep(LAST_WAITS)]);
process.exit();
