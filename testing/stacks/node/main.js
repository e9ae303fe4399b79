// Sells through each stack of Node.js. ../README.md describes what it reads and writes.

import { createRequire } from "node:module";
import path from "node:path";
import { createInterface } from "node:readline";

import { MISTAKES } from "./mistakes.js";
import { STACKS } from "./orms.js";

const application = path.resolve(process.env.TENURE_NODE_PACKAGE, "package.json");
const { Client } = createRequire(application)("tenure");

const [locks, key, kind, url] = process.argv.slice(2);
const lock = new Client(locks).lock(key, { ttl: 600_000 });
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

async function checkpoint(name) {
  console.log(name);
  await lines.next();
}

async function sell(name, isAutocommit) {
  const guard = await lock.acquire();
  const dialect = url.split(":")[0];
  const cleanUps = [];
  async function written() {
    await guard.release();
    await checkpoint("written");
  }
  try {
    await checkpoint("held");
    const stack = MISTAKES[name] ?? STACKS[name].sell;
    await stack({ guard, url, dialect, isAutocommit, written, atEnd: (it) => cleanUps.push(it) });
  } finally {
    await Promise.allSettled([guard.release(), ...cleanUps.map((cleanUp) => cleanUp())]);
  }
}

const names = Object.keys(STACKS).filter((name) => STACKS[name].kinds.includes(kind));
console.log(...names, ...Object.keys(MISTAKES));
for (let line = await lines.next(); !line.done; line = await lines.next()) {
  const [name, mode] = line.value.split(" ");
  try {
    await sell(name, mode === "autocommit");
    console.log("sold");
  } catch (error) {
    const outcome = error.code === "invalid" ? "invalid" : "failed";
    console.log(error.refused ? "refused" : outcome, JSON.stringify(error.message));
  }
}
