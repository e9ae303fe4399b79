// Sends guarded reads and commits through the user's ioredis or node-redis client, without loading
// either package. The engine builds the requests and decides what is allowed.

import { types } from "node:util";

import { type Outcome, invalid, valueOf, wrongType } from "./errors.js";
import { has } from "./members.js";
import type { Held, Key, RedisCall } from "./native.js";
import { commandsOf, prefixed, wordsOf } from "./redis-commands.js";
import { begin, finish } from "./thread.js";

/**
 * A `Redis` or `Cluster` of ioredis, or a client, pool, cluster or sentinel of node-redis.
 *
 * Its `keyPrefix` applies to the data's keys, as it does in its other commands.
 */
export interface RedisClient {
  sendCommand(...parameters: never[]): unknown;
}

/** What we need of the user's client. */
interface Connection {
  keyPrefix: Key | undefined;
  /** Sends a call of a script to the primary of its first key, and adds no prefix. */
  send(request: Buffer[]): Promise<unknown>;
}

/** @internal */
export async function read(held: Held, redis: unknown, command: unknown): Promise<unknown> {
  const words = wordsOf("command", command);
  // ioredis returns bytes only from methods such as `getBuffer`. So accept such a name as the
  // command, and strip its suffix.
  const name = String(words[0]);
  const wantsBytes = isIoredis(redis) && name.endsWith("Buffer");
  if (wantsBytes) {
    words[0] = name.slice(0, -"Buffer".length);
  }
  const connection = connectionOf(redis, "read", wantsBytes);
  const call = await finish(held.read(prefixed(words, connection.keyPrefix)));
  return run(call, connection);
}

/** @internal */
export async function commit(held: Held, redis: unknown, commands: unknown): Promise<void> {
  const connection = connectionOf(redis, "commit", false);
  const call = await finish(held.commit(commandsOf(commands, connection.keyPrefix)));
  const reply = await run(call, connection);
  await finish(call.committed(String(reply)));
}

async function run(call: RedisCall, connection: Connection): Promise<unknown> {
  for (;;) {
    let reply: unknown;
    try {
      reply = await inTime(call, connection.send(call.request()));
    } catch (error) {
      await finish(call.failed(lineOf(error)));
      continue;
    }
    return reply === NO_ANSWER ? valueOf(call.timedOut()) : reply;
  }
}

const NO_ANSWER = Symbol("no answer");
const CLOSED = Symbol("closed");

/** The longest delay of `setTimeout`. With a longer one, a timer fires at once. */
const MAX_DELAY = 2 ** 31 - 1;

/**
 * Awaits `answer`, or returns `NO_ANSWER` after the call's time limit. The limit runs on the
 * engine's clock, which fake timers do not move.
 */
async function inTime(call: RedisCall, answer: Promise<unknown>): Promise<unknown> {
  let stopWaiting: (() => void) | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;
  try {
    const limit = new Promise<Outcome<boolean>>((resolve) => {
      stopWaiting = begin(call.waitForLimit(), true, resolve);
    });
    const end = limit.then((outcome) => (valueOf(outcome) ? NO_ANSWER : CLOSED));
    const reply = await Promise.race([answer, end]);
    if (reply !== CLOSED) {
      return reply;
    }
    // The client is closed, so its engine no longer measures the time limit. The call must still
    // end, so fall back on a timer.
    const [first, last] = call.timeLimits();
    const silence = new Promise((resolve) => {
      timer = setTimeout(resolve, Math.min(first + last, MAX_DELAY), NO_ANSWER);
    });
    return await Promise.race([answer, silence]);
  } finally {
    stopWaiting?.();
    clearTimeout(timer);
  }
}

/** The error as the server has sent it, or else its description. */
function lineOf(error: unknown): string {
  if (!types.isNativeError(error)) {
    return String(error);
  }
  // The `TimeoutError` of node-redis has no message.
  return error.message || error.constructor.name;
}

/** Adapts the user's Redis client. `method` names the guard's method, for an error message. */
function connectionOf(redis: unknown, method: "read" | "commit", wantsBytes: boolean): Connection {
  if (has(redis, "isPipeline") || has(redis, "execAsPipeline")) {
    const advice = "pass the client itself";
    throw new TypeError(`redis: a pipeline or transaction would send the call later; ${advice}`);
  }
  if (isIoredis(redis)) {
    return overIoredis(redis, wantsBytes);
  }
  if (isNodeRedis(redis)) {
    return overNodeRedis(redis);
  }
  const expected = "a client of ioredis, or of node-redis without its legacy mode";
  throw wrongType("redis", expected, redis, `without a Redis client, call guard.data.${method}`);
}

interface Ioredis {
  options: { keyPrefix?: Key; role?: string };
  call(name: string, rest: Buffer[]): Promise<unknown>;
  callBuffer(name: string, rest: Buffer[]): Promise<unknown>;
  sendCommand(command: unknown): unknown;
}

function isIoredis(redis: unknown): redis is Ioredis {
  return has(redis, "callBuffer") && has(redis, "sendCommand");
}

function overIoredis(redis: Ioredis, wantsBytes: boolean): Connection {
  if (redis.options.role === "slave") {
    throw invalid("redis", 'its role is "slave", but guarded data needs a client of the primary');
  }
  // ioredis would put its `keyPrefix` before every key of the script, including the lock's keys,
  // and a single call cannot turn that off. So build the command through a view of the client that
  // has no prefix.
  const view = Object.create(redis, {
    options: { value: { ...redis.options, keyPrefix: "", enableAutoPipelining: false } },
    sendCommand: { value: redis.sendCommand.bind(redis) },
  }) as Ioredis;
  return {
    keyPrefix: redis.options.keyPrefix,
    send([name, ...rest]): Promise<unknown> {
      // Use lower case, since ioredis's `Cluster` otherwise does not find the command's keys.
      const command = String(name).toLowerCase();
      return wantsBytes ? view.callBuffer(command, rest) : view.call(command, rest);
    },
  };
}

interface NodeRedis {
  /** The only member through which all four kinds of node-redis client expose their `keyPrefix`. */
  _self?: { _keyPrefix?: Key };
  options?: { legacyMode?: boolean };
  sendCommand(...parameters: unknown[]): Promise<unknown>;
}

function isNodeRedis(redis: unknown): redis is NodeRedis {
  const hasMembers = has(redis, "isOpen") && has(redis, "sendCommand");
  return hasMembers && (redis as NodeRedis).options?.legacyMode !== true;
}

function overNodeRedis(redis: NodeRedis): Connection {
  // Even a read must go to the primary.
  const isReadonly = false;
  return {
    keyPrefix: redis._self?._keyPrefix,
    send(request): Promise<unknown> {
      if (has(redis, "masters")) {
        const firstKey = request[3];
        return redis.sendCommand(firstKey, isReadonly, request);
      }
      // A sentinel, or a client that was acquired from one.
      if (has(redis, "getMasterNode") || has(redis, "release")) {
        return redis.sendCommand(isReadonly, request);
      }
      return redis.sendCommand(request);
    },
  };
}
